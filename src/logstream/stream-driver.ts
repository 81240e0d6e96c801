/**
 * Drives one palf core: feeds it inputs and executes its effects in order (durable writes, messages to other
 * members, timers and reads of the local log). Promises attached to a write are sent when the write has
 * succeeded, never before (L8). Events for higher layers go to `DriverEvents` in the tick in which they were
 * decided.
 *
 * Must never: call the core re-entrantly, send anything after a failed write, or block on a disk.
 */
import { AssertionError, must, unreachable } from '../base/assert.ts';
import { isObError, messageOf, ObError } from '../base/errors.ts';
import type { LogPosition } from '../base/log-access.ts';
import {
  type LogStreamId,
  type Lsn,
  type MonoMs,
  monoMs,
  type NodeId,
  sysTenantId,
} from '../base/scalars.ts';
import type { Urgency } from '../base/urgency.ts';
import { groupHeaderBytes } from '../codec/clog.ts';
import { entryHeadBytesMax } from '../codec/clog-entry.ts';
import type { ClosedGroup } from '../codec/group-builder.ts';
import { type Lane, laneOf, type PalfMessage } from '../codec/palf-message.ts';
import { decodePalfMessage, encodePalfMessage } from '../codec/palf-message-codec.ts';
import type { PalfCore } from '../palf/core.ts';
import type { PalfEffect, PalfReply, PalfSend } from '../palf/effects.ts';
import type { LogReadResult, PalfInput } from '../palf/inputs.ts';
import type { PalfOutline, PalfView } from '../palf/view.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { MemberNet, StreamKey } from '../rpc/member-net.ts';
import { WriteGivenUp } from './block-store.ts';
import { CommitNotices } from './commit-notices.ts';
import { DelayedPushes } from './delayed-pushes.ts';
import type { LogEndRecord } from './durable-ends.ts';
import { type ElectingStream, ElectionTurn } from './election-turn.ts';
import { delayingStreamsMin } from './limits.ts';
import type { LogFiles } from './log-files.ts';
import type { MetaFile } from './meta-file.ts';
import { diskError } from './refusals.ts';
import { StateWatch } from './state-watch.ts';
import { StreamRest } from './stream-rest.ts';
import type { StreamServices } from './stream-services.ts';
import { type StreamAlarm, StreamTimers } from './stream-timers.ts';

/** The steps of every election and role change. The replica and the role manager log their outcomes. */
const routineEvents = new Set(['candidate', 'config', 'leader', 'access-mode']);

type Effect<K extends PalfEffect['kind']> = Extract<PalfEffect, { kind: K }>;

/** False for a group with only the empty entry that begins a term or keeps a standby's SCN current. */
const hasContent = ({ start, end, groups }: Effect<'appendLog'>): boolean =>
  end.lsn - start.lsn > groups.length * (groupHeaderBytes + entryHeadBytesMax);

interface DriverEvents {
  readonly committed: (end: LogPosition) => void;
  readonly replied: (reply: PalfReply) => void;
  readonly roleChanged: (change: Effect<'roleChanged'> | Effect<'leaderHint'>) => void;
  readonly successorFound: (successor: Effect<'successor'>) => void;
  readonly rebuildWanted: (want: Effect<'rebuildFrom'>) => void;
  /** Called after a flashback has removed the committed log after `to`. */
  readonly cutBack: (to: LogPosition) => void;
  /** Called once, when the stream fails. */
  readonly failed: (error: ObError) => void;
}

export interface DriverOptions {
  readonly core: PalfCore;
  readonly clock: Clock;
  readonly stream: LogStreamId;
  readonly files: LogFiles;
  readonly metaFile: MetaFile;
  readonly endRecord: LogEndRecord | undefined;
  /** Null if there are no other members. */
  readonly peers: { readonly net: MemberNet; readonly key: StreamKey } | null;
  readonly services: StreamServices | undefined;
  readonly urgency: Urgency;
  readonly releaseAfterMs: number | undefined;
  readonly events: DriverEvents;
  readonly logger: Logger;
}

