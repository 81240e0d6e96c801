/**
 * The role changes of a group, as procedures that yield effects. Each member runs its ordinary steps, up to
 * the point of no return (O5 or F5), and proposes that change of its row instead of storing it. One
 * transaction stores all proposals, or none if any row has changed. That is the group's decision, and each
 * member then completes it as it would its own.
 *
 * The procedures keep no state, so they may be interrupted anywhere, and may run beside each other. Must
 * never store the promotion of some members without the others, unless a failover is forced (Y1).
 */
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import type { WallMicros } from '../../base/scalars.ts';
import { scn } from '../../base/scalars.ts';
import type { CommandResult, RoleCommand } from '../commands.ts';
import type { Outcome } from '../core.ts';
import { lagExceeded } from '../failover/failover-loss.ts';
import { groupRoundsMax } from '../limits.ts';
import type { AutomaticOrder } from '../observer/eligibility.ts';
import { isUndecidedSwitchover } from '../recovery.ts';
import { type FailoverOverride, holdsWrites, ownOpenings, type RoleRow } from '../row.ts';
import type { OperationKind, StepReport } from '../steps.ts';
import type { RowChange } from '../transition.ts';
import { chooseCut, type GroupCut, lagOfCut, type MemberReach, strandedMember } from './cut.ts';
import { forGroup, isMember, missingMembers, refuseAlone } from './membership.ts';

export interface GroupOrder {
  readonly name: string;
  readonly kind: 'switchover' | 'to-standby' | 'to-primary' | 'failover' | 'resume' | 'rollback';
  /** A fresh id, which all members use. */
  readonly operationId: string;
  readonly planOnly: boolean;
  readonly maxLagMs: number | null;
  readonly force: boolean;
  readonly overrides: readonly FailoverOverride[];
  /** The plan of a failover is made although the primary runs. */
  readonly isDrill?: boolean | undefined;
  /** By incarnation. */
  readonly automatic?: Readonly<Record<string, AutomaticOrder>>;
  readonly decidedAt?: WallMicros;
}

interface MemberCommand {
  readonly tenant: string;
  readonly command: RoleCommand;
}

export type GroupEffect =
  /** Results in the rows that name the group. */
  | { readonly kind: 'load' }
  /** Stores all changes in one transaction, or none. Results in whether it did. */
  | { readonly kind: 'store'; readonly what: 'cut' | 'decision'; readonly changes: readonly RowChange[] }
  /** Runs the commands at the same time. Results in their outcomes, in order. */
  | { readonly kind: 'command'; readonly commands: readonly MemberCommand[] };

export type GroupProcedure<T> = Generator<GroupEffect, T, unknown>;

interface MemberOutcome {
  readonly tenant: string;
  readonly steps: readonly StepReport[];
  /** Why this member has not finished, although the others have. */
  readonly error: ObError | null;
}

export interface GroupResult {
  readonly members: readonly MemberOutcome[];
  /** Where a planned failover would cut. */
  readonly cut?: GroupCut;
}

type Response = { readonly row: RoleRow } & Outcome<CommandResult>;

const promotions: readonly OperationKind[] = ['switchover', 'to-primary', 'activate'];
const rollbacks: readonly OperationKind[] = ['reopen', 'undo', 'undo-activate'];

const isIn = ({ operation }: RoleRow, kinds: readonly OperationKind[]): boolean =>
  operation !== null && kinds.includes(operation.kind);

/** The group's decision is stored, and this member has not opened yet. */
export const isDecided = (row: RoleRow): boolean =>
  row.switchoverStatus === 'SWITCHING TO PRIMARY' && isIn(row, promotions);

const refused = ({ name, kind }: GroupOrder, why: string, next: string): ObError =>
  new ObError('OBS_GROUP_REFUSED', { what: `run the ${kind} of`, group: name, why, next });

/** Throws a refusal, or the error of a member that stopped the group before its decision. */
export function* changeGroup(order: GroupOrder): GroupProcedure<GroupResult> {
  const rows = yield* loadMembers(order);
  switch (order.kind) {
    case 'rollback':
      return yield* rollBack(order, rows);
    case 'resume':
      return yield* resume(order, rows);
    case 'to-standby':
      return yield* seal(order, rows);
    case 'switchover':
    case 'to-primary':
    case 'failover':
      return yield* promote(order, rows);
  }
}

