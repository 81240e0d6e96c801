/** Groups the journal into role changes. Pure. */
import type { WallMicros } from '../base/scalars.ts';
import { type JournalEntry, type OperationKind, type StepReport, stepReport } from './steps.ts';

export interface RoleChange {
  readonly id: string;
  readonly kind: 'switchover' | 'failover' | 'rollback';
  /** The state of the last step. */
  readonly state: StepReport['state'];
  readonly startTime: WallMicros;
  readonly steps: readonly StepReport[];
  /** Present if no operator started this failover. */
  readonly automatic?: true;
}

/** Begins the detail of step F1 in an automatic failover. It is stored in the journal. */
export const automaticNote = 'automatic failover';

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

/** `journal` is oldest first, and the result newest first. A rollback is listed as a separate change. */
export function roleChangesOf(journal: readonly JournalEntry[]): RoleChange[] {
  const groups = Map.groupBy(journal, ({ operationId, kind }) => `${operationId} ${roleChangeKinds[kind]}`);
  return [...groups.values()].reverse().flatMap(entries => {
    const [first] = entries;
    const kind = first === undefined ? null : roleChangeKinds[first.kind];
    if (first === undefined || kind === null) return [];
    const { state } = entries.at(-1) ?? first;
    const change = { id: first.operationId, kind, state, startTime: first.startTime };
    const isAutomatic = first.step === 'F1' && first.detail.startsWith(automaticNote);
    return { ...change, steps: entries.map(stepReport), ...(isAutomatic && { automatic: true as const }) };
  });
}
