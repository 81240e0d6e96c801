/** Keeps the fleet benchmark's data. Each run works on a fresh copy, so a failed one spoils nothing. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';

export class KeptData<Notes> {
  /** It is the same in every run, because the tenants have stored the path of their archive. */
  readonly working: string;
  readonly #built: string;
  readonly #notesFile: string;

  constructor(parent: string, tenants: number, servers: number) {
    const directory = resolve(parent, `obstandby-fleet-${tenants}${servers === 1 ? '-single' : ''}`);
    this.working = join(directory, 'run');
    this.#built = join(directory, 'built');
    this.#notesFile = join(directory, 'built.json');
  }

  /** Null if no run has finished building the data. */
  async restore(): Promise<Notes | null> {
    rmSync(this.working, { recursive: true, force: true });
    if (!existsSync(this.#notesFile)) return null;
    await copy(this.#built, this.working);
    return JSON.parse(readFileSync(this.#notesFile, 'utf8')) as Notes;
  }

  /** The servers must not run. */
  async save(notes: Notes): Promise<void> {
    rmSync(this.#built, { recursive: true, force: true });
    await copy(this.working, this.#built);
    writeFileSync(this.#notesFile, JSON.stringify(notes));
  }
}

/** Unlike Node's own copy, this keeps the holes of log files. */
const copy = (from: string, to: string): Promise<unknown> => promisify(execFile)('cp', ['-a', from, to]);
