/**
 * A replica's part of `verify`: reads a range of pages through the engine, and hashes them as of the LSN that
 * the coordinator chooses afterwards. Writes, apply and checkpoints continue meanwhile.
 *
 * Must never open the database file: closing it would drop the worker's POSIX locks. A range and the log
 * retained for it are freed after a time limit if the coordinator does not return.
 */
import type { z } from 'zod';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogHold, LogPosition, LogReader } from '../../base/log-access.ts';
import type { Lsn } from '../../base/scalars.ts';
import { isProblem } from '../../codec/clog.ts';
import { EntryAssembler } from '../../codec/entry-assembler.ts';
import { decodeRedo } from '../../codec/redo.ts';
import { type Clock, sleep, type Timer } from '../../platform/clock.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { catchUpPollMs, heldRangesMax, rangeBytesMax, redoBytesMax, redoReadBytes } from './limits.ts';
import { type hashResponse, type ReplicaStep, type readResponse, stepTimeoutMs } from './messages.ts';
import { PageRange } from './page-range.ts';

type Step<Kind> = Extract<ReplicaStep, { kind: Kind }>;

interface Replica {
  readonly tenant: { readonly id: number; readonly name: string };
  readonly engine: TenantEngine;
  readonly log: LogReader;
}

interface HeldRange {
  readonly range: PageRange;
  /** The position at which its redo starts. */
  readonly start: LogPosition;
  readonly hold: LogHold;
  readonly expiry: Timer;
}

