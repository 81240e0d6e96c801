/**
 * Non-blocking writes to standard error. If a log collector stops reading, its pipe fills up, and a blocking
 * write would stall every tenant. A helper thread cannot block there either, because the process could not
 * exit before that thread does. Output that does not fit in the pipe is buffered up to a limit and dropped
 * beyond it.
 */
import { writeSync } from 'node:fs';
import { type MonoMs, monoMs } from '../base/scalars.ts';
import { nodeClock, type Timer } from './clock.ts';
import { codeOf } from './disk.ts';

const descriptor = 2;
const waitingBytesMax = 1_048_576;
const againMs = 20;
/** What a process that ends gives the reader at most. */
const lastMs = 500;
const pause = new Int32Array(new SharedArrayBuffer(4));
const pauseMs = 5;

class StandardError {
  /** Writes a line that says how many writes were lost, where they are missing. */
  tellLost: (lost: number) => void = () => {};
  readonly #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #lost = 0;
  #again: Timer | null = null;

  constructor() {
    // Node makes a pipe or socket non-blocking when it creates the stream. The stream itself is not used: its
    // buffer is unbounded and cannot be flushed at exit. Files and terminals are unaffected.
    void process.stderr;
    process.on('exit', () => this.writeOut());
  }

  write(text: string | Uint8Array): void {
    if (this.#waitingBytes >= waitingBytesMax) {
      this.#lost += 1;
      return;
    }
    this.#sayLost();
    const bytes = Buffer.from(text);
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    if (this.#again === null) this.#writeOrWait();
  }

  /** Writes what waits, and returns when the reader has taken it or the time is over. */
  writeOut(until: MonoMs = lastMoment()): void {
    while (!this.#writeNow() && nodeClock.now() < until) Atomics.wait(pause, 0, 0, pauseMs);
  }

  #writeOrWait(): void {
    if (this.#writeNow()) return;
    this.#again = nodeClock.after(againMs, () => {
      this.#again = null;
      this.#writeOrWait();
    });
  }

  /** False: the reader must read first. */
  #writeNow(): boolean {
    try {
      for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
        const written = writeSync(descriptor, next);
        this.#waitingBytes -= written;
        if (written < next.length) this.#waiting[0] = next.subarray(written);
        else this.#waiting.shift();
      }
    } catch (error) {
      // The log may be on the full disk that it reports, so a failed write must not end a process that is
      // waiting for space. The next line tries again.
      return codeOf(error) !== 'EAGAIN';
    }
    if (this.#lost === 0) return true;
    this.#sayLost();
    return this.#writeNow();
  }

  #sayLost(): void {
    const lost = this.#lost;
    this.#lost = 0;
    if (lost > 0) this.tellLost(lost);
  }
}

export const lastMoment = (): MonoMs => monoMs(nodeClock.now() + lastMs);

export const standardError = new StandardError();
