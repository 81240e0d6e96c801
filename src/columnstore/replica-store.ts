/**
 * The columnstore of one replica: runs its process for as long as the replica's engine is open, and sends it
 * the changed pages in batches. A new process compares its file with the database before it serves, so a
 * crash, a flashback and a rebuild all end the same way.
 *
 * Must never serve a query before that comparison: the file may hold commits that a flashback has removed.
 */
import type { ColumnstoreInfo } from '../api/columnstore-types.ts';
import { abortable } from '../base/abortable.ts';
import { backoffMs } from '../base/backoff.ts';
import { isSurvivable, ObError } from '../base/errors.ts';
import { sleep } from '../platform/clock.ts';
import type { ReplicaHost } from '../replica/host.ts';
import type { PageWatch } from '../replica/storage/replay-tap.ts';
import type { TenantReplica } from '../replica/tenant-replica.ts';
import { requireDuckdb } from './installation.ts';
import { batchIntervalMs, queryPollMs, readyWaitMs, restartMsMax, restartMsMin } from './limits.ts';
import type { BatchOutcome, EncodedResult, Query, StoreSettings } from './messages.ts';
import { StoreProcess } from './store-process.ts';

export interface ReplicaStoreOptions {
  readonly host: Pick<ReplicaHost, 'clock' | 'disk' | 'logger' | 'onFatal'>;
  readonly tenant: string;
  /** This server's address, for messages. */
  readonly server: string;
  readonly directory: string;
  readonly databasePath: string;
  readonly settings: StoreSettings;
  /** Undefined while the replica is not open. */
  readonly replica: () => TenantReplica | undefined;
}

interface Served {
  readonly process: StoreProcess;
  readonly outcome: BatchOutcome;
  /** The SCN that the process has stored with its data. */
  readonly storedScn: number;
  /** No page has changed between `storedScn` and this SCN. */
  scn: number;
}

export class ReplicaStore {
  readonly #options: ReplicaStoreOptions;
  readonly #stopping = new AbortController();
  readonly #ended: Promise<void>;
  #process: StoreProcess | null = null;
  #served: Served | null = null;
  #problem: ObError | null = null;
  /** Processes that have failed since the last batch that succeeded. */
  #failures = 0;
  #loads = 0;
  /** The comparison that the next batch will run. */
  #verification: PromiseWithResolvers<BatchOutcome> | null = null;

  constructor(options: ReplicaStoreOptions) {
    this.#options = options;
    this.#ended = this.#run().catch(options.host.onFatal);
  }

  info(): ColumnstoreInfo {
    const [served, problem] = [this.#current, this.#problem];
    const stopped = problem === null ? 'waiting' : 'failed';
    return {
      state: served !== null ? 'ready' : this.#process === null ? stopped : 'loading',
      scn: served?.scn ?? null,
      lagMs: served && Math.max(0, Math.round((this.#options.host.clock.wall() - served.scn) / 1_000)),
      tables: served?.outcome.tables ?? 0,
      unavailable: served?.outcome.unavailable ?? [],
      loads: this.#loads,
      pid: this.#process?.pid ?? null,
      problem: problem && `${problem.message}. ${problem.hint}`,
    };
  }

  async query(query: Query, signal: AbortSignal): Promise<EncodedResult> {
    const served = await this.#whenServed();
    const { bytes, scn } = await served.process.request('query', query, signal);
    return { bytes, scn: scn === served.storedScn ? served.scn : scn };
  }

  /** Compares every table with its rows. Callers that arrive before the next batch share it. */
  async verify(): Promise<BatchOutcome> {
    await this.#whenServed();
    this.#verification ??= Promise.withResolvers();
    return this.#verification.promise;
  }

  /** Resolves when the process has exited. The files stay. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#process?.kill('it was stopped');
    await this.#ended;
  }

  get #isStopped(): boolean {
    return this.#stopping.signal.aborted;
  }

  #pause(ms: number): Promise<void> {
    return abortable(sleep(this.#options.host.clock, ms), this.#stopping.signal).catch(() => undefined);
  }

  get #current(): Served | null {
    return this.#served?.process.failure === null ? this.#served : null;
  }

  async #whenServed(): Promise<Served> {
    const { host, tenant, server } = this.#options;
    const deadline = host.clock.now() + readyWaitMs;
    while (this.#current === null && !this.#isStopped && host.clock.now() < deadline)
      await sleep(host.clock, queryPollMs);
    if (this.#current !== null) return this.#current;
    throw new ObError('OBS_COLUMNSTORE_NOT_READY', { tenant, server, state: this.info().state });
  }

  async #run(): Promise<void> {
    const { host, tenant } = this.#options;
    while (!this.#isStopped) {
      try {
        const replica = this.#options.replica();
        if (replica?.tap.isOpen === true && replica.damage === null) await this.#runProcess(replica);
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        if (error.message !== this.#problem?.message)
          host.logger.warn(
            { tenant, code: error.code, error: error.message },
            'columnstore failed; retrying',
          );
        this.#problem = error;
        // A missing package is cheap to look for, and says nothing about the files.
        if (error.code !== 'OBS_COLUMNSTORE_NOT_INSTALLED') this.#failures += 1;
      }
      await this.#pause(backoffMs(this.#failures, restartMsMin, restartMsMax));
    }
  }

  /** Returns when the engine closes or the store is stopped. Throws if the process fails. */
  async #runProcess(replica: TenantReplica): Promise<void> {
    const { host, server, directory, settings } = this.#options;
    requireDuckdb(server);
    const process = new StoreProcess(host.clock);
    const watch = replica.tap.watch(() => process.kill('its replica was closed'));
    this.#process = process;
    try {
      // One failure is usually a crash. A second in a row may come from the files, which are only a copy.
      if (this.#failures >= 2) await removeFiles(host.disk, directory);
      await process.request('open', { ...settings, directory });
      while (replica.damage === null) {
        if (process.failure !== null) throw process.failure;
        if (watch.hasChanges || this.#verification !== null) await this.#applyBatch(process, watch);
        else if (this.#served !== null) this.#served.scn = Math.max(this.#served.scn, replica.scns.probe());
        await this.#pause(batchIntervalMs);
      }
    } catch (error) {
      if (!this.#isStopped && !watch.isEnded) throw error;
    } finally {
      this.#served = null;
      await process.kill('it is being restarted');
      this.#verification?.reject(process.failure);
      this.#verification = null;
      this.#process = null;
      watch.close();
    }
  }

  async #applyBatch(process: StoreProcess, watch: PageWatch): Promise<void> {
    const changes = await watch.take(() => process.request('snapshot', { path: this.#options.databasePath }));
    if (changes === null) return;
    const verification = this.#verification;
    this.#verification = null;
    const applying = process.request('apply', { ...changes, verifies: verification !== null });
    verification?.resolve(applying);
    const outcome = await applying;
    this.#served = { process, outcome, storedScn: changes.scn, scn: changes.scn };
    this.#loads += outcome.loads;
    this.#problem = null;
    this.#failures = 0;
  }
}

/** Throws OBS_COLUMNSTORE_FAILED. A copy that cannot be removed is no reason to stop the server. */
export async function removeFiles(disk: ReplicaHost['disk'], directory: string): Promise<void> {
  try {
    await disk.removeDirectory(directory);
  } catch (error) {
    throw new ObError('OBS_COLUMNSTORE_FAILED', { why: String(error) }, error);
  }
}
