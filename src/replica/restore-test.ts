/**
 * Restores a tenant's archive into a scratch copy, checks the copy with SQLite, and deletes it. The copy has its own directory,
 * worker thread and reader process. It is not registered anywhere, so no client, status report or other server can see it.
 *
 * Must never end the server: a disk error or a damaged backup only fails the test.
 */
import { join } from 'node:path';
import type { RestoreTestOutcome } from '../api/job-types.ts';
import { chooseBackup } from '../archive/backup/base-backup.ts';
import { ArchiveReader } from '../archive/restore-reader.ts';
import { isSurvivable, ObError } from '../base/errors.ts';
import { routedVerbMs } from '../base/limits.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { sleep } from '../platform/clock.ts';
import type { StoredTenant } from '../sys/sys-store.ts';
import { openTenantEngine } from '../tenant/main/sqlite-engine.ts';
import { WorkerPool } from '../tenant/main/worker-pool.ts';
import type { TenantHost } from './host.ts';
import { openHostStore } from './host-store.ts';
import { scratchCloseMs, scratchReserveBytes } from './limits.ts';
import { createFromArchive } from './standby-creation.ts';
import { tenantPaths } from './tenant-paths.ts';

type Cleanup = () => Promise<void>;

export class RestoreTests {
  readonly #host: TenantHost;
  /** One at a time, so that the check of the free space holds. */
  readonly #turns = new SerialQueue();
  readonly #closing = new AbortController();

  constructor(host: TenantHost) {
    this.#host = host;
  }

  get #directory(): string {
    return join(this.#host.dataDirectory, 'scratch');
  }

  /** Deletes the copy that a crash left. Call before the first test. */
  async removeLeftovers(): Promise<void> {
    const { disk } = this.#host;
    if ((await disk.list(this.#directory)).length > 0) await disk.removeDirectory(this.#directory);
  }

  /** Throws OBS_JOB_RESTORE_TEST_FAILED, OBS_JOB_NO_SCRATCH_SPACE, and what a restore throws. */
  run(tenant: StoredTenant, location: string): Promise<RestoreTestOutcome> {
    return this.#turns.run(async () => {
      const failure = new AbortController();
      const signal = AbortSignal.any([failure.signal, this.#closing.signal]);
      const dataDirectory = join(this.#directory, this.#host.random.uuid());
      const onFatal = (error: unknown): void => failure.abort(error);
      const host: TenantHost = { ...this.#host, dataDirectory, cluster: null, onFatal };
      const cleanups: Cleanup[] = [() => host.disk.removeDirectory(this.#directory)];
      try {
        signal.throwIfAborted();
        const backupId = await this.#plan(tenant, location, signal);
        return { backupId, ...(await restoreAndCheck(host, tenant, location, signal, cleanups)) };
      } catch (error) {
        throw isSurvivable(error)
          ? error
          : unusable(tenant, error instanceof Error ? error.message : String(error));
      } finally {
        for (const cleanup of cleanups.reverse())
          await cleanup().catch((error: unknown) =>
            host.logger.warn(
              { tenant: tenant.name, error: String(error) },
              'failed to clean up after a restore test',
            ),
          );
      }
    });
  }

  /** Ends the test that is running, and resolves when its copy is deleted. */
  async close(): Promise<void> {
    this.#closing.abort(new ObError('OBS_SERVER_CLOSING'));
    await this.#turns.settled;
  }

  /** Returns the backup that the restore will use, after checking that the copy leaves room for the tenants. */
  async #plan(
    { name, incarnation }: StoredTenant,
    location: string,
    signal: AbortSignal,
  ): Promise<string | null> {
    const { clock, disk, dataDirectory } = this.#host;
    const store = await openHostStore(this.#host, location, 'read');
    try {
      const reader = new ArchiveReader({ store, clock, identity: { incarnation } });
      const head = await abortable(reader.head(), signal);
      const backup = await abortable(chooseBackup(store, reader, head, null), signal);
      // The log is stored once, and may grow the database by as much again.
      const logBytes = (head.end?.lsn ?? 0) - (backup?.start.lsn ?? 0);
      const neededBytes = (backup?.fileBytes ?? 0) + 2 * logBytes + scratchReserveBytes;
      const freeBytes = await disk.freeBytes(dataDirectory);
      if (freeBytes < neededBytes)
        throw new ObError('OBS_JOB_NO_SCRATCH_SPACE', { tenant: name, neededBytes, freeBytes });
      return backup?.backupId ?? null;
    } finally {
      await store.close();
    }
  }
}

async function restoreAndCheck(
  host: TenantHost,
  tenant: StoredTenant,
  location: string,
  signal: AbortSignal,
  cleanups: Cleanup[],
): Promise<Omit<RestoreTestOutcome, 'backupId'>> {
  const { clock, logger, onFatal } = host;
  const started = clock.now();
  const source = `${location}${location.includes('?') ? '&' : '?'}tenant=${tenant.incarnation}`;
  const copy = { id: tenant.id, name: `${tenant.name} (restore test)` };
  const course = { progress: () => {}, signal, strict: true };
  const { log, incarnation, pageBytes } = await createFromArchive(
    host,
    copy,
    source,
    { kind: 'end' },
    course,
  );
  cleanups.push(() => log.close());
  const pool = new WorkerPool({ workers: 1, stuckMs: routedVerbMs, onFatal });
  cleanups.push(() => pool.close());
  const { directory, databaseFile: path } = tenantPaths(host.dataDirectory, tenant.id);
  const options = { pool, directory, tenant: copy.name, incarnation, log, pageBytes, clock, logger, onFatal };
  // Opening replays the log to its end.
  const opening = openTenantEngine({ ...options, mode: 'follower' });
  const close = (): Promise<void> =>
    opening.then(
      engine => engine.close(),
      () => {},
    );
  cleanups.push(() => Promise.race([close(), sleep(clock, scratchCloseMs)]));
  const engine = await abortable(opening, signal);
  const restored = clock.now();

  const order = { path, sql: 'PRAGMA integrity_check', parameters: [], rowsMax: 1_000 };
  const result = await abortable(pool.longReads.start(copy.name, order, routedVerbMs).answer, signal);
  const verdict = result.kind === 'rows' ? String(result.rows[0]?.[0]) : 'no result';
  if (verdict !== 'ok') throw unusable(tenant, `integrity_check: ${verdict}`);
  return {
    restoredScn: log.state().end.scn,
    databaseBytes: engine.state().databasePages * engine.state().pageBytes,
    restoreMs: Math.round(restored - started),
    checkMs: Math.round(clock.now() - restored),
  };
}

const unusable = ({ name }: StoredTenant, why: string): ObError =>
  new ObError('OBS_JOB_RESTORE_TEST_FAILED', { tenant: name, why });

/** A worker that has failed never answers. */
export function abortable<Value>(work: Promise<Value>, signal: AbortSignal): Promise<Value> {
  const { promise, resolve, reject } = Promise.withResolvers<Value>();
  const abort = (): void => reject(signal.reason);
  if (signal.aborted) abort();
  signal.addEventListener('abort', abort);
  void work.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  return promise;
}
