/**
 * The source's side of a pull: streams groups to one downstream standby as they commit, within the credit
 * that it granted.
 *
 * Newly committed log is written to the socket inside the commit listener, before any client reply that waits
 * for it. A process that dies right after a reply has therefore most likely handed the bytes to the kernel.
 * Only committed bytes are ever sent (D1). Log for a standby that is far behind is compressed first, on the
 * thread pool.
 *
 * On a shared link, the subscription of an idle tenant goes quiet: it has no timer, and the link's heartbeats
 * replace its heartbeats. It wakes with a heartbeat as soon as they can no longer cover it (D8). A small
 * commit leaves it quiet if the log is sent at once, because the chunk then precedes the next link heartbeat.
 */
import { compressIfSmaller } from '../../archive/compression.ts';
import { isEncrypted } from '../../archive/store/location.ts';
import { ObError } from '../../base/errors.ts';
import { peerCreditBytesMax } from '../../base/limits.ts';
import type { LogChunk, LogPosition, LogReader, LogTailReader } from '../../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn, WallMicros } from '../../base/scalars.ts';
import type { PeerDescription } from '../../codec/peer-message.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { type ClosedEnd, closedBefore, withClosed } from '../closed-scn.ts';
import {
  compressedBacklogBytesMin,
  peerChunkBytes,
  peerHeartbeatMs,
  quietBytesPerHeartbeatMax,
  stalledHeartbeatsMax,
} from '../limits.ts';
import { LinkHeartbeatBuilder, isIdle, type QuietPromise, type QuietSource } from '../quiet-rule.ts';
import type { PeerTenantState } from './peer-tenant.ts';
import type { QuietSubscription, ServedLink } from './served-link.ts';
import type { SessionChannel } from './session-channel.ts';

export interface SubscriptionOptions {
  readonly log: LogReader & LogTailReader;
  readonly channel: Pick<SessionChannel, 'send'>;
  readonly clock: Clock;
  readonly from: LogPosition;
  readonly creditBytes: number;
  readonly takesZstd?: boolean | undefined;
  /** The standby accepts chunks during a quiet period. */
  readonly staysQuiet?: boolean | undefined;
  readonly state: () => Pick<PeerTenantState, 'roleEpoch' | 'staleMicros' | 'closedScn'>;
  /** Checked before each send, so that a site that a failover has superseded stops at once. */
  readonly refusal: () => ObError | null;
  /** Without this, the subscription never goes quiet. */
  readonly quiet?: { readonly source: QuietSource; readonly describe: () => PeerDescription } | undefined;
  /**
   * A copy that has the log up to that LSN is current up to that SCN. `heard` is when the standby requested
   * that shared heartbeat.
   */
  readonly onClosed?: (end: ClosedEnd, heard?: WallMicros) => void;
  /** Called once, if the log can no longer be read or has lost what was sent. */
  readonly onFailed: (error: unknown) => void;
}

interface Quiet extends QuietPromise {
  readonly source: QuietSource;
  /** The closed SCN as of the last link heartbeat, and whether it has been passed to `onClosed`. */
  closedScn: Scn;
  isReported: boolean;
  /** The end of the log at the last link heartbeat. */
  coveredLsn: Lsn;
}

export class Subscription implements QuietSubscription {
  readonly #options: SubscriptionOptions;
  readonly #unsubscribe: () => void;
  #next: Lsn;
  /** The LSN that is durable at the standby. */
  #acked: Lsn;
  #link: ServedLink | null = null;
  #quiet: Quiet | null = null;
  #creditBytes: number;
  #reading = false;
  #closed = false;
  #sentSinceHeartbeat = false;
  #toldEpoch: RoleEpoch | null = null;
  /** The source's revision and archive when the last chunk was sent. */
  #told: { readonly revision: number; readonly archive: string | null } | null = null;
  #toldClosedScn: Scn | undefined;
  /** The last heartbeat had no news: the source has no lease, is closed, or has lost its own source. */
  #isStalled = false;
  #heartbeat: Timer | null = null;

  /** Starts sending within the constructor. */
  constructor(options: SubscriptionOptions) {
    this.#options = options;
    this.#next = options.from.lsn;
    this.#acked = options.from.lsn;
    this.#creditBytes = options.creditBytes;
    this.#unsubscribe = options.log.onCommitted(() => this.#pump());
    this.#scheduleHeartbeat();
    this.#pump();
  }

