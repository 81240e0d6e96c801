/**
 * The archive that both sites share: a real directory, accessed by the production code. Only the child
 * process that normally makes the file system calls is replaced, so that they run under virtual time.
 */
import { mkdirSync, renameSync, rmSync } from 'node:fs';
import { fileStoreError } from '../../../src/archive/file/errno.ts';
import { Media, type MediaCall } from '../../../src/archive/file/media.ts';
import { ObjectDirectory } from '../../../src/archive/file/object-directory.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { sleep } from '../../../src/platform/clock.ts';
import { processOf, type SimProcess } from './process.ts';

/**
 * `silent`: calls time out, as on a dead NFS server. `unmounted`: the mount point is an empty directory, so
 * calls are refused.
 */
export type ArchiveState = 'available' | 'silent' | 'unmounted';

export class SimArchive {
  readonly location: string;
  state: ArchiveState = 'available';
  /** The round trip of a request. */
  latencyMs = 0;
  /** The archive is silent for these processes alone. */
  cutOff: readonly (SimProcess | undefined)[] = [];
  /** Requests for these keys time out. */
  failingKeys: RegExp | null = null;
  readonly #path: string;
  readonly #directories = new WeakMap<SimProcess, Map<string, ObjectDirectory>>();
  readonly #running = new Set<Promise<unknown>>();

  /** Takes over all file archives of this process. */
  constructor(path: string) {
    this.#path = path;
    this.location = `file://${path}`;
    mkdirSync(path);
    const media = { call: (call: MediaCall) => this.#call(call), watch: () => () => {} };
    Media.of = () => media as unknown as Media;
  }

  /** Time must stand still until this resolves. */
  async become(state: ArchiveState): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running);
    const away = `${this.#path}.unmounted`;
    if (this.state === 'unmounted') {
      rmSync(this.#path, { recursive: true });
      renameSync(away, this.#path);
    }
    if (state === 'unmounted') {
      renameSync(this.#path, away);
      mkdirSync(this.#path);
    }
    this.state = state;
  }

  async #call({
    directory: path,
    call,
    parameters,
    bytes,
    clock,
    withinMs,
    dest,
    what,
  }: MediaCall): Promise<unknown> {
    const isFailing = this.failingKeys?.test(String(parameters[0])) === true;
    if (isFailing || this.state === 'silent' || this.cutOff.includes(processOf(clock))) {
      await sleep(clock, withinMs);
      throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why: `${what} took longer than ${withinMs} ms` });
    }
    const process = must(processOf(clock), 'the process that calls the archive');
    const opened = this.#directories.get(process) ?? new Map<string, ObjectDirectory>();
    const directory = opened.get(path) ?? new ObjectDirectory(path);
    this.#directories.set(process, opened.set(path, directory));
    // Only a directory needs the check that it lies outside the data directory.
    if (call !== 'apart') {
      process.count('archive', `${call} ${String(parameters[0])}`);
      if (this.latencyMs > 0) await sleep(clock, this.latencyMs);
    }
    return process.io(() => {
      const all = bytes === undefined ? parameters : [...parameters, bytes];
      const work = Promise.resolve()
        .then(() => Reflect.apply(directory[call], directory, all))
        .catch((error: unknown) => Promise.reject(fileStoreError(directory.name, error)))
        .finally(() => this.#running.delete(work));
      this.#running.add(work);
      return work;
    });
  }
}
