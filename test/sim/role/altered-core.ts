/** Patches of the role core, for the mutants of simulators that do not carry out its effects themselves. */
import { RoleCore } from '../../../src/role/core.ts';
import type { RoleEffect } from '../../../src/role/procedure.ts';
import type { ControlRequest } from '../../../src/role/protocol/control-ops.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import { type Patch, wrap } from '../patch.ts';

export const alterEffects = (alter: (effect: RoleEffect, row: RoleRow) => RoleEffect): Patch =>
  wrap(
    RoleCore.prototype,
    it => it.step,
    function (real, input, now) {
      return real(input, now).map(output =>
        output.kind === 'effect' ? { ...output, effect: alter(output.effect, this.view().row) } : output,
      );
    },
  );

export const alterStoredRows = (alter: (next: RoleRow, before: RoleRow) => RoleRow): Patch =>
  alterEffects(effect => {
    if (effect.kind !== 'store.compareAndSet') return effect;
    const [expected, next, journal] = effect.parameters;
    return { ...effect, parameters: [expected, alter(next, expected), journal] };
  });

type SealRequest = Extract<ControlRequest, { op: 'seal' }>;

/** Changes the requests for a seal, as the primary with that row reads them. */
export const alterSealRequests = (
  alter: (request: SealRequest, row: RoleRow) => Partial<SealRequest>,
): Patch =>
  wrap(
    RoleCore.prototype,
    it => it.step,
    function (real, input, now) {
      if (input.kind !== 'control' || input.request.op !== 'seal') return real(input, now);
      return real({ ...input, request: { ...input.request, ...alter(input.request, this.view().row) } }, now);
    },
  );

/** A primary takes a request for a seal as one without a promise. */
export const ignoresPromise = alterSealRequests(() => ({ promisedIn: undefined }));
