/**
 * Repairs damaged log from other replicas. Requests the committed groups after a position from all of them,
 * and accepts the first response that continues the checksum chain. Also serves such requests from the local
 * committed log. Only replicas that have applied the same flashbacks exchange log: truncated log continues
 * the chain just as its replacement does, and a replica that missed the flashback still treats it as
 * committed.
 *
 * A replica responds that it lacks the log only if that is permanent. One that cannot tell (it is closing,
 * truncating, or unable to read) does not respond and is asked again, because log that no replica has is
 * given up permanently.
 *
 * Must never: accept groups that do not continue exactly the requested position, send log that is uncommitted
 * or may belong to another history, wait long for unreachable nodes, or hold more than a few responses at
 * once.
 */
import { isObError, ObError } from '../base/errors.ts';
import type { ConfigVersion, LogChunk, LogPosition } from '../base/log-access.ts';
import type { NodeId } from '../base/scalars.ts';
import { decodeGroups, isProblem, samePosition } from '../codec/clog.ts';
import { compareVersions } from '../codec/config-record.ts';
import { decodeRepair, encodeRepair, type RepairMessage } from '../codec/repair-message.ts';
import type { Clock } from '../platform/clock.ts';
import type { MemberNet, StreamKey } from '../rpc/member-net.ts';
import {
  repairAsksMax,
  repairChunkBytes,
  repairRoundMs,
  repairRoundsMax,
  repairServesMax,
  searchRoundsMax,
} from './limits.ts';

export interface RangeRepairOptions {
  readonly clock: Clock;
  readonly net: MemberNet;
  readonly key: StreamKey;
  /** Returns the other replicas. */
  readonly peers: () => readonly NodeId[];
  /** Returns the last flashback that is durably applied here. Null during one, or if the log is not open. */
  readonly lastCut: () => ConfigVersion | null;
  /** Reads local committed log. Returns undefined while none can be served. */
  readonly read: (from: LogPosition, bytesMax: number) => Promise<LogChunk> | undefined;
}

interface Ask {
  readonly at: LogPosition;
  /** The replicas that have not declined in this round. */
  readonly waiting: Set<NodeId>;
  readonly answer: (found: LogChunk | undefined | 'no answer') => void;
}

export class RangeRepair {
  readonly #options: RangeRepairOptions;
  readonly #asks = new Map<number, Ask>();
  #nextId = 1;
  #serving = 0;
  #isClosed = false;

  constructor(options: RangeRepairOptions) {
    this.#options = options;
  }

  /** Handles a repair message. Returns false for any other message. */
  receive(from: NodeId, payload: Uint8Array): boolean {
    const message = decodeRepair(payload);
    if (message === 'foreign') return false;
    if (message === 'bad') return true;
    if (message.kind === 'ask') this.#serve(from, message);
    else this.#answered(from, message);
    return true;
  }

  /**
   * Fetches the committed groups after `at`. Returns undefined if no reachable replica has them.
   * @param who the replicas to ask and the last local flashback, for use before the log is open
   */
  async fetch(
    at: LogPosition,
    who?: { readonly peers: readonly NodeId[]; readonly lastCut: ConfigVersion },
  ): Promise<LogChunk | undefined> {
    const { peers, lastCut } = this.#options;
    const found = await this.#askAll(at, who?.lastCut ?? lastCut(), who?.peers ?? peers(), repairRoundsMax);
    return found === 'unknown' ? undefined : found;
  }

