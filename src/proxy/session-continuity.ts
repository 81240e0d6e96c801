/**
 * Hides a lost server from the client of one session: resolves the write that was in flight, and replays the
 * open transaction at the next leader. `continuity-core.ts` decides.
 *
 * 1. A write or a COMMIT carries a request id, under which its transaction stores the engine's results
 *    (`tenant/stored-outcomes.ts`).
 * 2. After a lost server, the proxy resolves the id with a write that also shuts out a late original. If it
 *    has committed, the proxy sends the command again, and the server builds the response from the stored
 *    results (`sql/identified-command.ts`).
 * 3. The proxy keeps the commands and responses of an open transaction, and replays them from the session's
 *    earlier state.
 *
 * Steps 2 and 3 need a leader that has every commit acknowledged in the session's role epoch
 * (`role/intact-since.ts`). `test/sim/continuity` checks K5 to K7 with a fault at every command, and a second
 * one at every command of the resolution and the replay.
 */
import { isObError, ObError } from '../base/errors.ts';
import { type Classification, ofKind } from '../client/retry-rules.ts';
import type { PacketWriter } from '../mysql/packet-writer.ts';
import { frameFlag, noBytes, proxyCommand } from '../mysql/proxy-frames.ts';
import { command } from '../mysql/wire-constants.ts';
import type { Clock } from '../platform/clock.ts';
import {
  commitsAlone,
  continues,
  type History,
  type Protection,
  protectionOf,
  type ReplayRefusal,
  type RequestId,
  type RequestNumbers,
  TransactionRecord,
} from './continuity-core.ts';
import { recordBytesMax } from './limits.ts';
import type { ProxiedStatement } from './prepared-statements.ts';
import type { SavedState } from './reported-state.ts';
import { bytesOf, ResponseCopy } from './response-copy.ts';
import { isSuccess, type Outcome, type ServerLink } from './server-link.ts';
import { type ProxyCounters, refusalCounters } from './settings.ts';
import type { Hold, TenantWatch } from './tenant-watch.ts';

export interface ContinuityOptions {
  readonly clock: Clock;
  readonly writer: PacketWriter;
  readonly counters: ProxyCounters;
  readonly requests: RequestNumbers;
  /** The size of all transaction records. */
  readonly recorded: { bytes: number };
}

export interface Command {
  /** The command, including its packet header. */
  readonly bytes: Buffer;
  readonly classification: Classification;
  readonly statement?: ProxiedStatement;
  /** True if the command carries the statement's parameter types. */
  readonly binds?: boolean;
}

type RecordedCommand = Omit<Command, 'bytes'>;

/** A session between two commands, as its last response left it. */
export interface Position extends SavedState {
  readonly flags: number;
}

interface Exchanged {
  readonly outcome: Outcome;
  /** As Latin-1 text. Undefined if it exceeded `recordBytesMax`. */
  readonly response: string | undefined;
}

export interface ContinuedSession {
  readonly watch: TenantWatch;
  position(): Position;
  returnTo(position: Position): void;
  /** Returns undefined if the login failed or the client left. Throws what `TenantWatch.leader` throws. */
  leader(hold: Hold): Promise<ServerLink | undefined>;
  /** Runs a command whose response the client does not get. Closes the link unless the server responds. */
  withhold(link: ServerLink, request: Command, hold: Hold): Promise<Exchanged>;
  /** Closes the link, which rolls back its transaction. */
  abandon(link: ServerLink, why: string): void;
  /** Closes those of the link's statements that the client has closed. */
  closeUnused(link: ServerLink): void;
}

/** One sending of a client's command to a server that offers continuity. */
interface Attempt {
  readonly protection: Protection;
  readonly history: History;
  readonly id: RequestId | undefined;
  /** Set if the command may begin a transaction. */
  readonly start: Position | undefined;
  /** Receives the response, if it may have to be recorded. */
  readonly copy: ResponseCopy | undefined;
}

type Resolution = Buffer | 'not committed' | 'unknown';

const internalCommand = ofKind('protocol', 'none');

export class SessionContinuity {
  resolvedWrites = 0;
  replays = 0;
  readonly refusedReplays: Partial<Record<ReplayRefusal, number>> = {};
  readonly #options: ContinuityOptions;
  readonly #session: ContinuedSession;
  #record: TransactionRecord<RecordedCommand, Position> | undefined;
  /** The slot that the running command has borrowed. */
  #slot: number | undefined;

