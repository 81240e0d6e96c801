/**
 * An application on a pooled MySQL connection. It goes on after every error but 1213, skips COMMIT and
 * ROLLBACK unless the flags show a transaction, and assumes that a setting or a ROLLBACK has worked unless
 * the connection is dead. It records what it believes, and never asks the server.
 */
import type { SimRandom } from '../../support/sim/random.ts';
import { readShape, type Step } from './history.ts';
import { MysqlDriver, type Response } from './mysql-driver.ts';
import { type Drawn, Statements } from './statements.ts';
import type { Place, SessionWorld } from './world.ts';

/** Any other error is a fault of the server. */
const expectedErrors = new Set([
  1062, 1114, 1205, 1213, 1305, 1412, 1568, 1644, 1792, 4012, 4038, 4688, 6002,
]);
const levels = [
  'SERIALIZABLE',
  'SERIALIZABLE',
  'SERIALIZABLE',
  'REPEATABLE READ',
  'READ COMMITTED',
  'READ UNCOMMITTED',
];

class ConnectionClosed extends Error {}

const hasLostLocks = (response: Response): boolean =>
  response.kind === 'error' && response.message.includes('OBS_SQL_LOCKS_LOST');

const isUnknown = (response: Response): boolean =>
  response.kind === 'closed' ||
  (response.kind === 'error' && response.number === 4012 && response.sqlState !== '25000');

export class MysqlClient {
  readonly #world: SessionWorld;
  readonly #place: Place;
  readonly #name: string;
  readonly #random: SimRandom;
  readonly #statements: Statements;
  #driver: MysqlDriver | undefined;
  #isClosed = false;
  #isSqlite = false;
  #readsCommitted = false;
  #autocommit = true;
  #checksKeys = true;
  /** The acknowledged steps of the open transaction. Undefined if each statement commits by itself. */
  #pending: Step[] | undefined;
  /** The reads under a table lock, which must still hold at the next write. */
  #guarded: Step[] | undefined;
  /** The world's count of granted row locks, when this transaction got one. */
  #lockNumber: number | undefined;
  #shapeVersion = 0;
  #last = '';

  constructor(world: SessionWorld, place: Place, name: string, random: SimRandom) {
    this.#world = world;
    this.#place = place;
    this.#name = name;
    this.#random = random;
    this.#statements = new Statements(random, () => world.nextToken());
  }

  async run(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      await this.#world.turn();
      try {
        if (this.#driver === undefined && !(await this.#connect())) continue;
        await this.#borrow();
        await this.#work();
        await this.#giveBack();
      } catch (error) {
        if (!(error instanceof ConnectionClosed)) throw error;
        this.#world.count('closed connections');
        await this.close();
      }
    }
  }

  async close(): Promise<void> {
    await this.#driver?.close();
    this.#driver = undefined;
  }