/** Opens the members whose promotion is stored. Unlike an operator's `resume`, it waives no restart check. */
export function* completeDecision(name: string): GroupProcedure<GroupResult> {
  const rows = (yield { kind: 'load' }) as readonly RoleRow[];
  return resultOf(yield* send(name, rows.filter(isDecided), () => ({ kind: 'complete' })));
}

/** Lets the members of an undecided switchover roll back by themselves. No group command may be running. */
export function* abandonSwitchover(name: string, rows: readonly RoleRow[]): GroupProcedure<void> {
  yield* send(name, rows.filter(isUndecidedSwitchover), () => ({ kind: 'membership', isGroupIdle: true }));
}

function* loadMembers({ name, kind }: GroupOrder): GroupProcedure<readonly RoleRow[]> {
  const rows = (yield { kind: 'load' }) as readonly RoleRow[];
  if (rows.some(isMember)) return rows.filter(isMember);
  // The site has at most copies under other names.
  for (const row of rows) refuseAlone(row, undefined, kind);
  throw new ObError('OBS_GROUP_UNKNOWN', { group: name });
}

function* send(
  group: string,
  rows: readonly RoleRow[],
  commandFor: (row: RoleRow) => RoleCommand,
): GroupProcedure<readonly Response[]> {
  const commands = rows.map(row => ({ tenant: row.tenant, command: { ...commandFor(row), group } }));
  const outcomes = (yield { kind: 'command', commands }) as readonly Outcome<CommandResult>[];
  return rows.map((row, index) => ({ row, ...must(outcomes[index], 'the outcome of a command') }));
}

const resultOf = (responses: readonly Response[]): GroupResult => ({
  members: responses.map(({ row, ...outcome }) =>
    outcome.kind === 'ok'
      ? { tenant: row.tenant, steps: outcome.value.steps, error: null }
      : { tenant: row.tenant, steps: [], error: errorOf(row, outcome.error, false) },
  ),
});

/** A member's error, with the next steps of the group. `hasBegun`: some members may be in the role change. */
function errorOf(row: RoleRow, error: ObError, hasBegun: boolean): ObError {
  const { tenant } = row;
  const name = row.group?.name;
  const isLost = /^OBS_(CLUSTER|NODE|SERVER|TENANT)_/.test(error.code);
  const nextStep = [
    `Member ${tenant}: ${forGroup(error.hint, row)}`,
    ...(hasBegun ? [`Then run obstandby group resume ${name}, or obstandby group rollback ${name}.`] : []),
    ...(isLost ? [`If it is lost for good, dissolve the group: obstandby group drop ${name} --force`] : []),
  ].join(' ');
  const stoppedAt = error.details['stoppedAt'] ?? (hasBegun ? 'group' : undefined);
  return new ObError(error.code, { ...error.details, member: tenant, stoppedAt, nextStep }, error);
}

function resultsOf(responses: readonly Response[], hasBegun: boolean): CommandResult[] {
  return responses.map(response => {
    if (response.kind === 'failed') throw errorOf(response.row, response.error, hasBegun);
    return response.value;
  });
}

/** Throws if no member succeeded. */
function settled(responses: readonly Response[]): GroupResult {
  if (responses.every(({ kind }) => kind === 'failed')) resultsOf(responses, false);
  return resultOf(responses);
}

function commandOf(order: GroupOrder, row: RoleRow, isCheck: boolean): RoleCommand {
  const { kind, operationId, maxLagMs, force, overrides, decidedAt } = order;
  if (kind === 'to-standby') return { kind: 'switchover-to-standby', operationId, verify: isCheck };
  if (kind === 'to-primary') return { kind: 'switchover-to-primary', verify: isCheck };
  if (kind === 'switchover')
    return { kind, operationId, planOnly: isCheck, catchesUp: isCheck && !order.planOnly };
  const automatic = order.automatic?.[row.incarnation];
  const guards = {
    maxLagMs,
    force,
    overrides,
    ...(automatic && { automatic }),
    ...(decidedAt && { decidedAt }),
    ...(order.planOnly && order.isDrill === true && { skipsProbe: true }),
    ...(isCheck && !order.planOnly && { needsProof: true }),
  };
  return { kind: 'activate', operationId, ...guards, verify: isCheck };
}

function refuseIncomplete(order: GroupOrder, rows: readonly RoleRow[]): void {
  const missing = missingMembers(must(rows[0]?.group, 'the group of a member'), rows);
  if (missing.length === 0 || (order.kind === 'failover' && order.force)) return;
  const without = `; or keep its clients away from the old site, which may still accept its writes, and promote the others without it: obstandby group failover ${order.name} --force`;
  const next = `create its standby with obstandby standby create${order.kind === 'failover' ? without : ''}`;
  throw refused(order, `this site lacks its member ${missing.join(', ')}`, next);
}

