/**
 * Owns a demo's temporary directory and server processes. Removes both however the demo ends (normally, by an
 * error or by Ctrl-C), unless `keep` was called.
 */
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { interruptible, removeDirectory } from '../../lab/interruption.ts';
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

  async clear(): Promise<void> {
    if (this.#stays) return;
    // The demo may start one while others are ended.
    for (let running = this.#running; running.length > 0; running = this.#running)
      await Promise.all(running.map(actor => actor.kill()));
    removeDirectory(this.directory);
  }

  get #running(): readonly LocalProcess[] {
    return this.#actors.filter(actor => actor.isRunning);
  }
}

export function onStage<Result>(play: (stage: Stage) => Promise<Result>): Promise<Result> {
  // The directory is made only once a signal would remove it.
  let stage: Stage | undefined;
  const clear = async (): Promise<void> => stage?.clear();
  return interruptible(
    async () => {
      stage = new Stage();
      try {
        return await play(stage);
      } finally {
        await clear();
      }
    },
    () => clear().then(() => process.exit(interruptedExitCode)),
  );
}