/** One for all replicas of a server, so that the memory limit is the server's. */
export class RangeHasher {
  readonly #clock: Clock;
  /** Keyed by tenant id and run. */
  readonly #held = new Map<string, HeldRange>();
  #running = 0;
  #closed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Throws OBS_VERIFY_*, and what the engine and the log throw. */
  async run(replica: Replica, step: ReplicaStep): Promise<unknown> {
    const isNew = step.kind === 'read';
    if (isNew && this.#held.size + this.#running >= heldRangesMax)
      throw new ObError('OBS_VERIFY_BUSY', { limit: heldRangesMax });
    this.#running += 1;
    try {
      return await (isNew ? this.#read(replica, step) : this.#hash(replica, step));
    } finally {
      this.#running -= 1;
    }
  }

  mustBeOpen(): void {
    if (this.#closed) throw new ObError('OBS_SERVER_CLOSING');
  }

  close(): void {
    this.#closed = true;
    for (const key of this.#held.keys()) this.#free(key);
  }

  async #read(replica: Replica, step: Step<'read'>): Promise<z.output<typeof readResponse>> {
    const { engine, log } = replica;
    const { firstPage, pages } = step;
    const key = keyOf(replica, step);
    const { pageBytes } = engine.state();
    if (pages * pageBytes > rangeBytesMax)
      throw new ObError('OBS_NODE_BAD_REQUEST', { what: `a range of ${pages} pages is too large` });
    if (firstPage === 1) await tryCheckpoint(engine);
    const from = (firstPage - 1) * pageBytes;
    const snapshot = await engine.snapshot(from);
    try {
      const range = new PageRange({ firstPage, pages, pageBytes, databasePages: snapshot.startPages });
      const pace = this.#pacer(step);
      for (let filled = 0; filled < range.bytes.length;) {
        const piece = await snapshot.next();
        if (piece === undefined) break;
        range.bytes.set(piece.bytes.subarray(0, range.bytes.length - filled), filled);
        filled += piece.bytes.length;
        await pace(piece.bytes.length);
      }
      const start = { lsn: snapshot.startLsn, scn: snapshot.startScn, checksum: snapshot.startChecksum };
      this.#free(key);
      const hold = log.hold('verify', start.lsn);
      // The coordinator waits for the slowest copy before it continues.
      const expiry = this.#clock.after(2 * stepTimeoutMs(step), () => this.#free(key));
      this.#held.set(key, { range, start, hold, expiry });
      // Only committed changes reach the file, so nothing that was read is newer than this.
      return { endLsn: log.state().end.lsn };
    } finally {
      await snapshot.close();
    }
  }

  async #hash(replica: Replica, step: Step<'hash'>): Promise<z.output<typeof hashResponse>> {
    const key = keyOf(replica, step);
    const held = this.#held.get(key);
    if (held === undefined) throw new ObError('OBS_VERIFY_INTERRUPTED');
    const { range, start, hold, expiry } = held;
    this.#held.delete(key);
    expiry.cancel();
    try {
      if (step.lsn - start.lsn > redoBytesMax) throw this.#behind('database', start.lsn, step.lsn);
      await this.#awaitLog(replica.log, step);
      await this.#redo(replica, range, start, step);
    } finally {
      hold.release();
    }
    const hashes: Buffer[] = [];
    for (let index = 0; index < range.pages; index++) {
      hashes.push(range.hashOf(index));
      // Lets the log's messages and lease renewals through.
      if (((index + 1) * range.pageBytes) % redoReadBytes === 0) await sleep(this.#clock, 0);
    }
    return { databasePages: range.databasePages, hashes: Buffer.concat(hashes).toString('base64') };
  }

  async #awaitLog(log: LogReader, { lsn, catchUpMs }: Step<'hash'>): Promise<void> {
    const deadline = this.#clock.now() + catchUpMs;
    for (;;) {
      const { end } = log.state();
      if (end.lsn >= lsn) return;
      if (this.#clock.now() >= deadline) throw this.#behind('log', end.lsn, lsn);
      await this.#pause(catchUpPollMs);
    }
  }

  async #redo(replica: Replica, range: PageRange, start: LogPosition, step: Step<'hash'>): Promise<void> {
    const assembler = new EntryAssembler(start);
    const pace = this.#pacer(step);
    while (assembler.position.lsn < step.lsn) {
      const { bytes } = await replica.log.read(assembler.position.lsn, redoReadBytes);
      const entries = assembler.push(bytes);
      // The log was truncated or replaced since the range was read.
      if (bytes.length === 0 || isProblem(entries)) throw new ObError('OBS_VERIFY_INTERRUPTED');
      for (const { kind, endLsn, body } of entries) {
        if (kind !== 'redo' || endLsn > step.lsn) continue;
        const redo = decodeRedo(body);
        if (redo.kind === 'problem' || redo.pageBytes !== range.pageBytes) {
          const detail = `at LSN ${endLsn}: ${redo.kind === 'problem' ? redo.problem : 'wrong page size'}`;
          throw new ObError('OBS_TENANT_REDO_CORRUPT', { path: replica.tenant.name, detail });
        }
        range.apply(redo);
      }
      await pace(bytes.length);
    }
  }

  /** Returns a function that waits until the bytes read so far are within the step's rate. */
  #pacer({ bytesPerSecond }: ReplicaStep): (bytes: number) => Promise<void> {
    let due: number = this.#clock.now();
    return bytes => {
      const now = this.#clock.now();
      due = Math.max(now, due + (bytes * 1_000) / bytesPerSecond);
      return this.#pause(due - now);
    };
  }

  async #pause(ms: number): Promise<void> {
    await sleep(this.#clock, ms);
    this.mustBeOpen();
  }

  #behind(what: 'log' | 'database', at: Lsn, lsn: Lsn): ObError {
    return new ObError('OBS_VERIFY_BEHIND', { what, at, bytes: lsn - at, lsn });
  }

  #free(key: string): void {
    const held = this.#held.get(key);
    this.#held.delete(key);
    held?.expiry.cancel();
    held?.hold.release();
  }
}

const keyOf = ({ tenant }: Replica, { run }: ReplicaStep): string => `${tenant.id} ${run}`;

/** Checkpoints so that the WAL's pages are compared too and less is redone. Exactness does not need it. */
async function tryCheckpoint(engine: TenantEngine): Promise<void> {
  try {
    await engine.checkpoint();
  } catch (error) {
    if (!isObError(error, 'OBS_TENANT_CHECKPOINT_HELD')) throw error;
  }
}
