/** Patches of the role core, for the mutants of simulators that do not carry out its effects themselves. */
import { RoleCore } from '../../../src/role/core.ts';
import type { RoleEffect } from '../../../src/role/procedure.ts';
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

/** A primary takes a request for a seal as one without a promise. */
export const ignoresPromise = wrap(
  RoleCore.prototype,
  it => it.step,
  (real, input, now) =>
    real(
      input.kind === 'control' && input.request.op === 'seal'
        ? { ...input, request: { ...input.request, promisedIn: undefined } }
        : input,
      now,
    ),
);
