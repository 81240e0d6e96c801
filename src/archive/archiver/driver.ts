/**
 * Driver of the archiver core: executes its effects against a log and a store, feeds the results back and
 * responds to callers. Makes no decisions about rounds, manifests or epochs. A crash needs no cleanup: an
 * object that no manifest references is an orphan, and the next archiver continues from the chain.
 */
import { AssertionError, assert, must, unreachable } from '../../base/assert.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { archiveChunksBytesMax, optionalHoldBytesDefault } from '../../base/limits.ts';
import type { LogHold, LogPosition } from '../../base/log-access.ts';
import { samePosition } from '../../codec/clog.ts';
import { type Lsn, lsn, type Scn, scn } from '../../base/scalars.ts';
import type { SealRecord, SegmentRecord } from '../../codec/manifest.ts';
import type { Timer } from '../../platform/clock.ts';
import { ClockSpans } from '../clock-spans.ts';
import { areRoutine } from './batch-core.ts';
import { type ArchiverOptions, type ArchiverStatus, refusalOf } from './contract.ts';
import { ArchiveCore } from './core.ts';
import { type ArchiveAccess, checkFormat, ensureFormat, repairFormat } from '../archive-format.ts';
import type { ActivityResult, ArchiverEffect, ArchiverInput, Outcome } from './language.ts';
import { headOf } from '../chain/archive-head.ts';
import type { ChainHead } from '../chain/chain-core.ts';
import { EpochFence } from '../chain/epoch-fence.ts';
import { deleteRetired } from '../deletion.ts';
import { auditArchive, inspectArchive } from '../inspection.ts';
import { TenantLayout } from '../layout.ts';
import {
  archiverNoticeMs,
  archiverQuietMs,
  checkKeptMs,
  idleArchiveMsDefault,
  inlineHintBatches,
  inspectionMsMax,
  manifestDeletionsMax,
} from '../limits.ts';
import { type PooledChunk, readLogRange, readNextChunk } from './log-chunk.ts';
import type { Inspection } from './integrity-core.ts';
import { LongLag } from './long-lag.ts';
import { ManifestChain } from '../chain/manifest-chain.ts';
import { compareHistory } from './missed-epochs.ts';
import { QuietMarkers } from '../watermark/quiet-markers.ts';
import { QuietPeriod } from './quiet-period.ts';
import { ChunkBudget, type ChunkClaim } from './chunk-budget.ts';
import { SegmentShelf } from '../segment-shelf.ts';
import { RequestMeter } from '../store/request-meter.ts';

interface Caller {
  readonly resolve: () => void;
  readonly reject: (error: ObError) => void;
  readonly timer: Timer | null;
}

export class Archiver {
  readonly #options: ArchiverOptions;
  readonly #core: ArchiveCore;
  readonly #chain: ManifestChain;
  readonly #shelf: SegmentShelf;
  readonly #clockSpans: ClockSpans | undefined;
  readonly #meter: RequestMeter | null;
  readonly #longLag: LongLag | null;
  /** The store as the server's tenants share it, without the meter. */
  readonly #sharedStore: ArchiveAccess['store'];
  #isInterrupted = false;
  readonly #nonce: string;
  readonly #chunks = new Map<number, { readonly chunk: PooledChunk; readonly claim: ChunkClaim }>();
  readonly #budget: ChunkBudget;
  /** The claims for the batch's chunks, including the chunk being read. */
  readonly #claims: ChunkClaim[] = [];
  readonly #callers = new Map<number, Caller>();
  #nextChunkId = 1;
  #nextToken = 1;
  #isOpen = false;
  #formatIsChecked = false;
  /** The first inspection follows that check, and need not repeat it. */
  #hasInspected = false;
  #forkedAt: LogPosition | undefined;
  #hold: LogHold | null = null;
  #unsubscribe: (() => void) | null = null;
  #wake: Timer | null = null;
  #notice: Timer | null = null;
  #quiet: QuietPeriod | null = null;
  /** The position that completed idle periods have recorded in the archive. */
  #quietUntil: { readonly lsn: Lsn; readonly scn: Scn } | null = null;
  #recheckAt = 0;
  #hintIsBusy = false;
  #isStepping = false;
  readonly #inputs: ArchiverInput[] = [];

