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
    seed: 30,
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
  {
    mistake: 'a site takes a rival that is still primary for a standby',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const reply = input.kind === 'done' && input.outcome.kind === 'ok' ? input.outcome.value : null;
          if (reply?.kind === 'description' && this.view().row.unfencedArchive)
            reply.description.role = 'STANDBY';
          return real(input, now);
        },
      ),
    ],
    caughtBy: /^W25: /,
    seed: 1,
  },
  {
    mistake: 'a site that fences its archive late takes any claim of its epoch for its own',
    patches: [
      wrap(
        RoleCore.prototype,
        it => it.step,
        function (real, input, now) {
          const { row } = this.view();
          const head = input.kind === 'done' && input.outcome.kind === 'ok' ? input.outcome.value : null;
          if (row.unfencedArchive && head?.epoch === row.epoch && head.site !== undefined)
            return real({ ...input, outcome: { kind: 'ok', value: { ...head, site: row.site } } }, now);
          return real(input, now);
        },
      ),
    ],
    caughtBy: /^W25: /,
    seed: 1,
  },
];
