/** The fast path takes a statement only if the translation would give the same result. */
import * as fc from 'fast-check';
import { beforeAll, expect, test } from 'vitest';
import { plainPlan } from '../../../../src/sql/dialect/fast/plain-statement.ts';
import { DialectSession } from '../../../support/dialect-session.ts';
import { differencesBetweenPaths, outcomeOf } from '../../../support/differential/paths.ts';
import { setup } from '../../../support/differential/statements.ts';

const session = new DialectSession();

beforeAll(async () => {
  for (const statement of setup) await session.run(statement);
  session.database.exec(`CREATE TABLE native (id INTEGER PRIMARY KEY, i, s TEXT, current_user);
    INSERT INTO native VALUES (1, '7', '9', 0), (2, 7, '10', 0), (3, 'ab', '100', 0)`);
});

async function isPlain(sql: string, ...parameters: (string | number)[]): Promise<boolean> {
  await session.plans(sql, parameters);
  return plainPlan(sql, session.context) !== null;
}

test.each([
  'SELECT * FROM t',
  'SELECT s, dt FROM t WHERE id=5',
  'SELECT DISTINCT c FROM t WHERE id BETWEEN 1 AND 100 ORDER BY c DESC LIMIT 1, 2',
  "SELECT i FROM t WHERE (s = 'it is' OR dt IS NULL) AND p NOT IN (1, '2')",
  'SELECT s FROM native WHERE id = 1',
  'UPDATE t SET k=k+1 WHERE id=5',
  "UPDATE t SET ci='083-11' WHERE id='5'",
  'DELETE FROM t WHERE id=5',
])('%s takes the fast path', async sql => {
  expect(await isPlain(sql)).toBe(true);
});

test('a latin1 connection takes the fast path, except with a literal beyond ASCII', async () => {
  const latin1 = new DialectSession();
  latin1.variables.set('character_set_connection', 'latin1');
  await latin1.run('CREATE TABLE b (id INT PRIMARY KEY, v BLOB)');
  expect(await latin1.plans('SELECT v FROM b WHERE id = 1')).toMatchObject([{ stable: true }]);
  await latin1.run("INSERT INTO b VALUES (1, 'a')");
  await expect(latin1.run("UPDATE b SET v = 'é' WHERE id = 1")).rejects.toThrow('latin1');
});

test.each([
  'SELECT ID FROM t',
  'SELECT current_user FROM native',
  'SELECT DISTINCT ci FROM t',
  'SELECT id FROM t ORDER BY e',
  'SELECT id FROM t WHERE e = 2',
  'SELECT id FROM t WHERE i = s',
  "SELECT id FROM t WHERE i = ''",
  "SELECT id FROM t WHERE s = 'x\\'y'",
  "SELECT id FROM t WHERE s = 'x' 'y'",
  'SELECT id FROM t WHERE i <=> 1',
  'SELECT id FROM t WHERE i = 1 FOR UPDATE',
  "SELECT id FROM native WHERE s = '2024-01-31 10:00:00.0'",
  'UPDATE t SET i = 1',
  'UPDATE t SET s = s + 1 WHERE id = 1',
  'UPDATE t SET i = i + 1, k = i WHERE id = 1',
  'DELETE FROM t WHERE s NOT BETWEEN 5 AND 50',
])('%s is translated', async sql => {
  expect(await isPlain(sql)).toBe(false);
});

test.each([
  ['id', 1, true],
  ['id', '1', true],
  ['id', '1x', false],
  ['s', '1', true],
  ['s', 1, false],
])('%s = ? with %j takes the fast path: %s', async (column, value, expected) => {
  expect(await isPlain(`SELECT k FROM t WHERE ${column} = ?`, value)).toBe(expected);
});

test('a native text column lies between numbers as a number', async () => {
  expect((await session.run('SELECT s FROM native WHERE s NOT BETWEEN 5 AND 50')).rows).toEqual([['100']]);
});

test('generated statements have one result on every path', async () => {
  for (let seed = 0; seed < 300; seed++) expect(await differencesBetweenPaths(session, seed)).toEqual([]);
});

test('any sequence of tokens that the fast path takes means the same when it is translated', async () => {
  const piece = fc.constantFrom(
    ..."i|s|AND|OR|NOT|NULL|(|)|,|=|-|.|1|e1|x|'7'|''|DESC|LIMIT 2|ORDER BY s|OR s > '2'|OR i IN (7, 'ab')".split(
      '|',
    ),
  );
  const head = fc.constantFrom(
    'SELECT id FROM t',
    'SELECT id FROM native',
    'DELETE FROM t',
    'UPDATE t SET k = 1',
  );
  const first = fc.constantFrom('i = 7', 'i <', "s >= '7'", 'id BETWEEN 1 AND 2');
  const parts = fc.tuple(head, first, fc.array(piece, { maxLength: 3 }), fc.constantFrom(' ', ''));
  const samples = await fc.sample(parts, { numRuns: 20_000, seed: 20_240_131 });
  await session.run('SELECT 1 FROM t, native');
  const plain = samples
    .map(([start, condition, pieces, between]) => `${start} WHERE ${[condition, ...pieces].join(between)}`)
    .filter(sql => plainPlan(sql, session.context) !== null);
  expect(new Set(plain).size).toBeGreaterThan(100);
  for (const sql of new Set(plain))
    expect(await outcomeOf(session, { sql, parameters: [] }), sql).toBe(
      await outcomeOf(session, { sql: `/* translated */ ${sql}`, parameters: [] }),
    );
});
