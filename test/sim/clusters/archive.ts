/**
 * The archive that both sites share: a real directory, accessed by the production code. Only the child
 * process that normally makes the file system calls is replaced, so that they run under virtual time.
 * After `useBucket` it is an S3 bucket. Either kind can half fail for some sites: see `fail`.
 */
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { checkedCall } from '../../../src/archive/file/checked-call.ts';
import { fileStoreError } from '../../../src/archive/file/errno.ts';
import { Media, type MediaCall } from '../../../src/archive/file/media.ts';
import { ObjectDirectory } from '../../../src/archive/file/object-directory.ts';
import { assert, must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { sleep } from '../../../src/platform/clock.ts';
import type { SimBucket } from './bucket.ts';
import { filesIn } from './footprint.ts';
import { onMount } from './mount.ts';
import { processOf, type SimProcess } from './process.ts';
import type { Scheduler } from './scheduler.ts';
import type { Site } from './server.ts';
import { type HalfFailure, Room, slowRequestMs, standInOf, type View } from './store-views.ts';

/**
 * `silent`: calls time out, as on a dead NFS server. `unmounted`: the mount point is an empty directory, so
 * calls are refused.
 */
export type ArchiveState = 'available' | 'silent' | 'unmounted';

const replicationMs = 1_000;

export class SimArchive {
  location: string;
  state: ArchiveState = 'available';
  /** The round trip of a request. */
  latencyMs = 0;
  /** The archive is silent for these processes alone. */
  cutOff: readonly (SimProcess | undefined)[] = [];
  /** Requests for these keys time out. */
  failingKeys: RegExp | null = null;
  /** Set by `useBucket`. */
  bucket: SimBucket | null = null;
  readonly #path: string;
  /** By host name. */
  readonly #views = new Map<string, View>();
  readonly #directories = new WeakMap<SimProcess, Map<string, ObjectDirectory>>();
  readonly #running = new Set<Promise<unknown>>();
  /** The objects as they were last replicated to the mirror. */
  #replicated = new Map<string, Uint8Array>();

  /** Takes over all file archives of this process. */
  constructor(path: string) {
    this.#path = path;
    this.location = `file://${path}`;
    mkdirSync(path);
    const media = { call: (call: MediaCall) => this.#call(call), watch: () => () => {} };
    Media.of = () => media as unknown as Media;
  }

  /**
   * Changes `location` to a bucket, which obeys only `fail`, `heal` and `keepCopy`. Time must stand still until
   * this resolves. The SDK is loaded only now, because that takes longer than most seeds.
   */
  async useBucket(): Promise<void> {
    this.bucket = new (await import('./bucket.ts')).SimBucket(host => this.#views.get(host));
    this.location = this.bucket.location;
  }

  /** Takes the earlier copy for `older` and `cold-storage`. Time must stand still until this resolves. */
  async keepCopy(): Promise<void> {
    if (this.bucket !== null) return this.bucket.keepCopy();
    await this.#untilIdle();
    rmSync(`${this.#path}.older`, { recursive: true, force: true });
    cpSync(this.#path, `${this.#path}.older`, { recursive: true });
  }

  /**
   * The servers of these sites see the state from their next request on, also after a restart. `foreign` is
   * empty until a site has archived there, as in `ColdSites.foundForeignArchive`.
   */
  fail(state: HalfFailure, sites: readonly Pick<Site, 'hosts'>[]): void {
    assert(state !== 'cold-storage' || this.bucket !== null, 'only a bucket has storage classes');
    if (standInOf(state) !== undefined) mkdirSync(`${this.#path}.${state}`, { recursive: true });
    const view = { state, room: new Room() };
    for (const host of sites.flatMap(({ hosts }) => hosts)) this.#views.set(host, view);
  }

  /** Gives these sites a new `mirror`, and keeps it up to date until the returned function is called. */
  async mirror(scheduler: Scheduler, sites: readonly Pick<Site, 'hosts'>[]): Promise<() => void> {
    rmSync(`${this.#path}.mirror`, { recursive: true, force: true });
    this.bucket?.standIns.mirror.clear();
    this.#replicated.clear();
    const begin = async (): Promise<void> => {
      await this.#replicate();
      // A running server expects the empty directories that it has made.
      cpSync(this.#path, `${this.#path}.mirror`, { recursive: true });
      this.fail('mirror', sites);
    };
    await scheduler.io(begin());
    let isStopped = false;
    const repeat = async (): Promise<void> => {
      for (; !isStopped; await scheduler.sleep(replicationMs)) await scheduler.io(this.#replicate());
    };
    repeat().catch((error: unknown) => scheduler.fail(error));
    return () => {
      isStopped = true;
    };
  }

  /** Applies the original's changes to the mirror. What was written only to the mirror stays. */
  async #replicate(): Promise<void> {
    await this.#untilIdle();
    const files = (): [string, Uint8Array][] =>
      filesIn(this.#path).map(path => [relative(this.#path, path), readFileSync(path)]);
    const objects = new Map(this.bucket?.objects ?? files());
    const replica = this.bucket?.standIns.mirror;
    for (const key of new Set([...this.#replicated.keys(), ...objects.keys()])) {
      const [before, bytes] = [this.#replicated.get(key), objects.get(key)];
      if (before !== undefined && bytes !== undefined && Buffer.compare(before, bytes) === 0) continue;
      const path = join(`${this.#path}.mirror`, key);
      if (replica !== undefined) void (bytes === undefined ? replica.delete(key) : replica.set(key, bytes));
      else if (bytes === undefined) rmSync(path, { force: true });
      else {
        mkdirSync(dirname(path), { recursive: true });
        writeFileSync(path, bytes);
      }
    }
    this.#replicated = objects;
  }

  /** Ends what `fail` began, at all sites. */
  heal(): void {
    this.#views.clear();
  }

  /** Time must stand still until this resolves. */
  async become(state: ArchiveState): Promise<void> {
    await this.#untilIdle();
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

  async #untilIdle(): Promise<void> {
    while (this.#running.size > 0) await Promise.allSettled(this.#running);
  }

  async #call({
    directory: path,
    archiveId,
    call,
    parameters,
    bytes,
    clock,
    withinMs,
    dest,
    what,
  }: MediaCall): Promise<unknown> {
    const process = must(processOf(clock), 'the process that calls the archive');
    const view = this.#views.get(process.host);
    const isFailing = this.failingKeys?.test(String(parameters[0])) === true;
    if (isFailing || [this.state, view?.state].includes('silent') || this.cutOff.includes(process)) {
      await sleep(clock, withinMs);
      throw new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest, why: `${what} took longer than ${withinMs} ms` });
    }
    const opened = this.#directories.get(process) ?? new Map<string, ObjectDirectory>();
    const directory = opened.get(path) ?? new ObjectDirectory(path);
    this.#directories.set(process, opened.set(path, directory));
    // Only a directory needs the check that it lies outside the data directory.
    if (call !== 'apart') {
      process.count('archive', `${call} ${String(parameters[0])}`);
      const latencyMs = view?.state === 'slow' ? slowRequestMs : this.latencyMs;
      if (latencyMs > 0) await sleep(clock, latencyMs);
    }
    return process.io(() => {
      const all = bytes === undefined ? parameters : [...parameters, bytes];
      const perform = () => checkedCall(directory, archiveId, call, all);
      const work = Promise.resolve()
        .then(() => (view === undefined ? perform() : onMount(this.#path, view, perform)))
        .catch((error: unknown) => Promise.reject(fileStoreError(directory.name, error)))
        .finally(() => this.#running.delete(work));
      this.#running.add(work);
      return work;
    }, 'archive');
  }
}
