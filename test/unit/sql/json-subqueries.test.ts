/** The JSON of a subquery, in a tenant and in libSQL. */
import { createClient } from '@libsql/client';
import { expect, test } from 'vitest';
import { withNestedJson } from '../../../src/sql/native/json-subqueries.ts';
import { definitionClause } from '../../../src/base/stored-schema.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const schema = `DROP TABLE IF EXISTS t; CREATE TABLE t (id INTEGER PRIMARY KEY, name, j);
  INSERT INTO t VALUES (1, 'tea', '{"list":[1],"text":"[2]","n":9,"yes":true}'), (2, '[3]', '{"n":10}')`;

async function both(script: string, query: string) {
  const [tenant, reference] = [
    await connect({ multipleStatements: true }),
    createClient({ url: ':memory:' }),
  ];
  await tenant.query("SET ob_sql_dialect = 'sqlite'");
  await tenant.query(script);
  await reference.executeMultiple(script);
  const [[rows, fields], wanted] = [await tenant.query(query), await reference.execute(query)];
  reference.close();
  return [
    { rows, columns: fields.map(({ name }) => name) },
    { rows: wanted.rows.map(row => Array.from(row)), columns: wanted.columns },
  ];
}

const subqueries = [
  'SELECT json_group_array(name) FROM t',
  'select json_group_array(name) filter (where id > 1) AS "all" from t',
  "SELECT json_object('id', id) one FROM t ORDER BY id DESC",
  "SELECT json_object('id', id) FROM t WHERE 0",
  "SELECT coalesce(json_group_array(json_object('id', id)), '[]') FROM (SELECT * FROM t) AS agg",
  "SELECT t.j -> '$.yes' FROM t",
  "SELECT j -> 'list' ->> 0 FROM t",
  "SELECT j ->> 'list' FROM t",
  "SELECT name || j -> 'list' FROM t WHERE 0",
  ...['list', 'text', 'n', 'yes', 'none'].map(key => `SELECT json_extract(j, '$.${key}') v FROM t`),
  "SELECT json_extract(j, '$.n') AS v FROM t ORDER BY v DESC",
  "SELECT json_extract(j, '$.n') FROM t ORDER BY 1",
  "SELECT max(json_extract(j, '$.n')) FROM t",
  'SELECT CASE WHEN id = 1 THEN json(j) ELSE name END FROM t',
  'SELECT CASE id WHEN 1 THEN json(j) ELSE name END FROM t WHERE id = 2',
  'SELECT iif(id = 1, json_array(id), NULL) FROM t',
  "SELECT json_array(1) || '' FROM t",
  'SELECT json_array(1) IS NOT DISTINCT FROM name FROM t',
  'SELECT name FROM t WHERE id = 2',
  'SELECT (SELECT json_array((SELECT json_array(id) FROM t)))',
  'WITH c AS (SELECT id FROM t) SELECT json_group_array(id) FROM c',
  "SELECT json_array(1) WHERE 0 UNION ALL SELECT '[4]'",
  'VALUES (json_array(1))',
];

test.each([
  "json_object('a', @, 'b', 1)",
  'json_array(1, @)',
  "json_set('{}', '$.a', @)",
  'json_group_array(@)',
  "json_array(coalesce(@, '[]'))",
  'json_array(CASE WHEN 1 THEN(@)END)',
  "json_array(nullif(@, '[2]'), nullif(@, 9))",
  'json_array(json_quote(@))',
  "json_array(@ || '')",
  "json_object(coalesce(@, 'k') || '', 1)",
])('%s has the value and the name that libSQL gives it', async place => {
  const columns = subqueries.map(subquery => place.replaceAll('@', `(${subquery})`));
  const [got, wanted] = await both(schema, `SELECT ${columns.join(', ')}`);
  expect(got).toEqual(wanted);
});

test('writes, views and triggers nest it too', async () => {
  const document = "json_object('names', (SELECT json_group_array(name) FROM t))";
  const [got, wanted] = await both(
    `${schema}; CREATE TABLE doc (body); CREATE VIEW v AS SELECT ${document};
     CREATE TRIGGER g AFTER DELETE ON t BEGIN INSERT INTO doc SELECT ${document}; END;
     INSERT INTO doc VALUES (${document}); DELETE FROM t WHERE id = 2`,
    'SELECT * FROM v UNION ALL SELECT body FROM doc',
  );
  expect(got).toEqual(wanted);
  expect(got.rows[0]).toEqual(['{"names":["tea"]}']);
});

test('a rewritten text stays as it is', () => {
  for (const subquery of subqueries) {
    const rewritten = withNestedJson(`SELECT json_array((${subquery}))`);
    expect(withNestedJson(rewritten)).toBe(rewritten);
  }
});

test('a subquery that filters by its own result is refused, with the way round', async () => {
  const client = await connect();
  await client.query("SET ob_sql_dialect = 'sqlite'");
  const subquery = `(SELECT json_extract('[[1]]', '$[0]') AS v WHERE v > 0)`;
  await expect(client.query(`SELECT json_array(${subquery})`)).rejects.toThrow('write json((SELECT');
  expect(await rowsOf(client, `SELECT json_array(json(${subquery}))`)).toEqual([['[[1]]']]);
});

test('a view and a trigger that were stored as written nest their JSON from the next login on', async () => {
  const admin = await connect();
  const document = "json_object('a', (SELECT json_array(1)))";
  const trigger = (name: string, value: string) =>
    `CREATE TRIGGER ${name} INSTEAD OF INSERT ON stored BEGIN INSERT INTO kept VALUES (${value}); END`;
  await admin.query('CREATE TABLE kept (s TEXT)');
  const definitions = [
    `CREATE VIEW stored AS SELECT ${document} AS d`,
    trigger('a', document),
    trigger('b', "'b'"),
  ];
  await admin.query(`CREATE VIEW stored ${definitionClause(definitions)}`);
  const client = await connect();
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query('INSERT INTO stored VALUES (1)');
  const rows = await rowsOf(client, 'SELECT d FROM stored UNION ALL SELECT s FROM kept');
  expect(rows.flat()).toEqual(['{"a":[1]}', 'b', '{"a":[1]}']);
});
