/** Mistakes in judging whom a message speaks for. */
import { RoleCore } from '../../../src/role/core.ts';
import type { Mutant } from '../mutation.ts';
import { pretend, wrap } from '../patch.ts';
import { World } from './world.ts';

/** The site to which each control request of a core was addressed, by effect. */
const addressees = new WeakMap<RoleCore, Map<number, string>>();

export const mistakenMutants: readonly Mutant[] = [
  {
    mistake: 'a response counts for the site that was asked',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const asked = addressees.get(this) ?? new Map<number, string>();
          addressees.set(this, asked);
          if (input.kind === 'done' && input.outcome.kind === 'ok' && input.outcome.value?.kind === 'vouched')
            input.outcome.value.description.site = asked.get(input.effectId);
          const outputs = real(input, now);
          for (const { kind, effectId, effect } of outputs)
            if (kind === 'effect' && effect.port === 'peers')
              asked.set(effectId, (effect.parameters[0] as string | undefined)?.split(':')[0]);
          return outputs;
        },
      ),
    ],
    caughtBy: /^W18: /,
    seed: 1,
  },
  {
    mistake: 'a reported epoch is judged without the order that it echoes',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const { row } = this.view();
          if (input.kind !== 'epoch-seen' || row.order === undefined) return real(input, now);
          return pretend(row, { order: undefined }, () => real(input, now));
        },
      ),
    ],
    caughtBy: /^Z12: /,
    seed: 17,
  },
  {
    mistake: 'a site that reports an epoch counts as a rival for it',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        (real, input, now) =>
          real(
            input.kind === 'epoch-seen' ? { ...input, sign: { ...input.sign, isReport: undefined } } : input,
            now,
          ),
      ),
    ],
    caughtBy: /^W23: /,
    seed: 1,
  },
  {
    mistake: 'a request to follow ends whichever role change is under way',
    patches: [
      wrap(
        World.prototype,
        it => it.deliver,
        (_real, site) => {
          const ended = { operation: null, step: null, switchoverStatus: 'NORMAL' };
          site.row = { ...site.row, ...ended, revision: site.row.revision + 1 };
        },
      ),
    ],
    caughtBy: /^W24: /,
    seed: 1,
  },
];

export const tieMutants: readonly Mutant[] = [
  {
    mistake: 'a site counts on a fence notice to end a tie, although it knows no address of its rival',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const { row } = this.view();
          if (row.unfencedArchive) row.replaced = { site: 'A', address: 'A:2882' };
          return real(input, now);
        },
      ),
    ],
    caughtBy: /^W3: 2 primaries/,
    seed: 379711065,
    seedsMax: 1,
  },
];
