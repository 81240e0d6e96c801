/**
 * Server side of an authenticated connection: handles requests and streams log and snapshots. A connection
 * carries one subscription or snapshot, and requests over the limit are rejected. A client that knows a newer
 * role epoch gets no log.
 */
import { isFatal, isObError, ObError } from '../../base/errors.ts';
import { peerControlBytesMax } from '../../base/limits.ts';
import type { LogReader, LogTailReader } from '../../base/log-access.ts';
import { lsn } from '../../base/scalars.ts';
import { isLeaderless } from '../../base/silence.ts';
import type { PeerDescription, PeerMessage, PeerMessageOf } from '../../codec/peer-message.ts';
import type { Timer } from '../../platform/clock.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { withClosed } from '../closed-scn.ts';
import { assertContinues } from '../continuity.ts';
import { peerIdleMs, peerRequestsMax, peerSilenceMs } from '../limits.ts';
import type { FollowerRegistry, FollowerSession } from './follower-registry.ts';
import { errorMessage, type PeerChannel } from './peer-channel.ts';
import type { PeerIdentity, PeerTenant } from './peer-tenant.ts';
import type { ServedLink } from './served-link.ts';
import { SessionChannel } from './session-channel.ts';
import { KnownPages, pageHashesOp } from './snapshot-delta.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import { Subscription } from './subscription.ts';

export interface ServerSessionOptions extends ServicePorts {
  readonly channel: SessionChannel;
  readonly findLink: (id: string) => ServedLink | undefined;
  readonly peer: PeerIdentity;
  readonly tenant: PeerTenant;
  readonly followers: FollowerRegistry;
  readonly describe: () => PeerDescription;
  /** Reserves one of the server's snapshot slots, or throws OBS_PEER_BUSY. */
  readonly enterSnapshot: () => () => void;
}

export class ServerSession implements FollowerSession {
  readonly channel: SessionChannel;
  readonly #options: ServerSessionOptions;
  #subscription: Subscription | null = null;
  #snapshot: SnapshotSender | null = null;
  readonly #knownPages = new KnownPages();
  #starting = false;
  #requests = 0;
  #closed = false;
  #refusal: { readonly error: unknown } | null = null;
  #watch: Timer | null = null;
  #heardAt: number;
  #heardBytes = 0;

  constructor(connection: PeerChannel, options: Omit<ServerSessionOptions, 'channel'>) {
    this.channel = new SessionChannel(connection, {
      onMessage: message => this.#message(message),
      onClosed: () => this.#ended(),
    });
    this.#options = { ...options, channel: this.channel };
    this.#heardAt = options.clock.now();
    this.#watchSilence();
  }

