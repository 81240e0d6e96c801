/** NULL in the filters of a search in a `vec0` table. An ordinary table with the same rows is the oracle. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { guardStatement } from '../../../../src/tenant/statement-guard.ts';
import { bindable } from '../../../../src/tenant/worker/cells.ts';
import { SqlConnection } from '../../../../src/tenant/worker/sql-connection.ts';

const directory = mkdtempSync(join(tmpdir(), 'obs-null-filters-'));
const writer = SqlConnection.openWriter(join(directory, 'db'), 4096);
afterAll(() => {
  writer.close();
  rmSync(directory, { recursive: true });
});

const early = '2026-01-01 10:00:00';
const late = '2026-02-01 10:00:00';
const near = "e MATCH '[1, 1]' AND k = 9";
writer.exec(`
  CREATE TABLE plain (id INTEGER PRIMARY KEY, shelf, owner, written, n, score, seen);
  INSERT INTO plain VALUES (0, 0, '', '', 0, 0.0, 0), (1, 0, 'ann', '${early}', 1, 1.5, 1), (2, 7, 'bob', '${late}', 2, 2.5, 0);
  CREATE VIRTUAL TABLE passage USING vec0(id integer primary key, e float[2], shelf integer partition key,
    owner text partition key, +note text, written text, n integer, score float, seen boolean);
  INSERT INTO passage (id, e, shelf, owner, written, n, score, seen)
    SELECT id, json_array(id, 1), shelf, owner, written, n, score, seen FROM plain;
  CREATE VIRTUAL TABLE named USING vec0(name text primary key, e float[2]);
  INSERT INTO named VALUES ('a', '[1, 1]');
  CREATE TABLE wish (since, doc);
  CREATE TABLE found (id);
  CREATE VIEW nearest AS SELECT id, written AS day FROM passage WHERE ${near};
  CREATE TABLE asked (since)`);

/** The sorted values of the first column, or the code of the error. */
function run(sql: string, ...parameters: (string | number | null)[]): unknown {
  try {
    const result = writer
      .statement(sql, guardStatement(sql, { internal: false }))
      .run(bindable(parameters), 1_000);
    return result.kind === 'rows' ? result.rows.map(([id]) => String(id)).sort() : result.changes;
  } catch (error) {
    if (error instanceof ObError) return error.code;
    throw error;
  }
}

const refused = 'OBS_SQL_VECTOR_NULL_FILTER';
const search = (filter: string): string => `SELECT id FROM passage WHERE ${near} AND ${filter}`;
const wishFor = (since: string | null): void => {
  run('DELETE FROM wish');
  run("INSERT INTO wish VALUES (?, json_object('since', ?))", since, since);
};

const ordering = ['<', '<=', '>', '>='];
const filters = Object.entries({ written: early, n: 1, score: 1.5, seen: 1, shelf: 7, owner: 'ann' }).flatMap(
  ([column, value]) =>
    ['=', '==', '!=', '<>', ...(column === 'seen' ? [] : ordering)].flatMap(operator => [
      { filter: `${column} ${operator} ?`, value },
      { filter: `? ${operator} passage."${column}"`, value },
    ]),
);

test.each(filters)('$filter', ({ filter, value }) => {
  const oracle = run(`SELECT id FROM plain AS passage WHERE ${filter}`, value);
  const withNull = /shelf|owner/.test(filter) ? [] : refused;
  // A text is cached, and prepared in another form, on its second use.
  for (let use = 0; use < 3; use++) {
    expect(run(search(filter), value)).toEqual(oracle);
    expect(run(search(filter), null)).toEqual(withNull);
  }
  expect(run(search(filter.replace('?', 'NULL')))).toEqual(withNull);
});