  /**
   * Like `fetch`, but waits for a restarting node. Throws OBS_LOG_BUSY if the outcome is unknown, because
   * this log closes, is truncated or has too many requests in flight.
   */
  async search(at: LogPosition): Promise<LogChunk | undefined> {
    const { key, peers, lastCut } = this.#options;
    const cut = lastCut();
    const found = await this.#askAll(at, cut, peers(), searchRoundsMax);
    // After a truncation, the result refers to log that no longer exists.
    if (found === 'unknown' || cut === null || !this.#hasMade(cut))
      throw new ObError('OBS_LOG_BUSY', { stream: key.stream });
    return found;
  }

  close(): void {
    this.#isClosed = true;
    for (const ask of this.#asks.values()) ask.answer('no answer');
  }

  /** Returns undefined if no reachable replica has the log, and `unknown` if the search could not finish. */
  async #askAll(
    at: LogPosition,
    cut: ConfigVersion | null,
    peers: readonly NodeId[],
    roundsMax: number,
  ): Promise<LogChunk | undefined | 'unknown'> {
    if (peers.length === 0) return undefined;
    for (let round = 0; round < roundsMax; round++) {
      if (cut === null || this.#isClosed || this.#asks.size >= repairAsksMax) return 'unknown';
      const found = await this.#ask(at, cut, peers);
      if (found !== 'no answer') return found;
    }
    return this.#isClosed ? 'unknown' : undefined;
  }

  /** Runs one round. Returns undefined if every replica declined. */
  #ask(
    at: LogPosition,
    cut: ConfigVersion,
    peers: readonly NodeId[],
  ): Promise<LogChunk | undefined | 'no answer'> {
    const { clock, net, key } = this.#options;
    const id = this.#nextId++;
    return new Promise(resolve => {
      const timer = clock.after(repairRoundMs, () => end('no answer'));
      const end = (found: LogChunk | undefined | 'no answer') => {
        timer.cancel();
        this.#asks.delete(id);
        resolve(found);
      };
      this.#asks.set(id, { at, waiting: new Set(peers), answer: end });
      const parts = encodeRepair({ kind: 'ask', id, at, cut, bytesMax: repairChunkBytes });
      for (const peer of peers) net.send(peer, key, parts);
    });
  }

  #answered(from: NodeId, message: Exclude<RepairMessage, { kind: 'ask' }>): void {
    const ask = this.#asks.get(message.id);
    if (ask === undefined || !samePosition(ask.at, message.at)) return;
    const groups = message.kind === 'log' ? decodeGroups(message.bytes, ask.at) : [];
    const last = isProblem(groups) ? undefined : groups.at(-1);
    if (message.kind === 'log' && last !== undefined)
      ask.answer({ start: ask.at, end: last.end, bytes: message.bytes });
    // Bytes that fail verification count as a refusal.
    else if (ask.waiting.delete(from) && ask.waiting.size === 0) ask.answer(undefined);
  }

  #serve(from: NodeId, { id, at, cut, bytesMax }: Extract<RepairMessage, { kind: 'ask' }>): void {
    const { net, key, peers, read } = this.#options;
    if (this.#isClosed || this.#serving >= repairServesMax || !peers().includes(from)) return;
    // One of the two replicas has not applied a flashback yet.
    if (!this.#hasMade(cut)) return;
    const reading = read(at, Math.min(bytesMax, repairChunkBytes));
    if (reading === undefined) return;
    this.#serving += 1;
    const none: RepairMessage = { kind: 'none', id, at };
    const answerWith = (answer: RepairMessage | null) => {
      this.#serving -= 1;
      // The log may have been truncated during the read.
      if (answer === null || this.#isClosed || !this.#hasMade(cut)) return;
      net.send(from, key, encodeRepair(answer), answer.kind === 'log' ? 'log' : 'control');
    };
    reading.then(
      ({ start, bytes }) =>
        answerWith(bytes.length > 0 && samePosition(start, at) ? { kind: 'log', id, at, bytes } : none),
      (error: unknown) => answerWith(isLacking(error) ? none : null),
    );
  }

  /** Whether this log is of the history in which `cut` is the last flashback. */
  #hasMade(cut: ConfigVersion): boolean {
    const own = this.#options.lastCut();
    return own !== null && compareVersions(own, cut) === 0;
  }
}

/** True if the log is recycled, uncommitted or damaged here too, as opposed to a temporary read failure. */
const isLacking = (error: unknown): boolean =>
  isObError(error, 'OBS_LOG_RECYCLED') ||
  isObError(error, 'OBS_LOG_POSITION_INVALID') ||
  isObError(error, 'OBS_LOG_CORRUPT');
