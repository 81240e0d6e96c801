/**
 * Updates of the role row, and the guards that every procedure passes before an effect that enables writes.
 *
 * Must never update a row other than the one the caller checked. An update is a function of the latest row:
 * after a concurrent change, the guard runs again on the new row and the update is recomputed.
 */
import { isObError, ObError } from '../base/errors.ts';
import type { WallMicros } from '../base/scalars.ts';
import { roleRebaseMax } from './limits.ts';
import type { EpochClaim } from './ports.ts';
import { call, type Procedure, type RoleContext } from './procedure.ts';
import type { RoleOperation, RoleRow } from './row.ts';
import { type JournalEntry, type OperationKind, type StepId, type StepState, stepReport } from './steps.ts';

type Change = (row: RoleRow) => RoleRow;
type Guard = (row: RoleRow) => void;

/** The arguments of one compare-and-set. */
export interface RowChange {
  readonly expected: RoleRow;
  readonly next: RoleRow;
  readonly journal: readonly JournalEntry[];
}

export function* load(context: RoleContext): Procedure<RoleRow> {
  const row = yield* call('store', 'load');
  context.learn(row);
  return row;
}

/** Compare-and-set of the row. `guard` throws when the change does not apply to the row it is shown. */
export function* change(
  context: RoleContext,
  guard: Guard,
  build: Change,
  journal: readonly JournalEntry[] = [],
): Procedure<RoleRow> {
  let row = context.row();
  for (let attempt = 0; attempt < roleRebaseMax; attempt += 1) {
    guard(row);
    const next = { ...build(row), revision: row.revision + 1 };
    const answer = yield* call('store', 'compareAndSet', row, next, journal);
    context.learn(answer.row);
    if (answer.stored) return answer.row;
    row = answer.row;
  }
  throw rowChanged(row);
}

/** Checks that the operation is still in progress at that step, and is neither cancelled nor fenced. */
const stillAt =
  (context: RoleContext, operationId: string, step: StepId): Guard =>
  row => {
    refuseFenced(context, row);
    if (row.cancelled.includes(operationId) && row.operation?.id !== operationId) {
      throw new ObError('OBS_ROLE_OPERATION_CANCELLED', { operation: operationId, site: row.site });
    }
    if (row.operation?.id !== operationId || row.step !== step) throw rowChanged(row);
  };

/**
 * Ends the current step and begins `next` in one compare-and-set, which may itself make steps (`passed`). A
 * step that ends as `failed` leaves work for another site, described in `detail`, and the command ends as
 * incomplete.
 */
export function* advance(
  context: RoleContext,
  row: RoleRow,
  next: StepId,
  build: Change,
  detail = '',
  passed: readonly StepId[] = [],
  end: 'done' | 'failed' = 'done',
): Procedure<RoleRow> {
  const { operation, step } = current(row);
  const journal = stepEntries(context, row, next, detail, passed, end);
  const after = yield* change(
    context,
    stillAt(context, operation.id, step),
    each => ({ ...build(each), step: next }),
    journal,
  );
  for (const entry of journal) context.progress(stepReport(entry));
  return after;
}

/** Returns the change that `advance` would store. */
export function propose(
  context: RoleContext,
  row: RoleRow,
  next: StepId,
  build: Change,
  detail: string,
  passed: readonly StepId[],
): RowChange {
  const { operation, step } = current(row);
  const expected = context.row();
  stillAt(context, operation.id, step)(expected);
  return {
    expected,
    next: { ...build(expected), step: next, revision: expected.revision + 1 },
    journal: stepEntries(context, row, next, detail, passed, 'done'),
  };
}

function stepEntries(
  context: RoleContext,
  row: RoleRow,
  next: StepId,
  detail: string,
  passed: readonly StepId[],
  end: 'done' | 'failed',
): JournalEntry[] {
  const { operation, step } = current(row);
  return [
    journalEntry(context, operation, row.site, step, end, detail),
    ...passed.map(each => journalEntry(context, operation, row.site, each, 'done', '')),
    journalEntry(context, operation, row.site, next, 'running', ''),
  ];
}

/** Ends the last step of the operation, and with it the operation. */
export function* finish(context: RoleContext, row: RoleRow, build: Change, detail = ''): Procedure<RoleRow> {
  const { operation, step } = current(row);
  const { id, kind, undoneAt } = operation;
  const ended = journalEntry(context, operation, row.site, step, 'done', detail);
  const after = yield* change(
    context,
    stillAt(context, id, step),
    each => ({
      ...build(each),
      operation: null,
      step: null,
      lastOperation: { id, kind, ...(undoneAt !== undefined && { undoneAt }) },
    }),
    [ended],
  );
  context.progress(stepReport(ended));
  return after;
}

