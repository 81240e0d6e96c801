/** Mistakes that would leave an interrupted switchover unfinished. */
import { Recovery } from '../../../src/role/recovery.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import type { Mutant } from '../mutation.ts';
import { type Patch, wrap } from '../patch.ts';
import { ModelSite } from './site.ts';

const ignoring = (isIgnored: (row: RoleRow) => boolean): Patch =>
  wrap(
    Recovery.prototype,
    it => it.choose,
    (real, row, other) => (isIgnored(row) ? null : real(row, other)),
  );

const unfinished = (mistake: string, seed: number, patch: Patch): Mutant => ({
  mistake,
  patches: [patch],
  caughtBy: /^W12: /,
  seed,
});

export const stallMutants: readonly Mutant[] = [
  unfinished(
    'a target waits for a command after the seal',
    36,
    ignoring(({ step }) => step === 'O4'),
  ),
  unfinished(
    'a new primary tells the old one only once',
    6,
    ignoring(({ step }) => step === 'O8'),
  ),
  unfinished(
    'an interrupted rollback stays',
    47,
    ignoring(({ operation }) => operation?.kind === 'undo'),
  ),
  unfinished(
    'a primary stays sealed for a target that gave up',
    1333,
    ignoring(({ sealed }) => sealed !== null),
  ),
  unfinished(
    'a member never learns that its group has given up',
    36,
    wrap(
      ModelSite.prototype,
      it => it.step,
      (real, input, now) =>
        real(
          input.kind === 'command'
            ? { ...input, command: { ...input.command, isGroupIdle: undefined } }
            : input,
          now,
        ),
    ),
  ),
];
