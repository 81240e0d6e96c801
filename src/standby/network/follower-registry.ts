/**
 * Tracks the downstream standbys of one tenant, their positions and the log retained for them. Log is
 * retained while a standby is connected and for a grace period afterwards, unless it lags so far that the log
 * would fill the disk; it then reads from the archive. When the registry is full, the least recently seen
 * standby is evicted.
 */
import { followerHoldMs, followersMax } from '../../base/limits.ts';
import type { LogHold, LogPosition, LogReader } from '../../base/log-access.ts';
import { type Lsn, lsn, type Scn, scn, type WallMicros } from '../../base/scalars.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { type ClosedEnd, closedAt } from '../closed-scn.ts';
import { snapshotHoldMs } from '../limits.ts';
import type { AckPositions } from './peer-connection.ts';
import type { FollowerView, PeerIdentity } from './peer-tenant.ts';

/** A downstream standby's current connection. */
export interface FollowerSession {
  /** Closes the connection and sends the reason. */
  dismiss(why: string): void;
  /** A quiet follower sends no acknowledgements: reports the last link heartbeat in their place. */
  refresh(): void;
}

interface Follower {
  peer: PeerIdentity;
  session: FollowerSession | null;
  ackedLsn: Lsn;
  ackedScn: Scn;
  appliedLsn: Lsn;
  appliedScn: Scn;
  ackedTime: WallMicros | null;
  hold: LogHold | null;
  heldFrom: Lsn;
  release: Timer | null;
  endSnapshot?: (() => void) | undefined;
}

export class FollowerRegistry {
  readonly #clock: Clock;
  readonly #holdBytesMax: () => number;
  readonly #followers = new Map<string, Follower>();
  /** The listener that watches the growth of the retained log. */
  #watch: { readonly log: LogReader; readonly end: () => void } | null = null;

  /**
   * @param holdBytesMax must be below the log's quota, or a standby could stop its primary.
   */
  constructor(clock: Clock, holdBytesMax: () => number) {
    this.#clock = clock;
    this.#holdBytesMax = holdBytesMax;
  }

