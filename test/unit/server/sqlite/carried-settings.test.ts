/** A tenant's settings: read back, exported and adopted. */
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { schemaOf, withDatabase } from '../../../../src/server/sqlite/closed-database.ts';
import { finishExport, prepareCopy } from '../../../../src/server/sqlite/sqlite-files.ts';
import { firstRow, withInternalSession, writeInternally } from '../../../../src/sql/internal-session.ts';
import { runScript } from '../../../../src/sql/scripts/run-script.ts';
import { storeSizeLimit } from '../../../../src/sql/size-limit.ts';
import { defineFamily } from '../../../../src/tenant/column-families.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { startWholeFrontEnd } from '../../../support/whole-front-end.ts';

const directory = temporaryDirectory();
let files = 0;
afterAll(endAll);

function fileWith(sql: string): string {
  const path = join(directory, `${++files}.db`);
  withDatabase(path, database => database.exec(sql));
  return path;
}

const hiddenRows = (path: string) =>
  withDatabase(path, database =>
    Object.fromEntries(
      schemaOf(database)
        .filter(({ name }) => name.startsWith('__obs_'))
        .map(({ name }) => [name.slice(6), database.prepare(`SELECT * FROM ${name}`).raw().all().flat()]),
    ),
  );

test('every stored setting reads back, and survives an export and an adoption', async () => {
  const server = await startWholeFrontEnd();
  onTestFinished(() => server.stop());
  const { engine } = server.site;
  const rows = async (sql: string) =>
    (await runScript(server.frontEnd, server.tenant, { sql, migration: null })).results.flatMap(
      each => each.rows,
    );
  await rows('ALTER DATABASE COLLATE utf8mb4_general_ci; CREATE TABLE `t$f` (a INT)');
  for (const [name, value] of [
    ['transaction_isolation', 'REPEATABLE-READ'],
    ['ob_optimistic_transactions', 1],
    ['ob_refuse_differences', 1],
    ['ob_refuse_differences', 0],
    ['foreign_key_checks', 0],
    ['ob_whole_doubles', 'integer'],
    ['ob_local_time_zone', 'Europe/Rome'],
    ['ob_sql_dialect', 'sqlite'],
    ['ob_sql_dialect', 'mysql'],
  ]) {
    const read = `SELECT @@global.${name}`;
    expect(await rows(`SET GLOBAL ${name} = '${value}'; ${read}`)).toEqual([[value]]);
    expect(await rows(read)).toEqual([[value]]);
  }
  await storeSizeLimit(engine, 1_048_576);
  await writeInternally(engine, session =>
    defineFamily(session, { table: 't', family: 'f', maxVersions: 3, ttlSeconds: 0 }),
  );

  const path = fileWith('');
  await withInternalSession(engine, {}, async session => {
    const [tables] = await firstRow(
      session,
      "SELECT json_group_object(name, sql) FROM sqlite_schema WHERE type = 'table' AND name GLOB '__obs_*'",
    );
    for (const [name, sql] of Object.entries(JSON.parse(String(tables)))) {
      const row = await firstRow(session, `SELECT * FROM ${name}`);
      withDatabase(path, database => {
        database.exec(sql);
        if (row.length > 0)
          database.prepare(`INSERT INTO ${name} VALUES (${row.map(() => '?').join()})`).run(row);
      });
    }
  });
  finishExport(path);
  expect(prepareCopy(path, path)).toEqual([expect.stringContaining('size limit (1')]);
  expect(hiddenRows(path)).toEqual({
    accept_differences: [],
    collation: ['utf8mb4_general_ci'],
    dialect: ['mysql'],
    family: ['t', 'f', 3, 0],
    foreign_keys_off: [],
    isolation: ['REPEATABLE-READ'],
    local_zone: ['Europe/Rome'],
    optimistic: [],
    size_limit: [1_048_576],
    whole_doubles: ['integer'],
  });
});

test('a tenant that never chose a dialect keeps that of MySQL, unless the operator gives another', () => {
  const path = fileWith(
    "CREATE TABLE __obs_user (name); CREATE TABLE __obs_whole_doubles AS SELECT 'auto' AS rule",
  );
  finishExport(path);
  expect([prepareCopy(path, path), hiddenRows(path)]).toEqual([[], { dialect: ['mysql'] }]);
  expect(prepareCopy(path, path, 'sqlite')).toEqual([expect.stringContaining('gets the dialect sqlite')]);
  finishExport(path);
  expect(hiddenRows(path)).toEqual({});
});

test.each([
  ['CREATE TABLE __obs_dialect (other)', '__obs_dialect is left out'],
  ["CREATE TABLE __obs_size_limit AS SELECT 'much' AS bytes", '__obs_size_limit is left out'],
  ["CREATE TABLE __obs_local_zone AS SELECT 'Mars/Base' AS name", '__obs_local_zone is left out'],
  ['CREATE TABLE t (a INT /*mysql {"type":"int"}*/)', 'defined in the MySQL dialect'],
])('adopting %s warns', (sql, warning) => {
  const path = fileWith(sql);
  expect(prepareCopy(path, path)).toEqual([expect.stringContaining(warning)]);
  expect(hiddenRows(path)).toEqual({ dialect: ['sqlite'] });
});

test.each([
  ["('10115'), ('1.0'), ('tea')", {}],
  ["('10115.0'), ('7.0'), ('3')", { whole_doubles: ['real'] }],
])(
  'a file with the texts %s gets the rule that finds most of them, and an export keeps it',
  (rows, setting) => {
    const path = fileWith(`CREATE TABLE t (zip VARCHAR(9)); INSERT INTO t VALUES ${rows}`);
    expect(prepareCopy(path, path)).toHaveLength(Object.keys(setting).length);
    finishExport(path);
    expect(hiddenRows(path)).toEqual(setting);
  },
);
