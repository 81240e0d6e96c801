/** Lets a demo or a benchmark remove its processes and files when it is interrupted. */
import type { ChildProcess } from 'node:child_process';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { rmSync } from 'node:fs';
import { endProcess } from './local-process.ts';

const signals = ['SIGINT', 'SIGTERM'] as const;

/** Runs `work`. If a signal arrives meanwhile, runs `cleanUp` and then lets the signal end this process. */
export async function interruptible<Result>(
  work: () => Promise<Result>,
  cleanUp: () => Promise<void>,
): Promise<Result> {
  let ending: Promise<void> | undefined;
  // The listener stays, so that a second Ctrl-C does not cut the clean-up short.
  const interrupted = (signal: NodeJS.Signals): void => {
    ending ??= cleanUp().then(() => {
      process.off(signal, interrupted);
      process.kill(process.pid, signal);
    });
  };
  for (const signal of signals) process.on(signal, interrupted);
  try {
    return await work();
  } finally {
    // After an interrupt, errors come from the ended servers and are not reported.
    await ending;
    for (const signal of signals) process.off(signal, interrupted);
  }
}

/** Retries, because a server that was just killed may be on its last write. */
export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
}

/** Tracks every child that this process starts, whichever module starts it. */
export class ChildProcesses {
  readonly #running = new Set<ChildProcess>();
  readonly #onCreated = (message: unknown): void => {
    const child = (message as { process: ChildProcess }).process;
    child.once('spawn', () => this.#running.add(child)).once('exit', () => this.#running.delete(child));
  };

  constructor() {
    subscribe('child_process', this.#onCreated);
  }

  /** Also ends those that start meanwhile. With SIGINT, PostgreSQL frees its shared memory. */
  async end(): Promise<void> {
    while (this.#running.size > 0)
      await Promise.all([...this.#running].map(child => endProcess(child, 'SIGINT')));
  }

  [Symbol.dispose](): void {
    unsubscribe('child_process', this.#onCreated);
  }
}
