/** A real local `obstandby` process (server, arbiter or proxy) that can be paused, killed and restarted. */
import { type ChildProcess, spawn } from 'node:child_process';
import { channel } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { must } from '../base/assert.ts';
import { ObError, reviveError } from '../base/errors.ts';

export const program = fileURLToPath(new URL('../../bin/obstandby.js', import.meta.url));
const stopMs = 10_000;
/** The tests subscribe to this channel to keep the logs of a failed run. */
const launches = channel('obstandby:lab:launch');

const isAlive = (child: ChildProcess): boolean => child.exitCode === null && child.signalCode === null;

/** The user's variables would override the configuration, and could name a real server's data directory. */
const isPassedOn = ([name, value]: [string, string | undefined]): boolean =>
  !name.startsWith('OBSTANDBY_') || value !== process.env[name];

/** Resolves when the process has exited. It is killed if it does not exit in time. */
export async function endProcess(
  child: ChildProcess,
  signal: NodeJS.Signals = 'SIGKILL',
  graceMs = stopMs,
): Promise<void> {
  if (!isAlive(child)) return;
  const exited = once(child, 'exit');
  child.kill(signal);
  // A paused process handles no other signal.
  if (signal !== 'SIGKILL') child.kill('SIGCONT');
  const timer = setTimeout(() => child.kill('SIGKILL'), graceMs);
  await exited;
  clearTimeout(timer);
}

export class LocalProcess {
  readonly name: string;
  /** A command that executes the process in its own place, such as `nsenter`. */
  wrapper: readonly string[] = [];
  /** The `bin/obstandby.js` that the next start runs, which may be that of another release. */
  program = program;
  protected readonly logFile: string;
  #child: ChildProcess | undefined;
  #isPaused = false;

  constructor(name: string, logFile: string) {
    this.name = name;
    this.logFile = logFile;
  }

  get isRunning(): boolean {
    return this.#child !== undefined && isAlive(this.#child);
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** The signal that ended the process; null while it runs, and after `kill` or `stop`. */
  get endSignal(): NodeJS.Signals | null {
    return this.#child?.signalCode ?? null;
  }

  kill(): Promise<void> {
    return this.#end('SIGKILL');
  }

  stop(graceMs = stopMs): Promise<void> {
    return this.#end('SIGTERM', graceMs);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  /** The process stands still and keeps its connections, until `resume`. */
  pause(): void {
    this.#isPaused = true;
    this.#child?.kill('SIGSTOP');
  }

  resume(): void {
    this.#isPaused = false;
    this.#child?.kill('SIGCONT');
  }

  detach(): void {
    this.#child?.unref();
    (this.#child?.stdout as { unref?: () => void } | null)?.unref?.();
  }

  /** Starts a command. The returned function reads its next JSON line, and rejects on an error or exit. */
  protected launch<Line>(words: readonly string[], env = process.env): () => Promise<Line> {
    const log = openSync(this.logFile, 'a', 0o600);
    launches.publish({ name: this.name, logFile: this.logFile });
    const [command, ...parameters] = [...this.wrapper, process.execPath, this.program, ...words, '--json'];
    const child = spawn(command, parameters, {
      stdio: ['ignore', 'pipe', log],
      env: Object.fromEntries(Object.entries(env).filter(isPassedOn)),
    });
    closeSync(log);
    this.#child = child;
    const closed = once(child, 'close');
    const lines = createInterface({ input: must(child.stdout, 'standard output') })[Symbol.asyncIterator]();
    return async () => {
      const { value, done } = await lines.next();
      if (done === true) {
        const [code, signal] = await closed;
        throw new ObError('OBS_SITE_ENDED', {
          site: this.name,
          code: String(code ?? signal),
          log: this.logFile,
        });
      }
      const line = JSON.parse(value) as Line & { error?: Parameters<typeof reviveError>[0] };
      if (line.error !== undefined) throw reviveError(line.error);
      return line;
    };
  }

  async #end(signal: NodeJS.Signals, graceMs?: number): Promise<void> {
    const child = this.#child;
    this.#child = undefined;
    this.#isPaused = false;
    if (child !== undefined) await endProcess(child, signal, graceMs);
  }
}
