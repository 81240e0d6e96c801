/**
 * Temporary copies of a tenant, for restore tests, drills and `reinstate`. A scratch tenant has its own
 * directory, log, worker thread and reader process. It is registered nowhere, so no client, standby, archive
 * or status report can see it.
 *
 * Must never stop the server: a fatal error in a scratch tenant only aborts the work on it.
 */
import { join } from 'node:path';
import { abortable } from '../../base/abortable.ts';
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { routedVerbMs } from '../../base/limits.ts';
import type { TenantId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { LogStream } from '../../logstream/log-stream.ts';
import { sleep } from '../../platform/clock.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import { openTenantEngine } from '../../tenant/main/sqlite-engine.ts';
import { WorkerPool } from '../../tenant/main/worker-pool.ts';
import type { TenantHost } from '../host.ts';
import { scratchCloseMs } from '../limits.ts';
import { tenantPaths } from '../storage/tenant-paths.ts';

interface ScratchFiles {
  readonly id: TenantId;
  readonly name: string;
  readonly incarnation: string;
  readonly pageBytes: number;
  readonly log: LogStream;
}

interface OpenScratchTenant {
  readonly engine: TenantEngine;
  /** Runs a query in the reader process, and returns the first column of its first row. */
  readonly firstValue: (sql: string, limitMs: number) => Promise<Cell>;
}

export interface ScratchTenant {
  /** Its data directory is the scratch directory. */
  readonly host: TenantHost;
  /** Aborted when the server closes or the scratch tenant fails. */
  readonly signal: AbortSignal;
  /** Replays the log to its end. The log and the engine are closed when the work ends. */
  readonly open: (files: ScratchFiles, mode: 'leader' | 'follower') => Promise<OpenScratchTenant>;
}

type Cleanup = () => Promise<void>;

/** Runs one task at a time, so that the task's check of the free space holds. */
export class ScratchWork {
  readonly #host: TenantHost;
  readonly #directory: string;
  readonly #queue = new SerialQueue();
  readonly #closing = new AbortController();

  constructor(host: TenantHost, directoryName: string) {
    this.#host = host;
    this.#directory = join(host.dataDirectory, directoryName);
  }

  /** Deletes what a crash left. Call it before the first task. */
  async removeLeftovers(): Promise<void> {
    const { disk } = this.#host;
    if ((await disk.list(this.#directory)).length > 0) await disk.removeDirectory(this.#directory);
  }

  /** `work` gets an empty directory, which is deleted afterwards, and a signal that the server is closing. */
  run<Value>(
    work: (directory: string, signal: AbortSignal, cleanups: Cleanup[]) => Promise<Value>,
  ): Promise<Value> {
    return this.#queue.run(async () => {
      const { disk, logger, random } = this.#host;
      this.#closing.signal.throwIfAborted();
      const directory = join(this.#directory, random.uuid());
      const cleanups: Cleanup[] = [() => disk.removeDirectory(this.#directory)];
      try {
        await disk.makeDirectory(directory);
        return await work(directory, this.#closing.signal, cleanups);
      } finally {
        for (const cleanup of cleanups.reverse())
          await cleanup().catch((error: unknown) =>
            logger.warn({ directory, error: String(error) }, 'failed to clean up a scratch copy'),
          );
      }
    });
  }

  runTenant<Value>(work: (scratch: ScratchTenant) => Promise<Value>): Promise<Value> {
    return this.run((dataDirectory, closing, cleanups) => {
      const failure = new AbortController();
      const onFatal = (error: unknown): void => failure.abort(error);
      const host: TenantHost = { ...this.#host, dataDirectory, cluster: null, onFatal };
      const signal = AbortSignal.any([closing, failure.signal]);
      return work({
        host,
        signal,
        open: (files, mode) => openScratchTenant(host, files, mode, signal, cleanups),
      });
    });
  }

  /** Aborts the running task, and resolves when its files are deleted. */
  async close(): Promise<void> {
    this.#closing.abort(new ObError('OBS_SERVER_CLOSING'));
    await this.#queue.settled;
  }
}

async function openScratchTenant(
  { clock, logger, onFatal, dataDirectory, pool: { launch } }: TenantHost,
  { id, name, incarnation, pageBytes, log }: ScratchFiles,
  mode: 'leader' | 'follower',
  signal: AbortSignal,
  cleanups: Cleanup[],
): Promise<OpenScratchTenant> {
  cleanups.push(() => log.close());
  if (mode === 'leader') {
    const { modeVersion: expectedModeVersion, end } = log.state();
    await abortable(log.changeMode({ to: 'APPEND', expectedModeVersion, referenceScn: end.scn }), signal);
  }
  const pool = new WorkerPool({ ...launch, workers: 1, stuckMs: routedVerbMs, onFatal });
  cleanups.push(() => pool.close());
  const { directory, databaseFile: path } = tenantPaths(dataDirectory, id);
  const options = { pool, directory, tenant: name, incarnation, log, pageBytes, clock, logger, onFatal };
  const opening = openTenantEngine({ ...options, mode });
  const close = async (): Promise<void> => (await opening.catch(() => null))?.close();
  // A worker that has failed never responds.
  cleanups.push(() => Promise.race([close(), sleep(clock, scratchCloseMs)]));
  return {
    engine: await abortable(opening, signal),
    firstValue: async (sql, limitMs) => {
      const { answer } = pool.longReads.start(name, { path, sql, parameters: [], rowsMax: 1_000 }, limitMs);
      const { result } = await abortable(answer, signal);
      return result.kind === 'rows' ? (result.rows[0]?.[0] ?? null) : null;
    },
  };
}
