/**
 * A transaction that arrives whole. The oracle is the same text with a comment before BEGIN, which runs
 * statement by statement.
 */
import type { Connection } from 'mysql2/promise';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { TenantSession } from '../../../src/tenant/main/engine-session.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();
const offers = vi.spyOn(TenantSession.prototype, 'executeWhole');
const ranWhole = (): number =>
  offers.mock.settledResults.filter(({ type, value }) => type === 'fulfilled' && value !== undefined).length;
const open = (): Promise<Connection> => connect({ multipleStatements: true });
let other: Connection;

async function reset(): Promise<void> {
  await other.query(`DROP TABLE IF EXISTS child, t, audit;
    CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE, s VARCHAR(4));
    CREATE TABLE child (t INT, FOREIGN KEY (t) REFERENCES t (id));
    CREATE TABLE audit (n INT);
    CREATE TRIGGER noted AFTER UPDATE ON t FOR EACH ROW INSERT INTO audit VALUES (NEW.n);
    INSERT INTO t (n) VALUES (1), (2); INSERT INTO child VALUES (1); INSERT INTO audit VALUES (0)`);
  offers.mockClear();
}

beforeEach(async () => {
  other = await open();
  await reset();
});
afterEach(() => site().log.regain());

/** Everything that a client can learn of a script and of its session afterwards. */
async function observe(settings: string, script: string) {
  await reset();
  const client = await open();
  await client.query(settings);
  const outcome = await client.query(script).then(
    ([results, fields]) => ({ results, columns: fields?.flat().map(each => each?.inspect()) }),
    ({ errno, message }) => ({ errno, message }),
  );
  const wholes = ranWhole();
  const [warnings] = await client.query('SHOW WARNINGS');
  await client.query("SET ob_sql_dialect = 'mysql'");
  const [counts] = await client.query('SELECT LAST_INSERT_ID(), ROW_COUNT(), FOUND_ROWS(); DO 1');
  // A transaction that an error has rolled back refuses these reads.
  const inside = await client.query('SELECT * FROM t; SELECT * FROM child; SELECT * FROM audit').then(
    ([rows]) => rows,
    ({ errno }) => errno,
  );
  const [after] = await client.query('ROLLBACK; SELECT * FROM t');
  const state = [counts, inside, after];
  return { wholes, seen: { outcome, warnings, state } };
}

const insert = 'INSERT INTO t (n) VALUES (3), (4)';
const sqlite = "SET ob_sql_dialect = 'sqlite'";