test.each([
  search('written >= (SELECT since FROM wish)'),
  search("written >= (SELECT '2026' FROM wish WHERE since NOT NULL)"),
  search("written >= (SELECT since FROM wish) || '' ORDER BY distance"),
  search("written>=CASE WHEN (SELECT since FROM wish) IS NULL THEN NULL ELSE '2026' END"),
  search("written >= CASE WHEN (SELECT since FROM wish) IS NULL THEN NULL ELSE coalesce(NULL, '2026') END"),
  search(`n >= ((SELECT since FROM wish) IN ('${early}', '${late}'))`),
  search("written BETWEEN (SELECT since FROM wish) AND '2027'"),
  search("written BETWEEN '2026' AND (SELECT '2027' || since FROM wish)"),
  search('(CAST((SELECT since FROM wish) AS TEXT) <= written) -- a comment'),
  `SELECT id FROM wish CROSS JOIN passage ON written >= date(since) WHERE ${near}`,
  `SELECT id FROM wish CROSS JOIN passage WHERE doc ->> 'since' <= written AND ${near}`,
  `SELECT id FROM wish LEFT JOIN passage ON ${near} AND written >= since LEFT JOIN found USING (id)`,
  `SELECT p.id FROM passage p JOIN plain ON plain.id = p.id WHERE ${near} AND p.written >= (SELECT since FROM wish)`,
  `WITH hit AS (SELECT id, written AS day FROM passage WHERE ${near}) SELECT id FROM hit WHERE day >= (SELECT since FROM wish)`,
  'SELECT id FROM nearest WHERE day >= (SELECT since FROM wish)',
  `SELECT id FROM plain WHERE id IN (${search('written >= (SELECT since FROM wish)')})`,
])('a computed value: %s', sql => {
  wishFor(early);
  expect(run(sql)).toEqual(['1', '2']);
  wishFor(null);
  expect(run(sql)).toBe(refused);
});

test('NULL in a list matches no row', () => {
  wishFor(null);
  for (const [column, value] of Object.entries({ written: early, n: 1, id: 1, owner: 'ann' })) {
    expect(run(search(`${column} IN (?, ?)`), null, value), column).toEqual(['1']);
    expect(run(search(`${column} IN (NULL, NULL)`)), column).toEqual([]);
    expect(run(search(`${column} IN (SELECT since FROM wish UNION SELECT ?)`), value), column).toEqual(['1']);
  }
  expect(run(search('n IN (?)'), null)).toBe(refused);
  expect(run(search('(n = ? OR n = ?)'), 1, null)).toBe(refused);
  expect(run(`SELECT name FROM named WHERE ${near} AND name IN (?, ?)`, null, 'a')).toEqual(['a']);
});

test('every filter of a statement is guarded, also in a write and in a cursor', () => {
  const sql = search('written >= ? AND n < ? AND distance > ?');
  expect(run(sql, early, 9, 0.5)).toEqual(['2']);
  for (const at of [0, 1, 2]) expect(run(sql, ...[early, 9, 0.5].with(at, null as never))).toBe(refused);
  expect(run(`INSERT INTO found ${sql}`, null, 9, 0.5)).toBe(refused);
  expect(() => writer.openCursor(sql, [null, 9, 0.5], 10).next(1_000)).toThrow(/has the value NULL/);
  writer.closeCursor();
});

test('other comparisons may have NULL', () => {
  expect(run(search('(? IS NULL OR written >= ?) AND n > ?'), null, null, 0)).toEqual(['1', '2']);
  expect(
    run(`SELECT id FROM plain WHERE written >= ? UNION ALL ${search('written >= ?')}`, null, late),
  ).toEqual(['2']);
  expect(run(search('n IN (SELECT n FROM plain WHERE written = ? OR n = ?)'), null, 2)).toEqual(['2']);
  expect(run('SELECT id FROM passage WHERE written >= ?', null)).toEqual([]);
});

const unsupported = 'OBS_SQL_LIBSQL_VECTOR';

function change(sql: string): void {
  writer.exec(sql);
  writer.schemaMayHaveChanged();
}

