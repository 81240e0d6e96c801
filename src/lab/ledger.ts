/**
 * A client-side record of commit outcomes. Writers insert numbered rows through the MySQL protocol and record
 * each response. Afterwards every row can be classified as acknowledged and present, acknowledged and lost,
 * or unknown.
 *
 * A writer that loses its connection or is refused moves to another server, following the leader hint if the
 * error has one. A row that was in flight when the connection broke counts as unknown.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { isElsewhere, leaderPortOf } from '../mysql/leader-hint.ts';
import { waitFor } from './wait.ts';

/** A server where writers may find the primary; the port may change when it restarts. */
export interface LedgerSite {
  readonly name: string;
  readonly sqlPort: number;
}

export interface WriteGap {
  readonly fromMs: number;
  readonly toMs: number;
  readonly gapMs: number;
}

/** When a site took commits, on this process's clock: every one was sent at `lastSentMs` at the latest. */
export interface SiteService {
  readonly commits: number;
  readonly firstAcknowledgedMs: number;
  readonly lastSentMs: number;
}

const pageRows = 100_000;
const pollMs = 5;
/** After this time without a login, a client that has a choice tries another server. */
const connectTimeoutMs = 1000;
/** After this time without a response, a writer tries another server. */
const answerTimeoutMs = 5000;
const findLeaderMs = 30_000;

export class Ledger {
  readonly acknowledged = new Set<number>();
  readonly unknown = new Set<number>();
  readonly #sites: readonly LedgerSite[];
  readonly #credentials: { readonly user: string; readonly password: string };
  readonly #acknowledgedAtMs: number[] = [];
  readonly #services = new Map<string, SiteService>();
  readonly #retryMs: number;
  #next = 1;
  #running = false;
  #writers: Promise<void>[] = [];
  #paused = false;
  #resume: (() => void) | undefined;
  #resumed: Promise<void> = Promise.resolve();
  #waiting = 0;

  /** A writer waits `retryMs` before it tries the next server, which limits the precision of `gapSince`. */
  constructor(sites: readonly LedgerSite[], credentials: { user: string; password: string }, retryMs = 5) {
    this.#retryMs = retryMs;
    this.#sites = sites;
    this.#credentials = credentials;
  }

