/** Moves request and response bodies, and aborts a request when nothing has moved for too long. */
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { abortable } from '../../base/abortable.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { socketBufferBytes, uploadBytesPerSecondMin, uploadSliceBytes } from '../limits.ts';

/** Yields to the event loop between slices, because Node has no MD5 on the thread pool. */
export async function contentMd5(bytes: Uint8Array): Promise<string> {
  const hash = createHash('md5');
  for (let at = 0; at < bytes.length; at += uploadSliceBytes) {
    if (at > 0) await setImmediate();
    hash.update(bytes.subarray(at, at + uploadSliceBytes));
  }
  return hash.digest('base64');
}

export class Transfer {
  readonly #clock: Clock;
  readonly #idleMs: number;
  readonly #abort = new AbortController();
  #timer: Timer;
  #deadline: number;

  constructor(clock: Clock, idleMs: number) {
    this.#clock = clock;
    this.#idleMs = idleMs;
    this.#deadline = clock.now() + idleMs;
    this.#timer = clock.after(idleMs, () => this.#check());
  }

  /** For the SDK's `send`. */
  get options(): { readonly abortSignal: AbortSignal } {
    return { abortSignal: this.#abort.signal };
  }

  /** Rejects if the request stalls, even in a step that ignores the signal, such as credential lookup. */
  async run<T>(request: (transfer: Transfer) => Promise<T>): Promise<T> {
    try {
      return await abortable(request(this), this.#abort.signal);
    } finally {
      this.#timer.cancel();
    }
  }

  upload(bytes: Uint8Array): Readable {
    return Readable.from(this.#slices(bytes), { highWaterMark: 1 });
  }

  async download(body: AsyncIterable<Uint8Array>, length: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(length);
    let received = 0;
    this.#moved();
    for await (const part of body) {
      bytes.set(part, received);
      received += part.length;
      this.#moved();
    }
    if (received !== length) throw new Error(`received ${received} of ${length} bytes`);
    return bytes;
  }

  /** What the kernel has accepted may still be on its way, and that progress is invisible here. */
  *#slices(bytes: Uint8Array): Generator<Uint8Array> {
    for (let sent = 0; sent < bytes.length; sent += uploadSliceBytes) {
      this.#moved((1_000 * Math.min(sent, socketBufferBytes)) / uploadBytesPerSecondMin);
      yield bytes.subarray(sent, sent + uploadSliceBytes);
    }
  }

  #moved(graceMs = 0): void {
    this.#deadline = this.#clock.now() + this.#idleMs + graceMs;
  }

  #check(): void {
    const left = this.#deadline - this.#clock.now();
    if (left > 0) this.#timer = this.#clock.after(left, () => this.#check());
    else this.#abort.abort(new Error(`no response within ${this.#idleMs} ms`));
  }
}
