/**
 * Decides the next step of a tenant's move to another pair, at each of its two sites. Pure.
 *
 * The old site has a departure, and polls the new site's arrival with an order. The new site creates a
 * standby, runs an ordinary switchover, and reports when its own pair protects the tenant. The old site then
 * records the tenant as dropped, which removes the old pair's copies and keeps its archive.
 *
 * Must never order the switchover while a paired site could still fail the tenant over, give up a move while
 * the new site may open, or release the old copies before the new pair has a backup and a standby (W47).
 */
import type { InvitationInfo } from '../../api/site/invitation-types.ts';

interface MoveTerms {
  /** The id of the invitation. */
  readonly id: string;
  readonly name: string;
  readonly incarnation: string;
  /** The tenant's role epoch when the move began. */
  readonly epoch: number;
  /** The other site's name, id and peer addresses. */
  readonly site: string;
  readonly siteId: string;
  readonly from: string;
  /** A site credential that opens only this tenant. */
  readonly secret: string;
}

export interface Departure extends MoveTerms {
  readonly kind: 'departure';
  /** `withdrawing`: the other site can no longer log in. `ending`: it has yet to be told of the outcome. */
  readonly stage: 'moving' | 'withdrawing' | 'ending';
  /** The other site may have been told to switch over. */
  readonly isOrdered: boolean;
  /** Why the move is to be rolled back. */
  readonly why: string | null;
}

export const arrivalStages = [
  'invited',
  'copying',
  'copied',
  'switching',
  'opened',
  'secured',
  'cancelled',
] as const;
export const moveOrders = ['copy', 'switch', 'end'] as const;

export interface Arrival extends MoveTerms {
  readonly kind: 'arrival';
  readonly stage: (typeof arrivalStages)[number];
  readonly order: (typeof moveOrders)[number];
  /** Why it was cancelled. */
  readonly why: string | null;
  /** What this pair had for the tenant when it admitted the move. The move does not end with less. */
  readonly needs: Safeguards;
}

export interface Safeguards {
  readonly standby: boolean;
  readonly archive: boolean;
}

export type Move = Departure | Arrival;

interface MoveState {
  /** `claim` is null until the invitation is used. */
  readonly invitations: readonly (Omit<InvitationInfo, 'state'> & { readonly claim: string | null })[];
  readonly moves?: readonly Move[];
}

export interface ArrivalReport {
  readonly stage: Arrival['stage'];
  readonly detail: string;
  /** The new pair is taking the tenant's first backup, or copying it to its standby site. */
  readonly isSecuring?: boolean | undefined;
}

/** Whether the other site may log in to the tenant. It may always log in to `sys`. */
export const opensTenant = (move: Move): boolean =>
  move.kind === 'departure' ? move.stage === 'moving' : move.stage !== 'invited' && move.stage !== 'secured';

/** An operator's `switchover --all` at the new site must not take the tenant before its time. */
export const allowsRoleChange = (move: Move): boolean =>
  opensTenant(move) && (move.kind === 'arrival' || move.isOrdered);

/** Whether the other site may have a standby that only the end of this move removes. */
export const mayHaveLeftCopy = (move: Move, hasMoved: boolean): boolean =>
  move.kind === 'departure' && (move.stage === 'ending' ? move.why !== null : !hasMoved);

/**
 * The names that another pair has and is to move here. They are taken from the invitation until the tenant
 * has a record here. A move that its old site has never begun holds the name only as long as its invitation.
 */
export function awaitedNames({ invitations, moves = [] }: MoveState, now: number): string[] {
  const isUnstarted = (id: string): boolean => moves.some(move => move.id === id && move.stage === 'invited');
  const invited = invitations.filter(
    ({ id, kind, claim, expireTime }) =>
      kind === 'tenant' && now < expireTime && (claim === null || isUnstarted(id)),
  );
  const arriving = moves.filter(
    move => move.kind === 'arrival' && opensTenant(move) && move.stage !== 'cancelled',
  );
  return [...invited.map(({ invitee }) => invitee), ...arriving.map(({ name }) => name)];
}

export interface DepartureView {
  /** Null if the other site did not respond. It must be older than the rest of the view. */
  readonly report: ArrivalReport | null;
  /** The failure, once the other site has not responded for a long time. */
  readonly silence: string | null;
  /** The tenant is primary here in the move's epoch, and in no role change. */
  readonly isServing: boolean;
  /** This pair has opened a later epoch, or has dropped or erased the tenant. */
  readonly isRetaken: boolean;
  /** The catalogue says that the tenant is moving, and that it has moved. */
  readonly isMarked: boolean;
  readonly hasLeft: boolean;
  /** The paired sites, and the tenant's archive, that lack its latest record. */
  readonly uninformed: readonly string[];
  /** Why the tenant can no longer leave. It is looked for once the copy is complete. */
  readonly obstacle: string | null;
  readonly copy: 'none' | 'fenced' | 'present';
  /** The other site is registered as a standby here, and lacks little log. */
  readonly isFollowed: boolean;
  readonly isCaughtUp: boolean;
}

