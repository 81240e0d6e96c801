/**
 * The statements that OceanBase's operators know, sent by a MySQL client to real servers: an archive is set
 * and started, a standby is made from it, the roles change, the new primary dies, and the archive stops.
 */
import { join } from 'node:path';
import { createConnection, type ResultSetHeader } from 'mysql2/promise';
import { expect, test } from 'vitest';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { credentials, infoOf, query, withTwoSites } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

const sys = { user: 'root@sys', password: '' };

/** What the statement answers in words; the driver leaves their length in front, as with MySQL. */
async function run(site: LocalSite, sql: string, login: object = credentials): Promise<string> {
  const connection = await createConnection({ host: '127.0.0.1', port: site.sqlPort, ...login });
  try {
    const [answer] = await connection.query<ResultSetHeader>(sql);
    return answer.info;
  } finally {
    connection.destroy();
  }
}

const archiveIs = (site: LocalSite, state: 'DOING' | 'STOP'): Promise<unknown> =>
  until(
    `the archive of ${site.name} is ${state}`,
    () => infoOf(site),
    ({ archive }) => archive?.state === state && (state === 'STOP' || (archive.archivedLsn ?? 0) > 0),
  );

test('a tenant is archived, copied, switched over and failed over with SQL alone', async () => {
  const settings = { archive: { lagTargetMs: 100 } };
  await withTwoSites({ withoutStandby: true, settings }, async ({ directory, a, b }) => {
    const location = `LOCATION=file://${join(directory, 'archive')}`;
    await query(a, 'CREATE TABLE kept (id INT)');
    await run(a, `ALTER SYSTEM SET LOG_ARCHIVE_DEST = '${location}?create=true'`);
    await run(a, 'ALTER SYSTEM ARCHIVELOG');
    await archiveIs(a, 'DOING');
    await run(a, 'ALTER SYSTEM BACKUP DATABASE');

    await run(b, `CREATE STANDBY TENANT orders LOG_RESTORE_SOURCE = '${location}'`, sys);
    await run(b, `ALTER SYSTEM SET LOG_ARCHIVE_DEST = '${location}' TENANT = orders`, sys);
    await run(b, 'ALTER SYSTEM ARCHIVELOG TENANT = orders', sys);
    await expect(query(b, 'INSERT INTO kept VALUES (0)')).rejects.toMatchObject({ errno: 4688 });

    await query(a, 'INSERT INTO kept VALUES (1)');
    expect(await run(a, 'ALTER SYSTEM SWITCHOVER TO STANDBY')).toMatch(/(\d+) of \1 steps done/);
    await expect(query(a, 'INSERT INTO kept VALUES (0)')).rejects.toMatchObject({ errno: 4688 });
    expect(await run(b, 'ALTER SYSTEM SWITCHOVER TO PRIMARY')).toMatch(/(\d+) of \1 steps done/);
    await run(a, `ALTER SYSTEM SET LOG_RESTORE_SOURCE = '${location}'`);
    await query(b, 'INSERT INTO kept VALUES (2)');
    await until(
      'the old primary has what the new one wrote',
      () => query(a, 'SELECT id FROM kept ORDER BY id'),
      rows => rows.length === 2,
    );

    await b.kill();
    expect(await run(a, 'ALTER SYSTEM ACTIVATE STANDBY VERIFY')).toMatch(/steps planned; F1: \w/);
    await expect(run(a, "ALTER SYSTEM ACTIVATE STANDBY MAX_LAG = '10m'")).rejects.toThrow(
      'may still be running',
    );
    const asserted = "ALTER SYSTEM ACTIVATE STANDBY PRIMARY_DOWN MAX_LAG = '10m'";
    expect(await run(a, asserted)).toContain('kept up to SCN');
    await query(a, 'INSERT INTO kept VALUES (3)');
    expect(await query(a, 'SELECT id FROM kept ORDER BY id')).toEqual([{ id: 1 }, { id: 2 }, { id: 3 }]);
    await archiveIs(a, 'DOING');
    await run(a, 'ALTER SYSTEM NOARCHIVELOG');
    await archiveIs(a, 'STOP');
  });
});
