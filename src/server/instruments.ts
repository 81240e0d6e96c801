/**
 * Counters and histograms of the work a server does, and the decorators of the ports that feed them. No label
 * names a tenant, so their number is fixed. A decorator returns the promise of the port itself: it never
 * delays or changes a result.
 */
import { Counter, Histogram, type Registry } from 'prom-client';
import { catalogue } from '../base/catalogue.ts';
import { isObError } from '../base/errors.ts';
import type { Work } from '../ops/dashboard/load.ts';
import type { Clock } from '../platform/clock.ts';
import type { Disk, DiskFile } from '../platform/disk.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import type { ReplicaObserver } from '../replica/host.ts';
import type { SqlObserver } from '../sql/session-host.ts';
import type { EngineSession } from '../tenant/engine.ts';
import { startsAsRead } from '../tenant/statement-guard.ts';

const latencyBuckets = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10,
];
const archiveOperations = ['open', 'get', 'put', 'delete', 'list'] as const;
type ArchiveOperation = (typeof archiveOperations)[number];

interface Timing {
  observe(seconds: number): void;
}

const noWork = () => ({ statements: new Map<string, number>(), commits: 0, commitSeconds: 0 });

const ignore = (): void => {};

export class Instruments implements ReplicaObserver, SqlObserver {
  readonly #clock: Clock;
  readonly #commits: Timing;
  readonly #fsyncs: Timing;
  readonly #sqlErrors: Counter<'kind'>;
  readonly #elections: Counter;
  readonly #archiveRequests: Counter<'operation'>;
  readonly #archiveErrors: Counter<'operation'>;
  readonly #archiveBytes: Counter<'direction'>;
  #work = noWork();

