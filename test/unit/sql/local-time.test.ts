/** The modifiers 'localtime' and 'utc' in a tenant. The oracle is SQLite in a process with that zone. */
import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { firstRow, writeInternally } from '../../../src/sql/internal-session.ts';
import { readLocalZone } from '../../../src/sql/native/local-zone.ts';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

async function start() {
  const server = await startWholeFrontEnd();
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await server.stop();
  });
  const rows = async (sql: string, migration: string | null = null) =>
    (await runScript(server.frontEnd, server.tenant, { sql, migration, dialect: 'sqlite' })).results.flatMap(
      each => each.rows,
    );
  const zone = async () => (await readLocalZone(server.site.engine)).zone;
  return { server, rows, zone };
}

const times = [
  "'2026-01-01 12:00'",
  "'2026-07-01 23:59:59.999'",
  "'2026-03-29 02:30'",
  "'2026-10-25 02:30'",
  "'2026-03-08 02:30'",
  "'2026-11-01 01:30'",
  "'2026-07-01T12:00:00Z'",
  "'2026-07-01 12:00+05:00'",
  "'1950-07-01'",
  "'2100-07-01'",
  "'12:00'",
  '2461000.25',
  "1782900000, 'unixepoch'",
  "'no time'",
  'NULL',
];
const modifiers = [
  "'localtime'",
  "'UTC'",
  "'localtime', 'localtime'",
  "'localtime', 'start of day', 'utc'",
  "'utc', '+6 months', 'localtime', 'subsec'",
  "'+1 day'",
];

test.each(['Europe/Rome', 'America/New_York', 'Asia/Kathmandu'])(
  'a tenant in %s computes as SQLite does there',
  async zone => {
    const { rows } = await start();
    const calls = times.flatMap(time =>
      modifiers.flatMap(modifier =>
        ['datetime(', 'unixepoch(', "strftime('%j %H:%M', "].map(
          call => `quote(${call}${time}, ${modifier}))`,
        ),
      ),
    );
    const query = `SELECT ${calls.join(', ')}`;
    const script = `console.log(JSON.stringify(require('better-sqlite3')(':memory:').prepare(process.argv[1]).raw().get()))`;
    const wanted = JSON.parse(
      String(execFileSync(process.execPath, ['-e', script, query], { env: { TZ: zone } })),
    );
    const [got] = await rows(`SET GLOBAL ob_local_time_zone = '${zone}'; ${query}`);
    const named = (values: unknown[]) => values.map((value, at) => `${calls[at]} = ${String(value)}`);
    expect(named(got)).toEqual(named(wanted));
  },
);

test("defaults, triggers, indexes and 'now' work with the tenant's zone, which can be changed", async () => {
  const { rows } = await start();
  await rows(`SET GLOBAL ob_local_time_zone = 'Asia/Tokyo';
    CREATE TABLE t (n, at DEFAULT (datetime('2026-01-01 12:00', 'localtime')), day AS (date(at)) STORED, seen);
    CREATE INDEX by_time ON t (time(at));
    CREATE TRIGGER g AFTER INSERT ON t BEGIN UPDATE t SET seen = time(new.at, 'utc') WHERE n = new.n; END;
    INSERT INTO t (n) VALUES (1); SET GLOBAL ob_local_time_zone = '-03:00'; INSERT INTO t (n) VALUES (2)`);
  expect(await rows("SELECT * FROM t WHERE time(at) > '' ORDER BY n; PRAGMA integrity_check")).toEqual([
    [1, '2026-01-01 21:00:00', '2026-01-01', '12:00:00'],
    [2, '2026-01-01 09:00:00', '2026-01-01', '12:00:00'],
    ['ok'],
  ]);
  const offsets = `SELECT unixepoch('now', 'localtime') - unixepoch(), unixepoch('now', 'utc') - unixepoch('now'),
    typeof(unixepoch('subsec'))`;
  expect(await rows(offsets)).toEqual([[-10_800, 0, 'real']]);
});

test.each([
  ["CREATE INDEX i ON t (date(at, 'localtime'))", 'in an index'],
  ["CREATE TABLE u (at, age AS (julianday('now') - julianday(at)) STORED)", 'a generated column'],
  ["SET GLOBAL ob_local_time_zone = 'Mars/Base'", 'Mars/Base'],
  ["SET ob_local_time_zone = 'UTC'", 'SET GLOBAL'],
])('%s is refused', async (sql, why) => {
  const { rows } = await start();
  await expect(rows(`CREATE TABLE t (at); ${sql}`)).rejects.toThrow(why);
});

const noon = "datetime('2026-01-01 12:00', 'localtime')";

test.each([
  [`SELECT ${noon}`, null],
  [`BEGIN; CREATE TABLE t AS SELECT ${noon}; COMMIT`, null],
  [`CREATE TABLE t (at DEFAULT (${noon}))`, 'first'],
])("after %s, the tenant keeps its server's zone at another server", async (sql, migration) => {
  const { rows, zone } = await start();
  vi.stubEnv('TZ', 'Europe/Rome');
  await rows("SELECT 'UTC', date()");
  expect(await zone()).toBeUndefined();
  await rows(sql, migration);
  await expect.poll(zone).toBe('Europe/Rome');
  vi.stubEnv('TZ', 'America/New_York');
  expect(await rows(`SELECT ${noon}`)).toEqual([['2026-01-01 13:00:00']]);
});

test('a stored schema that uses local time gets its zone at the first login', async () => {
  const { server, rows, zone } = await start();
  vi.stubEnv('TZ', 'Europe/Rome');
  await writeInternally(server.site.engine, session =>
    firstRow(session, `CREATE TABLE t (at DEFAULT (${noon}))`),
  );
  await rows('SELECT 1');
  await expect.poll(zone).toBe('Europe/Rome');
});

test('a standby does not use its own zone for a tenant that has none', async () => {
  const { server, rows } = await start();
  vi.spyOn(server.tenant, 'writable').mockReturnValue(false);
  await expect(rows(`SELECT ${noon}`)).rejects.toMatchObject({ code: 'OBS_SQL_NO_LOCAL_ZONE' });
});
