/**
 * Closes a member that a forced failover left out (Y5). The new primary site has no copy of it and cannot
 * fence it. The other members at its own site are fenced, over the network or through their archives, and it
 * closes on that evidence.
 *
 * Must never turn it into a standby: it has the only copy of its data, and opens again without its group.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { wroteHistory } from '../fencing/fence.ts';
import { leaderAwaitedMs } from '../limits.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites, type RoleRow } from '../row.ts';
import { pauseForElection } from '../protocol/site-request.ts';
import { change, load, rowChanged } from '../transition.ts';
import { isMember, isSameGroup, joinGroup } from './membership.ts';

export const isLeftOut = ({ role, epoch, group }: RoleRow): boolean =>
  role === 'PRIMARY' && group?.leftOutIn === epoch;

/** A member that was primary at this site, and has been replaced by another site. */
export const isReplacedMember = (row: RoleRow): boolean =>
  row.opening !== null && !wroteHistory(row) && isMember(row);

/** Records whether another member has lost the primary role that this one holds. */
export function* reviewGroup(context: RoleContext): Procedure<RoleRow> {
  const row = yield* load(context);
  const { role, epoch, group } = row;
  if (role !== 'PRIMARY' || group === undefined) return row;
  const others = yield* call('members', 'rows');
  const isSplit = others.some(other => isSameGroup(other.group, group) && !wroteHistory(other));
  // Dropping the fenced members does not undo the failover.
  if (others.length === 0 || isSplit === isLeftOut(row)) return row;
  return yield* change(
    context,
    each => {
      if (each.role !== role || each.epoch !== epoch || !isSameGroup(each.group, group))
        throw rowChanged(each);
    },
    each => ({ ...each, group: { ...group, leftOutIn: isSplit ? epoch : null } }),
  );
}

/**
 * After a restart, only another member's restart check may find the failover, so this member waits for it as
 * for its own. A member that does not respond has confirmed nothing, so only an operator ends that wait.
 */
export function* awaitRestartChecks(
  context: RoleContext,
  waiting: (refusal: ObError) => void,
): Procedure<void> {
  const { group, tenant } = context.row();
  const mustWait = (row: RoleRow): boolean =>
    holdsWrites(row) && isSameGroup(row.group, group) && !isLeftOut(row) && !context.openAnyway();
  let waitedMs = 0;
  for (const member of group?.members.filter(({ name }) => name !== tenant) ?? [])
    while (mustWait(context.row())) {
      if ((yield* call('members', 'isChecking', member)) === false) break;
      if (waitedMs < leaderAwaitedMs) waitedMs += yield* pauseForElection(context, waitedMs);
      else {
        const check = `the restart check of member ${member.name} of its group`;
        const nextStep =
          `Find out why that member has not opened: obstandby status ${member.name}. ` +
          `If you are sure that the group has not failed over, run: obstandby tenant open ${tenant}`;
        waiting(new ObError('OBS_ROLE_FENCE_PENDING', { tenant, waiting: check, nextStep }));
        yield* call('timer', 'sleep', context.settings.fenceRetryMs);
      }
    }
}

/** Keeps a primary closed for as long as it is left out. */
export function* awaitGroup(context: RoleContext, waiting: (refusal: ObError) => void): Procedure<void> {
  while (context.row().group !== undefined) {
    try {
      const { tenant, group } = context.row();
      if (isLeftOut(context.row())) {
        const refusal = new ObError('OBS_GROUP_LEFT_OUT', { tenant, group: group?.name });
        waiting(refusal);
        yield* call('local', 'refuseWrites', refusal.message);
        yield* call('timer', 'sleep', context.settings.fenceRetryMs);
      }
      if (!isLeftOut(yield* reviewGroup(context))) return;
    } catch (error) {
      if (!isObError(error) || error.code === 'OBS_ROLE_STOPPED') throw error;
      yield* call('timer', 'sleep', context.settings.fenceRetryMs);
    }
  }
}

/** Runs at a replaced member until no other member is primary at this site, or could reopen here. */
export function* closeOtherMembers(context: RoleContext): Procedure<void> {
  while (isReplacedMember(context.row())) {
    try {
      const { group } = context.row();
      const others = yield* call('members', 'rows');
      const left = others.filter(other => isSameGroup(other.group, group) && wroteHistory(other));
      if (left.length === 0) return;
      for (const other of left.filter(each => each.role === 'PRIMARY' && !isLeftOut(each)))
        yield* call('members', 'review', { name: other.tenant, incarnation: other.incarnation });
      if (left.every(isLeftOut)) yield* leaveDroppedGroup(context);
    } catch (error) {
      if (!isObError(error)) throw error;
    }
    yield* call('timer', 'sleep', context.settings.fenceRetryMs);
  }
}

/** A standby learns from its source that the group was dropped. A fenced member has no source, so it asks. */
function* leaveDroppedGroup(context: RoleContext): Procedure<void> {
  const by = context.row().fenced?.by;
  if (by === undefined) return;
  const address =
    by.address ?? (yield* call('peers', 'followers')).find(({ site }) => site === by.site)?.address;
  if (address !== undefined && (yield* call('peers', 'isPrimaryAlone', address)))
    yield* joinGroup(context, null);
}
