/**
 * Client side of an authenticated connection: sends requests and receives log or a snapshot. Every wait ends
 * with a response, a timeout or the close of the connection. Remote errors arrive as catalogued errors; a
 * remote disk failure or bug is never mistaken for a local one.
 */
import { ObError, reviveError } from '../../base/errors.ts';
import type { LogPosition, ProposalEra } from '../../base/log-access.ts';
import { type Lsn, type Scn, scn } from '../../base/scalars.ts';
import type { PeerDescription, PeerMessage, PeerMessageOf } from '../../codec/peer-message.ts';
import type { Clock } from '../../platform/clock.ts';
import { PendingRequests } from '../../platform/pending-requests.ts';
import { peerCreditBytes, peerRequestTimeoutMs, peerSilenceMs, peerSnapshotStillMs } from '../limits.ts';
import { addressRefusal } from './handshake.ts';
import type { PeerChannel } from './peer-channel.ts';
import { PullStream, type ServerLinks, type SourceDatum, type SubscriptionEvents } from './pull-stream.ts';
import { SessionChannel } from './session-channel.ts';
import { SnapshotDownload } from './snapshot-download.ts';

export interface AckPositions {
  readonly flushedLsn: Lsn;
  readonly flushedScn: Scn;
  readonly appliedLsn: Lsn;
  readonly appliedScn: Scn;
}

export class PeerConnection {
  /** The server's description of the tenant at login. */
  readonly peer: PeerDescription;
  /** How long the login took, and so the longest that this description can have been on its way. */
  readonly loginMs: number;
  /** The owner of the login's connection forwards its messages and its close to this channel. */
  readonly channel: SessionChannel;
  readonly #clock: Clock;
  readonly #waiting = new PendingRequests<PeerMessage>();
  #stream: PullStream | null = null;
  #links: ServerLinks | null = null;
  #onQuietChange: ((peer: PeerDescription | null) => void) | null = null;
  #onDescribed: ((peer: PeerDescription) => void) | null = null;
  #snapshot: { readonly id: number; readonly download: SnapshotDownload } | null = null;
  #closed: ObError | null = null;
  #lastMessage: { readonly at: number; readonly scn: Scn } | null = null;
  #onClosed: ((error: ObError) => void) | null = null;

  constructor(channel: PeerChannel, clock: Clock, peer: PeerDescription, loginMs = 0) {
    this.channel = new SessionChannel(channel, {
      onMessage: message => this.#message(message),
      onClosed: error => this.#ended(error),
    });
    this.#clock = clock;
    this.peer = peer;
    this.loginMs = loginMs;
  }

  get open(): boolean {
    return this.#closed === null;
  }

  /** The source sends no heartbeats, because the tenant commits little or nothing. */
  get isQuiet(): boolean {
    return this.#stream?.isQuiet === true;
  }

  /** When the subscription last heard from the source, and the closed SCN that it had reported. */
  get lastMessage(): { readonly at: number; readonly scn: Scn } {
    this.refresh();
    return this.#lastMessage ?? { at: this.channel.heardAt, scn: this.#stream?.sourceScn ?? scn(0) };
  }

  /** Lets a later subscription move to these links. */
  useLinks(links: ServerLinks): void {
    this.#links = links;
  }

  /** Sets the sole listener. It gets the source's description when a quiet period begins, and null after. */
  onQuietChange(listener: (peer: PeerDescription | null) => void): void {
    this.#onQuietChange = listener;
  }

  /** Sets the sole listener for the descriptions that the source sends unasked, ahead of its log. */
  onDescribed(listener: (peer: PeerDescription) => void): void {
    this.#onDescribed = listener;
  }

  /** Reports the last link heartbeat to a quiet subscription's `onLinkHeartbeat`. */
  refresh(): void {
    this.#stream?.refresh();
  }