  constructor(options: ContinuityOptions, session: ContinuedSession) {
    this.#options = options;
    this.#session = session;
  }

  /** Call before sending a command to the leader. Returns undefined if the server offers no continuity. */
  attempt(link: ServerLink, request: Command, flags: number, holdsLocks: boolean): Attempt | undefined {
    if (!link.offersContinuity) return undefined;
    const { watch } = this.#session;
    const record = this.#record;
    const history = record?.history ?? watch.historyOf(link.member);
    if (history === undefined) return undefined;
    const { effect } = request.classification;
    const protection = protectionOf({ effect, flags, holdsLocks, mayHaveWritten: record?.mayHaveWritten });
    const { clock, requests } = this.#options;
    const id =
      protection === 'id' ? requests.next((this.#slot ??= watch.slots.take()), clock.wall()) : undefined;
    const mayBegin = (flags & frameFlag.bound) === 0 && (effect === 'begin' || !commitsAlone(flags));
    const isRecorded = mayBegin || (record !== undefined && record.refusal === undefined);
    return {
      protection,
      history,
      id,
      start: mayBegin ? this.#session.position() : undefined,
      copy: isRecorded ? new ResponseCopy(recordBytesMax) : undefined,
    };
  }

  /** Returns the bytes to send for a command. */
  identified(bytes: Buffer, attempt: Attempt | undefined): Buffer {
    return attempt?.id === undefined
      ? bytes
      : Buffer.concat([this.#encode(proxyCommand.identify, attempt.id), bytes]);
  }

  /** The client has the response. `flags` are those of its last frame. */
  answered(request: Command, attempt: Attempt | undefined, flags: number, holdsLocks: boolean): void {
    if (attempt === undefined || (flags & frameFlag.bound) === 0) return this.endTransaction();
    this.#record ??= new TransactionRecord(this.#options.recorded, attempt.history, attempt.start);
    const { bytes, classification, statement, binds = false } = request;
    // Another client may take a lock between the loss and the replay, and leave no trace of it.
    if (holdsLocks || classification.mayLock === true) this.#record.refuse('unrepeatable');
    // The client may change the statement's types and long data, or close it.
    const longData = [...(statement?.longData ?? [])];
    const kept = { classification, binds, ...(statement && { statement: { ...statement, longData } }) };
    const response = bytes.length > recordBytesMax ? undefined : attempt.copy?.text;
    const longDataBytes = longData.reduce((sum, { length }) => sum + length, 0);
    const step =
      response === undefined
        ? undefined
        : { command: kept, packet: bytes.toString('latin1'), response, flags };
    this.#record.add(classification.effect, step, longDataBytes + (statement?.text.length ?? 0));
  }

  /** Call when a command has ended, after its last attempt and resolution. */
  endCommand(): void {
    if (this.#slot !== undefined) this.#session.watch.slots.release(this.#slot);
    this.#slot = undefined;
  }

  forbidReplay(): void {
    this.#record?.refuse('unrepeatable');
  }

  endTransaction(): void {
    this.#record?.release();
    this.#record = undefined;
  }

  /**
   * Finds out what became of a command whose server was lost. Returns its response if it has committed.
   * Throws OBS_PROXY_RESPONSE_LOST.
   */
  async resolve(request: Command, { id, history }: Attempt, hold: Hold): Promise<Resolution> {
    let resolution: Resolution = 'unknown';
    try {
      resolution = id === undefined ? 'not committed' : await this.#resolveId(request, id, history, hold);
      return resolution;
    } finally {
      // A transaction that may have committed must not be replayed.
      if (resolution !== 'not committed') this.endTransaction();
    }
  }

  async #resolveId(request: Command, id: RequestId, history: History, hold: Hold): Promise<Resolution> {
    const session = this.#session;
    for (;;) {
      const link = await this.#successor(history, hold);
      if (typeof link === 'string') return 'unknown';
      if (link.isClosed) continue;
      const bytes = this.#encode(proxyCommand.resolve, id);
      const resolved = await session.withhold(link, { bytes, classification: internalCommand }, hold);
      if (resolved.outcome.kind !== 'answered') continue;
      const outcome = isSuccess(resolved.outcome) ? resolved.response : undefined;
      if (outcome === 'not committed') return this.#resolved(outcome);
      if (outcome === 'committed without results')
        throw this.#resolved(new ObError('OBS_PROXY_RESPONSE_LOST'));
      if (outcome !== 'committed') return 'unknown';
      if (link.isClosed) continue;
      const recall = Buffer.concat([this.#encode(proxyCommand.recall), request.bytes]);
      const recalled = await session.withhold(link, { ...request, bytes: recall }, hold);
      if (recalled.outcome.kind !== 'answered') continue;
      if (isSuccess(recalled.outcome) && recalled.response !== undefined)
        return this.#resolved(bytesOf(recalled.response));
      throw this.#resolved(new ObError('OBS_PROXY_RESPONSE_LOST'));
    }
  }

  /** Returns true if the lost transaction is open again. Otherwise the session is as it was before. */
  async replay(hold: Hold): Promise<boolean> {
    const record = this.#record;
    if (record === undefined) return false;
    const session = this.#session;
    const lost = session.position();
    for (record.checkAttempts(); record.refusal === undefined; record.checkAttempts()) {
      const link = await this.#successor(record.history, hold);
      if (typeof link === 'string') record.refuse(link);
      else if (await this.#repeat(record, link, hold)) {
        session.closeUnused(link);
        this.replays++;
        this.#options.counters.replays++;
        return true;
      }
      session.returnTo(lost);
    }
    // The client has left.
    if (this.#record === undefined) return false;
    this.refusedReplays[record.refusal] = (this.refusedReplays[record.refusal] ?? 0) + 1;
    this.#options.counters[refusalCounters[record.refusal]]++;
    this.endTransaction();
    return false;
  }

  /** Returns false, with the link closed, if a response differs or this server is lost too. */
  async #repeat(
    record: TransactionRecord<RecordedCommand, Position>,
    link: ServerLink,
    hold: Hold,
  ): Promise<boolean> {
    const session = this.#session;
    const { start, steps } = record;
    const history = session.watch.historyOf(link.member);
    if (start === undefined || history === undefined) {
      record.refuse('unrepeatable');
      return false;
    }
    session.returnTo(start);
    for (const step of steps) {
      if (link.isClosed) return false;
      const bytes = bytesOf(step.packet);
      const { outcome, response } = await session.withhold(link, { ...step.command, bytes }, hold);
      if (outcome.kind !== 'answered') return false;
      if (step === steps[0]) record.countReplay();
      if (!record.matches(step, response, outcome.flags)) {
        record.refuse('changed');
        session.abandon(link, 'a replayed response differs');
        return false;
      }
      if (bytes[4] === command.statementPrepare && isSuccess(outcome))
        link.statements.set(bytesOf(step.response).readUInt32LE(5), noBytes);
    }
    record.history = history;
    return !link.isClosed;
  }

  /** Waits for a leader that accepts writes, and returns its link if the session may continue there. */
  async #successor(
    earlier: History,
    hold: Hold,
  ): Promise<ServerLink | 'no_leader' | 'failover' | 'unrepeatable'> {
    // Only an open primary reports its history reliably.
    hold.needsWrites = true;
    let link: ServerLink | undefined;
    try {
      // The server may have stopped leading during the login, and its last report would then have no history.
      do link = await this.#session.leader(hold);
      while (link !== undefined && this.#session.watch.leaderNow(hold)?.key !== link.member.key);
    } catch (error) {
      // The caller counts it, and reports what it means for the command.
      if (!isObError(error)) throw error;
      return 'no_leader';
    }
    if (link === undefined) return 'no_leader';
    const history = this.#session.watch.historyOf(link.member);
    if (history === undefined || !link.offersContinuity) return 'unrepeatable';
    return continues(history, earlier) ? link : 'failover';
  }

  #resolved<Result>(result: Result): Result {
    this.resolvedWrites++;
    this.#options.counters.resolvedWrites++;
    return result;
  }

  #encode(code: number, id?: RequestId): Buffer {
    const writer = this.#options.writer.start(0).begin().u8(code);
    if (id !== undefined) writer.double(id.slot).double(id.sequence);
    return writer.end().take();
  }
}