export class StreamDriver {
  readonly watch = new StateWatch();
  /** Both are undefined without `services`. */
  readonly rest: StreamRest | undefined;
  readonly turn: ElectionTurn | undefined;
  readonly #options: DriverOptions;
  readonly #core: PalfCore;
  readonly #clock: Clock;
  readonly #timers: StreamTimers;
  readonly #alarm: StreamAlarm;
  readonly #notices: CommitNotices | undefined;
  /** Created at the first acknowledgement on a busy server. */
  #pushes: DelayedPushes | undefined;
  /** Set while the end of a follower's ticket is held back. */
  #overdueAlarm: StreamAlarm | undefined;
  /** When another stream last completed a write. */
  #otherWriteAt: MonoMs = monoMs(0);
  /** Delivers the core's timer. One that would start an election waits for its turn. */
  readonly #ring: () => void;
  /** Set from a write until the files are released. */
  #releaseAlarm: StreamAlarm | undefined;
  #releaseAt: MonoMs = monoMs(0);
  /** The effects of steps that ran while other effects were being executed. */
  #queue: PalfEffect[] = [];
  #isCarrying = false;
  /** The core must be woken at the end of this turn. */
  #isWakeDue = false;
  #steppedAt: MonoMs = monoMs(0);
  #view: PalfView | undefined;
  #outline: PalfOutline | undefined;
  /** The committed end is cached, because every commit reads it and the view is expensive. */
  #committed: LogPosition | undefined;
  #hasFailed = false;
  #encoded: { readonly message: PalfMessage; readonly parts: readonly Uint8Array[] } | undefined;

  constructor(options: DriverOptions) {
    this.#options = options;
    this.#core = options.core;
    this.#clock = options.clock;
    const { clock, core, peers, services } = options;
    const wake = (): void => this.step({ kind: 'wake' });
    if (peers !== null && services !== undefined) {
      const rest = new StreamRest(services.leases, peers.key, this);
      const stream: ElectingStream = {
        now: () => clock.now(),
        election: now => (rest.isOverdue(now) ? 'due' : core.election(now)),
        activity: () => core.activity(),
        isMisplaced: () => core.isMisplaced(),
        seekSuccessor: () => this.step({ kind: 'seekSuccessor' }),
        isCanvassing: () => this.view.stage === 'canvassing',
        wake: () => {
          rest.wakeIfLeaderOverdue();
          wake();
        },
      };
      this.rest = rest;
      this.#notices = new CommitNotices(clock, services.busy, notice => this.#transmit(notice, 'log'));
      // Every other tenant needs the sys tenant to open.
      this.turn = new ElectionTurn(
        services.elections,
        stream,
        options.urgency,
        peers.key.tenantId === sysTenantId,
      );
    }
    const { turn } = this;
    this.#ring = turn === undefined ? wake : () => turn.onAlarm();
    this.#timers = StreamTimers.of(clock);
    this.#alarm = this.#timers.alarm(this.#ring);
  }

  get view(): PalfView {
    this.#view ??= this.#core.view();
    return this.#view;
  }

  /** The path of a commit reads this instead of the view. */
  get outline(): PalfOutline {
    this.#outline ??= this.#core.outline();
    return this.#outline;
  }

  /** This advances in the step that commits, before any listener is notified. */
  get committed(): LogPosition {
    this.#committed ??= this.view.committed;
    return this.#committed;
  }

  get isQuiet(): boolean {
    return this.#core.activity() === 'quiet';
  }

  get holdsServerLease(): boolean {
    return this.rest?.holdsLease(this.view, this.#clock.now()) === true;
  }

  /** Steps the core. Any error here fails the stream. An immediate reply is delivered before this returns. */
  step(input: PalfInput): void {
    this.#deliverHeld();
    this.#step(input);
  }

  readonly #followed = (): NodeId | null => this.#core.followed;

  #deliverHeld(): void {
    for (let held = this.rest?.takeHeld(); held !== undefined; held = this.rest?.takeHeld()) {
      this.#overdueAlarm?.cancel();
      this.#step(held);
    }
  }

