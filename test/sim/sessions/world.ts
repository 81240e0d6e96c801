/**
 * Histories of several sessions on a tenant's real engine: at the MySQL port and the libSQL port, each at the
 * primary, behind a proxy and at a standby. Between their statements the schema changes, the engine ends
 * transactions, and the proxy loses its server for less or more than `holdMs`.
 *
 * The seed chooses the statements and the faults, and time is real. In most runs one statement runs at a
 * time, so that the seed also gives the order. In the others, sessions run freely and wait for each other.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../../src/platform/clock.ts';
import { createStatementServices } from '../../../src/sql/statement-services.ts';
import { startTestFrontEnd } from '../../support/front-end.ts';
import { createToken, startLibsql } from '../../support/libsql-port.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outcomeOf, runOnce, TenantSite } from '../../support/tenant-site.ts';
import { startTestProxy, tableOf } from '../../support/test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';
import { borrowWorkers } from '../clusters/workers.ts';
import { FaultyRelay } from '../continuity/relay.ts';
import { History, readAccounts, schema, type Unit } from './history.ts';
import { LibsqlClient } from './libsql-client.ts';
import { MysqlClient } from './mysql-client.ts';
import { MysqlDriver } from './mysql-driver.ts';

export interface Place {
  readonly port: number;
  readonly url: string;
  readonly isStandby: boolean;
}

const events = ['schema', 'schema', 'standby', 'deposit', 'drain', 'cut', 'loss', 'loss', 'outage'] as const;
type WorldEvent = (typeof events)[number];

const holdMs = 60;
const proxyKey = 'the key';

export class SessionWorld {
  readonly history = new History();
  readonly isSequential: boolean;
  token = '';
  /** Counts the row locks that were granted. */
  rowLocks = 0;
  readonly #random: SimRandom;
  readonly #counts: Record<string, number> = {};
  readonly #story: string[] = [];
  readonly #onTrace: ((line: string) => void) | undefined;
  readonly #closers: (() => unknown)[] = [];
  readonly #failures: unknown[] = [];
  /** The clients that wait for their turn. */
  readonly #waiting: { readonly go: () => void; readonly telling: WorldEvent | undefined }[] = [];
  #onWaiting = (): void => {};
  #lastToken = 0;
  #lastColumn = 3;
  #primary: WholeFrontEnd;
  #standby: TenantSite;
  #relay: FaultyRelay;
  #admin: MysqlDriver;
  #proxyErrors: readonly string[] = [];

  constructor(seed: number, trace?: (line: string) => void) {
    this.#random = new SimRandom(seed);
    this.#onTrace = trace;
    this.isSequential = this.#random.chance(3, 4);
  }

  async run(): Promise<Record<string, number>> {
    try {
      await this.#runClients(await this.#start());
      await this.#check();
      return this.#counts;
    } catch (error) {
      throw Object.assign(error, { story: this.#story.join('\n') });
    } finally {
      for (const close of this.#closers.reverse()) await close();
      this.history.close();
    }
  }

  nextToken(): number {
    return ++this.#lastToken;
  }

  record(unit: Unit): void {
    if (unit.steps.length === 0) return;
    this.history.units.push(unit);
    this.count(`${unit.end} ${unit.steps.some(({ token }) => token !== undefined) ? 'writes' : 'reads'}`);
  }

  count(name: string): void {
    this.#counts[name] = (this.#counts[name] ?? 0) + 1;
  }

  trace(line: string): void {
    this.#story.push(line);
    this.#onTrace?.(line);
  }

  /** Resolves when the caller may send its next command. A `telling` event often comes just before. */
  turn(telling?: WorldEvent): Promise<void> {
    return new Promise(go => {
      this.#waiting.push({ go, telling });
      this.#onWaiting();
    });
  }

  async #start(): Promise<Record<'direct' | 'proxied' | 'standby', Place>> {
    const random = this.#random;
    const onFatal = (error: unknown): void => void this.#failures.push(error);
    const { pool, release } = borrowWorkers(onFatal);
    this.#closers.push(release);
    // In a sequential run nobody frees the writer during a wait.
    const lockWaitMs = this.isSequential ? 1 : 100;
    const idleInTransactionMs = this.isSequential ? 600_000 : random.pick([30, 600_000]);
    const options = {
      proxyKey,
      continuity: random.chance(4, 5),
      onFatal,
      limits: { lockWaitMs, idleInTransactionMs },
    };
    const primary = await startWholeFrontEnd(options, { lockWaitMs, sizeBytesMax: 1_048_576 }, pool);
    this.#closers.push(() => primary.stop());
    this.#primary = primary;
    primary.report.intactSince = 1;
    for (const sql of schema) await runOnce(primary.site, sql);
    this.token = await createToken(primary, 'app');

    const standby = await TenantSite.open({ mode: 'follower', pool });
    this.#closers.push(() => standby.close());
    this.#standby = standby;
    await standby.follow(primary.site);
    const services = createStatementServices({ clock: nodeClock, viewTimeoutMs: 5_000, server: () => null });
    const tenant = { ...primary.tenant, engine: standby.engine, writable: () => false };
    const readOnly = await startTestFrontEnd({ services, onFatal, directory: { find: () => tenant } });
    this.#closers.push(
      () => services.close(),
      () => readOnly.stop(),
    );

    this.#relay = new FaultyRelay([primary.port]);
    const table = tableOf({
      cluster: 'rome',
      addresses: [await this.#relay.start()],
      tenants: { acme: 'acme' },
    });
    const proxy = await startTestProxy(table, { rome: proxyKey }, { holdMs, probeIntervalMs: 10 });
    this.#closers.push(
      () => this.#relay.stop(),
      () => proxy.stop(),
    );

    this.#proxyErrors = proxy.logged;

    this.#admin = await MysqlDriver.connect(primary.port);
    this.#closers.push(() => this.#admin.close());
    await this.#admin.query("SET ob_sql_dialect = 'sqlite'");
    const placeAt = async (port: number, isStandby = false): Promise<Place> => {
      const libsql = await startLibsql(port);
      this.#closers.push(libsql.stop);
      return { port, url: libsql.url, isStandby };
    };
    return {
      direct: await placeAt(primary.port),
      proxied: await placeAt(proxy.port),
      standby: await placeAt(readOnly.port, true),
    };
  }

  async #runClients(places: Record<'direct' | 'proxied' | 'standby', Place>): Promise<void> {
    const random = this.#random;
    const clients = Array.from({ length: random.between(2, 4) }, (_, index) => {
      const where = random.pick(index < 2 ? ['direct', 'proxied', 'proxied'] : Object.keys(places));
      const Client = random.chance(3, 4) ? MysqlClient : LibsqlClient;
      const client = new Client(this, places[where], `${where} ${Client.name} ${index}`, random.fork());
      this.#closers.push(() => client.close());
      return client;
    });
    let running = clients.length;
    for (const client of clients)
      void client
        .run(8)
        .catch(error => this.#failures.push(error))
        .then(() => client.close())
        .then(() => {
          running--;
          this.#onWaiting();
        });
    let outageTurns = 0;
    while (running > 0) {
      if (this.#waiting.length < (this.isSequential ? running : 1)) {
        await new Promise<void>(resolve => (this.#onWaiting = resolve));
        continue;
      }
      if (outageTurns > 0 && --outageTurns === 0) this.#primary.report.leads = true;
      // The client that has just run is last. It often goes on, or few transactions would get the writer.
      const index = random.chance(1, 2) ? -1 : random.between(0, this.#waiting.length - 1);
      const [{ go, telling }] = this.#waiting.splice(index, 1);
      const drawn = random.chance(1, 14) ? random.pick(events) : undefined;
      const event = telling !== undefined && random.chance(1, 3) ? telling : drawn;
      if (event !== undefined) await this.#disturb(event);
      if (event === 'outage') outageTurns = random.between(1, 6);
      go();
    }
    await this.#relay.settle();
  }

  async #disturb(event: WorldEvent): Promise<void> {
    const random = this.#random;
    const { site, report } = this.#primary;
    this.trace(`-- ${event}`);
    this.count(`event ${event}`);
    if (event === 'schema') await this.#changeShape();
    if (event === 'schema' || event === 'standby') await this.#standby.follow(site);
    if (event === 'deposit') for (const id of [1, 2]) await this.#deposit(id);
    if (event === 'drain') {
      await site.engine.drainWrites('maintenance', 0);
      site.engine.resumeWrites();
    }
    if (event === 'loss') {
      const meanwhile = random.chance(1, 2) ? () => sleep(holdMs / 4) : undefined;
      this.#relay.plan([
        { after: random.between(0, 2), loses: random.pick(['command', 'response']), meanwhile },
      ]);
    }
    if (event !== 'cut' && event !== 'outage') return;
    if (event === 'outage') report.leads = false;
    this.#relay.cut();
    // The server rolls back, and the proxy probes it. Another session then takes the lock that has become free.
    await sleep(event === 'outage' ? 25 : 3);
    if ((await this.#admin.query('BEGIN IMMEDIATE')).kind === 'ok') this.rowLocks++;
    await this.#admin.query('ROLLBACK');
  }

  async #deposit(id: number): Promise<void> {
    const token = this.nextToken();
    const sql = `UPDATE account SET balance = balance + 1000, token = ${token} WHERE id = ${id}`;
    if ((await this.#admin.query(sql)).kind === 'ok')
      this.record({ client: 'a deposit', steps: [{ sql, token }], end: 'committed' });
  }

  async #changeShape(): Promise<void> {
    const columns = this.history.shapes.at(-1)[0];
    const [old, next] = [this.#random.pick(columns), ++this.#lastColumn];
    const sql = this.#random.pick([
      `ALTER TABLE shape ADD COLUMN c${next} INTEGER DEFAULT ${next}`,
      `ALTER TABLE shape RENAME COLUMN ${old} TO c${next}`,
      ...(columns.length > 1 ? [`ALTER TABLE shape DROP COLUMN ${old}`] : []),
    ]);
    await this.history.changeShape(sql, async () => (await this.#admin.query(sql)).kind === 'ok');
  }

  async #check(): Promise<void> {
    const { site } = this.#primary;
    const failure = [...this.#failures, ...site.fatal, ...this.#standby.fatal][0];
    if (failure !== undefined) throw failure;
    if (this.#proxyErrors.length > 0) throw new Error(this.#proxyErrors.join('\n'));
    // Every client has left, so the writer must become free.
    const writer = site.engine.openSession();
    const outcome = await outcomeOf(writer.begin('write', { lockWaitMs: 120_000 }));
    if (outcome !== 'done') throw new Error(`the writer is not free at the end: ${outcome}`);
    const rowsOf = async (sql: string): Promise<unknown[][]> =>
      (await writer.execute({ sql, parameters: [], rowsMax: 10_000 })).rows;
    const tokens = (await rowsOf('SELECT token FROM entry ORDER BY id')).flat().map(Number);
    const accounts = (await rowsOf(readAccounts)).map(row => row.map(String));
    await writer.close();
    this.history.check(tokens, [['id', 'balance'], ...accounts]);
  }
}
