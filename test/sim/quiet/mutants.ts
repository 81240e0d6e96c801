/** Mistakes in the rules for idle tenants' standbys. Each is put into a copy of the sources. */
import type { Mutant, TextChange } from '../mutation.ts';

const mutant = (mistake: string, caughtBy: RegExp, ...changes: TextChange[]): Mutant => ({
  mistake,
  changes,
  seedsMax: 60,
  caughtBy,
});

export const quietMutants: readonly Mutant[] = [
  mutant('a beat covers a tenant that has lost its lease', /S8/, [
    'standby/network/subscription.ts',
    'beat.cover(quiet.source, quiet);',
    'beat.cover(quiet.source, quiet) ?? quiet.closedScn;',
  ]),
  mutant('a beat covers a tenant whose description has changed', /V9.*not told/, [
    'standby/quiet-rule.ts',
    'if (source.revision() !== promise.revision) return null;',
    '',
  ]),
  mutant('a beat states the closed SCN of the most current tenant', /S8/, [
    'standby/quiet-rule.ts',
    'Math.min(worst.closedScn, closedScn)',
    'Math.max(Number.isFinite(worst.closedScn) ? worst.closedScn : 0, closedScn)',
  ]),
  mutant('a beat leaves out how stale a relaying standby is', /S8/, [
    'standby/quiet-rule.ts',
    'Math.max(worst.staleMicros, staleMicros)',
    '0',
  ]),
  mutant(
    'a quiet standby is dated by the clock, not by the last beat',
    /S8/,
    [
      'standby/network/pull-stream.ts',
      'stated.staleMicros, beat.wall',
      'stated.staleMicros, this.#clock.wall()',
    ],
    [
      'standby/network/pull-stream.ts',
      ' || beat === quiet.seen) return;\n    quiet.seen = beat;',
      ' || beat === quiet.seen) return;\n    queueMicrotask(() => (quiet.seen = null));\n    quiet.seen = beat;',
    ],
  ),
  mutant('a closed SCN counts for a copy that lacks the log before it', /S8/, [
    'standby/closed-scn.ts',
    'closed !== null && closed.lsn <= lsn && ',
    'closed !== null && ',
  ]),
  mutant('an idle subscription never goes quiet', /V9.*cost/, [
    'standby/network/subscription.ts',
    'if (refusal() !== null) return false;',
    'return false;',
  ]),
];