/** The first half of a switchover, at the primary. */
function* seal(order: GroupOrder, rows: readonly RoleRow[]): GroupProcedure<GroupResult> {
  refuseIncomplete(order, rows);
  const fresh = rows.filter(row => order.planOnly || (row.operation === null && row.sealed === null));
  const checks = yield* send(order.name, fresh, row => commandOf(order, row, true));
  resultsOf(checks, fresh.length < rows.length);
  if (order.planOnly) return resultOf(checks);
  const responses = yield* send(order.name, rows, row => commandOf(order, row, false));
  resultsOf(responses, true);
  return resultOf(responses);
}

function* promote(order: GroupOrder, all: readonly RoleRow[]): GroupProcedure<GroupResult> {
  const { name, kind, planOnly, force } = order;
  const rows = all.filter(row => !holdsWrites(row));
  if (rows.length === 0) return settled(yield* send(name, all, row => commandOf(order, row, planOnly)));
  refuseIncomplete(order, all);
  // Such a member may be an old primary that has not been fenced yet, while the other site writes to it.
  const primary = all.find(holdsWrites);
  if (primary !== undefined && !(kind === 'failover' && force)) {
    const why = `${primary.tenant} is primary at this site, and ${rows[0]?.tenant} is not`;
    throw refused(order, why, `see obstandby group show ${name}`);
  }

  // Nothing begins until every member has passed its checks, so that a refusal leaves no trace.
  const isBegun = (row: RoleRow): boolean => isIn(row, kind === 'failover' ? ['activate'] : promotions);
  const fresh = rows.filter(row => planOnly || !isBegun(row));
  const checks = yield* send(name, fresh, row => commandOf(order, row, true));
  const checked = resultsOf(checks, rows.some(isBegun));
  if (kind === 'failover' && fresh.length === rows.length) {
    const reaches = checked.map(({ row, reach }) => ({ ...must(reach, 'a reach'), tenant: row.tenant }));
    const cut = judgeCut(order, rows, reaches);
    const lagMs = lagOfCut(cut, reaches);
    if (!force && lagMs !== null && order.maxLagMs !== null && lagMs > order.maxLagMs)
      throw lagExceeded(lagMs, order.maxLagMs);
    if (planOnly) return { ...resultOf(checks), cut };
  }
  if (planOnly) return resultOf(checks);
  return yield* decide(order, rows, row => commandOf(order, row, false));
}

/** Brings every member to its point of no return, and stores the decision. */
function* decide(
  order: GroupOrder,
  rows: readonly RoleRow[],
  first: (row: RoleRow) => RoleCommand,
): GroupProcedure<GroupResult> {
  const { name } = order;
  for (let round = 0; round < groupRoundsMax; round += 1) {
    // Only the first round may begin a role change, so a rollback that runs meanwhile wins.
    const responses = yield* send(name, rows, round === 0 ? first : () => ({ kind: 'resume' }));
    const results = resultsOf(responses, true);
    const now = results.map(({ row }) => row);
    if (now.every(holdsWrites)) return resultOf(responses);
    // A member that came to the decision late has not seen that another run stored it.
    if (now.some(holdsWrites)) continue;
    if (!now.every(row => isIn(row, promotions) && row.group?.name === name)) break;
    const proposals = results.flatMap(({ proposal }) => proposal ?? []);
    if (proposals.length < rows.length) {
      yield { kind: 'store', what: 'cut', changes: cutChanges(order, now) };
    } else if ((yield { kind: 'store', what: 'decision', changes: decisionOf(proposals) }) === true) {
      return resultOf(yield* send(name, rows, () => ({ kind: 'complete' })));
    }
  }
  throw refused(order, 'another command changed its members meanwhile', `see obstandby group show ${name}`);
}

