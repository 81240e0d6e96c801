/** Groups the journal into the role changes that an operator started. Pure. */
import type { WallMicros } from '../base/scalars.ts';
import { type JournalEntry, type OperationKind, type StepReport, stepReport } from './steps.ts';

export interface RoleChange {
  readonly id: string;
  readonly kind: 'switchover' | 'failover' | 'rollback';
  /** The state of the last step. */
  readonly state: StepReport['state'];
  readonly startTime: WallMicros;
  readonly steps: readonly StepReport[];
}

/** What the operator calls each kind of operation. */
export const roleChangeKinds: Readonly<Record<OperationKind, RoleChange['kind'] | null>> = {
  bootstrap: null,
  'to-standby': 'switchover',
  'to-primary': 'switchover',
  switchover: 'switchover',
  activate: 'failover',
  reopen: 'rollback',
  undo: 'rollback',
  'undo-activate': 'rollback',
};

/** `journal` is oldest first, and the result newest first. A rollback is listed apart from the change that it undid. */
export function roleChangesOf(journal: readonly JournalEntry[]): RoleChange[] {
  const groups = Map.groupBy(journal, ({ operationId, kind }) => `${operationId} ${roleChangeKinds[kind]}`);
  return [...groups.values()].reverse().flatMap(entries => {
    const [first] = entries;
    const kind = first === undefined ? null : roleChangeKinds[first.kind];
    if (first === undefined || kind === null) return [];
    const { state } = entries.at(-1) ?? first;
    return { id: first.operationId, kind, state, startTime: first.startTime, steps: entries.map(stepReport) };
  });
}