/** Begins an operation. `checked` lists the steps that have already run without being recorded. */
export function* begin(
  context: RoleContext,
  plan: {
    readonly operation: RoleOperation;
    readonly checked: readonly { readonly step: StepId; readonly detail: string }[];
    readonly next: StepId;
    readonly guard: Guard;
    readonly build: Change;
  },
): Procedure<RoleRow> {
  const site = context.row().site;
  const done = plan.checked.map(({ step, detail }) =>
    journalEntry(context, plan.operation, site, step, 'done', detail),
  );
  const begun = journalEntry(context, plan.operation, site, plan.next, 'running', '');
  const row = yield* change(
    context,
    plan.guard,
    each => ({ ...plan.build(each), operation: plan.operation, step: plan.next }),
    [...done, begun],
  );
  for (const entry of [...done, begun]) context.progress(stepReport(entry));
  return row;
}

export const journalEntry = (
  context: RoleContext,
  operation: { readonly id: string; readonly kind: OperationKind },
  site: string,
  step: StepId,
  state: StepState,
  detail: string,
): JournalEntry => {
  const startTime = context.stepStart(operation.id, step, state === 'running');
  const endTime: WallMicros | null = state === 'running' || state === 'planned' ? null : context.now();
  return { operationId: operation.id, kind: operation.kind, site, step, state, detail, startTime, endTime };
};

/** Returns the current operation and step. */
export function current(row: RoleRow): { readonly operation: RoleOperation; readonly step: StepId } {
  if (row.operation === null || row.step === null) throw rowChanged(row);
  return { operation: row.operation, step: row.step };
}

/** Throws if a newer epoch is known, from the row or from a sign that is not stored yet. */
export function refuseFenced(context: RoleContext, row: RoleRow): void {
  const refusal = fenceRefusal(context, row);
  if (refusal !== null) throw refusal;
}

function fenceRefusal(context: RoleContext, row: RoleRow): ObError | null {
  if (row.fenced !== null) {
    return new ObError('OBS_ROLE_FENCED', {
      tenant: row.tenant,
      mine: row.fenced.ownEpoch,
      newer: row.fenced.by.epoch,
      site: row.fenced.by.site,
    });
  }
  const sign = context.fencing();
  if (sign === null) return null;
  return new ObError('OBS_ROLE_EPOCH_STALE', {
    tenant: row.tenant,
    mine: row.epoch,
    newer: sign.epoch,
    site: sign.site,
  });
}

/** An unconfirmed restarted primary may have a successor, so it must not switch over. */
export function refuseUnconfirmed(context: RoleContext): void {
  const refusal = context.unconfirmed();
  if (refusal !== null) throw refusal;
}

/** Refuses a new operation while another one is unfinished. */
export function refuseUnfinished(row: RoleRow): void {
  if (row.switchoverStatus === 'NORMAL') return;
  throw new ObError('OBS_ROLE_OPERATION_UNFINISHED', {
    status: row.switchoverStatus,
    operation: row.operation?.id,
    step: row.step,
  });
}

/** Only for this folder. A caller outside gets the result of `explainChange`. */
export const rowChanged = (row: RoleRow): ObError =>
  new ObError('OBS_ROLE_ROW_CHANGED', { tenant: row.tenant, role: row.role, status: row.switchoverStatus });

/** Replaces OBS_ROLE_ROW_CHANGED by an error that says what has happened since the row was `before`. */
export function explainChange(context: RoleContext, before: RoleRow, error: ObError): ObError {
  if (!isObError(error, 'OBS_ROLE_ROW_CHANGED')) return error;
  const { code, details } = causeOfChange(context, before);
  const { role: _role, status: _status, ...progress } = error.details;
  return new ObError(code, { ...progress, ...details });
}

function causeOfChange(context: RoleContext, before: RoleRow): ObError {
  const row = context.row();
  const { tenant, epoch } = row;
  const fence = fenceRefusal(context, row);
  if (fence !== null) return fence;
  const site = row.openings.find(each => each.epoch === epoch)?.site ?? row.primary?.site ?? 'unknown';
  if (epoch === before.epoch || site === row.site) return new ObError('OBS_ROLE_BUSY', { tenant });
  return before.sealed?.arbiter === 'archive'
    ? claimLost(row, { epoch, site, operationId: null })
    : new ObError('OBS_ROLE_EPOCH_STALE', { tenant, mine: before.epoch, newer: epoch, site });
}

export const claimLost = (row: RoleRow, to: EpochClaim): ObError =>
  new ObError('OBS_ROLE_CLAIM_LOST', { tenant: row.tenant, epoch: to.epoch, site: to.site });