  /** At most one listener; called once, at once if the connection has ended already. */
  onClosed(listener: (error: ObError) => void): void {
    if (this.#closed !== null) listener(this.#closed);
    else this.#onClosed = listener;
  }

  /** Throws OBS_PEER_ADDRESS_LOCAL as a login does. */
  async describe(timeoutMs = peerRequestTimeoutMs): Promise<PeerDescription> {
    const id = this.#waiting.nextId();
    const askedAt = this.#clock.now();
    const answer = await this.#ask({ kind: 'describe', id }, 'describe', timeoutMs);
    if (answer.kind !== 'described') throw this.#unexpected(answer);
    this.#stream?.transit.answered(askedAt);
    const unreachable = addressRefusal(answer.peer, this.channel);
    if (unreachable !== undefined) throw unreachable;
    return answer.peer;
  }

  /** A request to the role manager there. Throws what its handler threw. The timeout may be infinite. */
  async control(op: string, body: unknown, timeoutMs = peerRequestTimeoutMs): Promise<unknown> {
    const id = this.#waiting.nextId();
    const answer = await this.#ask({ kind: 'control', id, op, body }, op, timeoutMs);
    if (answer.kind === 'reply') return answer.body;
    throw this.#unexpected(answer);
  }

  /** Pulls from a position. Resolves with the source's end once accepted. Events follow until `onEnded`. */
  async subscribe(
    from: LogPosition,
    proposalHistory: readonly ProposalEra[],
    events: SubscriptionEvents,
    creditBytes = peerCreditBytes,
  ): Promise<Pick<SourceDatum, 'end' | 'staleMicros'>> {
    const id = this.#waiting.nextId();
    const stream = new PullStream(id, from, events, this.channel, this.#clock);
    this.#stream = stream;
    stream.transit.subscribing(this.#clock.now());
    try {
      const answer = await this.#ask(
        {
          kind: 'subscribe',
          id,
          from,
          proposalHistory: [...proposalHistory],
          creditBytes,
          staysQuiet: true,
          takesZstd: true,
        },
        'subscribe',
        peerRequestTimeoutMs,
      );
      if (answer.kind !== 'subscribed') throw this.#unexpected(answer);
      this.#watchSilence(this.channel.receivedBytes, this.#clock.now());
      if (this.#stream === stream && this.#links !== null) stream.useLinks(this.#links, answer.end);
      return stream.dated(answer.end, answer.staleMicros, false);
    } catch (error) {
      this.#stream = null;
      throw error;
    }
  }

  /** Reports the durable and visible positions, and lets the source send `creditBytes` more. */
  ack(positions: AckPositions, creditBytes: number): void {
    this.channel.send({ kind: 'ack', ...positions, creditBytes });
  }

  /** Asks for a hot copy of the database file. */
  async snapshot(creditBytes = peerCreditBytes): Promise<SnapshotDownload> {
    const id = this.#waiting.nextId();
    const giveCredit = (bytes: number): void => {
      this.channel.send({ kind: 'credit', bytes });
    };
    const download = new SnapshotDownload(giveCredit, this.#clock, () =>
      this.#giveUp('the request for more snapshot data', peerSnapshotStillMs),
    );
    this.#snapshot = { id, download };
    const answer = await this.#ask(
      { kind: 'snapshot', id, creditBytes, takesZstd: true },
      'the snapshot request',
      peerRequestTimeoutMs,
    );
    if (answer.kind !== 'snapshot-begin') throw this.#unexpected(answer);
    download.begin(answer);
    this.#watchSnapshot(this.channel.receivedBytes, 0);
    return download;
  }

  close(): void {
    this.channel.close(
      new ObError('OBS_PEER_CLOSED', { address: this.channel.remoteAddress, why: 'closed by this side' }),
    );
  }

  #message(message: PeerMessage): void {
    switch (message.kind) {
      case 'described':
        if (message.id !== 0) this.#waiting.take(message.id)?.resolve(message);
        else this.#onDescribed?.({ ...this.#reachable(message.peer), archive: message.peer.archive });
        return;
      case 'reply':
      case 'subscribed':
      case 'snapshot-begin':
        this.#waiting.take(message.id)?.resolve(message);
        return;
      case 'error':
        this.#failed(message);
        return;
      case 'chunk':
        this.#stream?.chunk(message);
        return;
      case 'heartbeat':
        // A quiet period always ends with a heartbeat.
        if (this.isQuiet) this.#onQuietChange?.(null);
        this.#stream?.heartbeat(message);
        return;
      case 'quiet':
        this.#onQuietChange?.(this.#reachable(message.peer));
        this.#stream?.quiet(message);
        return;
      case 'snapshot-piece':
        this.#snapshot?.download.piece(message);
        return;
      case 'snapshot-end':
        this.#snapshot?.download.end(message);
        this.#snapshot = null;
        return;
      default:
        this.channel.close(
          new ObError('OBS_PEER_PROTOCOL', {
            address: this.channel.remoteAddress,
            what: `unexpected ${message.kind} message from a server`,
          }),
        );
    }
  }

  /** Keeps the description of the login if the new one has an address that a login would refuse. */
  #reachable(peer: PeerDescription): PeerDescription {
    return addressRefusal(peer, this.channel) === undefined ? peer : this.peer;
  }

