/** Interrupt checks change no result, and end every kind of runaway statement. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { LoopCatalog } from '../../../../src/tenant/isolation/checked-statements.ts';
import { beginStatement, superviseStatements } from '../../../../src/tenant/isolation/interrupt-check.ts';
import { WorkerSignals } from '../../../../src/tenant/isolation/worker-signals.ts';
import { withLoopChecks } from '../../../../src/tenant/isolation/loop-checks.ts';
import { SqlConnection } from '../../../../src/tenant/worker/sql-connection.ts';
import { guardStatement } from '../../../../src/tenant/statement-guard.ts';

const counting = (rows: number) =>
  `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < ${rows})`;
const endless = 'WITH c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c)';
const schemaWith = (rows: number) => `
  CREATE TABLE a (id INTEGER PRIMARY KEY, v); CREATE INDEX a_v ON a (v);
  CREATE TABLE "b ""x" (k PRIMARY KEY, w) WITHOUT ROWID; CREATE TABLE x (n UNIQUE);
  CREATE VIEW pairs (l, r) AS SELECT a.id, o.id FROM a, a o -- all of them
  ; CREATE VIEW "Few" AS SELECT * FROM pairs WHERE l + r < 5; CREATE VIEW forever AS ${endless} SELECT n FROM c;
  ${counting(rows)} INSERT INTO a SELECT n, n % 3 FROM c; INSERT INTO "b ""x" SELECT id, v FROM a;`;

test.each([
  'SELECT * FROM a, "b ""x" WHERE v = 1 OR w = 2 ORDER BY 1, 3',
  'SELECT v, count(*) FROM main.a NATURAL JOIN [b "x] b GROUP BY v HAVING v > 0',
  'SELECT a.id, b.k FROM a LEFT JOIN "b ""x" AS b ON b.k = a.id + 3 -- note',
  'SELECT a.id, o.id FROM a FULL JOIN a o ON o.id = a.id + 3 WHERE a.v IS NOT DISTINCT FROM o.v;',
  'SELECT * FROM ((a JOIN a o USING (v)) JOIN (SELECT 1 AS one UNION SELECT 2)) LIMIT 7',
  'SELECT sum(a.id) FILTER (WHERE a.v > 0) OVER w FROM a, a o WINDOW w AS (ORDER BY a.id, o.id)',
  'SELECT id FROM a INDEXED BY a_v WHERE v IN (SELECT w FROM "b ""x") EXCEPT SELECT 1 FROM a',
  "SELECT j.value, (SELECT max(o.id) FROM a o WHERE o.v = a.v) FROM a, json_each('[1,2]') j",
  "SELECT j FROM (SELECT json(iif(v = 1, 'bad', v)) AS j, v FROM a) s LEFT JOIN x WHERE s.v <> 1",
  'SELECT few.l, p.r FROM few JOIN pairs p ON p.l = few.r',
  'WITH a(id) AS (VALUES (9)) SELECT * FROM a, pairs',
  `${counting(4)}, d AS MATERIALIZED (SELECT n * 2 FROM c) SELECT * FROM c, d`,
  'INSERT INTO x SELECT a.v FROM a, a o WHERE true ON CONFLICT (n) DO UPDATE SET n = n WHERE n > 0',
  'UPDATE OR IGNORE a AS t SET v = w + 1, id = id FROM "b ""x" WHERE k = id RETURNING v',
  'UPDATE a SET v = (SELECT count(*) FROM a o WHERE o.id < a.id)',
  'DELETE FROM a WHERE EXISTS (SELECT 1 FROM pairs WHERE l = id AND r > l) ORDER BY id LIMIT 2',
  'CREATE TABLE y AS SELECT (SELECT max(id) FROM a), a.v FROM a, a o',
])('same outcome: %s', sql => {
  const outcome = (rewrite: (catalog: LoopCatalog) => string) => {
    const connection = new Database(':memory:').exec(schemaWith(6));
    const statement = connection.prepare(rewrite(new LoopCatalog(connection)));
    const result = statement.reader ? statement.raw(true).all() : statement.run().changes;
    const tables = ['a', 'x', 'sqlite_schema'].map(table =>
      connection.prepare(`SELECT * FROM ${table}`).all(),
    );
    return { text: statement.source, result, tables };
  };
  expect(outcome(catalog => withLoopChecks(sql, catalog, { scans: 2, searches: 0 }) ?? sql)).toEqual({
    ...outcome(() => sql),
    text: expect.stringContaining('__obs_check'),
  });
});

const directory = mkdtempSync(join(tmpdir(), 'obs-checks-'));
const path = join(directory, 'tenant.db');
const writer = SqlConnection.openWriter(path, 4096);
writer.exec(`${schemaWith(20_000)}
  CREATE TABLE t1 (n); CREATE TABLE t2 (n); CREATE TABLE t3 (n);
  CREATE TABLE customer (id INTEGER PRIMARY KEY); INSERT INTO customer VALUES (1);
  CREATE TABLE "Or""ders" (id INTEGER PRIMARY KEY, customer REFERENCES customer ON DELETE CASCADE);
  CREATE INDEX by_customer ON "Or""ders" (customer); INSERT INTO "Or""ders" SELECT id, 1 FROM a;
  CREATE TABLE line (n, orders REFERENCES "or""ders" ON DELETE CASCADE); CREATE INDEX by_n ON line (n, orders);
  INSERT INTO line SELECT id, id FROM a;
  CREATE TRIGGER loops AFTER INSERT ON t1 BEGIN INSERT INTO x SELECT max(n) FROM forever; END;
  CREATE TRIGGER fans_out AFTER INSERT ON t2 BEGIN UPDATE a SET v = v + 1; END;
  CREATE TRIGGER again AFTER UPDATE ON a WHEN NEW.v > 0 BEGIN UPDATE "b ""x" SET w = w + 1; END;
  CREATE TRIGGER logs AFTER INSERT ON t3 BEGIN INSERT INTO x SELECT NEW.n + count(*) FROM a WHERE v = 0; END`);
const run = (sql: string) => writer.statement(sql, guardStatement(sql, { internal: false })).run([], 100);

afterAll(() => {
  writer.close();
  rmSync(directory, { recursive: true });
});

/** In a transaction that is rolled back, with every statement asked to stop. */
function beginInterrupted(): void {
  const signals = new WorkerSignals();
  signals.allowLong(true);
  superviseStatements({ signals, onLong: id => signals.interrupt(id) });
  beginStatement(1, true);
  writer.checkTriggers();
  writer.beginWrite();
  onTestFinished(() => {
    superviseStatements(undefined);
    writer.exec('ROLLBACK');
    writer.forget();
  });
}