  #message(message: PeerMessage): void {
    switch (message.kind) {
      case 'describe':
        this.#request(message.id, async () => {
          this.#options.channel.send({ kind: 'described', id: message.id, peer: this.#options.describe() });
        });
        return;
      case 'control':
        this.#request(message.id, () => this.#control(message));
        return;
      case 'subscribe':
        this.#request(message.id, () => this.#subscribe(message));
        return;
      case 'ack':
        this.#acked(message);
        return;
      case 'snapshot':
        this.#request(message.id, () => this.#sendSnapshot(message));
        return;
      case 'move':
        this.#move(message);
        return;
      case 'credit':
        this.#snapshot?.addCredit(message.bytes);
        return;
      default:
        this.#options.channel.close(
          new ObError('OBS_PEER_PROTOCOL', {
            address: this.#options.channel.remoteAddress,
            what: `unexpected ${message.kind} message from a client`,
          }),
        );
    }
  }

  dismiss(why: string): void {
    const { channel } = this.#options;
    channel.close(new ObError('OBS_PEER_CLOSED', { address: channel.remoteAddress, why }));
  }

  refresh(): void {
    this.#subscription?.refresh();
  }

  /** Forbids replication. Other requests are still served, because this site may report a newer epoch. */
  refuse(error: unknown): void {
    this.#refusal = { error };
    if (this.#subscription !== null)
      this.dismiss(error instanceof Error ? error.message : 'replication is not permitted');
  }

  #ended(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#watch?.cancel();
    this.#subscription?.close();
    this.#snapshot?.close();
    this.#options.followers.left(this.#options.peer, this);
  }

  /** Only a subscriber may use a link, so the limit on a tenant's followers bounds the sessions on links. */
  #move({ link: id, stream, binding }: PeerMessageOf<'move'>): void {
    const subscription = this.#subscription;
    const named = subscription === null ? undefined : this.#options.findLink(id);
    const link = binding === undefined || binding === named?.binding ? named : undefined;
    subscription?.wake();
    this.channel.acceptMove(link, stream);
    if (link === undefined || this.channel.link !== link) return;
    this.#watch?.cancel();
    this.#watch = null;
    subscription?.movedTo(link);
  }

  /** Runs a request within the concurrency limit. An error that it throws becomes its response. */
  #request(id: number, run: () => Promise<void>): void {
    const { channel, logger, peer } = this.#options;
    if (this.#requests >= peerRequestsMax) {
      channel.send(
        errorMessage(
          id,
          new ObError('OBS_PEER_BUSY', {
            what: 'the number of requests on one connection',
            limit: peerRequestsMax,
          }),
        ),
      );
      return;
    }
    this.#requests += 1;
    run()
      .catch((error: unknown) => {
        if (isFatal(error)) this.#options.onFatal(error);
        const isRoutine =
          isObError(error) && (isLeaderless(error) || error.code === 'OBS_ROLE_FENCE_PENDING');
        const level = isRoutine ? 'debug' : 'warn';
        logger[level]({ err: error, site: peer.site, tenant: peer.tenant }, 'peer request failed');
        channel.send(errorMessage(id, error));
      })
      .finally(() => {
        this.#requests -= 1;
      });
  }

  async #control(message: PeerMessageOf<'control'>): Promise<void> {
    const { tenant, peer, channel } = this.#options;
    if (message.op === pageHashesOp) {
      this.#knownPages.add(message.body);
      channel.send({ kind: 'reply', id: message.id, body: null });
      return;
    }
    const body = (await tenant.control(message.op, message.body, peer)) ?? null;
    if (Buffer.byteLength(JSON.stringify(body)) > peerControlBytesMax / 2) {
      throw new ObError('OBS_PEER_FAILED', { why: 'the response is too large' });
    }
    channel.send({ kind: 'reply', id: message.id, body });
  }

  async #subscribe(message: PeerMessageOf<'subscribe'>): Promise<void> {
    const { tenant, peer, channel, clock, followers, logger } = this.#options;
    const log = this.#beginStream();
    try {
      const epoch = tenant.state().roleEpoch;
      const source = `${peer.tenant} at this site`;
      if (peer.knownEpoch > epoch) {
        throw new ObError('OBS_STANDBY_SOURCE_STALE', { source, theirs: epoch, known: peer.knownEpoch });
      }
      await assertContinues(log, message.from, message.proposalHistory, source);
      if (this.#refusal !== null) throw this.#refusal.error;
      const refusal = tenant.refusal(peer);
      if (refusal !== null) throw refusal;
    } finally {
      this.#starting = false;
    }
    if (this.#closed) return;
    followers.subscribed(peer, this, log, message.from);
    tenant.acked?.(peer, message.from);
    const { staleMicros, closedScn } = tenant.state();
    channel.send({
      kind: 'subscribed',
      id: message.id,
      end: withClosed(log.state().end, closedScn),
      staleMicros,
    });
    const { id } = message;
    this.#subscription = new Subscription({
      log,
      channel,
      clock,
      from: message.from,
      creditBytes: message.creditBytes,
      takesZstd: message.takesZstd,
      staysQuiet: message.staysQuiet,
      state: () => tenant.state(),
      refusal: () => tenant.refusal(peer),
      quiet: tenant.quiet && { source: tenant.quiet, describe: this.#options.describe },
      onClosed: (end, heard) => {
        followers.closedAt(peer, this, end, heard);
        tenant.closedAt?.(peer, end);
      },
      onFailed: error => {
        logger.warn({ err: error, site: peer.site, tenant: peer.tenant }, 'log stream to a standby ended');
        channel.send(errorMessage(id, error));
        this.#subscription = null;
        followers.left(peer, this);
        if (channel.link !== null) this.dismiss('its subscription has ended');
      },
    });
    logger.info(
      { site: peer.site, tenant: peer.tenant, from: message.from.lsn },
      'standby started pulling log',
    );
  }

  #acked(message: PeerMessageOf<'ack'>): void {
    const { tenant, peer, followers } = this.#options;
    const endLsn = tenant.log?.state().end.lsn ?? lsn(0);
    if (this.#subscription === null) {
      followers.leftBehind(peer, message, endLsn);
      return;
    }
    followers.acked(peer, this, message, endLsn);
    this.#subscription.acked(message.flushedLsn);
    this.#subscription.addCredit(message.creditBytes);
    if (message.flushedLsn <= endLsn)
      tenant.acked?.(peer, { lsn: message.flushedLsn, scn: message.flushedScn });
  }

  async #sendSnapshot(message: PeerMessageOf<'snapshot'>): Promise<void> {
    const { tenant, peer, channel, followers, logger } = this.#options;
    const log = this.#beginStream();
    try {
      followers.endSnapshot(peer);
      const leave = this.#options.enterSnapshot();
      try {
        this.#snapshot = new SnapshotSender(channel, message, this.#options.clock);
        logger.debug({ site: peer.site, tenant: peer.tenant }, 'sending a snapshot to a new standby');
        await this.#snapshot.run(tenant, log, peer, followers, this.#knownPages);
      } finally {
        this.#snapshot = null;
        leave();
      }
    } finally {
      this.#starting = false;
    }
  }

  /** Returns the log to stream, or throws the reason why it cannot. A connection has one stream. */
  #beginStream(): LogReader & LogTailReader {
    const { tenant } = this.#options;
    if (this.#starting || this.#subscription !== null) {
      throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'this connection is already streaming' });
    }
    if (tenant.log === null) {
      throw new ObError('OBS_PEER_NOT_READY', {
        tenant: tenant.name,
        why: 'it is being created or recovered',
      });
    }
    const refusal = tenant.refusal(this.#options.peer);
    if (refusal !== null) throw refusal;
    this.#starting = true;
    return tenant.log;
  }

  /** A standby answers every heartbeat, so an unresponsive one is disconnected even if TCP is still open. */
  #watchSilence(): void {
    const { channel, clock } = this.#options;
    this.#watch = clock.after(peerSilenceMs / 2, () => {
      if (this.#closed) return;
      const now = clock.now();
      if (channel.receivedBytes !== this.#heardBytes) {
        this.#heardBytes = channel.receivedBytes;
        this.#heardAt = now;
      }
      const limitMs = this.#subscription === null ? peerIdleMs : peerSilenceMs;
      // A subscriber always has a protection poll open.
      const isWaiting = this.#subscription === null && this.#requests > 0;
      if (now - this.#heardAt >= limitMs && !isWaiting) {
        channel.close(
          new ObError('OBS_PEER_CLOSED', {
            address: channel.remoteAddress,
            why: 'the standby stopped responding',
          }),
        );
        return;
      }
      this.#watchSilence();
    });
  }
}