  /** Makes the table, through the server that leads now (or that of this port). */
  async prepare(port?: number): Promise<void> {
    await this.#query(
      'CREATE TABLE client_ledger (n INTEGER PRIMARY KEY, writer INTEGER NOT NULL, note LONGTEXT NOT NULL)',
      port,
    );
  }

  start(writers: number, thinkMs = 0): void {
    this.#running = true;
    this.#writers = Array.from({ length: writers }, (_, writer) => this.#write(writer, thinkMs));
  }

  async stop(): Promise<void> {
    this.#running = false;
    this.resume();
    await Promise.all(this.#writers);
  }

  /** Holds the writers between two rows; resolves when none is waiting for an answer. */
  async pause(): Promise<void> {
    this.#paused = true;
    this.#resumed = new Promise(resolve => {
      this.#resume = resolve;
    });
    while (this.#waiting < this.#writers.length) await sleep(pollMs);
  }

  resume(): void {
    this.#paused = false;
    this.#resume?.();
  }

  /** The longest gap between acknowledgements that ended after `sinceMs` (on this process's clock). */
  gapSince(sinceMs: number): WriteGap | undefined {
    let longest: WriteGap | undefined;
    for (let index = 1; index < this.#acknowledgedAtMs.length; index += 1) {
      const fromMs = this.#acknowledgedAtMs[index - 1] ?? 0;
      const toMs = this.#acknowledgedAtMs[index] ?? 0;
      if (toMs < sinceMs) continue;
      if (longest === undefined || toMs - fromMs > longest.gapMs)
        longest = { fromMs, toMs, gapMs: toMs - fromMs };
    }
    return longest;
  }

  serviceOf(site: string): SiteService | undefined {
    return this.#services.get(site);
  }

  /**
   * Resolves when a commit sent after this call is acknowledged. A dead server's last response may arrive
   * late, and says nothing about its successor. Rejects after `timeoutMs`.
   */
  async nextAcknowledgement(timeoutMs: number): Promise<void> {
    const calledMs = performance.now();
    const isAcknowledged = (): boolean =>
      [...this.#services.values()].some(({ lastSentMs }) => lastSentMs > calledMs);
    await waitFor('an acknowledged commit', timeoutMs, isAcknowledged, pollMs);
  }

  /** The write downtime that began at `sinceMs`. Waits until it has ended. */
  async downtimeSince(sinceMs: number, timeoutMs: number): Promise<number> {
    await this.nextAcknowledgement(timeoutMs);
    return this.gapSince(sinceMs)?.gapMs ?? Number.NaN;
  }

  async rows(): Promise<Set<number>> {
    return this.#read();
  }

  /** The rows that the server of this port has; where it does not lead, what it has replayed. */
  async rowsAt(port: number): Promise<Set<number>> {
    return this.#read(port);
  }

  missingFrom(rows: ReadonlySet<number>): number[] {
    return [...this.acknowledged].filter(n => !rows.has(n));
  }

  /** Rows among these that no writer sent, or that were certainly refused. */
  inventedIn(rows: ReadonlySet<number>): number[] {
    return [...rows].filter(n => !this.acknowledged.has(n) && !this.unknown.has(n));
  }

  /**
   * Whether the writer's last row at a replaced primary was written again at its successor, as a proxy does
   * with a write that the failover has not kept. The writer's rows must be marked.
   */
  async wasRepeated(writer: number, oldPort: number, newPort: number): Promise<boolean> {
    const [n] = await this.#query(`SELECT max(n) FROM client_ledger WHERE writer = ${writer}`, oldPort);
    const markAt = (port: number) => this.#query(`SELECT note FROM client_ledger WHERE n = ${n}`, port);
    const [[old], [kept]] = [await markAt(oldPort), await markAt(newPort)];
    return kept !== undefined && kept !== old;
  }

  /**
   * Inserts the next row and records the outcome. Rejects with the connection's error. The note of a marked
   * row differs each time that the statement runs.
   */
  async insert(
    connection: Connection,
    writer: number,
    { isMarked = false, ...options }: { timeout?: number; isMarked?: boolean } = {},
  ): Promise<void> {
    const n = this.#next;
    this.#next += 1;
    try {
      await connection.execute({
        sql: `INSERT INTO client_ledger (n, writer, note) VALUES (?, ?, ${isMarked ? 'CONCAT(?, RAND())' : '?'})`,
        values: [n, writer, `row ${n} of writer ${writer}`],
        ...options,
      });
    } catch (error) {
      // A refusal (a follower, a standby, a sealed primary) is certain; anything else leaves the row unknown.
      if (!isElsewhere(error)) this.unknown.add(n);
      throw error;
    }
    this.acknowledged.add(n);
  }

  async #write(writer: number, thinkMs: number): Promise<void> {
    let connection: Connection | undefined;
    let site = 0;
    while (this.#running) {
      if (this.#paused) {
        this.#waiting += 1;
        await this.#resumed;
        this.#waiting -= 1;
        continue;
      }
      if (thinkMs > 0) await sleep(thinkMs);
      const to = this.#sites[site % this.#sites.length];
      try {
        connection ??= await this.#connect(to?.sqlPort ?? 0);
      } catch {
        site += 1;
        await sleep(this.#retryMs);
        continue;
      }
      const sentMs = performance.now();
      try {
        await this.insert(connection, writer, { timeout: answerTimeoutMs });
        this.#book(to?.name ?? '', sentMs, performance.now());
      } catch (error) {
        connection.destroy();
        connection = undefined;
        const leader = this.#siteOfPort(leaderPortOf(error));
        if (leader !== -1 && leader !== site % this.#sites.length) site = leader;
        else {
          site += 1;
          await sleep(this.#retryMs);
        }
      }
    }
    connection?.destroy();
  }

  #book(site: string, sentMs: number, acknowledgedMs: number): void {
    this.#acknowledgedAtMs.push(acknowledgedMs);
    const before = this.#services.get(site);
    this.#services.set(site, {
      commits: (before?.commits ?? 0) + 1,
      firstAcknowledgedMs: before?.firstAcknowledgedMs ?? acknowledgedMs,
      lastSentMs: Math.max(before?.lastSentMs ?? 0, sentMs),
    });
  }

  /** Page by page: a tenant answers a bounded number of rows. */
  async #read(port?: number): Promise<Set<number>> {
    const rows = new Set<number>();
    for (let last = -1; ;) {
      const sql = `SELECT n FROM client_ledger WHERE n > ${last} ORDER BY n LIMIT ${pageRows}`;
      const page = await this.#query(sql, port);
      for (const n of page) rows.add(n);
      if (page.length < pageRows) return rows;
      last = page.at(-1) ?? last;
    }
  }

  /** Runs a query on the leader, or on the server at `port`, and returns the first column. */
  async #query(sql: string, port?: number): Promise<number[]> {
    const deadline = performance.now() + findLeaderMs;
    for (let site = 0; ; site += 1) {
      let connection: Connection | undefined;
      try {
        // A server that has just started, or is busy, may take seconds for a login.
        connection = await (port === undefined
          ? this.#connect(this.#sites[site % this.#sites.length]?.sqlPort ?? 0)
          : this.#connect(port, findLeaderMs));
        if (port !== undefined) await connection.query("SET ob_read_consistency = 'WEAK'");
        const [rows] = await connection.query({ sql, rowsAsArray: true });
        return Array.isArray(rows) ? (rows as unknown as [number][]).map(([value]) => value) : [];
      } catch (error) {
        const isLost = connection === undefined;
        if (port !== undefined || !(isLost || isElsewhere(error)) || performance.now() > deadline)
          throw error;
      } finally {
        connection?.destroy();
      }
      await sleep(pollMs);
    }
  }

  /** -1 for no port, and for one that is none of its servers'. */
  #siteOfPort(port: number | undefined): number {
    return port === undefined ? -1 : this.#sites.findIndex(site => site.sqlPort === port);
  }

  #connect(port: number, timeoutMs: number = connectTimeoutMs): Promise<Connection> {
    return createConnection({
      host: '127.0.0.1',
      port,
      ...this.#credentials,
      connectTimeout: timeoutMs,
      supportBigNumbers: true,
    });
  }
}