  view(): FollowerView[] {
    for (const { session } of this.#followers.values()) session?.refresh();
    return [...this.#followers.values()].map(follower => ({
      site: follower.peer.site,
      localTenant: follower.peer.localTenant,
      address: follower.peer.address,
      user: follower.peer.user,
      connected: follower.session !== null,
      ackedLsn: follower.ackedLsn,
      ackedScn: follower.ackedScn,
      appliedLsn: follower.appliedLsn,
      appliedScn: follower.appliedScn,
      ackedTime: follower.ackedTime,
      // The hold may expire during a long copy.
      ...(follower.ackedTime === null && (follower.hold ?? follower.endSnapshot) && { isCopying: true }),
    }));
  }

  /** Retains log from `from` for a standby that is being created, until it subscribes or times out. */
  holdForSnapshot(peer: PeerIdentity, log: LogReader, from: Lsn, endSnapshot?: () => void): LogHold {
    const follower = this.#enter(peer);
    this.#keep(follower, log, from);
    follower.endSnapshot = endSnapshot;
    const { hold } = follower;
    follower.release = this.#clock.after(snapshotHoldMs, () => this.#drop(follower));
    return {
      advance: to => {
        if (follower.hold !== hold) return;
        hold?.advance(to);
        follower.heldFrom = to;
      },
      release: () => {
        if (follower.endSnapshot === endSnapshot) follower.endSnapshot = undefined;
        if (follower.hold === hold) this.#drop(follower);
      },
    };
  }

  /** A standby that requests a snapshot has abandoned its last one, even if that connection seems open. */
  endSnapshot(peer: PeerIdentity): void {
    this.#followers.get(keyOf(peer))?.endSnapshot?.();
  }

  /** `session` subscribes from `from`. */
  subscribed(peer: PeerIdentity, session: FollowerSession, log: LogReader, from: LogPosition): void {
    const follower = this.#enter(peer);
    const before = follower.session;
    follower.session = session;
    before?.dismiss('replaced by a newer connection from the same standby');
    follower.ackedLsn = from.lsn;
    follower.ackedScn = from.scn;
    follower.ackedTime = this.#clock.wall();
    this.#keep(follower, log, from.lsn);
  }

  acked(peer: PeerIdentity, session: FollowerSession, positions: AckPositions, endLsn: Lsn): void {
    const follower = this.#followers.get(keyOf(peer));
    if (follower === undefined || follower.session !== session) return;
    // Impossible positions are ignored. A standby's report decides only how much log is retained for it.
    if (positions.flushedLsn > endLsn || positions.flushedLsn < follower.ackedLsn) return;
    this.#note(follower, positions);
    follower.hold?.advance(positions.flushedLsn);
    follower.heldFrom = positions.flushedLsn;
  }

  /** Raises the standby's SCNs to a closed SCN. `heard`: when it was last known to be reachable. */
  closedAt(peer: PeerIdentity, session: FollowerSession, end: ClosedEnd, heard?: WallMicros): void {
    const follower = this.#followers.get(keyOf(peer));
    if (follower === undefined || follower.session !== session) return;
    follower.ackedScn = closedAt(follower.ackedScn, end, follower.ackedLsn);
    follower.appliedScn = closedAt(follower.appliedScn, end, follower.appliedLsn);
    follower.ackedTime = heard ?? follower.ackedTime;
  }

  /** Records a standby that needs recycled log. It reads an archive until it can subscribe. */
  leftBehind(peer: PeerIdentity, positions: AckPositions, endLsn: Lsn): void {
    if (positions.flushedLsn > endLsn) return;
    const follower = this.#enter(peer);
    if (follower.session === null) this.#note(follower, positions);
  }

  left(peer: PeerIdentity, session: FollowerSession): void {
    const follower = this.#followers.get(keyOf(peer));
    if (follower === undefined || follower.session !== session) return;
    follower.session = null;
    follower.release?.cancel();
    follower.release = this.#clock.after(followerHoldMs, () => this.#drop(follower));
  }

  /** Removes a site's disconnected standbys, and releases their log. */
  forget(site: string): void {
    for (const [key, follower] of this.#followers) {
      if (follower.peer.site !== site || follower.session !== null) continue;
      this.#drop(follower);
      this.#followers.delete(key);
    }
  }

  /** Applies a lowered retention limit at once, because a full log does not grow to trigger the check. */
  holdLess(): void {
    if (this.#watch !== null) this.#dropFarBehind(this.#watch.log.state().end.lsn);
  }

  /** Releases all log and disconnects all standbys when the tenant closes. */
  close(): void {
    const followers = [...this.#followers.values()];
    this.#followers.clear();
    for (const follower of followers) {
      this.#drop(follower);
      follower.session?.dismiss('the tenant was closed at the source');
    }
    this.#watch?.end();
    this.#watch = null;
  }

  #enter(peer: PeerIdentity): Follower {
    const key = keyOf(peer);
    const known = this.#followers.get(key);
    if (known !== undefined) {
      known.peer = peer;
      return known;
    }
    if (this.#followers.size >= followersMax) this.#forgetOne();
    const follower: Follower = {
      peer,
      session: null,
      ackedLsn: lsn(0),
      ackedScn: scn(0),
      appliedLsn: lsn(0),
      appliedScn: scn(0),
      ackedTime: null,
      hold: null,
      heldFrom: lsn(0),
      release: null,
    };
    this.#followers.set(key, follower);
    return follower;
  }

  #note(follower: Follower, { flushedLsn, flushedScn, appliedLsn, appliedScn }: AckPositions): void {
    follower.ackedLsn = flushedLsn;
    follower.ackedScn = flushedScn;
    follower.appliedLsn = appliedLsn;
    follower.appliedScn = appliedScn;
    follower.ackedTime = this.#clock.wall();
  }

  #forgetOne(): void {
    let oldest: [string, Follower] | undefined;
    for (const entry of this.#followers) {
      if (entry[1].session !== null) continue;
      if (oldest === undefined || (entry[1].ackedTime ?? 0) < (oldest[1].ackedTime ?? 0)) oldest = entry;
    }
    // If all are connected, the one that registered first is evicted.
    oldest ??= this.#followers.entries().next().value;
    if (oldest === undefined) return;
    this.#drop(oldest[1]);
    this.#followers.delete(oldest[0]);
    oldest[1].session?.dismiss(`more than ${followersMax} standbys pull from the tenant`);
  }

  #keep(follower: Follower, log: LogReader, from: Lsn): void {
    const hold = log.hold(`standby ${follower.peer.site}/${follower.peer.localTenant}`, from);
    this.#drop(follower);
    follower.hold = hold;
    follower.heldFrom = from;
    this.#watch ??= { log, end: log.onCommitted(end => this.#dropFarBehind(end.lsn)) };
  }

  #dropFarBehind(endLsn: Lsn): void {
    const holdBytesMax = this.#holdBytesMax();
    for (const follower of this.#followers.values()) {
      if (follower.hold !== null && endLsn - follower.heldFrom > holdBytesMax) this.#drop(follower);
    }
  }

  #drop(follower: Follower): void {
    follower.release?.cancel();
    follower.release = null;
    follower.hold?.release();
    follower.hold = null;
  }
}

const keyOf = (peer: PeerIdentity): string => `${peer.site}/${peer.localTenant}`;
