/**
 * State machine that decides how a standby gets its source's log: connect, subscribe, read the archive, write
 * or wait. It prefers the network, and falls back to the archive while the network is down or the source has
 * recycled the required log. Pure: `step(input, now)` returns effects and never touches a clock, a socket or
 * a disk.
 *
 * Only log that continues the local log byte for byte is written: positions and chained checksums are
 * verified on arrival, whatever the source claims (D1, D7). Nothing past recovery-until is written (D6). At
 * most one write is in progress, and the granted credit bounds the log that is received but not yet written.
 */
import { assert, unreachable } from '../base/assert.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import {
  type Lsn,
  lsn,
  type MonoMs,
  monoMs,
  type RoleEpoch,
  type Scn,
  scn,
  scnUnlimited,
  type WallMicros,
} from '../base/scalars.ts';
import { cutChunk, joinChunks } from './chunk-cut.ts';
import { type ClosedEnd, ClosedEnds, closedBefore } from './closed-scn.ts';
import { CreditMeter } from './credit-meter.ts';
import { archiveReadBytes, fallbackAliveMs, rawWriteBytes } from './limits.ts';
import { needsSomebody, type PullProblem, statusOf } from './pull-problem.ts';
import type {
  LinkId,
  PullerEffect,
  PullerInput,
  PullerOptions,
  PullerView,
  PullSourcesShape,
} from './puller-messages.ts';
import { RetryPause, retryFirstMs } from './retry-pause.ts';
import { type SourceEnd, sourceEndArchived, sourceEndTold } from './sync-status.ts';

/** The retry interval for errors that need an operator. */
export const retryHopelessMs = 5_000;
/** The network may be down this long before the archive is read instead. */
export const networkPatienceMs = 2_000;
/** The polling interval for an archive whose end has been reached. */
const archivePollMs = 1_000;

const linkIsCut = 'the primary still writes to its archive, which is read because the link is down';

type Network =
  | { readonly kind: 'idle'; readonly retryAt: MonoMs }
  | { readonly kind: 'connecting' | 'connected' | 'subscribing' | 'streaming'; readonly link: LinkId };

type Archive =
  /** `retryAt` is infinite while the archive is watched. */
  { readonly kind: 'idle'; readonly retryAt: MonoMs } | { readonly kind: 'reading'; readonly read: number };

interface Arrived {
  readonly chunk: LogChunk;
  /** The link that gets the chunk's credit, or null for a chunk from the archive. */
  readonly link: LinkId | null;
}

const start: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };
const epochStart = monoMs(0);
const never = Number.POSITIVE_INFINITY as MonoMs;

export class PullerCore {
  #sources: PullSourcesShape;
  #until: Scn;
  #canceled = false;
  #untilReached = false;
  #running = false;
  #knownEpoch: RoleEpoch;
  #sourceEnd: SourceEnd | null;
  readonly #closed = new ClosedEnds();

  /** The end of the log that has arrived and passed its checks. */
  #received: LogPosition = start;
  #flushed: LogPosition = start;
  #queue: Arrived[] = [];
  #queuedBytes = 0;
  #writing: readonly Arrived[] | null = null;
  #writeProblem: PullProblem | null = null;
  #writeRetryAt = epochStart;

  #network: Network = { kind: 'idle', retryAt: epochStart };
  #networkProblem: PullProblem | null = null;
  #networkFailures = 0;
  /** The time since which there has been no subscription, after a lost link or before the first. */
  #networkDownSince: MonoMs | null = null;
  #address = 0;
  #nextLink = 1;
  /** The start of the source's log, if that is after the position needed here. */
  #gapUntil: Lsn | null = null;

  #archive: Archive = { kind: 'idle', retryAt: epochStart };
  #archiveProblem: PullProblem | null = null;
  #archiveFailures = 0;
  #archiveServes = false;
  #nextRead = 1;
  #isFallback = false;
  /** The latest time at which the archive shows the primary alive. */
  #archivedAliveAt = Number.NEGATIVE_INFINITY;
  #now = epochStart;