export type DepartureStep =
  | { readonly kind: 'mark' | 'order' | 'release' | 'cut off' | 'continue' }
  | { readonly kind: 'withdraw'; readonly why: string }
  /** `why` is null if the tenant has moved. */
  | { readonly kind: 'finish'; readonly why: string | null }
  | { readonly kind: 'wait'; readonly detail: string };

const wait = (detail: string) => ({ kind: 'wait', detail }) as const;

export function nextOfDeparture(move: Departure, view: DepartureView): DepartureStep {
  const { site, isOrdered } = move;
  const { report, isServing, isRetaken } = view;
  if (view.hasLeft)
    return view.copy === 'present' ? wait('removing the copy here') : { kind: 'finish', why: null };
  const staysHere = !isOrdered || isServing || isRetaken;
  if (move.stage === 'withdrawing') {
    if (view.isFollowed) return { kind: 'cut off' };
    // The log may have been sealed just before the other site lost its access.
    return staysHere ? { kind: 'finish', why: move.why } : { kind: 'continue' };
  }
  if (report?.stage === 'opened' || report?.stage === 'secured') {
    if (staysHere) return wait(`both pairs have opened it; drop it at ${site} to keep the data of this one`);
    return report.stage === 'secured' ? { kind: 'release' } : wait(`${site} serves it; ${report.detail}`);
  }
  const why =
    move.why ??
    (report?.stage === 'cancelled' ? report.detail : view.silence) ??
    (isServing ? view.obstacle : 'it has changed roles or was dropped');
  if (why !== null && staysHere) return { kind: 'withdraw', why };
  // The new site is lost, and an operator has dropped the copy here because its pair serves the tenant.
  if (view.silence !== null && view.copy === 'none') return { kind: 'release' };
  if (report === null) return wait(`${site} does not respond`);
  if (isOrdered) return wait(report.stage === 'cancelled' ? 'rolling back' : 'switching over');
  if (report.stage !== 'copied') return wait(`copying${report.detail && `: ${report.detail}`}`);
  if (!view.isCaughtUp) return wait(`${site} is catching up`);
  if (!view.isMarked) return { kind: 'mark' };
  return view.uninformed.length > 0 ? wait(`telling ${view.uninformed.join(', ')}`) : { kind: 'order' };
}

export interface ArrivalView {
  /** `other`: a primary, or a fenced one. */
  readonly copy: 'none' | 'standby' | 'changing' | 'other';
  /** This pair has opened the tenant, and the old one has not taken it back. */
  readonly isOwned: boolean;
  /** The old site refuses the standby's login, so it has given the move up. */
  readonly isRefused: boolean;
  /** What this pair can give the tenant now. */
  readonly has: Safeguards;
  /** What an owned tenant is still waiting for. */
  readonly lacks: string | null;
  /** The old site is registered as a standby here. */
  readonly isFollowed: boolean;
}

export type ArrivalStep =
  | { readonly kind: 'copy' | 'switch' | 'detach' | 'drop' | 'forget' | 'rest' }
  | { readonly kind: 'enter'; readonly stage: Arrival['stage']; readonly why?: string }
  | { readonly kind: 'wait'; readonly detail: string };

function lostSafeguard(needs: Safeguards, has: Safeguards): string | null {
  if (needs.standby && !has.standby) return 'standby site';
  return needs.archive && !has.archive ? 'default archive' : null;
}

export function nextOfArrival({ stage, order, why, needs }: Arrival, view: ArrivalView): ArrivalStep {
  const { copy, lacks } = view;
  const lost = lostSafeguard(needs, view.has);
  if (stage === 'secured') return { kind: view.isFollowed ? 'detach' : order === 'end' ? 'forget' : 'rest' };
  // This overrides a cancellation, because a switchover can outlive the root service that began it.
  if (view.isOwned) {
    if (stage !== 'opened') return { kind: 'enter', stage: 'opened' };
    if (lacks === null) return { kind: 'enter', stage: 'secured' };
    return wait(`waiting for ${lacks}${lost === null ? '' : `; it has no ${lost} any more`}`);
  }
  if (view.isRefused && stage !== 'cancelled')
    return { kind: 'enter', stage: 'cancelled', why: 'the old site refuses its credential' };
  if (order === 'end' || view.isRefused)
    return { kind: copy === 'none' || copy === 'other' ? 'forget' : 'drop' };
  const cancel = (text: string): ArrivalStep => ({ kind: 'enter', stage: 'cancelled', why: why ?? text });
  switch (stage) {
    case 'copying':
      return copy === 'none' ? { kind: 'copy' } : { kind: 'enter', stage: 'copied' };
    case 'copied':
      if (copy === 'none') return cancel('its new standby was dropped');
      if (lost !== null) return cancel(`the new pair has no ${lost} any more`);
      return order === 'switch' ? { kind: 'switch' } : wait('waiting for the old site');
    // There is one attempt. If it is interrupted, the role manager finishes it or rolls it back (W12).
    case 'switching':
    case 'opened':
      return copy === 'changing' ? wait('switching over') : cancel('the switchover was rolled back');
    default:
      return copy === 'none' ? { kind: 'rest' } : wait('waiting for the old site');
  }
}