  constructor(registry: Registry, clock: Clock) {
    this.#clock = clock;
    const registers = [registry];
    const histogram = (name: string, help: string): Histogram =>
      new Histogram({ name, help, buckets: latencyBuckets, registers });
    // Every series starts at 0, because rate() does not see the first increment of a new one.
    const counter = (name: string, help: string, label: string, values: Iterable<string>): Counter => {
      const metric = new Counter({ name, help, labelNames: [label], registers });
      for (const value of values) metric.inc({ [label]: value }, 0);
      return metric;
    };
    const commits = histogram(
      'obstandby_commit_duration_seconds',
      'Time from a COMMIT or an autocommit write until it is durable on a majority. The count is the number of client commits.',
    );
    this.#commits = {
      observe: seconds => {
        commits.observe(seconds);
        this.#work.commits += 1;
        this.#work.commitSeconds += seconds;
      },
    };
    this.#fsyncs = histogram('obstandby_fsync_duration_seconds', 'Time of one durable write to the log.');
    this.#sqlErrors = counter(
      'obstandby_sql_errors_total',
      'Failed statements and logins, by the kind of error.',
      'kind',
      new Set(Object.values(catalogue).map(({ kind }) => kind)),
    );
    this.#elections = new Counter({
      name: 'obstandby_elections_won_total',
      help: 'Times that a replica on this server became leader, including at start and by transfer.',
      registers,
    });
    this.#archiveRequests = counter(
      'obstandby_archive_requests_total',
      'Completed archive store operations. Retries within an operation are not counted.',
      'operation',
      archiveOperations,
    );
    this.#archiveErrors = counter(
      'obstandby_archive_errors_total',
      'Archive store operations that failed after all retries.',
      'operation',
      archiveOperations,
    );
    this.#archiveBytes = counter(
      'obstandby_archive_bytes_total',
      'Bytes read from and written to archive stores, including backups.',
      'direction',
      ['read', 'written'],
    );
  }

  electionWon(): void {
    this.#elections.inc();
  }

  failed(error: unknown): void {
    this.#sqlErrors.inc({ kind: isObError(error) ? error.kind : 'bug' });
  }

  /** The work since the previous call. */
  takeWork(): Work {
    const work = this.#work;
    this.#work = noWork();
    return work;
  }

  session(session: EngineSession, tenant: string): EngineSession {
    let writes = false;
    return {
      get inTransaction() {
        return session.inTransaction;
      },
      get owesNotice() {
        return session.owesNotice;
      },
      execute: request => {
        this.#count(tenant, 1);
        return session.inTransaction || startsAsRead(request.sql)
          ? session.execute(request)
          : this.#timed(this.#commits, session.execute(request));
      },
      executeWhole: async transaction => {
        const started = this.#clock.now();
        const results = await session.executeWhole(transaction);
        if (results === undefined) return undefined;
        this.#count(tenant, results.length);
        this.#commits.observe((this.#clock.now() - started) / 1_000);
        return results;
      },
      executeChain: async (requests, bytesMax) => {
        const outcome = (await session.executeChain?.(requests, bytesMax)) ?? { results: [] };
        this.#count(tenant, outcome.results.length);
        return outcome;
      },
      begin(kind, options) {
        writes = kind === 'write';
        return session.begin(kind, options);
      },
      commit: outcome =>
        writes ? this.#timed(this.#commits, session.commit(outcome)) : session.commit(outcome),
      describe: sql => session.describe(sql),
      rollback: () => session.rollback(),
      takeNotice: () => session.takeNotice(),
      setForeignKeys: (on, restarts) => session.setForeignKeys(on, restarts),
      interrupt: reason => session.interrupt(reason),
      close: () => session.close(),
    };
  }

  #count(tenant: string, more: number): void {
    const { statements } = this.#work;
    statements.set(tenant, (statements.get(tenant) ?? 0) + more);
  }

  disk(disk: Disk): Disk {
    return { ...disk, open: async (path, options) => this.#file(await disk.open(path, options)) };
  }

  async store(opening: Promise<ObjectStore>): Promise<ObjectStore> {
    const store = await this.#counted('open', opening);
    const read = (reading: Promise<Uint8Array | undefined>): Promise<Uint8Array | undefined> =>
      this.#counted('get', reading, bytes =>
        this.#archiveBytes.inc({ direction: 'read' }, bytes?.length ?? 0),
      );
    const write = <Result>(writing: Promise<Result>, { length }: Uint8Array): Promise<Result> =>
      this.#counted('put', writing, () => this.#archiveBytes.inc({ direction: 'written' }, length));
    return {
      name: store.name,
      get traits() {
        return store.traits ?? {};
      },
      get: key => read(store.get(key)),
      getRange: (key, start, length) => read(store.getRange(key, start, length)),
      putIfAbsent: (key, bytes) => write(store.putIfAbsent(key, bytes), bytes),
      put: (key, bytes, sha256) => write(store.put(key, bytes, sha256), bytes),
      delete: key => this.#counted('delete', store.delete(key)),
      list: (prefix, options) => this.#counted('list', store.list(prefix, options)),
      close: () => store.close(),
      ...(store.watch === undefined ? {} : { watch: store.watch.bind(store) }),
    };
  }

  #file(file: DiskFile): DiskFile {
    return {
      path: file.path,
      writeDurable: (position, parts) => this.#timed(this.#fsyncs, file.writeDurable(position, parts)),
      read: (position, length, into) => file.read(position, length, into),
      write: (position, bytes) => file.write(position, bytes),
      sync: () => file.sync(),
      truncate: length => file.truncate(length),
      size: () => file.size(),
      close: () => file.close(),
    };
  }

  /** Only work that succeeds is recorded. */
  #timed<Result>(histogram: Timing, work: Promise<Result>): Promise<Result> {
    const started = this.#clock.now();
    work.then(() => histogram.observe((this.#clock.now() - started) / 1_000), ignore);
    return work;
  }

  #counted<Result>(
    operation: ArchiveOperation,
    work: Promise<Result>,
    onResult: (result: Result) => void = ignore,
  ): Promise<Result> {
    void work
      .then(onResult, () => this.#archiveErrors.inc({ operation }))
      .then(() => this.#archiveRequests.inc({ operation }));
    return work;
  }
}
