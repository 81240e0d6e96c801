/** Mistakes in cooling, waking and speaking for cold tenants. */
import { ColdWatermark } from '../../../src/ops/cold/watermark.ts';
import { DormantReplicas } from '../../../src/replica/lifecycle/dormant-replicas.ts';
import { ColdTable } from '../../../src/sys/cold-table.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import type { Mutant } from '../mutation.ts';
import { type Patch, together, wrap } from '../patch.ts';
import { noPromise } from './no-promise.ts';

const mutant = (mistake: string, caughtBy: RegExp, patch: Patch, seed = 1): Mutant => ({
  mistake,
  patches: [patch],
  caughtBy,
  seed,
  seedsMax: 9,
});

const tickets = new WeakMap<ColdWatermark, number[]>();

export const coldMutants: readonly Mutant[] = [
  mutant(
    'a waking leader leaves the cold record standing',
    /^Z1/,
    wrap(
      SysTables.prototype,
      it => it.startState,
      (real, id) => real(id, false),
    ),
  ),
  mutant(
    'the last site poll of a silent site keeps covering its cold tenants',
    /^Z5: the closed SCN/,
    wrap(
      ColdTable.prototype,
      it => it.changes,
      async (real, ...request) => {
        const page = await real(...request);
        for (const contact of Object.values(page.head?.contacts ?? {}))
          Object.assign(contact, { scn: page.head?.scn });
        return page;
      },
    ),
  ),
  mutant(
    'the watermark keeps the ticket of a cold tenant that has woken',
    /^Z5: the watermark/,
    wrap(
      ColdWatermark.prototype,
      it => it.tickets,
      function (real) {
        const all = [...new Set([...(tickets.get(this) ?? []), ...real()])].sort((one, other) => one - other);
        tickets.set(this, all);
        return all;
      },
    ),
  ),
  // Where two of three decide, the archive answers the needless restart check.
  mutant(
    'every leader of the sys tenant begins a new uptime period',
    /^Z7/,
    together(
      noPromise,
      wrap(
        ColdTable.prototype,
        it => it.load,
        real => real(false),
      ),
    ),
    4,
  ),
  mutant(
    'a restarted site continues its uptime period',
    /^W1/,
    wrap(
      ColdTable.prototype,
      it => it.load,
      real => real(true),
    ),
    4,
  ),
  mutant(
    'a starting server opens its cold replicas in the background',
    /^Z8/,
    wrap(
      DormantReplicas.prototype,
      it => it.add,
      function (real, files) {
        real(files.map(file => ({ ...file, cold: undefined })));
        void this.openInBackground(files.map(({ tenant }) => tenant.id));
      },
    ),
    4,
  ),
];