test.each([
  `INSERT INTO x ${endless} SELECT n FROM c`,
  `${endless} DELETE FROM x WHERE n = (SELECT max(n) FROM c) OR 0 IN c RETURNING n`,
  'INSERT INTO x SELECT 1 FROM a, a b, a c WHERE a.v + b.v + c.v < 0',
  'INSERT INTO x SELECT count(*) FROM a JOIN a b USING (v) JOIN a c USING (v)',
  `INSERT INTO x ${counting(9_000)} SELECT count(*) FROM c, c d, (SELECT DISTINCT n FROM c)`,
  'UPDATE "b ""x" SET w = (SELECT count(*) FROM a, a b WHERE a.v + b.v > w)',
  'CREATE TABLE y AS SELECT max(l + r + id) FROM pairs, a',
  'SELECT max(n) FROM forever',
  'SELECT count(*) FROM a LEFT JOIN a b ON a.v + b.v < 0 LEFT JOIN a c ON a.v + c.v < 0',
  `SELECT count(*) FROM ${'(SELECT id FROM a WHERE id BETWEEN 2 AND 11), '.repeat(11)} (SELECT 1)`,
  'DELETE FROM customer WHERE id = 1',
  'DELETE FROM "Or""ders" WHERE customer = 1',
  'INSERT INTO t1 VALUES (1)',
  'INSERT INTO t2 VALUES (1), (2), (3), (4), (5), (6), (7), (8), (9)',
])('is interrupted, and its transaction keeps what it had: %s', sql => {
  beginInterrupted();
  run('INSERT INTO x VALUES (-1)');
  expect(() => run(sql)).toThrow('interrupted');
  expect(writer.inTransaction).toBe(true);
  beginStatement(undefined, true);
  expect(run('SELECT n FROM x UNION ALL SELECT count(*) FROM t2')).toMatchObject({ rows: [[-1], [0]] });
});

test('a kept read of one table has checks only while its thread is shared', () => {
  const signals = new WorkerSignals();
  const onLong = vi.fn<(id: number) => void>(id => signals.interrupt(id));
  superviseStatements({ signals, onLong });
  // Each check finds that the statement has run long, and the database counts as large.
  let now = 0;
  const spies = [
    vi.spyOn(performance, 'now').mockImplementation(() => (now += 1_000)),
    vi.spyOn(LoopCatalog.prototype, 'scanMs', 'get').mockReturnValue(1_000),
  ];
  onTestFinished(() => {
    superviseStatements(undefined);
    for (const spy of spies) spy.mockRestore();
  });
  const scan = (isDedicated: boolean) => {
    signals.allowLong(isDedicated);
    beginStatement(1, false);
    return run('SELECT sum(id + v) AS total FROM a');
  };
  for (let round = 0; round < 3; round++) {
    expect(() => scan(false)).toThrow('interrupted');
    expect(scan(true)).toMatchObject({ columns: [{ name: 'total' }], rows: [[200_030_001]] });
  }
});