test.each([
  [1, 'DO 1', `BEGIN; ${insert}; UPDATE t SET n = n + 10; DELETE FROM t WHERE id = 99; COMMIT`],
  [1, 'DO 1', `START TRANSACTION; ${insert}; SELECT *, n / 0 FROM t FOR UPDATE; COMMIT; SELECT FOUND_ROWS()`],
  [1, 'DO 1', "BEGIN; INSERT IGNORE INTO t (n, s) VALUES (1, 'a'), (5, 'too long'); COMMIT"],
  [1, 'DO 1', 'BEGIN; INSERT INTO t (n) VALUES (2) ON DUPLICATE KEY UPDATE n = 7; COMMIT'],
  [2, 'DO 1', `SET @n = 8; BEGIN; ${insert}; COMMIT; BEGIN; UPDATE t SET n = @n WHERE id = 3; COMMIT;`],
  [1, 'DO 1', `BEGIN; ${insert}; COMMIT; ${insert}`],
  [1, 'SET autocommit = 0', `BEGIN; ${insert}; COMMIT`],
  [1, 'SET foreign_key_checks = 0', 'BEGIN; INSERT INTO child VALUES (9); COMMIT'],
  [1, 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED', `BEGIN; ${insert}; COMMIT`],
  [1, sqlite, 'BEGIN IMMEDIATE; INSERT INTO t (n) VALUES (3) RETURNING id, 1.0; DELETE FROM audit; END'],
  [0, 'DO 1', `BEGIN; ${insert}; INSERT INTO t (n) VALUES (1); DELETE FROM audit; COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; INSERT INTO child VALUES (9); COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; SELECT nothing FROM t; COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; INSERT INTO child VALUES (LAST_INSERT_ID()); COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; INSERT INTO audit VALUES (ROW_COUNT()); COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; INSERT INTO audit VALUES (@@identity); COMMIT`],
  [0, 'DO 1', 'BEGIN; SELECT * FROM t; INSERT INTO audit VALUES (FOUND_ROWS()); COMMIT'],
  [0, 'DO 1', `BEGIN; SAVEPOINT a; ${insert}; ROLLBACK TO a; COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; ROLLBACK; DELETE FROM audit; COMMIT`],
  [0, 'DO 1', `BEGIN; ${insert}; COMMIT AND CHAIN`],
  [0, 'DO 1', `BEGIN; ${insert}; SELECT REPEAT('x', 300000); COMMIT`],
  [0, 'DO 1', `START TRANSACTION READ ONLY; ${insert}; COMMIT`],
  [0, 'SET TRANSACTION READ ONLY', `BEGIN; ${insert}; COMMIT`],
  [0, 'BEGIN; DELETE FROM audit', `BEGIN; ${insert}; COMMIT`],
  [0, sqlite, `BEGIN; ${insert}; INSERT OR ROLLBACK INTO t (n) VALUES (1); COMMIT`],
  [0, sqlite, `BEGIN; ${insert}; INSERT INTO audit VALUES (changes()); COMMIT`],
  [0, `${sqlite}; PRAGMA defer_foreign_keys = 1`, 'BEGIN; INSERT INTO child VALUES (9); COMMIT'],
])('%i run whole after %s, with the usual results: %s', async (wholes, settings, script) => {
  const { seen } = await observe(settings, script.replaceAll(/BEGIN|START/g, '/* apart */ $&'));
  expect(offers).not.toHaveBeenCalled();
  // A table that is not loaded yet makes a transaction run statement by statement.
  const loading =
    'UPDATE t SET n = n WHERE 0; INSERT INTO child SELECT n FROM audit WHERE 0; DELETE FROM audit WHERE 0';
  expect(await observe(`${loading}; ${settings}`, script)).toEqual({ wholes, seen });
});

test('a user without the privilege gets its error at the statement', async () => {
  await other.query("CREATE USER reader IDENTIFIED BY 'secret'; GRANT SELECT ON *.* TO reader");
  const client = await connect({ multipleStatements: true, user: 'reader@acme', password: 'secret' });
  await expect(client.query(`BEGIN; ${insert}; COMMIT`)).rejects.toMatchObject({ errno: 1227 });
  expect(await rowsOf(other, 'SELECT count(*) FROM t')).toEqual([[2]]);
});

test('of transactions that waited together, one that fails affects no other', async () => {
  const clients = await Promise.all([5, 1, 6].map(async n => ({ n, client: await open() })));
  await other.query('BEGIN');
  const outcomes = Promise.allSettled(
    clients.map(async ({ n, client }) => {
      try {
        await client.query(`BEGIN; INSERT INTO audit VALUES (${n}); INSERT INTO t (n) VALUES (${n}); COMMIT`);
      } finally {
        await client.query('ROLLBACK');
      }
    }),
  );
  await expect.poll(() => offers.mock.calls.length).toBe(3);
  await other.query('ROLLBACK');
  expect(await outcomes).toMatchObject([
    { status: 'fulfilled' },
    { reason: { errno: 1062 } },
    { status: 'fulfilled' },
  ]);
  expect(await rowsOf(other, 'SELECT n FROM audit ORDER BY n')).toEqual([[0], [5], [6]]);
});

test('one that waited for a schema change is translated again', async () => {
  const client = await open();
  await other.query(`${sqlite}; BEGIN`);
  const waiting = client.query("BEGIN; INSERT INTO audit VALUES ('7.6'); COMMIT");
  await expect.poll(() => offers.mock.calls.length).toBe(1);
  await other.query('DROP TRIGGER noted; DROP TABLE audit; CREATE TABLE audit (n TEXT); COMMIT');
  await waiting;
  expect(await rowsOf(other, 'SELECT n FROM audit')).toEqual([['7.6']]);
});

test.each([
  ['RENAME TABLE', 'RENAME TABLE spare TO fresh'],
  ['CREATE TABLE', 'CREATE TABLE fresh (id INT AUTO_INCREMENT PRIMARY KEY, n INT)'],
  ['CREATE TABLE with an index', 'CREATE TABLE fresh (id INT AUTO_INCREMENT PRIMARY KEY, n INT, KEY (n))'],
])('one that is queued behind %s is translated again', async (_, change) => {
  const [client, changing] = [await open(), await open()];
  const adding = 'INSERT INTO fresh VALUES (0, 1)';
  await other.query(`DROP TABLE IF EXISTS fresh, spare;
    CREATE TABLE spare (id INT AUTO_INCREMENT PRIMARY KEY, n INT); BEGIN`);
  const changed = changing.query(change);
  await expect.poll(() => site().engine.writers.length).toBe(1);
  await expect(client.prepare(adding)).rejects.toMatchObject({ errno: 1146 });
  const waiting = client.query(`BEGIN; ${adding}; COMMIT`);
  await expect.poll(() => site().engine.writers.length).toBe(2);
  await Promise.all([other.query('ROLLBACK'), changed, waiting]);
  expect(await rowsOf(other, 'SELECT * FROM fresh')).toEqual([[1, 1]]);
});

test('one that is translated between a schema change and its COMMIT is translated again', async () => {
  const client = await open();
  const adding = "INSERT INTO audit VALUES ('7.6')";
  await other.query(`${sqlite}; BEGIN; DROP TRIGGER noted; DROP TABLE audit; CREATE TABLE audit (n TEXT)`);
  await client.prepare(adding);
  const waiting = client.query(`BEGIN; ${adding}; COMMIT`);
  await expect.poll(() => offers.mock.calls.length).toBe(1);
  await Promise.all([other.query('COMMIT'), waiting]);
  expect(ranWhole()).toBe(0);
  expect(await rowsOf(other, 'SELECT n FROM audit')).toEqual([['7.6']]);
});

test('the columns of empty results count towards the size limit', async () => {
  const columns = Array.from({ length: 500 }, (_, index) => `column_${index} INT`);
  await other.query(`CREATE TABLE wide (${columns.join()}); SELECT * FROM wide; DELETE FROM audit`);
  await other.query(`BEGIN; DELETE FROM audit; SELECT * FROM wide; COMMIT`);
  expect(ranWhole()).toBe(1);
  await other.query(`BEGIN; DELETE FROM audit; ${'SELECT * FROM wide;'.repeat(40)} COMMIT`);
  expect(ranWhole()).toBe(1);
});

test('a lock wait ends at the same statement as ever', async () => {
  const client = await open();
  await client.query('SET innodb_lock_wait_timeout = 1, transaction_isolation = "READ-COMMITTED"');
  await other.query('BEGIN');
  await expect(client.query(`BEGIN; ${insert}; COMMIT`)).rejects.toMatchObject({ errno: 1205 });
  expect((await client.query('DO 1'))[0]).toMatchObject({ serverStatus: 3 });
});

test('a commit that the log refuses runs again, and one whose outcome is unknown does not', async () => {
  const { log, engine } = site();
  const refusals = [new ObError('OBS_LOG_LEASE_LOST', { stream: 1001 })];
  log.refuseAppends(() => refusals.pop());
  await other.query('BEGIN; INSERT INTO audit VALUES (1); COMMIT');
  expect(await rowsOf(other, 'SELECT n FROM audit')).toEqual([[0], [1]]);
  log.hold();
  const before = log.appended.length;
  const lost = other.query('BEGIN; INSERT INTO audit VALUES (2); COMMIT').catch(error => error);
  await expect.poll(() => engine.pipeline.quiet).toBe(false);
  log.lose();
  expect(await lost).toMatchObject({ errno: 4012 });
  expect(log.appended.slice(before).filter(({ kind }) => kind === 'redo')).toHaveLength(1);
});
