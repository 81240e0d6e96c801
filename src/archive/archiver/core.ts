/**
 * The archiver's state machine: when to read, upload, write a manifest, merge and delete, the life cycle of a
 * round, and fencing. Pure: the driver (`driver.ts`) executes the effects and reports the results. The
 * chain in the store is the only durable state, so a crash at any point is just a restart. One activity runs
 * at a time, except that the segments of a batch are uploaded in parallel while the next is read.
 *
 * Must never reference uncommitted log (H1), leave a gap within a round (H2), write after a higher epoch's
 * claim (H4), or release log that a reader of the archive would miss (H5). An unreachable store blocks
 * neither STOP nor DEFER.
 *
 * The store may lose what it acknowledged, and the log may be an older copy. A chain that was loaded is
 * therefore inspected (`integrity-core.ts`) before it is extended or a flush is answered, and a chain of
 * another history is left untouched.
 * An idle archiver has no timer; its server's watermark covers it (`watermark/core.ts`).
 */
import { assert, must, unreachable } from '../../base/assert.ts';
import { backoffMs } from '../../base/backoff.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { type Lsn, lsn, type MonoMs, monoMs, scn } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ArchiveState, ManifestRecord, SegmentRecord } from '../../codec/manifest.ts';
import type {
  ActivityFailure,
  ActivityResult,
  ArchiverEffect,
  ArchiverInput,
  ArchiverSettings,
  ArchiverTime,
  ArchiverView,
  Outcome,
  ReadChunk,
  Waiter,
} from './language.ts';
import {
  type Batch,
  type BatchPlan,
  batchRecords,
  emptyRoundRecords,
  nextRead,
  openBatch,
  takesChunk,
  withChunk,
} from './batch-core.ts';
import { type ChainHead, hasLostManifests, headEpochOf, openRoundOf, ownerOf } from '../chain/chain-core.ts';
import { Compaction, type Merge } from './compaction-core.ts';
import { Flight } from './flight-core.ts';
import { heldFrom } from './hold-core.ts';
import { type Damage, type InspectionScope, Integrity } from './integrity-core.ts';
import {
  archiverRetryMsMax,
  archiverRetryMsMin,
  archiverStalledMs,
  archiverStopMs,
  deletionsMax,
  inspectionMsMax,
  longLagInspections,
  manifestMilestone,
  sealAwaitedMs,
  segmentTargetBytes,
  overloadedCollectMs,
} from '../limits.ts';
import { OldObjects } from './old-objects-core.ts';
import { Quiescence } from './quiescence-core.ts';
import { describeRound, type Failing, type Mode, type ShownRound } from './round-state-core.ts';
import { type Answer, Waiters } from './waiters-core.ts';

type Activity =
  | { readonly kind: 'none' }
  | { readonly kind: 'load' }
  | { readonly kind: 'batch'; readonly batch: Batch }
  | { readonly kind: 'manifest'; readonly purpose: 'archive' | 'stop' }
  | { readonly kind: 'merge'; readonly merge: Merge }
  | { readonly kind: 'inspect'; readonly scope: InspectionScope }
  | { readonly kind: 'rebuild'; readonly damage: Damage }
  | { readonly kind: 'delete'; readonly keys: readonly string[] }
  | { readonly kind: 'sweep' }
  | { readonly kind: 'quiet' };

export class ArchiveCore {
  readonly #settings: ArchiverSettings;
  #mode: Mode = { kind: 'new' };
  #activity: Activity = { kind: 'none' };
  #busySince: MonoMs | null = null;
  #generation = 0;
  #head: ChainHead | null = null;
  /** The cached head may be older than the one in the store. */
  #headIsStale = true;
  #committed: LogPosition | null = null;
  #pendingSince: MonoMs | null = null;
  #lookAgainAt: MonoMs | null = null;
  /** The log below this LSN was lost before it was archived. */
  #gapTo: Lsn | null = null;
  /** The last round that existed when this archiver began writing. A requested new round follows it. */
  #roundBefore: number | null = null;
  /** The last round that was seen open. */
  #roundSeen: number | null = null;
  /** When to check for merges and deletions again. If null, the check waits until the chain grows. */
  #housekeepAt: MonoMs | null = monoMs(0);
  #failing: Failing | null = null;
  readonly #flight = new Flight();
  readonly #quiet: Quiescence;
  #compaction = new Compaction();
  #integrity = new Integrity();
  #oldObjects = new OldObjects();
  readonly #waiters = new Waiters();
  #suspendBy: MonoMs | null = null;
  #sealAwaitedUntil = monoMs(0);
  #held: Lsn | null = null;
  #shown: ShownRound = { state: 'PREPARE', comment: '' };
  #effects: ArchiverEffect[] = [];