test('a trigger that cannot be rewritten runs as it is', () => {
  const other = SqlConnection.openWriter(join(directory, 'other.db'), 4096);
  other.exec(`CREATE TABLE t (begin); CREATE TABLE copy (n);
    CREATE TRIGGER odd AFTER INSERT ON t WHEN NEW.begin > 0 BEGIN INSERT INTO copy VALUES (1); END`);
  other.checkTriggers();
  other.exec('INSERT INTO t VALUES (1)');
  expect(other.connection.prepare('SELECT n FROM copy').pluck().all()).toEqual([1]);
  expect(() => other.exec('DELETE FROM sqlite_schema')).toThrow('may not be modified');
  other.close();
});

test('triggers with checks work, are never stored, and survive a change of the schema', () => {
  writer.checkTriggers();
  run('INSERT INTO t3 VALUES (1)');
  run('ALTER TABLE a RENAME COLUMN v TO u');
  writer.schemaMayHaveChanged();
  writer.checkTriggers();
  run('INSERT INTO t3 VALUES (2)');
  const other = new Database(path);
  other.exec('INSERT INTO t3 VALUES (3)');
  expect(other.prepare('SELECT n FROM x').pluck().all()).toEqual([6_667, 6_668, 6_669]);
  expect(other.prepare("SELECT name FROM sqlite_schema WHERE sql LIKE '%obs%'").all()).toEqual([]);
  other.close();
});

test('only the parent of a key without an index gets a check, which changes no result', () => {
  const other = SqlConnection.openWriter(join(directory, 'keys.db'), 4096);
  onTestFinished(() => other.close());
  other.exec(`CREATE TABLE indexed (id INTEGER PRIMARY KEY); CREATE TABLE scanned (id INTEGER PRIMARY KEY);
    CREATE TABLE by_id (id INTEGER PRIMARY KEY REFERENCES indexed);
    CREATE TABLE child (a UNIQUE REFERENCES indexed, b REFERENCES scanned ON DELETE CASCADE, c REFERENCES gone);
    CREATE TABLE gone (id INTEGER PRIMARY KEY); CREATE TABLE orphan (a REFERENCES missing);
    INSERT INTO scanned VALUES (1), (2); INSERT INTO child (b) VALUES (1), (1), (2)`);
  other.checkTriggers();
  const isChecked = (table: string) =>
    JSON.stringify(other.connection.prepare(`EXPLAIN DELETE FROM ${table}`).all()).includes('__obs_check');
  expect(['indexed', 'scanned'].map(isChecked)).toEqual([false, true]);
  expect(other.connection.prepare('DELETE FROM scanned WHERE id = 1').run().changes).toBe(1);
  expect(other.connection.prepare('SELECT b FROM child').pluck().all()).toEqual([2]);
  other.statement('DROP TABLE gone', 'schema').run([], 1);
  expect(other.connection.prepare("SELECT 1 FROM sqlite_schema WHERE type = 'trigger'").all()).toEqual([]);
});

test('views that double at each level are expanded only up to a limit, and other triggers keep their checks', () => {
  const other = SqlConnection.openWriter(join(directory, 'views.db'), 4096);
  onTestFinished(() => other.close());
  const views = Array.from(
    { length: 40 },
    (_, n) => `CREATE VIEW v${n + 1} AS SELECT a.n FROM v${n} a, v${n} b;`,
  );
  other.exec(`CREATE TABLE v0 (n); CREATE TABLE t (n); CREATE TABLE u (n); ${views.join('')}
    CREATE TRIGGER wide AFTER INSERT ON t BEGIN SELECT n FROM v40; END;
    CREATE TRIGGER plain AFTER INSERT ON u BEGIN SELECT n FROM v1; END`);
  const view = LoopCatalog.prototype.view;
  let lookups = 0;
  const counted = vi.spyOn(LoopCatalog.prototype, 'view').mockImplementation(function (
    this: LoopCatalog,
    name,
  ) {
    if (++lookups > 2_000) throw new Error('views are expanded without a limit');
    return view.call(this, name);
  });
  onTestFinished(() => counted.mockRestore());
  other.checkTriggers();
  const program = other.connection.prepare('EXPLAIN INSERT INTO u VALUES (1)').all();
  expect(JSON.stringify(program)).toContain('__obs_check');
});