  readonly #credit: CreditMeter;
  readonly #pause: RetryPause;
  #effects: PullerEffect[] = [];
  #wakeAt: MonoMs | null = null;

  constructor(options: PullerOptions) {
    this.#sources = options.sources;
    this.#until = options.recoveryUntil;
    this.#knownEpoch = options.knownEpoch;
    this.#sourceEnd = options.sourceEnd;
    this.#credit = new CreditMeter(options.bandwidthBytesPerSecond);
    this.#pause = new RetryPause(options.jitterSeed);
  }

  step(input: PullerInput, now: MonoMs): PullerEffect[] {
    this.#effects = [];
    this.#now = now;
    this.#take(input, now);
    this.#plan(now);
    assert(this.#flushed.lsn <= this.#received.lsn, 'what is durable has arrived');
    assert(
      this.#writing !== null || this.#queue.length > 0 || this.#received.lsn === this.#flushed.lsn,
      'all that arrived is queued or written',
    );
    return this.#effects;
  }

  /** `now` defaults to the time of the last step. */
  view(now: MonoMs = this.#now): PullerView {
    const status = this.#status(now);
    const isPulling = this.#running && this.#writeProblem === null && this.#network.kind !== 'streaming';
    return {
      ...status,
      readsArchive: status.transport === 'archive' || (this.#isFallback && this.#archiveServes && isPulling),
      received: this.#received,
      flushed: this.#flushed,
      recoveryUntil: this.#until,
      sourceEnd: this.#sourceEnd,
      knownEpoch: this.#knownEpoch,
      synchronised: this.#sourceEnd !== null && this.#flushed.lsn >= this.#sourceEnd.lsn,
    };
  }

  /** The position with its closed SCN: a copy that has the log up to there has every entry up to that SCN. */
  closed(position: ClosedEnd): ClosedEnd {
    return { lsn: position.lsn, scn: this.#closed.at(position) };
  }

  #take(input: PullerInput, now: MonoMs): void {
    switch (input.kind) {
      case 'start':
        assert(!this.#running, 'a puller starts once, or after it stopped');
        this.#running = true;
        this.#flushed = input.end;
        this.#received = this.#endBehindWrite(input.end);
        this.#closed.truncate(this.#received.lsn);
        if (this.#sourceEnd?.lsn === this.#received.lsn && this.#sourceEnd.epoch >= this.#knownEpoch)
          this.#noteClosed(this.#sourceEnd.scn);
        this.#untilReached = this.#until <= this.#received.scn;
        this.#forgetProblems();
        return;
      case 'stop':
        this.#running = false;
        this.#leaveNetwork(now);
        this.#leaveArchive();
        this.#dropQueue();
        return;
      case 'sources':
        this.#leaveNetwork(now);
        this.#leaveArchive();
        this.#sources = input.sources;
        this.#address = 0;
        this.#gapUntil = null;
        this.#isFallback = false;
        this.#forgetProblems();
        return;
      case 'fallback':
        this.#sources = { ...this.#sources, archive: true };
        this.#isFallback = true;
        return;
      case 'called':
        if (this.#networkProblem === null || needsSomebody(this.#networkProblem)) return;
        this.#networkFailures = 0;
        if (this.#network.kind === 'idle') this.#network = { kind: 'idle', retryAt: now };
        return;
      case 'until':
        assert(input.scn >= this.#received.scn, 'recovery-until is never before what is here');
        this.#until = input.scn;
        this.#canceled = false;
        this.#untilReached = input.scn <= this.#received.scn;
        this.#forgetProblems();
        return;
      case 'cancel':
        this.#canceled = true;
        this.#leaveNetwork(now);
        this.#leaveArchive();
        this.#dropQueue();
        return;
      case 'connected':
        if (this.#isLink(input.link, 'connecting')) this.#connected(input, now);
        return;
      case 'subscribed':
        if (!this.#isLink(input.link, 'subscribing')) return;
        this.#network = { kind: 'streaming', link: input.link };
        this.#networkProblem = null;
        this.#networkFailures = 0;
        this.#networkDownSince = null;
        this.#gapUntil = null;
        this.#credit.reset(now);
        this.#told(input.end, input);
        this.#sourceClosed(input.end, now);
        return;
      case 'link-lost':
        if (this.#isLink(input.link)) this.#linkLost(input.problem, now);
        return;
      case 'chunk':
        if (!this.#isLink(input.link, 'streaming')) return;
        this.#told(input.sourceEnd, input);
        this.#arrived(input.chunk, input.link, now);
        if (this.#isLink(input.link)) this.#sourceClosed(input.sourceEnd, now);
        return;
      case 'heartbeat':
        if (!this.#isLink(input.link, 'streaming')) return;
        if (input.epoch < this.#knownEpoch) {
          this.#linkLost(this.#stale(input.epoch), now);
          return;
        }
        this.#sawEpoch(input.epoch);
        this.#told(input.sourceEnd, input);
        this.#effects.push({ kind: 'ack', link: input.link, creditBytes: 0 });
        this.#sourceClosed(input.sourceEnd, now);
        return;
      case 'still-quiet':
        if (!this.#isLink(input.link, 'streaming')) return;
        // This emits no effect, because storing the end would cost a write for every idle tenant.
        this.#sourceEnd = sourceEndTold(this.#sourceEnd, input.sourceEnd, input, this.#knownEpoch);
        this.#sourceClosed(input.sourceEnd, now);
        return;
      case 'archive-closed':
        if (!this.#archiveServes || input.epoch !== this.#knownEpoch) return;
        this.#sourceEnd = sourceEndArchived(this.#sourceEnd, input.end, input.wall, this.#knownEpoch);
        this.#noteAlive(input.end, input.wall, now);
        this.#sourceClosed(input.end, now);
        return;
      case 'archive-changed':
        if (this.#archive.kind === 'idle' && this.#archive.retryAt === never)
          this.#archive = { kind: 'idle', retryAt: now };
        return;
      case 'archive-chunk':
        if (!this.#isRead(input.read)) return;
        if (input.epoch < this.#knownEpoch) {
          // The point where the newer epoch forked from this archive is unknown, and log beyond it must not
          // be accepted.
          this.#archiveFailed(this.#stale(input.epoch), now);
          return;
        }
        this.#sawEpoch(input.epoch);
        this.#archive = { kind: 'idle', retryAt: now };
        this.#archiveFailures = 0;
        this.#archiveProblem = null;
        this.#archiveServes = true;
        this.#heardAtLeast(input.archivedEnd, input.wall);
        this.#noteAlive(input.archivedEnd, input.wall, now);
        this.#arrived(input.chunk, null, now);
        return;
      case 'archive-end':
        if (!this.#isRead(input.read)) return;
        this.#archive = {
          kind: 'idle',
          // The driver keeps a watch only while the view says that the archive is read.
          retryAt:
            input.isWatched === true && this.#writeProblem === null ? never : later(now, archivePollMs),
        };
        this.#archiveFailures = 0;
        this.#archiveProblem = null;
        this.#archiveServes = true;
        this.#heardAtLeast(this.#received, input.wall);
        return;
      case 'archive-failed':
        if (this.#isRead(input.read)) this.#archiveFailed(input.problem, now);
        return;
      case 'written':
        this.#written(input.end, now);
        return;
      case 'write-failed':
        assert(this.#writing !== null, 'a write that failed was under way');
        this.#writing = null;
        this.#flushed = input.end;
        this.#dropQueue();
        this.#leaveNetwork(now);
        this.#leaveArchive();
        // A first refusal may only mean that recycling has not kept up.
        this.#writeRetryAt = later(
          now,
          this.#writeProblem !== null && needsSomebody(input.problem) ? retryHopelessMs : retryFirstMs * 10,
        );
        this.#writeProblem = input.problem;
        return;
      case 'wake':
        this.#wakeAt = null;
        return;
      default:
        unreachable(input);
    }
  }

  #connected(input: Extract<PullerInput, { kind: 'connected' }>, now: MonoMs): void {
    if (input.epoch < this.#knownEpoch) {
      this.#linkLost(this.#stale(input.epoch), now);
      return;
    }
    this.#sawEpoch(input.epoch);
    if (input.log === null) {
      this.#linkLost(
        { code: 'OBS_PEER_NOT_READY', message: 'the source tenant is not open yet', begin: null },
        now,
      );
      return;
    }
    if (input.log.end.lsn >= this.#received.lsn) this.#told(input.log.end, input);
    if (this.#received.lsn < input.log.beginLsn) {
      // The ack shows the source from which LSN this standby needs its archive.
      this.#effects.push({ kind: 'ack', link: input.link, creditBytes: 0 });
      this.#linkLost(
        {
          code: 'OBS_LOG_RECYCLED',
          message: `the log of the source starts at LSN ${input.log.beginLsn}, but this standby needs LSN ${this.#received.lsn}`,
          begin: input.log.beginLsn,
        },
        now,
      );
      return;
    }
    this.#network = { kind: 'connected', link: input.link };
    this.#leaveArchive();
  }

  #linkLost(problem: PullProblem, now: MonoMs): void {
    this.#networkProblem = problem;
    this.#networkFailures += 1;
    this.#networkDownSince ??= now;
    if (problem.code === 'OBS_LOG_RECYCLED') this.#gapUntil = problem.begin ?? lsn(this.#received.lsn + 1);
    this.#address = (this.#address + 1) % Math.max(1, this.#sources.addresses);
    this.#leaveNetwork(
      later(
        now,
        needsSomebody(problem)
          ? this.#pause.spread(retryHopelessMs)
          : this.#pause.after(this.#networkFailures),
      ),
    );
  }

  #archiveFailed(problem: PullProblem, now: MonoMs): void {
    this.#archiveProblem = problem;
    this.#archiveFailures += 1;
    this.#archiveServes = false;
    this.#archive = {
      kind: 'idle',
      retryAt: later(
        now,
        needsSomebody(problem) ? retryHopelessMs : this.#pause.after(this.#archiveFailures),
      ),
    };
  }

  /** Checks that a received chunk continues the local log, truncates it at recovery-until, and queues it. */
  #arrived(chunk: LogChunk, link: LinkId | null, now: MonoMs): void {
    const cut = cutChunk(chunk, this.#received, this.#until);
    if (cut.kind === 'problem') {
      const problem: PullProblem = { code: cut.code, message: cut.message, begin: null };
      if (link === null) this.#archiveFailed(problem, now);
      else this.#linkLost(problem, now);
      return;
    }
    if (chunk.end.scn > chunk.start.scn) this.#closed.disprove(chunk.end.scn);
    this.#noteClosed(closedBefore(chunk));
    if (cut.chunk.bytes.length > 0) {
      this.#queue.push({ chunk: cut.chunk, link });
      this.#queuedBytes += cut.chunk.bytes.length;
      this.#received = cut.chunk.end;
    }
    if (cut.reachedUntil) {
      const rest = chunk.bytes.subarray(cut.chunk.bytes.length);
      this.#noteClosed(closedBefore({ start: cut.chunk.end, end: chunk.end, bytes: rest }));
      this.#reachUntil(now);
    }
    // The archive has closed the gap, so the network is retried at once.
    if (this.#gapUntil !== null && this.#received.lsn >= this.#gapUntil) {
      this.#gapUntil = null;
      if (this.#network.kind === 'idle') this.#network = { kind: 'idle', retryAt: now };
    }
  }

  /**
   * Handles the end reported by a source that continues this log. A closed SCN past the recovery-until SCN
   * also counts as reaching it.
   */
  #sourceClosed(end: ClosedEnd, now: MonoMs): void {
    if (end.lsn !== this.#received.lsn) return;
    // An idle source sends no further log whose write would clear the problem.
    if (end.lsn === this.#flushed.lsn) this.#writeProblem = null;
    this.#noteClosed(end.scn);
    if (end.scn >= this.#until) this.#reachUntil(now);
  }

  /** No entry after the received log has an SCN up to `closed`. */
  #noteClosed(closed: Scn): void {
    const { lsn: at, scn: last } = this.#received;
    if (closed > last)
      this.#closed.note({ lsn: at, scn: scn(Math.min(closed, this.#until)) }, this.#flushed.lsn);
  }

  #reachUntil(now: MonoMs): void {
    this.#untilReached = true;
    this.#leaveNetwork(now);
    this.#leaveArchive();
  }

  #written(end: LogPosition, now: MonoMs): void {
    const written = this.#writing;
    assert(written !== null, 'a write that is done was under way');
    this.#writing = null;
    this.#writeProblem = null;
    assert(end.lsn === written.at(-1)?.chunk.end.lsn, 'a write ends where its last chunk ends');
    this.#flushed = end;
    if (this.#queue.length === 0) this.#received = end;
    if (this.#network.kind !== 'streaming') return;
    const { link } = this.#network;
    let bytes = 0;
    for (const arrived of written) if (arrived.link === link) bytes += arrived.chunk.bytes.length;
    this.#credit.owe(bytes);
    this.#effects.push({ kind: 'ack', link, creditBytes: this.#credit.take(now) });
  }

  /** Derives the effects from the current state. All inputs end here. */
  #plan(now: MonoMs): void {
    if (this.#running && !this.#canceled && !this.#untilReached && now >= this.#writeRetryAt) {
      this.#planNetwork(now);
      this.#planArchive(now);
    }
    this.#planWrite(now);
    this.#planCredit(now);
    this.#planWake(now);
  }

  #planNetwork(now: MonoMs): void {
    if (this.#sources.addresses === 0) return;
    if (this.#network.kind === 'idle' && now >= this.#network.retryAt) {
      const link = this.#nextLink;
      this.#nextLink += 1;
      this.#network = { kind: 'connecting', link };
      this.#effects.push({ kind: 'connect', link, address: this.#address, epoch: this.#knownEpoch });
    }
    // A powered-off host sends no refusal, so an attempt fails slowly and counts as downtime from its start.
    if (this.#network.kind === 'connecting') this.#networkDownSince ??= now;
    // A subscription starts from this log's durable end, so what came from the archive is written first.
    const quiet = this.#queue.length === 0 && this.#writing === null && this.#archive.kind === 'idle';
    if (this.#network.kind === 'connected' && quiet) {
      const { link } = this.#network;
      this.#network = { kind: 'subscribing', link };
      this.#effects.push({ kind: 'subscribe', link, from: this.#flushed });
    }
  }

  #planArchive(now: MonoMs): void {
    if (!this.#archiveWanted(now)) {
      if (this.#network.kind === 'streaming') this.#archiveServes = false;
      return;
    }
    if (this.#archive.kind !== 'idle' || now < this.#archive.retryAt) return;
    if (this.#queuedBytes >= rawWriteBytes) return;
    const read = this.#nextRead;
    this.#nextRead += 1;
    this.#archive = { kind: 'reading', read };
    this.#effects.push({ kind: 'read-archive', read, from: this.#received, bytesMax: archiveReadBytes });
  }

  #archiveWanted(now: MonoMs): boolean {
    if (!this.#sources.archive) return false;
    if (this.#sources.addresses === 0) return true;
    // The network source is authoritative. If it reports divergence, the archive is not tried instead.
    if (this.#networkProblem?.code === 'OBS_STANDBY_DIVERGED') return false;
    switch (this.#network.kind) {
      case 'connected':
      case 'subscribing':
      case 'streaming':
        return false;
      case 'idle':
      case 'connecting':
        return (
          this.#gapUntil !== null ||
          (this.#networkDownSince !== null && now - this.#networkDownSince >= networkPatienceMs)
        );
      default:
        return unreachable(this.#network);
    }
  }

  #planWrite(now: MonoMs): void {
    if (this.#writing !== null || this.#queue.length === 0 || now < this.#writeRetryAt) return;
    let count = 0;
    let bytes = 0;
    for (const arrived of this.#queue) {
      if (count > 0 && bytes + arrived.chunk.bytes.length > rawWriteBytes) break;
      bytes += arrived.chunk.bytes.length;
      count += 1;
    }
    const taken = this.#queue.splice(0, count);
    this.#queuedBytes -= bytes;
    this.#writing = taken;
    this.#effects.push({ kind: 'write', chunk: joinChunks(taken.map(arrived => arrived.chunk)) });
  }

  #planCredit(now: MonoMs): void {
    if (this.#network.kind !== 'streaming') return;
    const creditBytes = this.#credit.take(now);
    if (creditBytes > 0) this.#effects.push({ kind: 'ack', link: this.#network.link, creditBytes });
  }

  #planWake(now: MonoMs): void {
    const times: number[] = [];
    if (this.#running && !this.#canceled && !this.#untilReached) {
      if (this.#writeRetryAt > now) times.push(this.#writeRetryAt);
      else {
        if (this.#network.kind === 'idle' && this.#sources.addresses > 0) times.push(this.#network.retryAt);
        if (this.#sources.archive && this.#archive.kind === 'idle') {
          if (this.#archiveWanted(now)) {
            if (this.#queuedBytes < rawWriteBytes && this.#archive.retryAt !== never)
              times.push(this.#archive.retryAt);
          } else if (this.#networkDownSince !== null && this.#networkDownSince + networkPatienceMs > now) {
            times.push(this.#networkDownSince + networkPatienceMs);
          }
        }
        if (this.#network.kind === 'streaming') times.push(...this.#credit.dueAt(now));
      }
    }
    const at = times.length === 0 ? null : monoMs(Math.max(Math.min(...times), now));
    if (at !== this.#wakeAt) {
      this.#wakeAt = at;
      this.#effects.push({ kind: 'wake-at', at });
    }
  }

  #leaveNetwork(retryAt: MonoMs): void {
    if (this.#network.kind !== 'idle') this.#effects.push({ kind: 'disconnect', link: this.#network.link });
    this.#network = { kind: 'idle', retryAt };
  }

  /** The result of a read in progress is ignored. */
  #leaveArchive(): void {
    this.#archive = { kind: 'idle', retryAt: epochStart };
    this.#archiveServes = false;
  }

  /** A write that was in progress at a stop continues, and may finish after the restart. */
  #endBehindWrite(end: LogPosition): LogPosition {
    const written = this.#writing?.at(-1)?.chunk.end ?? end;
    return written.lsn > end.lsn ? written : end;
  }

  /** Forgets what has arrived and is not being written. */
  #dropQueue(): void {
    this.#queue = [];
    this.#queuedBytes = 0;
    this.#received = this.#writing?.at(-1)?.chunk.end ?? this.#flushed;
    this.#closed.truncate(this.#received.lsn);
  }

  #forgetProblems(): void {
    this.#networkProblem = null;
    this.#networkFailures = 0;
    this.#networkDownSince = null;
    this.#archiveProblem = null;
    this.#archiveFailures = 0;
    this.#writeProblem = null;
    this.#writeRetryAt = epochStart;
  }

  #isLink(link: LinkId, kind?: Network['kind']): boolean {
    if (this.#network.kind === 'idle' || this.#network.link !== link) return false;
    return kind === undefined || this.#network.kind === kind;
  }

  #isRead(read: number): boolean {
    return this.#archive.kind === 'reading' && this.#archive.read === read;
  }

  #sawEpoch(epoch: RoleEpoch): void {
    if (epoch <= this.#knownEpoch) return;
    this.#knownEpoch = epoch;
    this.#effects.push({ kind: 'epoch', epoch });
  }

  #told(end: ClosedEnd, datum: { staleMicros: number; wall: WallMicros }): void {
    this.#heard(sourceEndTold(this.#sourceEnd, end, datum, this.#knownEpoch));
  }

  #heardAtLeast(end: ClosedEnd, wall: WallMicros): void {
    this.#heard(sourceEndArchived(this.#sourceEnd, end, wall, this.#knownEpoch));
  }

  #heard(end: SourceEnd): void {
    if (end === this.#sourceEnd) return;
    this.#sourceEnd = end;
    this.#effects.push({ kind: 'source-end', end });
  }

  /** An SCN is a time, by the primary's clock. */
  #noteAlive({ scn: archived }: ClosedEnd, wall: WallMicros, now: MonoMs): void {
    this.#archivedAliveAt = Math.max(this.#archivedAliveAt, now - Math.max(0, wall - archived) / 1_000);
  }

  /** A dead primary's archive still responds, so a fallback counts only while the primary writes there. */
  #isArchiveShown(now: MonoMs): boolean {
    if (!this.#isFallback || this.#gapUntil !== null) return true;
    const aliveAt = this.#archivedAliveAt;
    return aliveAt > (this.#networkDownSince ?? now) + networkPatienceMs && now - aliveAt < fallbackAliveMs;
  }

  #stale(epoch: RoleEpoch): PullProblem {
    return {
      code: 'OBS_STANDBY_SOURCE_STALE',
      message: `the source is at role epoch ${epoch}, this standby has seen ${this.#knownEpoch}`,
      begin: null,
    };
  }

  #status(now: MonoMs): Pick<PullerView, 'status' | 'comment' | 'problem' | 'transport' | 'linkStatus'> {
    const idle = { transport: null } as const;
    if (this.#sources.addresses === 0 && !this.#sources.archive) {
      return { status: 'NOT AVAILABLE', comment: 'no log restore source is set', ...idle };
    }
    if (!this.#running) return { status: 'NOT AVAILABLE', comment: 'pulling is stopped', ...idle };
    if (this.#canceled) {
      return {
        status: 'RESTORE SUSPEND',
        comment: 'recovery was cancelled; resume it with RECOVER STANDBY UNTIL …',
        ...idle,
      };
    }
    if (this.#untilReached) {
      return {
        status: 'RESTORE SUSPEND',
        comment: `recovery has reached its target, SCN ${this.#until}`,
        ...idle,
      };
    }
    if (this.#writeProblem !== null) {
      const { message, code } = this.#writeProblem;
      return { status: statusOf(this.#writeProblem), comment: message, problem: code, ...idle };
    }
    const bounded = this.#until === scnUnlimited ? '' : `recovering until SCN ${this.#until}`;
    if (this.#network.kind === 'streaming') {
      const status = this.#credit.throttling ? 'STANDBY IN THROTTLING' : 'NORMAL';
      return { status, comment: bounded, transport: 'network' };
    }
    if (this.#archiveServes && this.#isArchiveShown(now)) {
      const problem = this.#networkProblem;
      if (problem === null) return { status: 'NORMAL', comment: bounded, transport: 'archive' };
      // A dropped primary is still reported, even while its archive can be read.
      const isGone = statusOf(problem) === 'PRIMARY TENANT DROPPED';
      return {
        status: isGone ? 'PRIMARY TENANT DROPPED' : 'NORMAL',
        comment: `${this.#isFallback && this.#gapUntil === null ? linkIsCut : 'reading from the archive because'}: ${problem.message}`,
        transport: 'archive',
        linkStatus: statusOf(problem),
      };
    }
    const archiveProblem = this.#isFallback && this.#gapUntil === null ? null : this.#archiveProblem;
    const problems = [this.#networkProblem, archiveProblem].filter(problem => problem !== null);
    const worst = problems.find(needsSomebody) ?? problems[0];
    if (worst === undefined) return { status: 'NOT AVAILABLE', comment: 'connecting', ...idle };
    const comment = problems.map(problem => problem.message).join('; ');
    return { status: statusOf(worst), comment, problem: worst.code, ...idle };
  }
}

const later = (now: MonoMs, ms: number): MonoMs => monoMs(now + ms);