  constructor(settings: ArchiverSettings) {
    assert(settings.epoch > 0 && settings.siteId !== '', 'an archiver writes under an epoch of a site');
    assert(settings.lagTargetMs >= 0 && settings.pieceSwitchMicros > 0, 'archive intervals are positive');
    this.#settings = settings;
    this.#quiet = new Quiescence(settings);
  }

  step(input: ArchiverInput, now: ArchiverTime): readonly ArchiverEffect[] {
    this.#effects = [];
    this.#take(input, now);
    this.#integrity.pauseMs = Math.max((this.#settings.longLagMs ?? 0) * longLagInspections, inspectionMsMax);
    if (this.#quiet.isOn && !this.#isSettled()) this.#endQuiet(now);
    this.#advance(now);
    if (this.#quiet.isOn && !this.#isSettled()) this.#endQuiet(now);
    this.#busySince = this.#activity.kind === 'none' ? null : (this.#busySince ?? now.mono);
    this.#holdLog();
    this.#show(now);
    this.#effects.push({ kind: 'wakeAt', at: this.#nextWake(now) });
    return this.#effects;
  }

  view(): ArchiverView {
    const state = this.#head?.state ?? null;
    return {
      ...this.#shown,
      fault: this.#shown.fault ?? null,
      ...this.#integrity.backupFacts(state),
      head: this.#head,
      round: state?.rounds.at(-1) ?? null,
      committed: this.#committed,
      fenced: this.#mode.kind === 'fenced',
      sealed: state === null ? null : (ownerOf(state)?.sealed ?? null),
    };
  }

  #take(input: ArchiverInput, now: ArchiverTime): void {
    switch (input.kind) {
      case 'begin':
        assert(this.#mode.kind === 'new', 'an archiver begins once');
        this.#mode = { kind: 'running' };
        this.#committed = input.committed;
        this.#quiet.restart(now.mono);
        return;
      case 'committed':
        this.#onCommitted(input.end, now);
        return;
      case 'wake':
        return;
      case 'inspect':
        this.#integrity.want('full');
        this.#headIsStale ||= this.#quiet.isOn;
        return;
      case 'quietEnded':
        this.#quiet.hurry();
        this.#headIsStale ||= this.#activity.kind !== 'quiet';
        this.#endQuiet(now);
        return;
      case 'suspend':
        if (this.#mode.kind !== 'running') return;
        this.#mode = { kind: 'suspended' };
        this.#suspendBy = after(now.mono, archiverStopMs);
        this.#answer(this.#waiters.refuseAll({ kind: 'stopped', state: 'SUSPEND' }));
        return;
      case 'resume':
        if (this.#mode.kind !== 'suspended') return;
        this.#mode = { kind: 'running' };
        this.#failing = null;
        this.#headIsStale = true;
        this.#compaction = new Compaction();
        this.#integrity.forgetDamage();
        return;
      case 'stop':
        this.#onStop(input.token, now);
        return;
      case 'flush':
      case 'seal':
        this.#onWait(input, now);
        return;
      case 'forget':
        this.#waiters.forget(input.token);
        return;
      case 'done':
        if (input.generation === this.#generation) this.#onDone(input.result, now);
        return;
      default:
        unreachable(input);
    }
  }

  #onCommitted(end: LogPosition, now: ArchiverTime): void {
    this.#committed = end;
    // A stored claim may have no notice. After a short pause, the next manifest runs into it.
    this.#headIsStale ||= this.#quiet.isLong(now.mono);
    this.#quiet.moved(now.mono);
    const archived = this.#archivedEnd();
    if (this.#pendingSince === null && end.lsn > archived) this.#pendingSince = now.mono;
  }

  #onStop(token: number, now: ArchiverTime): void {
    switch (this.#mode.kind) {
      case 'running':
      case 'suspended':
        this.#mode = { kind: 'stopping', token, until: after(now.mono, archiverStopMs) };
        this.#failing = null;
        this.#answer(this.#waiters.refuseAll({ kind: 'stopped', state: 'STOPPING' }));
        return;
      case 'new':
        this.#mode = { kind: 'stopped' };
        break;
      case 'stopping':
      case 'stopped':
      case 'fenced':
        break;
      default:
        unreachable(this.#mode);
    }
    this.#reply(token, { kind: 'ok' });
  }

  #onWait(waiter: Waiter, now: ArchiverTime): void {
    if (this.#mode.kind === 'fenced') this.#reply(waiter.token, { kind: 'fenced', epoch: this.#mode.epoch });
    else if (this.#mode.kind !== 'running')
      this.#reply(waiter.token, { kind: 'stopped', state: this.#shown.state });
    else {
      this.#waiters.add(waiter);
      // Retry now, so that the waiting caller soon learns whether the store has recovered.
      if (this.#failing !== null) this.#failing = { ...this.#failing, retryAt: now.mono };
    }
  }

  #onDone(result: ActivityResult, now: ArchiverTime): void {
    this.#busySince = null;
    switch (result.kind) {
      case 'chainLoaded':
        assert(this.#activity.kind === 'load', 'a chain was asked for');
        // A successful read does not prove recovery if the store was failing only on writes.
        if (this.#failing?.canRead !== true || result.head.state.number !== this.#head?.state.number)
          this.#failing = null;
        this.#onLoaded(result.head);
        this.#oldObjects.note(result.head, now);
        return;
      case 'inspected':
        this.#integrity.inspected(result.found, must(this.#head, 'a chain').state, now.mono);
        this.#endActivity();
        return;
      case 'wentQuiet':
        this.#endActivity();
        return;
      case 'rebuilt':
        this.#onRebuilt(result.by);
        return;
      case 'chunkRead':
        this.#onChunk(result.chunk, now);
        return;
      case 'chunkEmpty':
        this.#patchBatch({ reading: false });
        this.#finishBatch(now);
        return;
      case 'chunkRecycled':
        this.#abandon();
        assert(result.begin > this.#archivedEnd() || this.#head?.state.end === null, 'recycled log is a gap');
        this.#gapTo = result.begin;
        return;
      case 'segmentStored': {
        const batch = this.#batch();
        this.#patchBatch({ stored: new Map([...batch.stored, [result.chunkId, result.record]]) });
        if (this.#mode.kind === 'running') this.#readMore(now);
        this.#finishBatch(now);
        return;
      }
      case 'manifestWritten':
        this.#onManifest(result.head);
        return;
      case 'manifestLost':
        this.#abandon();
        this.#headIsStale = true;
        return;
      case 'segmentsMerged':
        this.#onMerged(result.by);
        return;
      case 'objectsDeleted': {
        assert(this.#activity.kind === 'delete', 'objects were to be removed');
        this.#write([{ kind: 'objectsDeleted', keys: this.#activity.keys }], 'archive');
        return;
      }
      case 'manifestsDeleted':
        assert(this.#activity.kind === 'sweep', 'manifests were to be removed');
        this.#activity = { kind: 'none' };
        this.#oldObjects.manifestsRemoved(result.next);
        return;
      case 'failed':
        this.#onFailure(result.failure, now);
        return;
      default:
        unreachable(result);
    }
  }

  #onFailure(failure: ActivityFailure, now: ArchiverTime): void {
    const activity = this.#activity;
    this.#abandon();
    this.#headIsStale = true;
    if (activity.kind === 'quiet') this.#endQuiet(now);
    if (activity.kind !== 'delete') this.#oldObjects.noteFailure(failure);
    if (activity.kind === 'merge' && failure.kind === 'corrupt') {
      this.#compaction.failed(activity.merge, failure.message);
      this.#integrity.unreadable(activity.merge.segments, failure.message);
      return;
    }
    if (activity.kind === 'merge' && failure.code === 'OBS_ARCHIVE_COLD_STORAGE') {
      this.#compaction.failed(activity.merge, '');
      return;
    }
    if (activity.kind === 'batch' || activity.kind === 'merge') this.#flight.failed();
    const attempts = (this.#failing?.attempts ?? 0) + 1;
    const lasting =
      failure.kind !== 'unavailable' && failure.kind !== 'unknown' && failure.kind !== 'not-leader';
    const pauseMs = lasting
      ? archiverRetryMsMax
      : backoffMs(attempts - 1, archiverRetryMsMin, archiverRetryMsMax);
    this.#failing = {
      since: this.#failing?.since ?? now.mono,
      attempts,
      retryAt: after(now.mono, pauseMs),
      lasting,
      canRead: activity.kind !== 'load',
      during: (['inspect', 'rebuild', 'quiet'] as const).find(kind => kind === activity.kind) ?? null,
      kind: failure.kind,
      message: failure.message,
    };
    if (failure.kind === 'diverged')
      this.#answer(this.#waiters.refuseAll({ kind: 'diverged', lsn: lsn(this.#archivedEnd()) }));
  }

  #onLoaded(head: ChainHead): void {
    const known = this.#head;
    if (known !== null && hasLostManifests(head, known)) {
      // Archiving continues from the older end. Log that is recycled by now becomes a gap between two rounds.
      this.#effects.push({ kind: 'putBack', from: known.state.number, to: head.state.number });
      this.#integrity = new Integrity();
      this.#compaction = new Compaction();
      this.#oldObjects = new OldObjects();
      this.#held = null;
      this.#gapTo = null;
      this.#roundSeen = null;
      this.#lookAgainAt = null;
    }
    const hasNewRound = known !== null && lastRoundOf(head.state) !== lastRoundOf(known.state);
    this.#integrity.want(hasNewRound ? 'full' : 'tail');
    this.#adoptHead(head);
  }

  #onRebuilt(by: SegmentRecord | null): void {
    assert(this.#activity.kind === 'rebuild', 'a rebuild was requested');
    const { damage } = this.#activity;
    const removed = damage.segments.map(({ key }) => key);
    this.#endActivity();
    if (by === null) this.#integrity.notRebuilt(damage);
    else if (removed.includes(by.key)) this.#integrity.rebuilt(damage);
    else this.#write([{ kind: 'segmentsMerged', removed, by }], 'archive');
  }

  #endActivity(): void {
    if (this.#failing?.during === this.#activity.kind) this.#failing = null;
    this.#activity = { kind: 'none' };
  }

  #adoptHead(head: ChainHead): void {
    this.#head = head;
    this.#integrity.follow(head.state, head.fullAt);
    this.#headIsStale = false;
    this.#activity = { kind: 'none' };
    this.#housekeepAt = monoMs(0);
    this.#roundSeen = openRoundOf(head.state)?.roundId ?? this.#roundSeen;
    // Clear the gap even if the write of the manifest that skips it was never acknowledged.
    if (this.#gapTo !== null && this.#archivedEnd() >= this.#gapTo) this.#gapTo = null;
    if (must(this.#committed, 'a committed end').lsn <= this.#archivedEnd()) this.#pendingSince = null;
  }

  #onManifest(head: ChainHead): void {
    assert(this.#activity.kind === 'manifest', 'a manifest was to be written');
    const { purpose } = this.#activity;
    this.#failing = null;
    this.#adoptHead(head);
    this.#lookAgainAt = null;
    if (purpose === 'stop') this.#finishStop();
  }

  // --- deciding what comes next ---

  #advance(now: ArchiverTime): void {
    const mode = this.#mode;
    if (mode.kind === 'new' || mode.kind === 'stopped' || mode.kind === 'fenced') return;
    if (mode.kind === 'stopping' && now.mono >= mode.until) {
      this.#abandon();
      this.#finishStop();
      return;
    }
    if (mode.kind === 'suspended') {
      if (this.#activity.kind !== 'none' && now.mono >= must(this.#suspendBy, 'a bound of suspending'))
        this.#abandon();
      return;
    }
    if (this.#activity.kind !== 'none') return;
    if (this.#failing !== null && now.mono < this.#failing.retryAt) return;
    if (this.#head === null || this.#headIsStale) {
      this.#activity = { kind: 'load' };
      this.#effects.push({ kind: 'loadChain', generation: this.#next(), known: this.#head });
      return;
    }
    if (!this.#owns(this.#head)) return;
    this.#roundBefore ??= lastRoundOf(this.#head.state);
    const sealed = ownerOf(this.#head.state)?.sealed ?? null;
    if (sealed !== null) {
      this.#answer(this.#waiters.sealed(sealed));
      if (mode.kind === 'stopping') this.#finishStop();
      return;
    }
    if (mode.kind === 'running' && this.#isEndedElsewhere(this.#head)) {
      this.#answer(this.#waiters.flushedTo(this.#archivedEnd()));
      this.#mode = { kind: 'stopped' };
      this.#answer(this.#waiters.refuseAll({ kind: 'stopped', state: 'STOP' }));
      return;
    }
    if (this.#waiters.isSealing) this.#sealAwaitedUntil = after(now.mono, sealAwaitedMs);
    if (this.#inspects(this.#head, now)) return;
    if (this.#integrity.isDiverged) {
      this.#answer(this.#waiters.refuseAll({ kind: 'diverged', lsn: lsn(this.#archivedEnd()) }));
      if (mode.kind === 'stopping') this.#finishStop();
      return;
    }
    if (mode.kind === 'stopping') {
      this.#endRound();
      return;
    }
    if (this.#deletes(this.#oldObjects.takeForRoom(this.#head)) || this.#repairs(this.#head)) return;
    this.#answer(this.#waiters.flushedTo(this.#archivedEnd()));
    const { end } = this.#head.state;
    this.#answer(this.#waiters.refuseSeals(end, this.#settings.epoch));
    const seal = this.#waiters.sealAt(this.#archivedEnd());
    if (seal !== null) {
      this.#write([{ kind: 'sealed', ...seal }], 'archive');
      return;
    }
    if (now.mono < this.#sealAwaitedUntil && this.#waiters.isEmpty) return;
    if (this.#isLogDue(now)) this.#startBatch(now);
    else if (
      this.#isSettled() &&
      (this.#owesRound(this.#head.state) || openRoundOf(this.#head.state) === null)
    )
      this.#write(
        emptyRoundRecords(this.#head.state, this.#batchPlan(now), scn(Math.max(now.wall, end?.scn ?? 0))),
        'archive',
      );
    else {
      if (this.#housekeepAt !== null && now.mono >= this.#housekeepAt) this.#keepHouse(now);
      this.#goQuiet(this.#head, now);
    }
  }

  /** The archive is this epoch's and has the whole log. */
  #isSettled(): boolean {
    const state = this.#head?.state;
    if (this.#mode.kind !== 'running' || state === undefined || state.end === null) return false;
    const isOwn = headEpochOf(state) === this.#settings.epoch && ownerOf(state)?.sealed === null;
    return isOwn && !this.#integrity.isDiverged && state.end.lsn === this.#committed?.lsn;
  }

  #goQuiet(head: ChainHead, now: ArchiverTime): void {
    if (this.#activity.kind !== 'none' || !this.#isSettled() || !this.#quiet.begin(now.mono)) return;
    this.#activity = { kind: 'quiet' };
    this.#effects.push({ kind: 'goQuiet', generation: this.#next(), head });
  }

  #endQuiet(now: ArchiverTime): void {
    this.#quiet.end(now.mono);
    this.#effects.push({ kind: 'endQuiet' });
  }

  #inspects(head: ChainHead, now: ArchiverTime): boolean {
    if (now.mono < this.#sealAwaitedUntil && !this.#integrity.isWanted) return false;
    const due = this.#integrity.begin(now.mono, this.#quiet.isOn);
    if (due === null) return false;
    this.#activity = { kind: 'inspect', scope: due.scope };
    this.#effects.push({ kind: 'inspect', generation: this.#next(), head, ...due });
    return true;
  }

  #repairs(head: ChainHead): boolean {
    if (this.#integrity.hasManifestHole) {
      // Readers need no manifest older than the last full state, which a head without one gets next.
      this.#write([], 'archive', { ...head, fullAt: 0 });
      return true;
    }
    const damage = this.#integrity.nextRebuild;
    if (damage === undefined) return false;
    this.#activity = { kind: 'rebuild', damage };
    this.#effects.push({ kind: 'rebuild', generation: this.#next(), segments: damage.segments });
    return true;
  }

  /** True when the archive is this epoch's; begins the claim or ends the archiver otherwise. */
  #owns(head: ChainHead): boolean {
    const { epoch, siteId, operationId, openedAt } = this.#settings;
    const owner = ownerOf(head.state);
    const headEpoch = headEpochOf(head.state);
    if (headEpoch === epoch && owner?.siteId === siteId) return true;
    if (owner !== null && headEpoch >= epoch) {
      this.#mode = { kind: 'fenced', epoch: headEpoch };
      this.#answer(this.#waiters.refuseAll({ kind: 'fenced', epoch: headEpoch }));
      this.#effects.push({ kind: 'fenced', epoch: headEpoch, siteId: owner.siteId });
      return false;
    }
    this.#write([{ kind: 'claim', epoch, siteId, operationId, cut: openedAt }], 'archive');
    return false;
  }

  /** Whether a leader on another server has ended archiving. A stale archiver must not restart it. */
  #isEndedElsewhere({ state }: ChainHead): boolean {
    const last = state.rounds.at(-1);
    if (last === undefined || last.roundId !== this.#roundSeen) return false;
    return last.status === 'STOP' && !this.#owesRound(state);
  }

  /** A new round was asked for, and the chain has none yet. */
  #owesRound(state: ArchiveState): boolean {
    return this.#settings.newRound && lastRoundOf(state) === this.#roundBefore;
  }

  #isLogDue(now: ArchiverTime): boolean {
    const pending = must(this.#committed, 'a committed end').lsn - this.#archivedEnd();
    if (pending <= 0) return false;
    this.#pendingSince ??= now.mono;
    if (this.#waiters.isPressing(this.#archivedEnd()) || pending >= segmentTargetBytes) return true;
    if (this.#lookAgainAt !== null && now.mono < this.#lookAgainAt) return false;
    return now.mono >= this.#pendingSince + this.#collectMs();
  }

  /** Batches are costly, so log is collected for half of the lag target. The rest is for the upload. */
  #collectMs(longLagMs = this.#settings.longLagMs): number {
    const { lagTargetMs, optionalHoldBytes, isOverloaded = false } = this.#settings;
    // Log that is held back must not come near the quota, here or at a standby.
    const hasRoom = (this.#committed?.lsn ?? 0) - this.#archivedEnd() < optionalHoldBytes / 4;
    return Math.max(
      ((hasRoom ? longLagMs : null) ?? lagTargetMs) - lagTargetMs / 2,
      isOverloaded ? overloadedCollectMs : 0,
    );
  }

  #batchPlan(now: ArchiverTime): BatchPlan {
    const forceRound = this.#owesRound(must(this.#head, 'a chain').state);
    const { pieceSwitchMicros } = this.#settings;
    return { since: now.mono, gapTo: this.#gapTo, forceRound, pieceSwitchMicros };
  }

  #startBatch(now: ArchiverTime): void {
    this.#generation += 1;
    this.#readNext(openBatch(must(this.#head, 'a chain').state, this.#batchPlan(now)));
  }

  #readNext(batch: Batch): void {
    this.#activity = { kind: 'batch', batch: { ...batch, reading: true } };
    const { from, continues } = nextRead(batch);
    this.#effects.push({
      kind: 'readChunk',
      generation: this.#generation,
      from,
      continues,
      bytesMax: this.#flight.chunkBytesMax,
      pieces: batch.pieces,
    });
  }

  #onChunk(chunk: ReadChunk, now: ArchiverTime): void {
    let batch = this.#batch();
    assert(batch.reading, 'a chunk was asked for');
    const waited = now.mono - must(this.#pendingSince, 'a time since log is pending');
    if (
      batch.chunks.length === 0 &&
      !chunk.substantial &&
      this.#gapTo === null &&
      !this.#waiters.isPressing(this.#archivedEnd()) &&
      !this.#quiet.hasStoodStill(now.mono) &&
      waited < this.#settings.idleMs
    ) {
      this.#abandon();
      this.#lookAgainAt = after(now.mono, Math.max(1, this.#collectMs(null)));
      return;
    }
    batch = withChunk(batch, chunk);
    this.#activity = { kind: 'batch', batch };
    const number = must(this.#head, 'a chain').state.number + 1;
    // A milestone is never deleted.
    const mayInline = batch.chunks.length === 1 && number % manifestMilestone !== 0;
    this.#effects.push({
      kind: 'storeChunk',
      generation: this.#generation,
      chunk,
      inManifest: mayInline ? number : null,
      roundId: batch.roundId,
      epoch: this.#settings.epoch,
    });
    this.#readMore(now);
  }

  #readMore(now: ArchiverTime): void {
    const [batch, committed] = [this.#batch(), must(this.#committed, 'a committed end')];
    if (takesChunk(batch, committed.lsn, this.#flight.bytesMax, now.mono)) this.#readNext(batch);
  }

  #finishBatch(now: ArchiverTime): void {
    const batch = this.#batch();
    if (batch.reading || batch.stored.size < batch.chunks.length) return;
    if (batch.chunks.length === 0) {
      this.#abandon();
      this.#lookAgainAt = after(now.mono, Math.max(1, this.#collectMs(null)));
      return;
    }
    this.#flight.arrived(nextRead(batch).from - batch.from, now.mono - batch.since);
    // Log committed during the batch has waited at most since its start. Log that did not fit is older.
    const left = must(this.#committed, 'a committed end').lsn - nextRead(batch).from;
    if (left < this.#flight.chunkBytesMax) this.#pendingSince = batch.since;
    this.#effects.push({ kind: 'forgetChunks' });
    this.#integrity.batchArchived();
    if (batch.startsRound && batch.from > 0) this.#integrity.want('full');
    const { end } = must(batch.chunks.at(-1), 'a chunk');
    const seal = this.#waiters.sealAt(end.lsn);
    const isSealed = seal?.epoch === this.#settings.epoch && samePosition(seal, end);
    this.#write(
      [...batchRecords(batch), ...(isSealed ? [{ kind: 'sealed' as const, ...seal }] : [])],
      'archive',
    );
  }

  #keepHouse(now: ArchiverTime): void {
    const head = must(this.#head, 'a chain');
    const { state } = head;
    const merge = this.#compaction.next(state, this.#flight.bytesMax);
    if (merge !== undefined) {
      this.#activity = { kind: 'merge', merge };
      this.#effects.push({ kind: 'merge', generation: this.#next(), merge, epoch: this.#settings.epoch });
      return;
    }
    const removal = this.#oldObjects.plan(head, now);
    if (removal.kind === 'objects') this.#deletes(removal.keys);
    else if (removal.kind === 'manifests') {
      this.#activity = { kind: 'sweep' };
      this.#effects.push({ kind: 'deleteManifests', generation: this.#next(), range: removal.range, head });
    } else this.#housekeepAt = removal.at;
  }

  #deletes(keys: readonly string[]): boolean {
    if (keys.length === 0) return false;
    this.#activity = { kind: 'delete', keys: keys.slice(0, deletionsMax) };
    this.#effects.push({ kind: 'deleteObjects', generation: this.#next(), keys });
    return true;
  }

  #onMerged(by: SegmentRecord): void {
    assert(this.#activity.kind === 'merge', 'a merge was asked for');
    const removed = this.#activity.merge.segments.map(({ key }) => key);
    this.#write([{ kind: 'segmentsMerged', removed, by }], 'archive');
  }

  #endRound(): void {
    const open = openRoundOf(must(this.#head, 'a chain').state);
    if (open === null) this.#finishStop();
    else this.#write([{ kind: 'roundEnded', roundId: open.roundId, status: 'STOP', comment: '' }], 'stop');
  }

  #finishStop(): void {
    assert(this.#mode.kind === 'stopping', 'a stop was asked for');
    this.#reply(this.#mode.token, { kind: 'ok' });
    this.#mode = { kind: 'stopped' };
  }

  // --- small parts ---

  #write(
    records: readonly ManifestRecord[],
    purpose: 'archive' | 'stop',
    head = must(this.#head, 'a chain'),
  ): void {
    this.#activity = { kind: 'manifest', purpose };
    this.#effects.push({ kind: 'writeManifest', generation: this.#next(), head, records });
  }

  #next(): number {
    this.#generation += 1;
    return this.#generation;
  }

  /** Late answers of what was going on count nothing any more. */
  #abandon(): void {
    if (this.#activity.kind === 'batch') this.#effects.push({ kind: 'forgetChunks' });
    if (this.#activity.kind === 'manifest') this.#headIsStale = true;
    if (this.#activity.kind === 'inspect') this.#integrity.want(this.#activity.scope);
    this.#activity = { kind: 'none' };
    this.#generation += 1;
  }

  #batch(): Batch {
    if (this.#activity.kind !== 'batch') throw new Error('invariant broken: a batch is going on');
    return this.#activity.batch;
  }

  #patchBatch(change: Partial<Batch>): void {
    this.#activity = { kind: 'batch', batch: { ...this.#batch(), ...change } };
  }

  #archivedEnd(): number {
    return this.#head?.state.end?.lsn ?? 0;
  }

  #answer(answers: readonly Answer[]): void {
    for (const { token, outcome } of answers) this.#reply(token, outcome);
  }

  #reply(token: number, outcome: Outcome): void {
    this.#effects.push({ kind: 'reply', token, outcome });
  }

  #holdLog(): void {
    const from = this.#committed && heldFrom(this.#settings, this.#head, this.#committed.lsn);
    if (from === null || (this.#held !== null && from <= this.#held)) return;
    this.#held = lsn(from);
    this.#effects.push({ kind: 'holdFrom', lsn: this.#held });
  }

  #show(now: ArchiverTime): void {
    const before = this.#shown;
    this.#shown = describeRound({
      mode: this.#mode,
      busySince: this.#busySince,
      integrity: this.#integrity,
      failing: this.#failing,
      damage: this.#compaction.damage,
      gapTo: this.#gapTo,
      archive: this.#head?.state ?? null,
      epoch: this.#settings.epoch,
      now: now.mono,
    });
    const { state, comment } = this.#shown;
    if (state === before.state && comment === before.comment) return;
    this.#effects.push({ kind: 'stateChanged', state, comment });
  }

  #nextWake(now: ArchiverTime): MonoMs | null {
    const mode = this.#mode;
    if (mode.kind === 'new' || mode.kind === 'stopped' || mode.kind === 'fenced') return null;
    if (mode.kind === 'suspended') return this.#activity.kind === 'none' ? null : this.#suspendBy;
    const times: number[] = [];
    if (mode.kind === 'stopping') times.push(mode.until);
    if (this.#activity.kind === 'none') times.push(...this.#idleUntil(now));
    const stalledAt = (this.#busySince ?? Number.NEGATIVE_INFINITY) + archiverStalledMs;
    if (stalledAt > now.mono) times.push(stalledAt);
    if (times.length === 0) return null;
    const at = monoMs(Math.min(...times));
    assert(at > now.mono, 'an archiver that has something to do does it');
    return at;
  }

  /** When there is something to do again, with nothing going on. */
  #idleUntil(now: ArchiverTime): readonly number[] {
    if (this.#failing !== null && this.#failing.retryAt > now.mono) return [this.#failing.retryAt];
    if (this.#head !== null && (ownerOf(this.#head.state)?.sealed ?? null) !== null) return [];
    if (now.mono < this.#sealAwaitedUntil) return [this.#sealAwaitedUntil];
    const quietAt = this.#isSettled() ? this.#quiet.dueAt : null;
    const times: number[] = [this.#integrity.dueAt(this.#quiet.isOn), quietAt].filter(at => at !== null);
    if (this.#integrity.isDiverged) return times;
    if (this.#pendingSince !== null)
      times.push(Math.max(this.#pendingSince + this.#collectMs(), this.#lookAgainAt ?? 0));
    if (this.#housekeepAt !== null) times.push(this.#housekeepAt);
    return times;
  }
}

const lastRoundOf = (state: ArchiveState): number => state.rounds.at(-1)?.roundId ?? 0;
const after = (now: MonoMs, ms: number): MonoMs => monoMs(now + ms);
