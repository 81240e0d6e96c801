/** Which steps of a finished role change remain to be done. */
import type { StepReport } from '../api/tenant-types.ts';

/** The first step of each kind of rollback. */
const undoing: ReadonlySet<string> = new Set(['R1', 'U1', 'V1']);

export function failedSteps(steps: readonly StepReport[]): readonly StepReport[] {
  const undo = steps.findLastIndex(({ step }) => undoing.has(step));
  return steps.slice(Math.max(undo, 0)).filter(({ state }) => state === 'failed');
}
