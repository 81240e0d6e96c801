/**
 * What the server and a worker tell each other while the worker is busy, and so reads no messages. It is
 * kept in a small unlinked file, which two processes can share, and which outlives a worker that crashes.
 */
import { randomUUID } from 'node:crypto';
import { closeSync, openSync, readSync, unlinkSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TenantHandle } from '../worker-messages.ts';

/** What a worker is doing, or did last. */
export interface RunningTurn {
  readonly tenant: TenantHandle;
  /** 0 if the work belongs to no single request. */
  readonly request: number;
  /** When the tenant's turn began. Only `turnAgeMs` can interpret it. */
  readonly sinceMs: number;
}

/** Added to `performance.now()`, it gives a time that all processes of the machine share. */
const originMs = Number(process.hrtime.bigint()) / 1e6 - performance.now();

export const turnAgeMs = ({ sinceMs }: RunningTurn): number => originMs + performance.now() - sinceMs;

const orderWords = 2;
const turnWords = 3;
const turnPosition = orderWords * Float64Array.BYTES_PER_ELEMENT;

function createFileIn(directory: string): number {
  const path = join(directory, `obstandby-signals-${randomUUID()}`);
  const descriptor = openSync(path, 'wx+', 0o600);
  try {
    unlinkSync(path);
    // Later writes then need no space.
    writeSync(descriptor, new Float64Array(orderWords + turnWords));
    return descriptor;
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** In memory if possible, where a slow disk cannot delay a write. */
function createFile(): number {
  try {
    return createFileIn('/dev/shm');
  } catch {
    return createFileIn(process.env['SQLITE_TMPDIR'] ?? tmpdir());
  }
}

export class WorkerSignals {
  readonly descriptor: number;
  /** The server writes these: the request to interrupt, and whether long statements may stay. */
  readonly #orders = new Float64Array(orderWords);
  /** The worker writes these, in the order of `RunningTurn`. */
  readonly #turn = new Float64Array(turnWords);
  #areOrdersOld = false;
  #isClosed: boolean;

  /** The server creates the file, and a worker gets its descriptor. With -1 there is none. */
  constructor(descriptor = createFile()) {
    this.descriptor = descriptor;
    this.#isClosed = descriptor < 0;
  }

  /** `nowMs` is `performance.now()`. */
  showTurn(tenant: TenantHandle, request: number, nowMs: number): void {
    this.#turn[0] = tenant;
    this.#turn[1] = request;
    this.#turn[2] = originMs + nowMs;
    this.#write(this.#turn, turnPosition);
  }

  /** Returns the request that was shown before. */
  showRequest(request: number): number {
    const before = this.#turn[1] as number;
    this.#turn[1] = request;
    if (request !== before) this.#write(this.#turn, turnPosition);
    return before;
  }

  get running(): RunningTurn {
    this.#read(this.#turn, turnPosition);
    const [tenant = 0, request = 0, sinceMs = 0] = this.#turn;
    return { tenant, request, sinceMs };
  }

  interrupt(request: number): void {
    this.#orders[0] = request;
    this.#write(this.#orders, 0);
  }

  /** Says whether long statements stay on this worker. */
  allowLong(isAllowed: boolean): void {
    this.#orders[1] = Number(isAllowed);
    this.#write(this.#orders, 0);
  }

  /** The worker reads the orders again when it next needs them, which most statements never do. */
  expireOrders(): void {
    this.#areOrdersOld = true;
  }

  isInterrupted(request: number): boolean {
    return this.#currentOrders[0] === request;
  }

  get allowsLong(): boolean {
    return this.#currentOrders[1] === 1;
  }

  /** Later calls do nothing, because the descriptor may belong to another file by then. */
  close(): void {
    if (!this.#isClosed) closeSync(this.descriptor);
    this.#isClosed = true;
  }

  get #currentOrders(): Float64Array {
    if (this.#areOrdersOld) this.#read(this.#orders, 0);
    this.#areOrdersOld = false;
    return this.#orders;
  }

  #write(words: Float64Array, position: number): void {
    if (!this.#isClosed) writeSync(this.descriptor, words, 0, words.byteLength, position);
  }

  #read(words: Float64Array, position: number): void {
    if (!this.#isClosed) readSync(this.descriptor, words, 0, words.byteLength, position);
  }
}