  addCredit(bytes: number): void {
    this.#creditBytes = Math.min(this.#creditBytes + bytes, peerCreditBytesMax);
    this.#pump();
  }

  acked(flushedLsn: Lsn): void {
    this.#acked = flushedLsn;
  }

  /** The session has moved, and was woken before it did. */
  movedTo(link: ServedLink): void {
    this.#link = link.isShared ? link : null;
    this.#goQuiet();
  }

  joinLinkHeartbeat(builder: LinkHeartbeatBuilder): void {
    const quiet = this.#quiet;
    if (quiet === null) return;
    const closedScn = builder.cover(quiet.source, quiet);
    if (closedScn === null) {
      this.wake();
      return;
    }
    quiet.closedScn = closedScn;
    quiet.isReported = false;
    quiet.coveredLsn = this.#next;
  }

  /** Reports the last link heartbeat, if that is new. */
  refresh(): void {
    const quiet = this.#quiet;
    if (quiet === null || quiet.isReported) return;
    quiet.isReported = true;
    this.#options.onClosed?.({ lsn: this.#next, scn: quiet.closedScn }, this.#link?.pingedAt);
  }

  wake(): void {
    if (!this.#leaveQuiet()) return;
    this.#sendHeartbeat();
    this.#scheduleHeartbeat();
  }

  close(): void {
    if (this.#closed) return;
    this.#leaveQuiet();
    this.#closed = true;
    this.#unsubscribe();
    this.#heartbeat?.cancel();
  }

  /** Catches read errors, because its callers (the log and the connection) cannot handle them. */
  #pump(): void {
    try {
      if (this.#quiet !== null) this.#beforeQuietSend(this.#quiet);
      this.#sendCommitted();
      // Log that waits for credit or for the disk has not been sent, so no later link heartbeat may cover it.
      if (this.#quiet !== null && this.#options.log.state().end.lsn !== this.#next) this.wake();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Wakes the subscription if its log has grown, unless the new log may be sent within the quiet period. */
  #beforeQuietSend({ source, revision, isRelayed, coveredLsn }: Quiet): void {
    const { log, staysQuiet } = this.#options;
    const end = log.state().end.lsn;
    if (end === this.#next) return;
    const isSmall = end > this.#next && end - coveredLsn <= quietBytesPerHeartbeatMax;
    const mayStay = staysQuiet === true && isSmall && !isRelayed && source.isAsynchronous();
    if (mayStay && source.revision() === revision) this.refresh();
    else this.wake();
  }

  #sendCommitted(): void {
    const { log, refusal } = this.#options;
    while (!this.#closed && !this.#reading && this.#creditBytes > 0) {
      const end = log.state().end;
      if (end.lsn < this.#next) {
        // A flashback truncated the source's log, so the standby is ahead of it.
        this.#fail(new ObError('OBS_STANDBY_AHEAD', { source: 'the source', lsn: this.#next, end: end.lsn }));
        return;
      }
      if (end.lsn === this.#next) return;
      const refused = refusal();
      if (refused !== null) {
        this.#fail(refused);
        return;
      }
      const chunk = log.readRecent(this.#next, Math.min(peerChunkBytes, this.#creditBytes));
      const compresses =
        this.#options.takesZstd === true && end.lsn - this.#acked >= compressedBacklogBytesMin;
      if (chunk === undefined || compresses) {
        void this.#sendLater(chunk, compresses);
        return;
      }
      if (chunk.bytes.length === 0) return;
      this.#send(chunk);
    }
  }

  async #sendLater(recent: LogChunk | undefined, compresses: boolean): Promise<void> {
    this.#reading = true;
    try {
      const chunk =
        recent ?? (await this.#options.log.read(this.#next, Math.min(peerChunkBytes, this.#creditBytes)));
      const zstd = compresses ? await compressIfSmaller(chunk.bytes) : undefined;
      this.#reading = false;
      if (this.#closed) return;
      const refused = this.#options.refusal();
      if (refused !== null) throw refused;
      if (chunk.bytes.length > 0) {
        this.#send(chunk, zstd);
        this.#pump();
      }
    } catch (error) {
      this.#reading = false;
      this.#fail(error);
    }
  }

  #send(chunk: LogChunk, zstd?: Uint8Array): void {
    const { log, channel, state } = this.#options;
    const { roleEpoch, staleMicros, closedScn } = state();
    // Chunks carry no epoch and a busy tenant skips heartbeats, so a new epoch is sent ahead of its log.
    if (roleEpoch !== this.#toldEpoch) this.wake();
    if (roleEpoch !== this.#toldEpoch) this.#sendHeartbeat();
    this.#reportArchive();
    this.#next = chunk.end.lsn;
    this.#creditBytes -= chunk.bytes.length;
    this.#sentSinceHeartbeat = this.#quiet === null;
    if (this.#isStalled) {
      this.#isStalled = false;
      this.#scheduleHeartbeat();
    }
    channel.send({
      kind: 'chunk',
      chunk,
      zstd,
      sourceEnd: withClosed(log.state().end, closedScn),
      staleMicros,
    });
    const closed = closedBefore(chunk);
    if (closed > chunk.start.scn) this.#options.onClosed?.({ lsn: chunk.start.lsn, scn: closed });
  }

  /** A standby must know of its tenant's encryption before it gets the rows written since (H11). */
  #reportArchive(): void {
    const { quiet, channel } = this.#options;
    const revision = quiet?.source.revision();
    if (quiet === undefined || revision === undefined || revision === this.#told?.revision) return;
    const peer = quiet.describe();
    const archive = peer.archive ?? null;
    const isNews = this.#told === null ? isEncrypted(archive ?? '') : archive !== this.#told.archive;
    this.#told = { revision, archive };
    if (isNews) channel.send({ kind: 'described', id: 0, peer });
  }

  #sendHeartbeat(): void {
    const { log, channel, state } = this.#options;
    const { roleEpoch, staleMicros, closedScn } = state();
    this.#toldEpoch = roleEpoch;
    this.#isStalled = closedScn === this.#toldClosedScn;
    this.#toldClosedScn = closedScn;
    channel.send({
      kind: 'heartbeat',
      sourceEnd: withClosed(log.state().end, closedScn),
      staleMicros,
      epoch: roleEpoch,
    });
  }

  #scheduleHeartbeat(): void {
    const turns = this.#isStalled ? Math.ceil((this.#link?.awakeStreams ?? 1) / stalledHeartbeatsMax) : 1;
    this.#heartbeat?.cancel();
    this.#heartbeat = this.#options.clock.after(Math.max(1, turns) * peerHeartbeatMs, () => {
      if (this.#closed || this.#goQuiet()) return;
      // While chunks flow they carry the same datum.
      if (!this.#sentSinceHeartbeat) this.#sendHeartbeat();
      this.#sentSinceHeartbeat = false;
      this.#scheduleHeartbeat();
    });
  }

  #goQuiet(): boolean {
    const { log, clock, channel, quiet, refusal } = this.#options;
    const link = this.#link;
    if (link === null || quiet === undefined || this.#acked !== this.#next) return false;
    const { source } = quiet;
    const { end } = log.state();
    const revision = source.revision();
    if (end.lsn !== this.#next || !isIdle(end.scn, source.closedScn())) return false;
    if (refusal() !== null) return false;
    const peer = quiet.describe();
    const isRelayed = peer.role !== 'PRIMARY';
    const closedScn = new LinkHeartbeatBuilder(clock.wall()).cover(source, { revision, isRelayed });
    if (closedScn === null) return false;
    this.#heartbeat?.cancel();
    this.#heartbeat = null;
    this.#toldEpoch = peer.roleEpoch;
    this.#isStalled = false;
    this.#sentSinceHeartbeat = false;
    this.#quiet = { source, revision, isRelayed, closedScn, isReported: true, coveredLsn: end.lsn };
    link.quiet.add(this);
    channel.send({ kind: 'quiet', sourceEnd: withClosed(end, closedScn), isRelayed, peer });
    return true;
  }

  /** False if it was not quiet. */
  #leaveQuiet(): boolean {
    if (this.#quiet === null) return false;
    this.refresh();
    this.#quiet = null;
    this.#link?.quiet.delete(this);
    return true;
  }

  #fail(error: unknown): void {
    if (this.#closed) return;
    this.close();
    this.#options.onFailed(error);
  }
}