  #ended(error: ObError): void {
    if (this.#closed !== null) return;
    this.#closed = error;
    this.#waiting.rejectAll(() => error);
    this.#snapshot?.download.fail(error);
    this.#endStream(error);
    this.#onClosed?.(error);
  }

  #ask(message: PeerMessage & { id: number }, what: string, timeoutMs: number): Promise<PeerMessage> {
    if (this.#closed !== null) return Promise.reject(this.#closed);
    const details = { address: this.channel.remoteAddress, what, timeoutMs };
    const expire = () => this.#waiting.take(message.id)?.reject(new ObError('OBS_PEER_TIMEOUT', details));
    const timer = Number.isFinite(timeoutMs) ? this.#clock.after(timeoutMs, expire) : undefined;
    const response = this.#waiting.add(message.id, undefined, timer);
    try {
      this.channel.send(message);
    } catch (error) {
      this.#waiting.take(message.id)?.reject(error);
    }
    return response;
  }

  #failed(message: PeerMessageOf<'error'>): void {
    const error = peerError(message);
    const waiting = this.#waiting.take(message.id);
    if (waiting !== undefined) {
      waiting.reject(error);
    } else if (message.id === 0) {
      this.channel.close(error);
    } else if (message.id === this.#stream?.id) {
      this.#endStream(error);
    } else if (message.id === this.#snapshot?.id) {
      this.#snapshot.download.fail(error);
    }
  }

  #endStream(error: ObError): void {
    // A shared link outlasts the subscription.
    this.#lastMessage = this.lastMessage;
    const stream = this.#stream;
    this.#stream = null;
    stream?.end(error);
  }

  /** Closes the connection after a long silence, even if TCP still considers it open. */
  #watchSilence(heardBytes: number, heardAt: number): void {
    this.#clock.after(peerSilenceMs / 4, () => {
      if (this.#closed !== null || this.#stream === null || this.channel.link !== null) return;
      const now = this.#clock.now();
      const bytes = this.channel.receivedBytes;
      if (bytes !== heardBytes) {
        this.#watchSilence(bytes, now);
        return;
      }
      if (now - heardAt < peerSilenceMs) {
        this.#watchSilence(heardBytes, heardAt);
        return;
      }
      this.#giveUp('the log subscription', peerSilenceMs);
    });
  }

  /** A snapshot has no heartbeats. A request tells a slow source, which answers it, from a dead link. */
  #watchSnapshot(heardBytes: number, silentMs: number): void {
    const tickMs = peerSilenceMs / 4;
    this.#clock.after(tickMs, () => {
      if (this.#closed !== null || this.#snapshot === null) return;
      const bytes = this.channel.receivedBytes;
      if (bytes !== heardBytes) return this.#watchSnapshot(bytes, 0);
      if (silentMs >= peerSilenceMs) return this.#giveUp('the request for more snapshot data', silentMs);
      if (silentMs === 0) this.channel.send({ kind: 'describe', id: this.#waiting.nextId() });
      this.#watchSnapshot(bytes, silentMs + tickMs);
    });
  }

  #giveUp(what: string, timeoutMs: number): void {
    const address = this.channel.remoteAddress;
    this.channel.close(new ObError('OBS_PEER_TIMEOUT', { address, what, timeoutMs }));
  }

  #unexpected(message: PeerMessage): ObError {
    return new ObError('OBS_PEER_PROTOCOL', {
      address: this.channel.remoteAddress,
      what: `unexpected ${message.kind} message as a response`,
    });
  }
}

/** Converts a remote error. A remote disk failure or bug becomes OBS_PEER_FAILED, so it is not fatal here. */
export function peerError(message: PeerMessageOf<'error'>): ObError {
  const error = reviveError(message);
  if (error.kind !== 'disk' && error.kind !== 'bug') return error;
  return new ObError('OBS_PEER_FAILED', { why: `${message.code}: ${message.message}` });
}