  #step(input: PalfInput): void {
    if (this.#hasFailed) return;
    try {
      this.#steppedAt = this.#clock.now();
      const now = this.#steppedAt;
      const patienceMs = this.#options.services?.leases.patienceMs(now, this.#followed);
      const effects = this.#core.step(
        input,
        now,
        this.rest?.grants(),
        this.#diskAliveAt(),
        patienceMs,
        this.rest?.stretching(),
      );
      this.#view = undefined;
      this.#outline = undefined;
      if (input.kind === 'finishRebuild') this.#committed = undefined;
      for (const effect of effects) if (effect.kind === 'commitTo') this.#committed = effect.end;
      if (input.kind === 'boot') this.rest?.start();
      if (input.kind === 'boot' || input.kind === 'ioDone')
        this.#options.endRecord?.note(this.#options.metaFile.stored, this.#core.flushedLsn);
      this.watch.compare(this.outline);
      this.#carryOutAll(effects);
      this.turn?.review(this.#steppedAt);
    } catch (error) {
      const what = messageOf(error);
      this.fail(new ObError('OBS_BUG', { what }, error));
    }
  }

  /** Handles a message from another member, and drops an invalid one. */
  receive(from: NodeId, payload: Uint8Array): void {
    const message = decodePalfMessage(payload);
    if (message.kind === 'problem') {
      this.#options.logger.warn({ from, what: message.what }, 'invalid message from another member');
      return;
    }
    if (message.kind === 'ack') this.#delayedPushes()?.onAck(from, message);
    // Another member's election must not wait for this replica's turn.
    this.rest?.wakeIfLeaderOverdue();
    // A leader whose lease expired long ago steps down first, so that it can answer as a voter.
    if (this.rest?.isOverdue(this.#clock.now()) === true && this.view.role === 'leader')
      this.step({ kind: 'wake' });
    if (this.turn?.mayDeliver(from, message) !== false) this.step({ kind: 'message', from, message });
  }

  onOverdue(at?: MonoMs): void {
    if (at === undefined) return this.turn?.onOverdue();
    this.#overdueAlarm ??= this.#timers.alarm(() => this.turn?.onOverdue());
    this.#overdueAlarm.set(at);
  }

  /** Nothing is promised, sent or written from here on. */
  fail(error: ObError): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    this.#queue = [];
    this.stop();
    this.watch.changed();
    this.#options.events.failed(error);
  }

  /** Cancels all wake-ups. */
  stop(): void {
    this.#alarm.cancel();
    this.#overdueAlarm?.cancel();
    this.#releaseAlarm?.cancel();
    this.#notices?.stop();
    this.#pushes?.stop();
    this.rest?.stop();
    this.turn?.close();
  }

  /** A listener may step the core while effects are running. The new effects are queued after these. */
  #carryOutAll(effects: readonly PalfEffect[]): void {
    if (this.#isCarrying) {
      for (const effect of effects)
        if (effect.kind === 'reply') this.#options.events.replied(effect);
        else this.#queue.push(effect);
      return;
    }
    this.#isCarrying = true;
    try {
      for (const effect of effects) this.#carryOut(effect);
      // The queue may grow during this loop.
      for (const effect of this.#queue) this.#carryOut(effect);
    } finally {
      this.#isCarrying = false;
      if (this.#queue.length > 0) this.#queue = [];
    }
  }

  #carryOut(effect: PalfEffect): void {
    const { events, logger } = this.#options;
    if (this.#hasFailed) return;
    switch (effect.kind) {
      case 'appendLog':
        this.turn?.onWrite();
        if (hasContent(effect)) this.#options.urgency.noteWrite(this.#steppedAt);
        void this.#appendLog(effect);
        return;
      case 'persistMeta':
        void this.#persistMeta(effect);
        return;
      case 'truncateLog':
        void this.#truncateLog(effect);
        return;
      case 'commitTo':
        events.committed(effect.end);
        return;
      case 'reply':
        events.replied(effect);
        return;
      case 'wakeAt':
        this.#wakeAt(effect);
        return;
      case 'send':
        this.#send(effect);
        return;
      case 'readLog':
        this.#readLog(effect);
        return;
      case 'roleChanged':
      case 'leaderHint':
        events.roleChanged(effect);
        return;
      case 'successor':
        events.successorFound(effect);
        return;
      case 'rebuildFrom':
        events.rebuildWanted(effect);
        return;
      case 'offerRest':
      case 'endRest':
      case 'parked':
      case 'unparked':
        must(this.rest, 'the leases between servers').carryOut(effect);
        return;
      case 'trace':
        logger[routineEvents.has(effect.trace.event) ? 'debug' : 'info'](effect.trace, effect.trace.event);
        return;
      default:
        unreachable(effect);
    }
  }

  /** Now means at the end of this turn, so that what is ordered in one turn shares a write. */
  #wakeAt({ at }: Effect<'wakeAt'>): void {
    if (at > this.#steppedAt) {
      this.#isWakeDue = false;
      this.#alarm.set(at);
      return;
    }
    // Keep a pending alarm. The core usually requests it again as the turn ends, and an extra is harmless.
    if (this.#isWakeDue) return;
    this.#isWakeDue = true;
    this.#timers.atEndOfTurn(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    if (!this.#isWakeDue) return;
    this.#isWakeDue = false;
    this.#ring();
  };

  #send(send: PalfSend): void {
    const notices = this.#notices;
    // At a standby, the strong reads of a follower wait for the notice.
    const mayWait = send.message.kind === 'commit' && this.outline.record.accessMode === 'APPEND';
    if (mayWait && notices !== undefined) return notices.delay(send);
    notices?.before(send);
    this.#transmit(send, laneOf(send.message));
  }

  get #isServerBusy(): boolean {
    return (this.#options.services?.busy.count ?? 0) >= delayingStreamsMin;
  }

  #delayedPushes(): DelayedPushes | undefined {
    if (this.#isServerBusy)
      this.#pushes ??= new DelayedPushes(this.#timers, {
        mayDelay: (to, first) => this.#isServerBusy && this.#isSteady(to) && this.#isSteady(first),
        send: push => this.#transmitNow(push, 'log'),
      });
    return this.#pushes;
  }

  /** True for a parked member of a primary's three. Transfers and changes of the record wake it first. */
  #isSteady(node: NodeId): boolean {
    const { members, accessMode } = this.outline.record;
    const isParked = this.rest?.grantedAt(node) !== undefined;
    return isParked && accessMode === 'APPEND' && members.length === 3 && members.includes(node);
  }

  #transmit(send: PalfSend, lane: Lane): void {
    if (this.#pushes?.take(send, this.#steppedAt) !== true) this.#transmitNow(send, lane);
  }

  #transmitNow({ to, message }: PalfSend, lane: Lane): void {
    const { peers } = this.#options;
    if (peers === null) throw new AssertionError('a log stream without a network has one member');
    if (message.kind === 'support') this.turn?.onSupportSent(to);
    const asksLease = message.kind === 'renew' || message.kind === 'prepare';
    if (asksLease && to !== this.outline.record.arbiter) this.#options.services?.leases.watch(to);
    // The same message goes to several members.
    if (this.#encoded?.message !== message) this.#encoded = { message, parts: encodePalfMessage(message) };
    peers.net.send(to, peers.key, this.#encoded.parts, lane);
  }

  // --- the disk ---

  /** Until this time, a write may have been waiting for the writes of other streams or for the event loop. */
  #diskAliveAt(): MonoMs | undefined {
    const lastWrite = this.#options.services?.lastWrite;
    if (lastWrite === undefined) return undefined;
    if (lastWrite.by !== this) this.#otherWriteAt = lastWrite.at;
    return monoMs(Math.max(this.#otherWriteAt, this.#timers.stalledAt(this.#steppedAt)));
  }

  #written(ioId: number): void {
    this.step({ kind: 'ioDone', ioId, outcome: 'ok' });
    const lastWrite = this.#options.services?.lastWrite;
    if (lastWrite === undefined) return;
    lastWrite.at = this.#steppedAt;
    lastWrite.by = this;
  }

  async #appendLog(effect: Effect<'appendLog'>): Promise<void> {
    const { files } = this.#options;
    try {
      await files.append(effect.start, effect.groups);
    } catch (error) {
      // Nothing was written, so none of its promises is sent.
      if (error instanceof WriteGivenUp)
        this.step({ kind: 'ioDone', ioId: effect.ioId, outcome: 'given-up' });
      else this.#failDisk(`write its log at LSN ${effect.start.lsn}`, error);
      return;
    }
    if (this.#hasFailed) return;
    files.remember(effect.groups, this.#clock.now());
    this.#releaseLater();
    this.#written(effect.ioId);
    this.#letGo(effect.thenSend);
  }

  async #persistMeta(effect: Effect<'persistMeta'>): Promise<void> {
    try {
      await this.#options.metaFile.write(effect.image);
    } catch (error) {
      this.#failDisk('write its meta image', error);
      return;
    }
    // Only the durable image decides, as an earlier one may become durable after the old log was removed.
    if (effect.image.impaired === 'rebuilding') this.#options.files.giveUpWaiting();
    else this.#options.files.waitAgain();
    this.#written(effect.ioId);
    for (const reply of effect.thenReply) if (!this.#hasFailed) this.#options.events.replied(reply);
    this.#letGo(effect.thenSend);
  }

  async #truncateLog(effect: Effect<'truncateLog'>): Promise<void> {
    try {
      await this.#options.files.truncate(effect.to);
    } catch (error) {
      this.#failDisk(`truncate its log at LSN ${effect.to.lsn}`, error);
      return;
    }
    if (effect.flashback) this.#committed = undefined;
    this.step({ kind: 'ioDone', ioId: effect.ioId, outcome: 'ok' });
    if (effect.flashback && !this.#hasFailed) this.#options.events.cutBack(effect.to);
  }

  /** A busy stream only moves the time; the alarm finds that out when it rings. */
  #releaseLater(): void {
    const { releaseAfterMs } = this.#options;
    if (releaseAfterMs === undefined) return;
    this.#releaseAt = monoMs(this.#clock.now() + releaseAfterMs);
    if (this.#releaseAlarm !== undefined) return;
    this.#releaseAlarm = this.#timers.alarm(() => this.#release());
    this.#releaseAlarm.set(this.#releaseAt);
  }

  #release(): void {
    if (this.#clock.now() < this.#releaseAt) return this.#releaseAlarm?.set(this.#releaseAt);
    this.#releaseAlarm = undefined;
    this.#encoded = undefined;
    if (this.view.writingSince !== null || !this.#options.files.release()) this.#releaseLater();
  }

  #letGo(sends: readonly PalfSend[]): void {
    for (const send of sends) if (!this.#hasFailed) this.#send(send);
  }

  // --- reads for the core ---

  #readLog({ readId, from, to, bytesMax }: Effect<'readLog'>): void {
    const recent = this.#options.files.recentGroups(from, bytesMax, to);
    if (recent !== undefined) {
      this.step({ kind: 'logRead', readId, result: groupsFrom(from, recent) });
      return;
    }
    void this.#readDisk(from, bytesMax, to).then(result => this.step({ kind: 'logRead', readId, result }));
  }

  async #readDisk(from: Lsn, bytesMax: number, to: Lsn): Promise<LogReadResult> {
    const { files, logger } = this.#options;
    if (from < files.begin) return { kind: 'gone' };
    const groups: ClosedGroup[] = [];
    try {
      await files.read(from, bytesMax, to, { groups });
      return groupsFrom(from, groups);
    } catch (error) {
      // A block that was recycled while it was read.
      if (from < files.begin) return { kind: 'gone' };
      this.#endIfLost(error);
      logger.warn({ lsn: from, error }, 'could not read log requested by another member');
      // The damage cannot be repaired, so the replica that needs this log must be rebuilt.
      return { kind: isObError(error) && error.code === 'OBS_LOG_CORRUPT' ? 'gone' : 'failed' };
    }
  }

  /**
   * Fails the stream if uncommitted log is damaged: no replica serves such log, and a leader that cannot read
   * its own makes no progress. At the next start this replica reports the loss, so that one that has the log
   * is elected.
   */
  #endIfLost(error: unknown): void {
    if (!isObError(error) || error.code !== 'OBS_LOG_CORRUPT') return;
    const { stream, lsn, what } = error.details;
    if (Number(lsn) >= this.committed.lsn)
      this.fail(new ObError('OBS_LOG_TAIL_CORRUPT', { stream, lsn, what }, error));
  }

  #failDisk(what: string, cause: unknown): void {
    this.fail(diskError(this.#options.stream, what, cause));
  }
}

/** The core reads at a group boundary. If there is none, the log has changed since the request. */
function groupsFrom(from: Lsn, groups: readonly ClosedGroup[]): LogReadResult {
  const start = groups[0]?.start;
  return start?.lsn === from ? { kind: 'groups', start, groups } : { kind: 'failed' };
}