/** The results of a query in a view, and in a trigger. */
function storedResults(query: string): unknown[] {
  change(`
    CREATE VIEW stored AS ${query};
    CREATE TRIGGER searching AFTER INSERT ON asked BEGIN INSERT INTO found ${query}; END;
    DELETE FROM found`);
  const inserted = run('INSERT INTO asked VALUES (NULL)');
  const results = [run('SELECT * FROM stored'), inserted === 1 ? run('SELECT * FROM found') : inserted];
  change('DROP VIEW stored; DROP TRIGGER searching');
  return results;
}

const since = '(SELECT since FROM wish)';

test.each([
  ...['written >=', 'written =', 'written !=', 'n =', 'n >=', 'score <', 'seen =', 'distance >'].map(
    comparison => search(`${comparison} ${since}`),
  ),
  search(`n IN ${since}`),
  search(`id IN ${since}`),
  search(`n IN (1, ${since})`),
  search('n IN (SELECT since FROM wish UNION ALL SELECT 1 UNION SELECT 2 ORDER BY 1 LIMIT 9)'),
  search('id IN (SELECT plain.id FROM wish LEFT JOIN plain ON plain.owner = since)'),
  search(`n = (${since} IN (1, 2))`),
  search(`n = CASE WHEN ${since} IS NULL THEN NULL ELSE coalesce(${since}, 1) END`),
  `SELECT id FROM wish CROSS JOIN passage ON n = since WHERE ${near}`,
  `SELECT id FROM wish LEFT JOIN (SELECT 1 AS one FROM asked) ON 0 CROSS JOIN passage ON n = one WHERE ${near}`,
])('a value in a view or a trigger is refused if it may be NULL: %s', query => {
  wishFor(null);
  expect(storedResults(query)).toEqual([unsupported, unsupported]);
});

test.each([
  `written > '${early}' AND n > -1 AND score > 0.5`,
  `written > coalesce(${since}, '') AND n < ifnull(${since}, 2)`,
  `${since} IS NOT NULL AND n = coalesce(${since}, 0)`,
  'n IN (1, 2)',
  'n IN (SELECT coalesce(since, 1) FROM wish)',
  'id IN (SELECT id FROM plain WHERE n > 0)',
  `owner = ${since}`,
])('a view or a trigger may have the filter %s', filter => {
  wishFor(null);
  const oracle = run(`SELECT id FROM plain WHERE ${filter}`);
  expect(storedResults(search(filter))).toEqual([oracle, oracle]);
});

test('a value that cannot be wrapped is refused', () => {
  expect(run(search('(written, n) >= (?, ?)'), null, 1)).toBe(unsupported);
  expect(run(search('(written, n) = (?, ?)'), '', null)).toBe(unsupported);
  expect(run(search('n IN asked'))).toBe(unsupported);
  const joined = `SELECT id FROM (SELECT since AS n FROM wish) CROSS JOIN passage USING (n) WHERE ${near}`;
  expect(run(joined)).toBe(unsupported);
});

test('a trigger is checked whichever setting makes it fire', () => {
  change(`
    CREATE TABLE parent (id INTEGER PRIMARY KEY);
    CREATE TABLE child (id INTEGER PRIMARY KEY REFERENCES parent ON DELETE CASCADE, n);
    CREATE TRIGGER deleting AFTER DELETE ON child BEGIN INSERT INTO found ${search('n = old.n')}; END`);
  writer.useForeignKeys(false);
  for (let use = 0; use < 3; use++) expect(run('DELETE FROM parent')).toBe(0);
  expect(run('REPLACE INTO child VALUES (1, NULL)')).toBe(unsupported);
  expect(writer.connection.pragma('recursive_triggers', { simple: true })).toBe(0);
  writer.useForeignKeys(true);
  expect(run('DELETE FROM parent')).toBe(unsupported);
});
