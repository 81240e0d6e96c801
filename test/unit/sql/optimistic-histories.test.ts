/**
 * Concurrent optimistic, ordinary and whole transactions, with kills, refused commits and leader changes. The
 * committed ones then run one after another on a second server, in commit order, and must give the results
 * that their clients were shown. The seed chooses the statements and the faults; the timing is real.
 */
import type { Connection } from 'mysql2/promise';
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';
import { runOnce, type TenantSite } from '../../support/tenant-site.ts';

const [tested, oracle] = [useSqlClients(), useSqlClients()];
const clients = 8;
const transactionsPerClient = 25;
const tables = ['entry', 'account', 'audit', 'note', 'history'];
const schema = `DROP TABLE IF EXISTS ${tables.join()};
  CREATE TABLE account (id INT PRIMARY KEY, balance INT NOT NULL, code INT UNIQUE);
  CREATE TABLE entry (id INT PRIMARY KEY, account INT, FOREIGN KEY (account) REFERENCES account (id) ON DELETE CASCADE);
  CREATE TABLE audit (account INT, balance INT);
  CREATE TABLE history (name VARCHAR(20));
  CREATE TRIGGER audited AFTER UPDATE ON account FOR EACH ROW INSERT INTO audit VALUES (NEW.id, NEW.balance);
  INSERT INTO account (id, balance) VALUES ${Array.from({ length: 8 }, (_, id) => `(${id}, 5)`).join()}`;
/** In SQLite's own table a rollback leaves no gap, so its ids follow from the commit order. */
const noteTable = [
  "SET ob_sql_dialect = 'sqlite'",
  'CREATE TABLE note (id INTEGER PRIMARY KEY AUTOINCREMENT, account INTEGER)',
  "SET ob_sql_dialect = 'mysql'",
];
/** Duplicate key, missing parent, missing savepoint: the transaction goes on. */
const statementErrors = new Set([1062, 1452, 1305]);

interface Transaction {
  readonly name: string;
  readonly statements: readonly string[];
  /** Undefined where the isolation level does not guarantee that the result still holds at commit. */
  shown: unknown[];
  end: 'acknowledged' | 'refused' | 'unknown';
  errno?: number;
}

function statementOf(random: SimRandom): string {
  const below = (limit: number): number => Math.floor(random.fraction() * limit);
  const [id, n] = [below(10), below(6)];
  const choices = [
    `SELECT balance, code FROM account WHERE id = ${id}`,
    `SELECT balance, code FROM account WHERE id = ${id}`,
    `SELECT count(*) FROM entry WHERE account = ${id}`,
    `SELECT count(*), max(balance) FROM audit WHERE account = ${id}`,
    `UPDATE account SET balance = balance + ${n} WHERE id = ${id}`,
    `UPDATE account SET balance = balance * 2 % 11 WHERE id = ${id}`,
    `UPDATE account SET balance = balance - 4 WHERE id = ${id} AND balance >= 4`,
    `UPDATE account SET code = ${id + n} WHERE id = ${id}`,
    `INSERT INTO account VALUES (${id}, ${n}, NULL) ON DUPLICATE KEY UPDATE balance = ${n}`,
    `INSERT INTO entry VALUES (${below(60)}, ${id})`,
    `DELETE FROM entry WHERE account = ${id}`,
    `DELETE FROM account WHERE id = ${id} AND balance > 7`,
    'SAVEPOINT a',
    ['ROLLBACK TO a', 'ROLLBACK TO a', 'RELEASE SAVEPOINT a'][below(3)],
    [`INSERT INTO note (account) VALUES (${id})`, `SELECT code FROM account WHERE id = ${id} FOR UPDATE`][
      n % 2
    ],
  ];
  return choices[below(choices.length)];
}

const shownOf = (result: unknown): unknown =>
  Array.isArray(result) ? result : { changes: result.affectedRows, id: result.insertId };

const run = (client: Connection, sql: string): Promise<unknown> =>
  client.query(sql).then(
    ([result]) => shownOf(result),
    error => (statementErrors.has(error.errno) ? { error: error.message } : Promise.reject(error)),
  );

