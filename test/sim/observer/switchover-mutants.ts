/** Mistakes in a switchover that loses a site. */
import { ObError } from '../../../src/base/errors.ts';
import { RoleCore } from '../../../src/role/core.ts';
import type { Mutant } from '../mutation.ts';
import { wrap } from '../patch.ts';
import { alterEffects, alterSealRequests, alterStoredRows, ignoresPromise } from '../role/altered-core.ts';
import { World } from '../role/world.ts';
import { waivesNoEpoch } from './mutants.ts';
import {
  abandonedOverride,
  copyOnHoldersSeal,
  forcedAfterRollback,
  lateRollback,
  lostPrimary,
  overriddenTarget,
  requestOfOldEpoch,
  requestOfOldSwitchover,
  rollbackAtOtherCopy,
  switchoverToCopy,
  twoCopiesOnOneSeal,
} from './switchover-runs.ts';

const sharesSeal = wrap(
  World.prototype,
  it => it.refuseTakenSeal,
  () => {},
);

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
    patches: [alterStoredRows(next => ({ ...next, promisedEpoch: undefined }))],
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
  {
    mistake: 'a seal for a copy without the promise is not preceded by a waiver',
    patches: [
      alterSealRequests((_request, { protection }) => ({
        promisedIn: protection?.promise?.enrolment,
        promisedBy: protection?.promise?.standby.tenant,
      })),
    ],
    caughtBy: /^X1.*opened epoch 2.*opened epoch 2/,
    script: switchoverToCopy(false),
    seed: 1,
  },
  {
    mistake: 'a seal for a copy with an outdated promise is not preceded by a waiver',
    patches: [
      alterSealRequests((_request, { protection }) => ({ promisedBy: protection?.promise?.standby.tenant })),
    ],
    caughtBy: /^X1.*opened epoch 2.*opened epoch 2/,
    script: switchoverToCopy(true),
    seed: 1,
  },
  {
    mistake: "a second copy opens on the seal that was made for the promise's holder",
    patches: [
      // The store would refuse too, unless the holder had been dropped.
      sharesSeal,
      wrap(
        RoleCore.prototype,
        it => it.step,
        (real, input, now) =>
          real(input, now).map(output => {
            const told = output.kind === 'reply' && output.outcome.kind === 'ok' && output.outcome.value;
            if (!told || !('description' in told) || told.description.sealed === null) return output;
            const sealed = { ...told.description.sealed, promisedIn: undefined };
            const value = { ...told, description: { ...told.description, sealed } };
            return { ...output, outcome: { kind: 'ok', value } };
          }),
      ),
    ],
    caughtBy: /^X[12]/,
    script: copyOnHoldersSeal,
    seed: 1,
  },
  {
    mistake: 'two copies at one site may begin on the same seal',
    patches: [sharesSeal],
    caughtBy: /^(W1|X1)/,
    script: twoCopiesOnOneSeal,
    seed: 1,
  },
  {
    mistake: 'a copy gives back the seal on which another copy at its site has opened',
    patches: [sharesSeal],
    caughtBy: /^(W1|X1)/,
    script: rollbackAtOtherCopy,
    seed: 1,
  },
  {
    mistake: 'a request from an earlier epoch counts as a promise',
    patches: [alterSealRequests((_request, { epoch }) => ({ epoch }))],
    caughtBy: /^(X[12]|W44)/,
    script: requestOfOldEpoch,
    seed: 1,
  },
  {
    mistake: "a switchover's rollback leaves the target bound by its promise",
    patches: [
      alterStoredRows((next, { step, promisedEpoch }) => (step === 'U3' ? { ...next, promisedEpoch } : next)),
    ],
    caughtBy: /^W8/,
    script: forcedAfterRollback,
    seed: 1,
  },
  {
    mistake: "a switchover's rollback also ends the promise of an earlier switchover",
    patches: [
      alterStoredRows((next, { step }) => (step === 'U3' ? { ...next, promisedEpoch: undefined } : next)),
    ],
    caughtBy: /^X[12]/,
    script: requestOfOldSwitchover,
    seed: 1,
  },
  {
    mistake: "the waiver of a target's promise also covers its primary's",
    patches: [
      alterEffects(effect =>
        effect.kind === 'lease.waiveEpoch' ? { ...effect, parameters: [effect.parameters[0]] } : effect,
      ),
    ],
    caughtBy: /^X3.*does not fail over/,
    script: abandonedOverride,
    seed: 1,
  },
];
