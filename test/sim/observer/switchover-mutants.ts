/** Mistakes in a switchover that loses a site. */
import { ObError } from '../../../src/base/errors.ts';
import { RoleCore } from '../../../src/role/core.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';
import { alterEffects, ignoresPromise } from '../role/altered-core.ts';
import { waivesNoEpoch } from './mutants.ts';
import { lateRollback, lostPrimary, overriddenTarget } from './switchover-runs.ts';

export const lostSwitchoverMutants: readonly Mutant[] = [
  {
    mistake: 'a primary waives its promise when it is sealed for the paired site',
    patches: [ignoresPromise],
    caughtBy: /^X3.*does not fail over/,
    script: lostPrimary('S4', 'crashes'),
    seed: 1,
  },
  {
    mistake: 'an automatic failover waits for the switchover that has lost its primary',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const { running: operation, row } = this.view();
          const isFailover = input.kind === 'command' && input.command.kind === 'activate';
          if (!isFailover || operation === null) return real(input, now);
          const error = new ObError('OBS_ROLE_OPERATION_RUNNING', { operation, tenant: row.tenant });
          return [{ kind: 'reply', token: input.token, outcome: { kind: 'failed', error } }];
        },
      ),
    ],
    caughtBy: /^X3.*does not fail over/,
    script: lostPrimary('S4', 'freezes'),
    seed: 1,
  },
  {
    mistake: 'a rollback does not waive the promise that the seal has kept',
    patches: [waivesNoEpoch],
    caughtBy: /^X1.*opened/,
    script: lateRollback,
    seed: 1,
  },
  {
    mistake: "an operator's failover at the target does not waive the target's promise",
    patches: [waivesNoEpoch],
    caughtBy: /^X[12]/,
    script: overriddenTarget,
    seed: 1,
  },
  {
    mistake: "the target's failover opens the epoch in which it has promised",
    patches: [
      alterEffects(effect => {
        if (effect.kind !== 'store.compareAndSet') return effect;
        const [expected, next, journal] = effect.parameters;
        return { ...effect, parameters: [expected, { ...next, promisedEpoch: undefined }, journal] };
      }),
    ],
    caughtBy: /^W44/,
    script: lostPrimary('S6', 'crashes'),
    seed: 1,
  },
  {
    mistake: 'a sealed primary does not follow a target that has failed over',
    patches: [
      alterEffects(effect =>
        effect.kind === 'local.follow'
          ? { kind: 'local.demote', port: 'local', method: 'demote', parameters: [] }
          : effect,
      ),
    ],
    caughtBy: /^W45/,
    script: lostPrimary('S6', 'crashes'),
    seed: 1,
  },
];