  async #connect(): Promise<boolean> {
    this.#driver = await MysqlDriver.connect(this.#place.port);
    this.#isClosed = false;
    this.#forgetSettings();
    return this.#driver !== undefined;
  }

  #forgetSettings(): void {
    [this.#isSqlite, this.#readsCommitted, this.#autocommit, this.#checksKeys] = [false, false, true, true];
    [this.#pending, this.#guarded, this.#lockNumber] = [undefined, undefined, undefined];
  }

  async #borrow(): Promise<void> {
    const random = this.#random;
    if (random.chance(1, 2)) {
      const level = random.pick(levels);
      await this.#send(`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`);
      this.#readsCommitted = level.startsWith('READ');
    }
    if (random.chance(1, 3)) {
      this.#isSqlite = random.chance(1, 2);
      await this.#send(`SET ob_sql_dialect = '${this.#isSqlite ? 'sqlite' : 'mysql'}'`);
    }
    if (random.chance(1, 5)) await this.#send(`SET ob_optimistic_transactions = ${random.between(0, 1)}`);
  }

  async #work(): Promise<void> {
    const random = this.#random;
    const style = random.pick(['alone', 'alone', 'begin', 'begin', 'begin', 'manual', 'manual', 'lock']);
    this.#shapeVersion = this.#world.history.shapeVersion;
    if (style === 'lock') return this.#underTableLock();
    if (style === 'begin') {
      const begin = random.pick([
        'BEGIN',
        'BEGIN',
        'BEGIN',
        'BEGIN IMMEDIATE',
        'START TRANSACTION READ ONLY',
      ]);
      if ((await this.#send(begin)).kind !== 'ok') return;
      this.#pending = [];
    }
    if (style === 'manual') await this.#turnAutocommitOff();
    if (random.chance(1, 4)) await this.#readAndWriteBack();
    else await this.#someStatements();
    if (style !== 'alone') await this.#end();
  }

  async #turnAutocommitOff(): Promise<void> {
    await this.#send('SET autocommit = 0');
    [this.#autocommit, this.#pending] = [false, []];
  }

  async #underTableLock(): Promise<void> {
    if (this.#random.chance(1, 3)) await this.#turnAutocommitOff();
    if ((await this.#send('LOCK TABLES account WRITE, entry WRITE, shape READ')).kind !== 'ok') return;
    this.#world.count('table locks');
    this.#guarded = [];
    await this.#someStatements();
    const isLocked = this.#guarded !== undefined;
    this.#guarded = undefined;
    if (isLocked) await this.#commitBy('UNLOCK TABLES');
  }

  async #readAndWriteBack(): Promise<void> {
    await this.#statement(this.#statements.read());
    if (this.#random.chance(1, 2)) await this.#switchForeignKeys();
    await this.#statement(this.#statements.write());
  }

  async #someStatements(): Promise<void> {
    const random = this.#random;
    for (let left = random.between(2, 6); left > 0; left--) {
      const kind = random.between(0, 19);
      if (kind === 0 || kind === 1) await this.#call('a ping', driver => driver.ping());
      else if (kind === 2) await this.#call('a prepare', driver => driver.prepare(readShape));
      else if (kind === 3) await this.#switchForeignKeys();
      else if (kind === 4) await this.#send('SELECT 1');
      else if (kind < 7 && this.#pending !== undefined) await this.#statement(this.#statements.savepoint());
      else if (kind < 9 && !this.#isSqlite) await this.#statement(this.#statements.read(' FOR UPDATE'));
      else await this.#statement(this.#statements.any());
    }
  }

  async #switchForeignKeys(): Promise<void> {
    const response = await this.#send(`SET foreign_key_checks = ${Number(!this.#checksKeys)}`);
    if (response.kind === 'ok') this.#checksKeys = !this.#checksKeys;
    this.#noteFailure(response);
  }

  async #statement({ sql, token }: Drawn): Promise<void> {
    const world = this.#world;
    const isPrepared = this.#random.chance(1, 3);
    let locksBefore = 0;
    const response = await this.#call(sql, driver => {
      locksBefore = world.rowLocks;
      if (this.#pending === undefined) this.#shapeVersion = world.history.shapeVersion;
      return isPrepared ? driver.execute(sql) : driver.query(sql);
    });
    const step = { sql, token, result: response.kind === 'ok' ? response.result : undefined };
    if (response.kind !== 'ok') {
      if (this.#pending === undefined && isUnknown(response)) this.#record([step], 'unknown');
      return this.#noteFailure(response);
    }
    if (world.isSequential && this.#lockNumber !== undefined && this.#lockNumber !== locksBefore)
      throw new Error(`K11: ${this.#name} went on after another session had taken its row lock`);
    if (sql.endsWith('FOR UPDATE') && this.#pending !== undefined) this.#lockNumber = ++world.rowLocks;
    this.#statements.note(step.result);
    if (sql === readShape)
      return world.history.checkShape(
        this.#name,
        step.result,
        this.#place.isStandby ? 0 : this.#shapeVersion,
      );
    this.#add(step);
  }

  #add(step: Step): void {
    const pending = this.#pending;
    const holdsWriter = ({ sql, token }: Step): boolean => token !== undefined || sql.endsWith('FOR UPDATE');
    const isLoose =
      this.#readsCommitted && this.#guarded === undefined && step.result !== undefined && !holdsWriter(step);
    if (pending === undefined && step.token !== undefined)
      this.#record([...(this.#guarded?.splice(0) ?? []), step], 'committed');
    else if (pending === undefined || (isLoose && !pending.some(holdsWriter))) {
      this.#record([step], 'committed');
      this.#guarded?.push(step);
    } else pending.push(step);
  }

  #noteFailure(response: Response): void {
    if (response.kind !== 'error') return;
    if (hasLostLocks(response)) this.#guarded = undefined;
    const hasOnlyRead = this.#pending?.every(({ token }) => token === undefined) === true;
    // Without autocommit, the next statement then begins another transaction.
    const isOver =
      response.number === 1213 || (response.sqlState === '25000' && !this.#autocommit && hasOnlyRead);
    if (isOver) this.#forgetTransaction();
  }

  #forgetTransaction(): void {
    this.#pending = this.#autocommit ? undefined : [];
    this.#lockNumber = undefined;
  }

  async #end(): Promise<void> {
    const how = this.#random.between(0, 9);
    if (how < 5) return this.#commitBy('COMMIT');
    if (how === 5 && !this.#isSqlite) return this.#commitBy('DROP TABLE IF EXISTS absent');
    if (how === 6 && !this.#autocommit) {
      this.#autocommit = true;
      return this.#commitBy('SET autocommit = 1');
    }
    // Otherwise the pool rolls back.
  }

  async #commitBy(sql: string): Promise<void> {
    await this.#world.turn();
    if (this.#random.chance(1, 4)) await this.#call('a ping', driver => driver.ping());
    const steps = this.#pending ?? [];
    const isSkipped = sql === 'COMMIT' && !this.#driver.inTransaction;
    const response = isSkipped ? ({ kind: 'ok' } as const) : await this.#send(sql);
    if (response.kind === 'ok') this.#record(steps, 'committed');
    // A statement can fail after its implicit commit.
    else if (isUnknown(response) || sql.startsWith('DROP')) this.#record(steps, 'unknown');
    this.#forgetTransaction();
    // Only a reset is sure to release a table lock.
    if (response.kind !== 'ok' && sql === 'UNLOCK TABLES') await this.#reset();
  }

  async #giveBack(): Promise<void> {
    if (this.#random.chance(1, 5)) return this.#reset();
    if (this.#driver.inTransaction) await this.#send('ROLLBACK');
    if (!this.#autocommit) await this.#send('SET autocommit = 1');
    this.#autocommit = true;
    this.#forgetTransaction();
  }

  async #reset(): Promise<void> {
    await this.#call('a reset', driver => driver.reset());
    this.#forgetSettings();
  }

  #record(steps: readonly Step[], end: 'committed' | 'unknown'): void {
    this.#world.record({ client: this.#name, steps, end });
  }

  #send(sql: string): Promise<Response> {
    return this.#call(sql, driver => driver.query(sql));
  }

  /** The event that would best expose a mistake before this command. */
  #tellingEvent(next: string): 'outage' | 'cut' | 'deposit' | undefined {
    const isProxied = this.#name.startsWith('proxied');
    if (isProxied && next === 'SET autocommit = 1') return 'outage';
    if (isProxied && this.#last.endsWith('FOR UPDATE')) return 'cut';
    return next.startsWith('UPDATE') && /^(SET foreign|SELECT id)/.test(this.#last) ? 'deposit' : undefined;
  }

  /** Reports a closed connection once as a response, so that the caller can record an unknown outcome. */
  async #call(what: string, call: (driver: MysqlDriver) => Promise<Response>): Promise<Response> {
    if (this.#isClosed) throw new ConnectionClosed();
    await this.#world.turn(this.#tellingEvent(what));
    this.#last = what;
    const response = await call(this.#driver);
    this.#isClosed = response.kind === 'closed';
    this.#world.trace(`${this.#name}: ${what} -> ${JSON.stringify(response).slice(0, 200)}`);
    if (response.kind !== 'error') return response;
    this.#world.count(`error ${response.number}`);
    if (!expectedErrors.has(response.number) && !hasLostLocks(response))
      throw new Error(
        `${this.#name} got an unexpected error from ${what}: ${response.number} ${response.message}`,
      );
    return response;
  }
}
