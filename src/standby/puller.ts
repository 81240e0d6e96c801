/**
 * Driver of `puller-core.ts`: pulls a standby's log from its source into the local log stream. Executes the
 * core's effects, feeds the results back and reports progress. One raw write runs at a time; the replica
 * applies the log independently. Must never make decisions.
 */
import { must, unreachable } from '../base/assert.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { isFatal, ObError } from '../base/errors.ts';
import type {
  LogChunk,
  LogPosition,
  LogRawWriter,
  LogState,
  LogReader,
  LogTailReader,
} from '../base/log-access.ts';
import { type Lsn, type RoleEpoch, type Scn } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { AppliedPosition } from './apply-loop.ts';
import { type ClosedEnd, withClosed } from './closed-scn.ts';
import type { LocalApply } from './follower-apply.ts';
import { catchUpWaitersMax } from './limits.ts';
import type { PeerConnection } from './network/peer-connection.ts';
import { pullProblem } from './pull-problem.ts';
import { PullerCore } from './puller-core.ts';
import type { LinkId, PullerEffect, PullerInput, PullerView } from './puller-messages.ts';
import {
  type ArchiveSign,
  lagBehind,
  type SourceEnd,
  type StandbyLag,
  type SyncStatus,
} from './sync-status.ts';
import { countedDelayMicros } from './transit-meter.ts';

/** A source reached over the network. */
export interface NetworkSource {
  /** A display name without secrets. */
  readonly name: string;
  readonly addresses: number;
  /** Connects to the address with that index and logs in, reporting the highest role epoch known here. */
  connect(address: number, knownEpoch: RoleEpoch): Promise<PeerConnection>;
}

export interface ArchivedLog {
  readonly chunk: LogChunk;
  readonly archivedEnd: LogPosition;
  readonly epoch: RoleEpoch;
}

export interface ArchiveSource {
  readonly name: string;
  /**
   * Whole groups from a position on, checked against its chained checksum, with the archive's end and the
   * role epoch that owns it; undefined when there are none after it yet.
   */
  read(from: LogPosition, bytesMax: number): Promise<ArchivedLog | undefined>;
  /** The archive's latest record of the primary's log end and its time. The same object until it changes. */
  closedEnd?(): (ClosedEnd & { readonly epoch: RoleEpoch }) | null;
  /** Null until one has been read. */
  sign?(): ArchiveSign | null;
  /**
   * Calls `onChange` when a read at `from` may have a new result. Returns a cancel function, or null if the
   * archive must be polled.
   */
  watch?(from: LogPosition, onChange: () => void): (() => void) | null;
  close(): Promise<void>;
}

export interface PullSources {
  readonly network: NetworkSource | null;
  readonly archive: ArchiveSource | null;
}

export interface StandbyPullerOptions {
  readonly log: LogRawWriter & LogReader & LogTailReader;
  /** Null pulls without applying, for a standby that is being created. */
  readonly apply: LocalApply | null;
  readonly sources: PullSources;
  readonly recoveryUntil: Scn;
  readonly knownEpoch: RoleEpoch;
  /** The last end stored by `onSourceEnd`, or null. */
  readonly sourceEnd: SourceEnd | null;
  /** 0 means no limit. */
  readonly bandwidthBytesPerSecond: number;
  readonly clock: Clock;
  readonly random: { fraction(): number };
  readonly logger: Logger;
  /** Stores the end for a loss certificate. Called at most once a second, and when the source is lost. */
  readonly onSourceEnd: (end: SourceEnd) => void;
  /** Called when a source reports a role epoch above `knownEpoch`. */
  readonly onEpoch: (epoch: RoleEpoch) => void;
  /** Called when the sync status changes. */
  readonly onStatus?: (() => void) | undefined;
  /** Called on a disk failure or a broken invariant. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

export interface StandbyStatus {
  readonly status: SyncStatus;
  readonly comment: string;
  /** The error that blocks log transport, if any. */
  readonly problem?: ErrorCode;
  readonly transport: 'network' | 'archive' | null;
  /** Why the network source is not used, while the archive is the transport. */
  readonly linkStatus: SyncStatus | null;
  /** Null unless the archive is being read. */
  readonly archiveSign: ArchiveSign | null;
  readonly lag: StandbyLag;
  readonly sourceEnd: SourceEnd | null;
  /** The end of the received log, which continues the durable log. */
  readonly received: LogPosition;
  /** The end of the durable log. */
  readonly sync: LogPosition;
  /** The position that local readers see. */
  readonly applied: AppliedPosition;
  readonly recoveryUntilScn: Scn;
  readonly knownEpoch: RoleEpoch;
}

