/**
 * Owns a demo's temporary directory and server processes. Removes both however the demo ends (normally, by an
 * error or by Ctrl-C), unless `keep` was called.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LocalProcess } from '../../lab/local-process.ts';

const interruptedExitCode = 130;

export class Stage {
  readonly directory = mkdtempSync(join(tmpdir(), 'obstandby-demo-'));
  readonly #actors: LocalProcess[] = [];
  #stays = false;

  add(actors: readonly LocalProcess[]): void {
    this.#actors.push(...actors);
  }

  keep(): void {
    this.#stays = true;
  }

  /** `exitCode`: also exits this process immediately, so that no new server can start. */
  async clear(exitCode?: number): Promise<void> {
    if (!this.#stays) {
      // The demo may start one while others are ended.
      for (let running = this.#running; running.length > 0; running = this.#running)
        await Promise.all(running.map(actor => actor.kill()));
      // One that the demo itself has just killed may be on its last write.
      rmSync(this.directory, { recursive: true, force: true, maxRetries: 10, retryDelay: 50 });
    }
    if (exitCode !== undefined) process.exit(exitCode);
  }

  get #running(): readonly LocalProcess[] {
    return this.#actors.filter(actor => actor.isRunning);
  }
}

export async function onStage<Result>(play: (stage: Stage) => Promise<Result>): Promise<Result> {
  let ending: Promise<void> | undefined;
  // Each time: a second Ctrl-C must not end this process before it has cleared up.
  const interrupted = (): void => {
    ending ??= stage.clear(interruptedExitCode);
  };
  const signals = ['SIGINT', 'SIGTERM'] as const;
  for (const signal of signals) process.on(signal, interrupted);
  const stage = new Stage();
  try {
    return await play(stage);
  } finally {
    // After an interrupt, errors come from the killed servers and are not reported.
    await ending;
    await stage.clear();
    for (const signal of signals) process.off(signal, interrupted);
  }
}
