/**
 * Passes log to a follower's worker in order and tracks the highest LSN passed. While the gate is shut, new
 * log waits, so that a checkpoint can declare what it will copy before it copies.
 */
import type { LogChunk } from '../../base/log-access.ts';
import { type Lsn, lsn } from '../../base/scalars.ts';

export class ApplyGate {
  #waiting: (() => void)[] | null = null;
  #passed = lsn(0);

  /** The database may contain changes up to this LSN, but none after it. */
  get passed(): Lsn {
    return this.#passed;
  }

  /** Resets the position after the database reached `end` without the gate. */
  begin(end: Lsn): void {
    this.#passed = end;
  }

  pass<Answer>(chunk: LogChunk, send: () => Promise<Answer>): Promise<Answer> {
    const go = (): Promise<Answer> => {
      this.#passed = chunk.end.lsn;
      return send();
    };
    const waiting = this.#waiting;
    if (waiting === null) return go();
    return new Promise<Answer>(resolve => waiting.push(() => resolve(go())));
  }

  shut(): () => void {
    this.#waiting = [];
    return () => {
      const waiting = this.#waiting ?? [];
      this.#waiting = null;
      for (const go of waiting) go();
    };
  }
}