interface Waiter {
  readonly lsn: Lsn;
  readonly resolve: () => void;
  readonly reject: (error: ObError) => void;
  readonly timer: Timer;
}

const sourceEndStoreMs = 1_000;

export class StandbyPuller {
  readonly #options: StandbyPullerOptions;
  readonly #core: PullerCore;
  readonly #links = new Map<LinkId, PeerConnection | null>();
  readonly #waiters = new Set<Waiter>();
  #sources: PullSources;
  readonly #unsubscribe: () => void;
  #wake: Timer | null = null;
  #writing: Promise<void> = Promise.resolve();
  #archiveRead: Promise<void> = Promise.resolve();
  #running = false;
  #closed = false;
  #shown: SyncStatus | null = null;
  #logged: SyncStatus = 'NORMAL';
  #storedEndAt: number | null = null;
  #unwatchArchive: (() => void) | null = null;
  /** The archive's closed end that was last passed to the core. */
  #archiveClosed: ClosedEnd | null = null;

  constructor(options: StandbyPullerOptions) {
    this.#options = options;
    this.#sources = options.sources;
    this.#core = new PullerCore({
      sources: shapeOf(options.sources),
      recoveryUntil: options.recoveryUntil,
      knownEpoch: options.knownEpoch,
      sourceEnd: options.sourceEnd,
      bandwidthBytesPerSecond: options.bandwidthBytesPerSecond,
      jitterSeed: Math.floor(options.random.fraction() * 0xffff_ffff),
    });
    this.#unsubscribe = options.apply?.onApplied(() => this.#applied()) ?? (() => {});
  }

  /** Begins to pull. No effect when it pulls already. */
  start(): void {
    if (this.#running || this.#closed) return;
    this.#running = true;
    this.#step({ kind: 'start', end: this.#options.log.state().end });
  }

  /** Resolves when nothing more will be written from the source. */
  async stop(): Promise<void> {
    if (this.#running) {
      this.#running = false;
      this.#refresh();
      this.#unwatch();
      this.#step({ kind: 'stop' });
      this.#storeSourceEnd(this.#core.view().sourceEnd);
    }
    await this.#writing;
  }

  /** Stops pulling for good. */
  async close(): Promise<void> {
    await this.stop();
    this.#closed = true;
    this.#wake?.cancel();
    this.#unsubscribe();
    for (const waiter of this.#waiters) this.#settle(waiter, new ObError('OBS_STANDBY_STOPPED'));
    await this.#sources.archive?.close();
  }

  /** Ends the pause before the next login. */
  noteCall(): void {
    if (this.#running) this.#step({ kind: 'called' });
  }

  /** Pulls from other sources from now on. */
  async setSources(sources: PullSources): Promise<void> {
    const before = this.#sources;
    this.#refresh();
    this.#unwatch();
    this.#sources = sources;
    this.#step({ kind: 'sources', sources: shapeOf(sources) });
    if (before.archive !== sources.archive) {
      await this.#archiveRead;
      await before.archive?.close();
    }
  }

  /** Reads this archive whenever the network is down, until the sources are replaced. */
  addFallback(archive: ArchiveSource): void {
    this.#sources = { ...this.#sources, archive };
    this.#step({ kind: 'fallback' });
  }

  get hasArchive(): boolean {
    return this.#sources.archive !== null;
  }

  /** Pulls up to `scn` for RECOVER STANDBY UNTIL. Throws OBS_STANDBY_UNTIL_PASSED if later log is present. */
  recoverUntil(scn: Scn): void {
    this.#refresh();
    const { received } = this.#core.view();
    if (scn < received.scn) {
      throw new ObError('OBS_STANDBY_UNTIL_PASSED', { sync: received.scn, until: scn });
    }
    this.#step({ kind: 'until', scn });
    this.#archiveClosed = null;
  }

  /** RECOVER STANDBY CANCEL: stops pulling, and resolves with the SCN reached. */
  async cancelRecovery(): Promise<Scn> {
    this.#refresh();
    this.#step({ kind: 'cancel' });
    await this.#writing;
    return this.#core.view().flushed.scn;
  }

  /** Lifts the apply delay until pulling restarts, since a switchover needs all log applied. */
  dropDelay(): void {
    this.#options.apply?.setDelay(0);
  }

  /**
   * Resolves when log up to `lsn` is durable here and applied. Rejects with OBS_STANDBY_NOT_CAUGHT_UP after
   * `waitMs`, with OBS_STANDBY_STOPPED when the puller is closed.
   */
  caughtUpTo(lsn: Lsn, waitMs: number): Promise<void> {
    if (this.#isHere(lsn)) return Promise.resolve();
    if (this.#closed) return Promise.reject(new ObError('OBS_STANDBY_STOPPED'));
    if (this.#waiters.size >= catchUpWaitersMax) {
      return Promise.reject(
        new ObError('OBS_PEER_BUSY', {
          what: 'the number of callers waiting for this standby',
          limit: catchUpWaitersMax,
        }),
      );
    }
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.after(waitMs, () => {
        const { status, comment, sync, applied } = this.status();
        this.#settle(
          waiter,
          new ObError('OBS_STANDBY_NOT_CAUGHT_UP', {
            lsn,
            flushed: sync.lsn,
            applied: applied.lsn,
            status: comment === '' ? status : `${status}: ${comment}`,
          }),
        );
      });
      const waiter: Waiter = { lsn, resolve, reject, timer };
      this.#waiters.add(waiter);
    });
  }

  /** `position` of the local log with its closed SCN. */
  closed(position: ClosedEnd): ClosedEnd {
    this.#refresh();
    return this.#core.closed(position);
  }

  sourceEnd(): SourceEnd | null {
    this.#refresh();
    return this.#core.view().sourceEnd;
  }

  status(): StandbyStatus {
    this.#refresh();
    const view = this.#core.view(this.#options.clock.now());
    const state = this.#options.log.state();
    const sync = state.end;
    const applied = this.#options.apply?.applied ?? sync;
    return {
      ...this.#shownStatus(view, state),
      transport: view.transport,
      linkStatus: view.linkStatus ?? null,
      archiveSign: view.readsArchive ? (this.#sources.archive?.sign?.() ?? null) : null,
      lag: lagBehind(
        view.sourceEnd,
        {
          received: this.#core.closed(view.received.lsn > sync.lsn ? view.received : sync),
          flushed: this.#core.closed(sync),
          applied: this.#core.closed(applied),
        },
        this.#options.clock.wall(),
        view.readsArchive,
      ),
      sourceEnd: view.sourceEnd,
      received: view.received,
      sync,
      applied,
      recoveryUntilScn: view.recoveryUntil,
      knownEpoch: view.knownEpoch,
    };
  }

  #shownStatus(
    view: PullerView,
    { isStuck, noRoom }: LogState,
  ): Pick<StandbyStatus, 'status' | 'comment' | 'problem'> {
    const problem = this.#options.apply?.problem ?? null;
    if (problem !== null) {
      const why = problem instanceof Error ? problem.message : 'unknown failure';
      return { status: 'NOT AVAILABLE', comment: `log apply stopped: ${why}` };
    }
    // A stuck write waits for space without failing and the source stays connected, so the core misses it.
    if (isStuck)
      return noRoom === null
        ? {
            status: 'NOT AVAILABLE',
            comment:
              'a log write is stalled: the disk is slow or unresponsive, or no file descriptor is free',
          }
        : { status: 'STANDBY LOG DISK IS FULL', comment: noRoom };
    const { status, comment, problem: code } = view;
    return { status, comment, ...(code === undefined ? {} : { problem: code }) };
  }

  /** A quiet puller has no timer, so each state read first gives the core the source's latest closed SCN. */
  #refresh(): void {
    for (const connection of this.#links.values()) connection?.refresh();
    const closed = this.#sources.archive?.closedEnd?.() ?? null;
    if (closed === null || closed === this.#archiveClosed) return;
    this.#archiveClosed = closed;
    this.#step({
      kind: 'archive-closed',
      end: closed,
      epoch: closed.epoch,
      wall: this.#options.clock.wall(),
    });
  }

  /** A delayed standby applies log while its source is quiet, so no heartbeat asks for its position. */
  #applied(): void {
    this.#settleWaiters();
    for (const [link, connection] of this.#links)
      if (connection?.isQuiet === true) this.#do({ kind: 'ack', link, creditBytes: 0 });
  }

  #unwatch(): void {
    this.#unwatchArchive?.();
    this.#unwatchArchive = null;
  }

  #step(input: PullerInput): void {
    for (const effect of this.#core.step(input, this.#options.clock.now())) this.#do(effect);
    const view = this.#core.view();
    // A watch costs requests.
    if (!view.readsArchive) this.#unwatch();
    this.#tellStatus(view);
  }

  #do(effect: PullerEffect): void {
    switch (effect.kind) {
      case 'connect':
        void this.#connect(effect.link, effect.address, effect.epoch);
        return;
      case 'subscribe':
        void this.#subscribe(effect.link, effect.from);
        return;
      case 'disconnect': {
        const connection = this.#links.get(effect.link);
        this.#links.delete(effect.link);
        connection?.close();
        return;
      }
      case 'ack': {
        const { lsn, scn } = this.#core.closed(this.#options.log.state().end);
        const applied = this.#core.closed(this.#options.apply?.applied ?? { lsn, scn });
        this.#links
          .get(effect.link)
          ?.ack(
            { flushedLsn: lsn, flushedScn: scn, appliedLsn: applied.lsn, appliedScn: applied.scn },
            effect.creditBytes,
          );
        return;
      }
      case 'read-archive': {
        const archive = must(this.#sources.archive, 'an archive source');
        this.#archiveRead = this.#archiveRead.then(() => this.#readArchive(archive, effect));
        return;
      }
      case 'write':
        this.#writing = this.#write(effect.chunk);
        return;
      case 'source-end': {
        const now = this.#options.clock.now();
        if (this.#storedEndAt === null || now - this.#storedEndAt >= sourceEndStoreMs) {
          this.#storedEndAt = now;
          this.#options.onSourceEnd(effect.end);
        }
        return;
      }
      case 'epoch':
        this.#options.onEpoch(effect.epoch);
        return;
      case 'wake-at':
        this.#wake?.cancel();
        this.#wake =
          effect.at === null || this.#closed
            ? null
            : this.#options.clock.after(Math.max(0, effect.at - this.#options.clock.now()), () =>
                this.#step({ kind: 'wake' }),
              );
        return;
      default:
        unreachable(effect);
    }
  }

  async #connect(link: LinkId, address: number, epoch: RoleEpoch): Promise<void> {
    this.#links.set(link, null);
    try {
      const network = must(this.#sources.network, 'a network source');
      const connection = await network.connect(address, epoch);
      // The core may have given up on it meanwhile.
      if (!this.#links.has(link)) {
        connection.close();
        return;
      }
      this.#links.set(link, connection);
      connection.onClosed(error => this.#linkLost(link, error));
      if (!connection.open) return;
      const { roleEpoch, closedScn } = connection.peer;
      const staleMicros = connection.peer.staleMicros + countedDelayMicros(connection.loginMs);
      const told = connection.peer.log;
      const log = told === null ? null : { beginLsn: told.beginLsn, end: withClosed(told.end, closedScn) };
      const wall = this.#options.clock.wall();
      this.#step({ kind: 'connected', link, epoch: roleEpoch, log, staleMicros, wall });
    } catch (error) {
      this.#linkLost(link, error);
    }
  }

  async #subscribe(link: LinkId, from: LogPosition): Promise<void> {
    const { clock, log } = this.#options;
    const connection = must(this.#links.get(link), 'the connection to subscribe on');
    try {
      const early: PullerInput[] = [];
      let accepted = false;
      // Chunks may come in the same turn as the acceptance they follow.
      const take = (input: PullerInput): void => {
        if (accepted) this.#step(input);
        else early.push(input);
      };
      const { end, staleMicros } = await connection.subscribe(from, log.state().proposalHistory, {
        onChunk: (chunk, { end: sourceEnd, staleMicros }) =>
          take({ kind: 'chunk', link, chunk, sourceEnd, staleMicros, wall: clock.wall() }),
        onHeartbeat: datum =>
          take({
            kind: 'heartbeat',
            link,
            sourceEnd: datum.end,
            staleMicros: datum.staleMicros,
            epoch: must(datum.epoch, 'the epoch of a heartbeat'),
            wall: clock.wall(),
          }),
        onQuiet: () => this.#storeSourceEnd(this.#core.view().sourceEnd),
        onLinkHeartbeat: (sourceEnd, staleMicros, wall) => {
          if (this.#links.has(link)) take({ kind: 'still-quiet', link, sourceEnd, staleMicros, wall });
        },
        onEnded: error => this.#linkLost(link, error),
      });
      accepted = true;
      this.#step({ kind: 'subscribed', link, end, staleMicros, wall: clock.wall() });
      for (const input of early.splice(0)) this.#step(input);
    } catch (error) {
      this.#linkLost(link, error);
    }
  }

  #linkLost(link: LinkId, error: unknown): void {
    if (this.#isFatal(error)) return;
    if (!this.#links.has(link)) return;
    this.#storeSourceEnd(this.#core.view().sourceEnd);
    this.#step({ kind: 'link-lost', link, problem: pullProblem(error) });
  }

  /** Reads are serialized. By this one's turn, the archive may have been replaced and closed. */
  async #readArchive(
    archive: ArchiveSource,
    { read, from, bytesMax }: Extract<PullerEffect, { kind: 'read-archive' }>,
  ): Promise<void> {
    if (this.#closed || archive !== this.#sources.archive) return;
    const { clock } = this.#options;
    this.#unwatch();
    try {
      const found = await archive.read(from, bytesMax);
      const wall = clock.wall();
      if (found !== undefined) {
        this.#step({ kind: 'archive-chunk', read, ...found, wall });
        return;
      }
      if (this.#running && archive === this.#sources.archive) {
        // Later, so that a change that is reported at once follows the end that it refers to.
        const onChange = (): void => queueMicrotask(() => this.#step({ kind: 'archive-changed' }));
        this.#unwatchArchive = archive.watch?.(from, onChange) ?? null;
      }
      this.#step({ kind: 'archive-end', read, wall, isWatched: this.#unwatchArchive !== null });
      this.#archiveClosed = null;
      this.#refresh();
    } catch (error) {
      if (!this.#isFatal(error)) this.#step({ kind: 'archive-failed', read, problem: pullProblem(error) });
    }
  }

  async #write(chunk: LogChunk): Promise<void> {
    const { log } = this.#options;
    try {
      const end = await log.rawWrite(chunk);
      this.#step({ kind: 'written', end });
      this.#settleWaiters();
    } catch (error) {
      if (!this.#isFatal(error)) {
        this.#step({ kind: 'write-failed', end: log.state().end, problem: pullProblem(error) });
      }
    }
  }

  /** Reports a fatal error, and returns whether it was one. */
  #isFatal(error: unknown): boolean {
    const fatal = isFatal(error);
    if (fatal) this.#options.onFatal(error);
    return fatal;
  }

  #storeSourceEnd(end: SourceEnd | null): void {
    if (end === null) return;
    this.#storedEndAt = this.#options.clock.now();
    this.#options.onSourceEnd(end);
  }

  #tellStatus(view: PullerView): void {
    const { logger, onStatus } = this.#options;
    if (view.status !== this.#shown) {
      this.#shown = view.status;
      onStatus?.();
    }
    // A puller that is starting or was told to stop has no fault to report.
    if (view.status === this.#logged || (view.status === 'NOT AVAILABLE' && !view.problem)) return;
    this.#logged = view.status;
    const context = { status: view.status, comment: view.comment, lsn: view.flushed.lsn };
    if (view.status === 'NORMAL') logger.info(context, 'standby is following its source');
    else logger.warn(context, 'standby is not following its source');
  }

  #isHere(lsn: Lsn): boolean {
    const flushed = this.#options.log.state().end.lsn;
    const { apply } = this.#options;
    return flushed >= lsn && ((apply?.applied.lsn ?? flushed) >= lsn || apply?.isLimited === true);
  }

  #settleWaiters(): void {
    for (const waiter of this.#waiters) if (this.#isHere(waiter.lsn)) this.#settle(waiter);
  }

  #settle(waiter: Waiter, error?: ObError): void {
    if (!this.#waiters.delete(waiter)) return;
    waiter.timer.cancel();
    if (error === undefined) waiter.resolve();
    else waiter.reject(error);
  }
}

const shapeOf = (sources: PullSources): { addresses: number; archive: boolean } => ({
  addresses: sources.network?.addresses ?? 0,
  archive: sources.archive !== null,
});
