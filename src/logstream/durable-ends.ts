/**
 * Records how far each log of a server is durable, with at most one flush a second for all of them. A log's
 * last write has no later group to prove that, so damage to it could pass for a torn write (L10).
 *
 * An end holds only under the meta image whose stamp it has. Every release stores a new image before it
 * truncates or replaces a log, so neither has to wait for this record. Two files are written in turn, and a
 * crash can tear only one.
 *
 * Must never state an end that was not durable, or lower one under the same image.
 */
import { relative } from 'node:path';
import { type Lsn, lsn } from '../base/scalars.ts';
import { type DurableEnd, decodeDurableEnds, encodeDurableEnds } from '../codec/durable-ends-file.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import type { Disk } from '../platform/disk.ts';
import type { Logger } from '../platform/logger.ts';
import { durableEndsSaveMs } from './limits.ts';
import { readFileAround } from './lost-sectors.ts';
import type { StoredMeta } from './meta-file.ts';

interface DurableEndsOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly dataDirectory: string;
}

/** One log's part of the record. `meta` is its newest durable image. */
export interface LogEndRecord {
  /** The furthest end that the image or the record proves. */
  proven(meta: StoredMeta): Lsn;
  /** Call after each durable write, of log or of an image. */
  note(meta: StoredMeta, flushed: Lsn): void;
}

export class DurableEnds {
  /** The file time of the last save before this start, which is about when any log was last written. */
  lastSavedMs = 0;
  readonly #options: DurableEndsOptions;
  /** By directory. A log is removed once its own image has its end, as after a checkpoint or a close. */
  #ends = new Map<string, DurableEnd>();
  /** That of the newest whole copy. */
  #sequence = 0;
  /** The files whose names are known to be durable. */
  readonly #created = new Set<string>();
  #hasNews = false;
  #isFailing = false;
  #isClosed = false;
  /** Set until its save has ended. */
  #timer: Timer | undefined;
  #saving: Promise<void> | undefined;

  constructor(options: DurableEndsOptions) {
    this.#options = options;
  }

  /** Call before the first log opens. */
  async load(): Promise<void> {
    const { disk, logger } = this.#options;
    for (const path of [this.#pathOf(0), this.#pathOf(1)]) {
      const bytes = await readFileAround(disk, path);
      if (bytes === undefined) continue;
      this.lastSavedMs = Math.max(this.lastSavedMs, (await disk.stat?.(path))?.modifiedMs ?? 0);
      const copy = decodeDurableEnds(bytes);
      if (copy === undefined) logger.info({ path }, 'ignored an invalid copy of the durable log ends');
      else if (copy.sequence > this.#sequence) {
        this.#sequence = copy.sequence;
        this.#ends = new Map(copy.ends.map(end => [end[0], end]));
      }
    }
  }

  of(logDirectory: string): LogEndRecord {
    const directory = relative(this.#options.dataDirectory, logDirectory);
    return {
      proven: meta => this.#proven(directory, meta),
      note: (meta, flushed) => this.#note(directory, meta, flushed),
    };
  }

  /** Saves nothing, because a log that closes stores its end in its image. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#saving;
  }

  #proven(directory: string, { image, stamp }: StoredMeta): Lsn {
    const [, recordedStamp, end = 0] = this.#ends.get(directory) ?? [];
    return recordedStamp === stamp ? lsn(end) : image.durableEnd;
  }

  #note(directory: string, meta: StoredMeta, flushed: Lsn): void {
    const { image, stamp } = meta;
    const proven = this.#proven(directory, meta);
    const mayShrink = image.truncateTo !== null || image.impaired === 'rebuilding';
    if (flushed > proven && !mayShrink) {
      this.#ends.set(directory, [directory, stamp, flushed]);
      this.#hasNews = true;
      this.#saveLater();
    } else if (proven === image.durableEnd) this.#ends.delete(directory);
  }

  #saveLater(): void {
    if (this.#isClosed) return;
    this.#timer ??= this.#options.clock.after(durableEndsSaveMs, () => {
      this.#saving = this.#save();
    });
  }

  /** A failure loses no log, so it is not fatal. The next attempt rewrites the whole of the same copy. */
  async #save(): Promise<void> {
    const { disk, logger } = this.#options;
    const sequence = this.#sequence + 1;
    const path = this.#pathOf(sequence);
    const bytes = encodeDurableEnds({ sequence, ends: [...this.#ends.values()] });
    this.#hasNews = false;
    try {
      const file = await disk.open(path, { create: !this.#created.has(path) });
      try {
        await file.writeDurable(0, [bytes]);
      } finally {
        await file.close();
      }
      this.#created.add(path);
      this.#sequence = sequence;
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing)
        logger.warn({ err: error, path }, 'could not save the durable log ends; retrying');
      this.#created.delete(path);
      this.#isFailing = true;
    }
    this.#timer = undefined;
    if (this.#hasNews || this.#isFailing) this.#saveLater();
  }

  #pathOf(sequence: number): string {
    return `${this.#options.dataDirectory}/durable-ends-${sequence % 2}`;
  }
}