  constructor(given: ArchiverOptions) {
    this.#sharedStore = given.store;
    this.#meter = given.store.traits?.isBilled === true ? new RequestMeter(given.store, given.clock) : null;
    const options = { ...given, store: this.#meter?.store ?? given.store };
    this.#options = options;
    this.#forkedAt = options.forkedAt;
    const longLag = this.#createLongLag();
    this.#longLag = longLag;
    this.#nonce = options.random.uuid();
    this.#budget = options.budget ?? new ChunkBudget(archiveChunksBytesMax);
    const layout = new TenantLayout(options.tenant.incarnation);
    this.#chain = new ManifestChain(options.store, layout, options.tenant);
    this.#shelf = new SegmentShelf(options.store, layout, options.tenant, options.inlineBytesMax);
    this.#clockSpans =
      options.clock.steady && new ClockSpans(options.store, options.clock, options.tenant.incarnation);
    this.#core = new ArchiveCore({
      epoch: options.epoch,
      siteId: options.siteId,
      operationId: options.operationId,
      openedAt: options.openedAt,
      openings: options.openings ?? [],
      newRound: options.newRound ?? false,
      binding: options.binding,
      pieceSwitchMicros: options.pieceSwitchIntervalMs * 1_000,
      lagTargetMs: options.lagTargetMs,
      idleMs: Math.max(options.lagTargetMs, options.idleMs ?? idleArchiveMsDefault),
      ...(options.watermark === undefined ? {} : { quietMs: archiverQuietMs }),
      get longLagMs() {
        return longLag?.ms ?? null;
      },
      get isOverloaded() {
        return options.isOverloaded?.() === true;
      },
      get optionalHoldBytes() {
        return given.optionalHoldBytes ?? optionalHoldBytesDefault;
      },
    });
  }

  #createLongLag(): LongLag | null {
    const { longLag, lagTargetMs, watermark: writer, store, tenant, log, epoch, clock } = this.#options;
    if (!longLag || longLag.ms <= lagTargetMs || writer === undefined) return null;
    return new LongLag({
      ...longLag,
      writer,
      markers: new QuietMarkers(store, tenant.incarnation),
      log,
      epoch,
      clock,
      confirmMs: lagTargetMs / 2,
      onUnconfirmed: () => this.#step({ kind: 'wake' }),
      onExpelled: isSuspect => this.#expelled(isSuspect),
    });
  }

  /** Starts archiving and holds the log. Errors appear in `status()`, and clear themselves where possible. */
  start(): void {
    assert(!this.#isOpen && this.#hold === null, 'an archiver starts once');
    this.#isOpen = true;
    const { log } = this.#options;
    // Other replicas may have older log that both this replica and the archive lack.
    this.#hold = log.hold('archive', lsn(0));
    this.#unsubscribe = log.onCommitted(() => {
      this.#noticeCommits();
    });
    this.#step({ kind: 'begin', committed: log.state().end });
  }

  status(): ArchiverStatus {
    const view = this.#core.view();
    const committed = this.#options.log.state().end.lsn;
    const archived = view.head?.state.end ?? null;
    // An archive of another history holds no known part of this log.
    const end = view.fault === 'diverged' || (archived?.lsn ?? 0) > committed ? null : archived;
    const longLagMs = this.#longLag?.ms ?? null;
    const problem =
      this.#quiet === null && longLagMs === null ? null : (this.#options.watermark?.problem ?? null);
    const before = this.#quietUntil !== null && this.#quietUntil.lsn === end?.lsn ? this.#quietUntil.scn : 0;
    return {
      dest: this.#options.store.name,
      state: problem === null ? view.state : 'INTERRUPTED',
      comment: problem ?? view.comment,
      fault: problem === null ? view.fault : 'unavailable',
      backupTime: view.backupTime,
      restorableFromScn: view.restorableFromScn,
      purgeableFromScn: view.purgeableFromScn,
      epoch: this.#options.epoch,
      round: view.round,
      archivedLsn: end?.lsn ?? lsn(0),
      checkpointScn: scn(Math.max(end?.scn ?? 0, before, this.#quiet?.completeScn ?? 0)),
      lagBytes: committed - (end?.lsn ?? 0),
      lagTargetMs: longLagMs ?? this.#options.lagTargetMs,
      holdsLogBack: longLagMs !== null,
      requestsPerMinute: this.#meter && Math.round(this.#meter.perMinute * 100) / 100,
      manifestNumber: view.head?.state.number ?? 0,
      sealed: view.sealed,
    };
  }

  get archivedLsn(): Lsn {
    return this.status().archivedLsn;
  }

  /**
   * Resolves when everything below `to` is in the archive, sooner than the lag target would have it. Rejects
   * with OBS_ARCHIVE_FENCED, _SEALED, _STOPPED, _DIVERGED, or OBS_ARCHIVE_UNAVAILABLE after `withinMs`.
   */
  flushTo(to: Lsn, withinMs: number): Promise<void> {
    return this.#wait(withinMs, token => ({ kind: 'flush', token, to }));
  }

  /** As `flushTo` for the whole log. The archiver then stays ready for the seal. */
  flushBeforeSeal(withinMs: number): Promise<void> {
    const to = this.#options.log.state().end.lsn;
    return this.#wait(withinMs, token => ({ kind: 'flush', token, to, precedesSeal: true }));
  }

  /** Returns to the usual lag until the next batch. */
  endLongLag(): void {
    if (this.#longLag === null) return;
    this.#longLag.end();
    this.#step({ kind: 'wake' });
  }

  /** Inspects the whole archive and repairs it where possible. A later `flushTo` waits for that. */
  inspect(): void {
    this.#step({ kind: 'inspect' });
  }

  /** A reader has not found what the archive should have. */
  doubt(): void {
    this.inspect();
    this.#reportLoss();
  }

  /** Another tenant has lost objects. The writer audits its idle tenants a few at a time. */
  recheck(): void {
    const { clock, watermark } = this.#options;
    if (this.#quiet !== null) return watermark?.doubt();
    if (clock.now() < this.#recheckAt) return;
    this.#recheckAt = clock.now() + inspectionMsMax;
    this.inspect();
  }

  #reportLoss(): void {
    this.#options.watermark?.doubt();
    this.#options.onLoss?.();
  }

  /**
   * Archives up to the sealed end and writes the seal: nothing but a claim of a higher epoch can follow in
   * this archive. The same seal again is fine. Rejects as `flushTo` does; after OBS_ARCHIVE_UNAVAILABLE the
   * seal may still appear.
   */
  seal(record: SealRecord, withinMs: number): Promise<void> {
    return this.#wait(withinMs, token => ({ kind: 'seal', token, record }));
  }

  /** DEFER: stops sending, keeps the round. Within seconds, even when the media is dead. */
  suspend(): void {
    this.#step({ kind: 'suspend' });
  }

  resume(): void {
    this.#step({ kind: 'resume' });
  }

  /** NOARCHIVELOG: ends the round. Resolves within seconds even when the media does not take the record. */
  async stop(): Promise<void> {
    if (!this.#isOpen) return;
    await this.#wait(null, token => ({ kind: 'stop', token }));
    this.close();
  }

  /** Leaves everything as it is: the role moved, or the process ends. The round goes on elsewhere. */
  close(): void {
    this.#isOpen = false;
    this.#unsubscribe?.();
    this.#hold?.release();
    this.#wake?.cancel();
    this.#notice?.cancel();
    this.#longLag?.end();
    this.#endQuiet();
    this.#forgetChunks();
    for (const token of this.#callers.keys()) this.#answer(token, { kind: 'stopped', state: 'STOP' });
  }

  #wait(withinMs: number | null, inputOf: (token: number) => ArchiverInput): Promise<void> {
    if (!this.#isOpen)
      return Promise.reject(refusalOf(this.#sharedStore.name, { kind: 'stopped', state: 'STOP' }));
    const token = this.#nextToken++;
    return new Promise<void>((resolve, reject) => {
      const giveUp = () => {
        const { comment } = this.#core.view();
        const why =
          comment === ''
            ? `still ${this.status().lagBytes} bytes of log behind after ${withinMs} ms`
            : comment;
        this.#callers.delete(token);
        reject(new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: this.#options.store.name, why }));
        this.#step({ kind: 'forget', token });
      };
      const timer = withinMs === null ? null : this.#options.clock.after(withinMs, giveUp);
      this.#callers.set(token, { resolve, reject, timer });
      this.#step(inputOf(token));
    });
  }

  /** Commits come thousands a second; the core is told a few times. */
  #noticeCommits(): void {
    if (this.#notice !== null) return;
    this.#notice = this.#options.clock.after(archiverNoticeMs, () => {
      this.#notice = null;
      this.#step({ kind: 'committed', end: this.#options.log.state().end });
    });
  }

  /** Inputs that come while effects are being performed (a callback asked for something) wait their turn. */
  #step(input: ArchiverInput): void {
    this.#inputs.push(input);
    if (this.#isStepping) return;
    const { clock, onFatal } = this.#options;
    this.#isStepping = true;
    try {
      for (let next = this.#inputs.shift(); next !== undefined; next = this.#inputs.shift()) {
        if (!this.#isOpen) continue;
        const effects = this.#core.step(next, { mono: clock.now(), wall: clock.wall() });
        for (const effect of effects) this.#perform(effect);
      }
    } catch (error) {
      this.close();
      onFatal(error instanceof Error ? error : new Error(String(error)));
    } finally {
      this.#isStepping = false;
    }
  }

  #perform(effect: ArchiverEffect): void {
    switch (effect.kind) {
      case 'loadChain':
        return this.#work(effect.generation, () => this.#loadChain(effect.known));
      case 'inspect':
        return this.#work(effect.generation, () => this.#inspect(effect));
      case 'rebuild':
        return this.#work(effect.generation, async () => ({
          kind: 'rebuilt',
          by: await this.#rebuild(effect.segments),
        }));
      case 'putBack':
        this.#options.logger.warn(
          { manifestBefore: effect.from, manifestNow: effect.to },
          'the archive has lost its newest manifests; archiving continues from its older end',
        );
        this.#hold?.release();
        this.#hold = this.#options.log.hold('archive', lsn(0));
        this.#reportLoss();
        return;
      case 'readChunk':
        return this.#work(effect.generation, () => this.#readChunk(effect));
      case 'storeChunk':
        return this.#work(effect.generation, async () => {
          const { chunk, claim } = must(this.#chunks.get(effect.chunk.chunkId), 'a chunk in hand');
          const { roundId, epoch } = effect;
          const { chunkId, pieceId } = effect.chunk;
          const record = await this.#shelf.store(chunk, { roundId, pieceId, epoch }, effect.inManifest);
          this.#chunks.delete(chunkId);
          claim.release();
          return { kind: 'segmentStored', chunkId, record };
        });
      case 'writeManifest':
        return this.#work(effect.generation, () => this.#writeManifest(effect));
      case 'merge':
        return this.#work(effect.generation, async () => ({
          kind: 'segmentsMerged',
          by: await this.#shelf.merge(effect.merge.segments, effect.epoch),
        }));
      case 'deleteObjects':
        return this.#work(effect.generation, async () => {
          const head = must(this.#core.view().head, 'a chain');
          await deleteRetired(this.#options, head, effect.keys);
          return { kind: 'objectsDeleted' };
        });
      case 'deleteManifests':
        return this.#work(effect.generation, async () => {
          const { below } = effect.range;
          const { keptFrom } = effect.head;
          const from = effect.range.from ?? (await this.#chain.firstLeft(below, keptFrom));
          // A store that was put back may need these manifests again.
          if (from < below && !(await this.#chain.holds(effect.head))) return { kind: 'manifestLost' };
          const end = Math.min(below, from + manifestDeletionsMax);
          await this.#shelf.moveOut(effect.head.state, from, end);
          return {
            kind: 'manifestsDeleted',
            next: await this.#chain.removeOld(from, below, manifestDeletionsMax, keptFrom),
          };
        });
      case 'goQuiet':
        return this.#work(effect.generation, () => this.#goQuiet(effect.head));
      case 'endQuiet':
        this.#endQuiet();
        return;
      case 'forgetChunks':
        this.#forgetChunks();
        return;
      case 'holdFrom':
        this.#hold?.advance(effect.lsn);
        return;
      case 'wakeAt':
        this.#setWake(effect.at);
        return;
      case 'reply':
        this.#answer(effect.token, effect.outcome);
        return;
      case 'stateChanged':
        if (effect.state !== 'DOING') this.endLongLag();
        this.#logState(effect.state, effect.comment);
        return;
      case 'fenced':
        this.#options.logger.warn({ epoch: effect.epoch, site: effect.siteId }, 'archive fenced');
        this.#options.onFenced(refusalOf(this.#sharedStore.name, { kind: 'fenced', epoch: effect.epoch }));
        return;
      default:
        unreachable(effect);
    }
  }

  async #loadChain(known: ChainHead | null): Promise<ActivityResult> {
    const { store, tenant, recent } = this.#options;
    const inherited = known ?? recent?.within(store, checkKeptMs) ?? null;
    if (!this.#formatIsChecked) await (inherited === null ? ensureFormat : checkFormat)(store, tenant);
    this.#formatIsChecked = true;
    const head = await this.#chain.reload(inherited);
    // An emptied store needs its format object again. A missing mount also looks empty, and fails here.
    if (head.state.number < (known?.state.number ?? 0)) await ensureFormat(store, tenant);
    if (known === null && head.state.number === 0 && this.#options.expectsChain === true) this.#reportLoss();
    await this.#clockSpans?.record(head.state, this.#options.log.state().end.scn);
    return { kind: 'chainLoaded', head };
  }

  async #inspect(effect: Extract<ArchiverEffect, { kind: 'inspect' }>): Promise<ActivityResult> {
    const { store, tenant } = this.#options;
    const { end } = effect.head.state;
    const history = end === null ? 'same' : await this.#historyAt(end);
    const mayLackFormat = this.#hasInspected;
    this.#hasInspected = true;
    if (effect.scope === 'full' && mayLackFormat) await repairFormat(store, tenant);
    const found = await inspectArchive(this.#options, effect.head, effect);
    return found === 'stale' ? { kind: 'manifestLost' } : { kind: 'inspected', found: { ...found, history } };
  }

  async #historyAt(end: LogPosition): Promise<Inspection['history']> {
    const { log, onForked } = this.#options;
    const compared = await compareHistory(log, end);
    const wasForked = this.#forkedAt !== undefined && samePosition(this.#forkedAt, end);
    const history = compared === 'unknown' && wasForked ? 'diverged' : compared;
    if (history === 'diverged') {
      this.#forkedAt = end;
      onForked?.(end);
    }
    return history;
  }

  async #goQuiet(head: ChainHead): Promise<ActivityResult> {
    const { store, tenant, log, epoch, watermark } = this.#options;
    const end = must(head.state.end, 'an archived end');
    this.#longLag?.end();
    this.#quiet = new QuietPeriod({
      writer: must(watermark, 'a watermark writer'),
      markers: new QuietMarkers(store, tenant.incarnation),
      log,
      epoch,
      end,
      isArchiveAtEnd: () => {
        const view = this.#core.view();
        return !view.fenced && view.head?.state.end?.lsn === end.lsn;
      },
      audit: () => this.#audit(),
      onExpelled: isSuspect => this.#expelled(isSuspect),
    });
    if (!(await this.#quiet.begin())) {
      this.#step({ kind: 'quietEnded' });
      return { kind: 'wentQuiet' };
    }
    // A claim that did not see the marker has left no notice.
    const { hash } = await this.#chain.reload(head);
    return { kind: hash === head.hash ? 'wentQuiet' : 'manifestLost' };
  }

  #expelled(isSuspect: boolean): void {
    if (isSuspect) this.inspect();
    this.#step({ kind: 'quietEnded' });
  }

  #endQuiet(): void {
    if (this.#quiet === null) return;
    this.#quiet.close();
    const { end, completeScn } = this.#quiet;
    if (completeScn > 0) this.#quietUntil = { lsn: end.lsn, scn: completeScn };
    this.#quiet = null;
  }

  async #audit(): Promise<number> {
    const { head, backupObjects } = this.#core.view();
    const chain = must(head, 'a chain');
    await this.#clockSpans?.record(chain.state, this.#options.log.state().end.scn);
    const { isAsExpected, hasLoss, requests } = await auditArchive(this.#options, chain, backupObjects);
    if (hasLoss) this.doubt();
    else if (!isAsExpected) this.inspect();
    return requests;
  }

  async #rebuild(segments: readonly SegmentRecord[]): Promise<SegmentRecord | null> {
    const { start, roundId, pieceId } = must(segments[0], 'a first segment');
    const { end, epoch } = must(segments.at(-1), 'a last segment');
    const chunk = await readLogRange(this.#options.log, start, end).catch((error: unknown) => {
      if (isSurvivable(error) && error.kind === 'corrupt') return undefined;
      throw error;
    });
    return chunk === undefined ? null : this.#shelf.store(chunk, { roundId, pieceId, epoch });
  }

  async #readChunk(effect: Extract<ArchiverEffect, { kind: 'readChunk' }>): Promise<ActivityResult> {
    const { log, store } = this.#options;
    const bytes = Math.max(0, Math.min(effect.bytesMax, log.state().end.lsn - effect.from));
    const claim = this.#budget.claim(bytes);
    this.#claims.push(claim);
    if (claim.granted !== null) {
      // Everybody could wait for what the others have: a batch that has begun goes with what it has.
      if (this.#claims.length > 1) {
        claim.release();
        return { kind: 'chunkEmpty' };
      }
      await claim.granted;
    }
    if (claim.isReleased) return { kind: 'chunkEmpty' };
    const reading = await readNextChunk(log, store.name, effect);
    // The batch was abandoned in the meantime, so this chunk would never be released.
    if (claim.isReleased) return { kind: 'chunkEmpty' };
    switch (reading.kind) {
      case 'empty':
        return { kind: 'chunkEmpty' };
      case 'recycled':
        return { kind: 'chunkRecycled', begin: reading.begin };
      case 'chunk': {
        const { chunk, firstScn, pieceId, substantial } = reading;
        const chunkId = this.#nextChunkId++;
        this.#chunks.set(chunkId, { chunk, claim });
        return {
          kind: 'chunkRead',
          chunk: { chunkId, start: chunk.start, end: chunk.end, firstScn, pieceId, substantial },
        };
      }
      default:
        return unreachable(reading);
    }
  }

  #forgetChunks(): void {
    this.#chunks.clear();
    for (const claim of this.#claims.splice(0)) claim.release();
  }

  async #writeManifest(effect: Extract<ArchiverEffect, { kind: 'writeManifest' }>): Promise<ActivityResult> {
    const { epoch, siteId, clock, log, openings = [], openedAt: cut } = this.#options;
    let { records } = effect;
    const [first, ...rest] = records;
    if (first?.kind === 'claim') {
      const fence = new EpochFence(this.#options);
      // If the chain has moved past this head, the manifest below is lost and the chain is loaded again.
      const known = headOf(this.#options.tenant, effect.head.state);
      const history = { log, openings };
      if (await fence.claimMissed(history, { epoch, cut }, known)) return { kind: 'manifestLost' };
      if (cut !== null) records = [{ ...first, cut: await fence.sharedCut(history, cut, known) }, ...rest];
    }
    await this.#clockSpans?.record(effect.head.state, log.state().end.scn);
    // Creating the next number proves nothing about the ones before it.
    if (!(await this.#chain.holds(effect.head))) return { kind: 'manifestLost' };
    const from = effect.head.state.number === 0 ? { ...effect.head, keptFrom: 1 } : effect.head;
    const wall = clock.wall();
    const draft = { epoch, siteId, nonce: this.#nonce, wall, records };
    const head = await this.#chain.append(from, draft, this.#shelf.takeInline(records));
    if (head === 'lost') return { kind: 'manifestLost' };
    this.#options.recent?.note(this.#options.store, head);
    const { number } = head.state;
    const isRoutine = areRoutine(records);
    if (!isRoutine || number % inlineHintBatches === 0) void this.#writeHint(number);
    if (first?.kind === 'claim') await new EpochFence(this.#options).announce(epoch);
    const isBatch = isRoutine && first?.kind === 'segmentsAdded';
    if (isBatch && this.#isOpen && this.#core.view().state === 'DOING') {
      const hasBeacon = await this.#longLag?.archived(
        effect.head.state.end?.lsn ?? 0,
        head.state.end?.lsn ?? 0,
      );
      // A claim that did not see the beacon has left no notice.
      if (hasBeacon === true && (await this.#chain.load(head)).hash !== head.hash)
        return { kind: 'manifestLost' };
    }
    return { kind: 'manifestWritten', head };
  }

  async #writeHint(number: number): Promise<void> {
    if (this.#hintIsBusy) return;
    this.#hintIsBusy = true;
    try {
      await this.#chain.hint(number);
    } catch (error) {
      // Without the hint, readers only search a little longer.
      this.#options.logger.debug({ error: String(error) }, 'failed to write the archive head hint');
    } finally {
      this.#hintIsBusy = false;
    }
  }

  /** Runs one effect and reports its result; only broken invariants get past the core. */
  #work(generation: number, task: () => Promise<ActivityResult>): void {
    task().then(
      result => {
        this.#step({ kind: 'done', generation, result });
      },
      (error: unknown) => {
        if (isSurvivable(error)) {
          const failure = { kind: error.kind, code: error.code, message: error.message };
          this.#step({ kind: 'done', generation, result: { kind: 'failed', failure } });
          return;
        }
        if (!this.#isOpen) return;
        this.close();
        this.#options.onFatal(error instanceof Error ? error : new AssertionError(String(error)));
      },
    );
  }

  #setWake(at: number | null): void {
    this.#wake?.cancel();
    this.#wake = null;
    if (at === null || !this.#isOpen) return;
    const { clock } = this.#options;
    this.#wake = clock.after(Math.max(0, at - clock.now()), () => {
      this.#step({ kind: 'wake' });
    });
  }

  /** Only an interruption and its end are logged at the default level. */
  #logState(state: string, comment: string): void {
    const level = this.#isInterrupted || state === 'INTERRUPTED' ? 'info' : 'debug';
    this.#isInterrupted = state === 'INTERRUPTED';
    this.#options.logger[level]({ state, comment }, 'archive round changed state');
  }

  #answer(token: number, outcome: Outcome): void {
    const caller = this.#callers.get(token);
    if (caller === undefined) return;
    this.#callers.delete(token);
    caller.timer?.cancel();
    if (outcome.kind === 'ok') caller.resolve();
    else caller.reject(refusalOf(this.#sharedStore.name, outcome));
  }
}