/** Throws unless the cut is exact or the failover is forced. */
function judgeCut(order: GroupOrder, rows: readonly RoleRow[], reaches: readonly MemberReach[]): GroupCut {
  const stored = rows.find(({ operation }) => operation?.groupCut !== undefined)?.operation?.groupCut;
  const chosen = chooseCut(order.name, reaches, stored);
  // An automatic failover has checked the epoch of every member.
  const openers = new Set(rows.map(row => ownOpenings(row).at(-1)?.site));
  const isMixed = openers.size > 1 && order.automatic === undefined;
  const stranded = strandedMember(chosen, reaches);
  const flaw =
    chosen.flaw ??
    (isMixed ? 'their logs come from different primaries' : null) ??
    (stranded === undefined
      ? null
      : `the SCNs of ${stranded} are ahead of the clock, so the cut loses its commits since the clock was wrong`);
  if (flaw === null || order.force || rows.every(({ operation }) => operation?.forced === true))
    return { ...chosen, flaw };
  const remedy =
    stranded === undefined
      ? 'let them catch up'
      : `to keep every commit, run obstandby group drop ${order.name} --force and fail over each member`;
  const next = `${remedy}, or accept that: obstandby group failover ${order.name} --force`;
  throw refused(order, `its members cannot be cut at one SCN: ${flaw}`, next);
}

function cutChanges(order: GroupOrder, rows: readonly RoleRow[]): RowChange[] {
  const reaches = rows.map(({ tenant, operation }) => {
    if (operation?.reach !== undefined) return { ...operation.reach, tenant };
    const next = `run obstandby group failover ${order.name}, or obstandby group rollback ${order.name}`;
    throw refused(order, 'only some of its members have begun a failover', next);
  });
  const groupCut = judgeCut(order, rows, reaches);
  return rows.map(row => {
    const operation = { ...must(row.operation, 'the failover of a member'), groupCut };
    return { expected: row, next: { ...row, revision: row.revision + 1, operation }, journal: [] };
  });
}

/** Each member's new history starts above all the old ones. A certificate names the omitted members. */
function decisionOf(proposals: readonly RowChange[]): RowChange[] {
  const ends = proposals.flatMap(({ next }) => [next.opening?.cut.scn, next.operation?.groupCut?.scn]);
  const floorScn = scn(Math.max(...ends.map(end => end ?? 0)));
  const rows = proposals.map(({ next }) => next);
  return proposals.map(({ next, ...rest }) => {
    const group = { ...must(next.group, 'the group of a member'), floorScn, copiedScn: scn(0) };
    const absent = missingMembers(group, rows);
    const cut = next.operation?.groupCut;
    if (absent.length === 0 || cut === undefined) return { ...rest, next: { ...next, group } };
    const without = `it was promoted without ${absent.join(', ')}`;
    const groupCut = { ...cut, flaw: cut.flaw === null ? without : `${cut.flaw}, and ${without}` };
    const certificate = { ...must(next.certificate, 'the certificate of a failover'), groupCut };
    return { ...rest, next: { ...next, group, certificate } };
  });
}

function* resume(order: GroupOrder, rows: readonly RoleRow[]): GroupProcedure<GroupResult> {
  if (rows.some(row => isIn(row, rollbacks))) return yield* rollBack(order, rows);
  // A first half that another site requested is that site's to continue.
  if (rows.some(row => isIn(row, ['to-standby']) && row.operation?.peer === null))
    return yield* seal({ ...order, kind: 'to-standby' }, rows);
  const waiting = rows.filter(row => isIn(row, promotions) && !holdsWrites(row));
  const operation = (waiting.find(row => isIn(row, ['activate'])) ?? waiting[0])?.operation ?? null;
  if (operation === null) return settled(yield* send(order.name, rows, () => ({ kind: 'resume' })));
  if (waiting.length === rows.length) {
    if (!operation.forced) refuseIncomplete(order, rows);
    return yield* decide(order, rows, () => ({ kind: 'resume' }));
  }
  // The members that have not begun probe the primary, because the override was given for that moment (W10).
  const given = operation.forced ? (['archive', 'unapplied'] as const) : (operation.overrides ?? []);
  const overrides = given.filter(guard => guard !== 'primary');
  const half = operation.kind === 'to-primary' ? 'to-primary' : 'switchover';
  return yield* promote(
    { ...order, kind: operation.kind === 'activate' ? 'failover' : half, overrides },
    rows,
  );
}

/** Each member rolls back by itself, so one that is lost does not hold up the others. */
function* rollBack(order: GroupOrder, rows: readonly RoleRow[]): GroupProcedure<GroupResult> {
  if (rows.some(row => isIn(row, promotions) && holdsWrites(row)))
    throw refused(order, 'its promotion is decided', `finish it: obstandby group resume ${order.name}`);
  const responses = yield* send(order.name, rows, () => ({ kind: 'rollback' }));
  const concerned = responses.filter(
    each => each.kind === 'ok' || each.error.code !== 'OBS_ROLE_NOTHING_TO_DO',
  );
  return concerned.length === 0 ? { members: [] } : settled(concerned);
}
