/** Mistakes that let a site take an empty or foreign location for its archive. */
import { ExpectedId } from '../../../src/archive/identity/checked-store.ts';
import { ArchiveKeeper } from '../../../src/ops/site/archives/archive-keeper.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import type { Mutant } from '../mutation.ts';
import { type Patch, wrap } from '../patch.ts';

const mutant = (mistake: string, seed: number, ...patches: Patch[]): Mutant => ({
  mistake,
  patches,
  caughtBy: /^H9/,
  seed,
  seedsMax: 1,
});

export const archiveIdMutants: readonly Mutant[] = [
  mutant(
    'a site forgets which archive it has used at a location',
    1,
    wrap(
      SysTables.prototype,
      it => it.archiveId,
      async () => null,
    ),
    wrap(
      SysTables.prototype,
      it => it.archiveUsers,
      async () => ({ hasTenants: false, primaries: [] }),
    ),
  ),
  mutant(
    'a site does not learn the id of its archive from the pairing',
    14,
    wrap(
      ArchiveKeeper.prototype,
      it => it.learn,
      async () => {},
    ),
  ),
  mutant(
    'the id of a bucket is compared only when it is opened',
    7,
    wrap(
      ExpectedId.prototype,
      it => it.check,
      async (real, store, ageMsMax) => (ageMsMax === 0 ? real(store, ageMsMax) : undefined),
    ),
  ),
];
