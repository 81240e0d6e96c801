/** Mistakes in the fencing of a chain that loses manifests before their milestone. */
import { ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { guardsOf } from '../../../src/archive/chain/pruning-core.ts';
import { SimulatedStore } from '../../support/sim/object-store.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';

const probes = (choose: (guards: number[]) => number[]) =>
  wrap(
    ManifestChain.prototype,
    it => it.guardAbove,
    async function (_, number) {
      for (const guard of choose(guardsOf(number))) if ((await this.read(guard)) !== undefined) return guard;
      return undefined;
    },
  );

export const pruningMutants: readonly Mutant[] = [
  {
    mistake: 'a writer checks only the milestone of a pruned chain',
    patches: [probes(all => all.slice(-1))],
    seed: 1,
  },
  {
    mistake: 'a writer probes the farthest guard first',
    patches: [probes(all => all.toReversed())],
    seed: 3,
  },
  {
    mistake: 'manifests are pruned without the flag',
    patches: [
      wrap(
        SimulatedStore.prototype,
        it => it.put,
        (real, key, bytes) => (key.includes('/pruned-') ? Promise.resolve() : real(key, bytes)),
      ),
    ],
    seed: 1,
  },
].map(mutant => ({ ...mutant, caughtBy: /^H8:/, seedsMax: 200 }));