async function attempt(client: Connection, random: SimRandom, transaction: Transaction): Promise<void> {
  const { statements } = transaction;
  const level = ['READ-COMMITTED', 'REPEATABLE-READ', 'SERIALIZABLE'][Math.floor(random.fraction() * 3)];
  const [isOptimistic, isWhole, commits] = [0.9, 0.15, 0.95].map(share => random.fraction() < share);
  await client.query(`SET ob_optimistic_transactions = ${isOptimistic}, transaction_isolation = '${level}'`);
  const firstWrite = statements.findIndex(sql => /^(UPDATE|INSERT|DELETE)|FOR UPDATE/.test(sql));
  let shown: unknown[] = [];
  if (isWhole) {
    transaction.end = 'unknown';
    const [results] = await client.query(['BEGIN', ...statements, 'COMMIT'].join(';'));
    shown = results.slice(1, -1).map(shownOf);
  } else {
    await client.query('BEGIN');
    for (const sql of statements) shown.push(await run(client, sql));
    if (!commits) return;
    transaction.end = 'unknown';
    await client.query('COMMIT');
  }
  transaction.shown = shown.map((each, at) =>
    level === 'READ-COMMITTED' && at < firstWrite ? undefined : each,
  );
  transaction.end = 'acknowledged';
}

async function changeLeader({ engine, log, stream }: TenantSite): Promise<void> {
  engine.leadershipEnded();
  await engine.demote();
  await stream.committed(stream.state().maxLsn);
  await engine.promote();
  log.regain();
}

test.each([1, 2])('history %i equals serial execution in commit order', async seed => {
  const open = () => tested.connect({ multipleStatements: true });
  const [admin, serial] = [await open(), await oracle.connect({ multipleStatements: true })];
  for (const each of [admin, serial]) for (const sql of [schema, ...noteTable]) await each.query(sql);
  const site = tested.site();
  const connections = await Promise.all(Array.from({ length: clients }, open));
  const transactions: Transaction[] = [];
  const faults = new SimRandom(seed);
  let fault = Promise.resolve<unknown>(undefined);

  function injectFault(count: number): void {
    const { threadId } = connections[Math.floor(faults.fraction() * clients)];
    const refusals = [new ObError('OBS_LOG_LEASE_LOST', { stream: 1001 })];
    const kinds = [
      () => admin.query(`KILL QUERY ${threadId}`).catch(error => expect(error.errno).toBe(1094)),
      () => admin.query(`KILL ${threadId}`).catch(error => expect(error.errno).toBe(1094)),
      () => site.log.refuseAppends(() => refusals.pop()),
      () => changeLeader(site),
    ];
    fault = fault.then(kinds[count % kinds.length]);
  }

  async function work(index: number): Promise<void> {
    const random = new SimRandom(seed * 1_000 + index);
    for (let count = 0; count < transactionsPerClient; count++) {
      const name = `${index}.${count}`;
      const statements = Array.from({ length: 1 + random.fraction() ** 2 * 10 }, () => statementOf(random));
      // Its row id gives the commit order, and no client is shown that.
      statements.push(`INSERT INTO history VALUES ('${name}')`);
      const transaction: Transaction = { name, statements, shown: [], end: 'refused' };
      if (transactions.push(transaction) % 20 === 0) injectFault(transactions.length / 20);
      await attempt(connections[index], random, transaction).catch(({ errno, sqlState }) => {
        transaction.errno = errno;
        if (errno === 1213 || sqlState === '25000' || statementErrors.has(errno)) transaction.end = 'refused';
      });
      // After any other end, a COMMIT must find nothing to commit.
      const last = transaction.errno === 1213 ? 'COMMIT' : 'ROLLBACK';
      await connections[index].query(last).catch(async () => {
        await fault;
        connections[index].destroy();
        connections[index] = await open();
      });
      if (!site.engine.leads) await fault;
    }
  }

  await Promise.all(connections.map((_, index) => work(index)));
  await fault;
  site.log.regain();

  const order = (await runOnce(site, 'SELECT name FROM history ORDER BY rowid')).rows.flat();
  const named = (end: Transaction['end']) =>
    transactions.filter(each => each.end === end).map(({ name }) => name);
  expect(named('acknowledged').filter(name => !order.includes(name))).toEqual([]);
  expect(named('refused').filter(name => order.includes(name))).toEqual([]);
  expect(new Set(order).size).toBe(order.length);
  for (const name of order) {
    const { statements, shown } = transactions.find(each => each.name === name);
    await serial.query('BEGIN');
    for (const [at, sql] of statements.entries()) {
      const result = await run(serial, sql);
      expect(shown[at] ?? result, `${name}, statement ${at} of ${statements.join('; ')}`).toEqual(result);
    }
    await serial.query('COMMIT');
  }
  for (const table of tables)
    expect(await rowsOf(admin, `SELECT * FROM ${table}`)).toEqual(
      await rowsOf(serial, `SELECT * FROM ${table}`),
    );
  expect(order.length).toBeGreaterThan(transactions.length / 4);
  expect(transactions.some(({ errno }) => errno === 1213)).toBe(true);
  expect(site.fatal).toEqual([]);
});
