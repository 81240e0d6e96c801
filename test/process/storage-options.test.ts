/**
 * What a tenant's file may be like, through two real sites: FTS5, auto_vacuum, the smallest and the largest
 * pages.
 */
import { statSync } from 'node:fs';
import { createConnection } from 'mysql2/promise';
import { expect, test } from 'vitest';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby } from '../support/command.ts';
import {
  databaseFile,
  expectEqualDatabases,
  password,
  query,
  tenant,
  type TwoSites,
  withTwoSites,
} from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

async function createBySql(site: LocalSite, options: string): Promise<void> {
  const sys = await createConnection({ host: '127.0.0.1', port: site.sqlPort, user: 'root@sys' });
  try {
    await sys.query(`CREATE TENANT ${tenant} ${options}, ROOT_PASSWORD = '${password}'`);
  } finally {
    sys.destroy();
  }
}

async function createByCommand(site: LocalSite, ...options: string[]): Promise<void> {
  expect(await obstandby(site, 'tenant', 'create', tenant, ...options)).toMatchObject({ exitCode: 0 });
  const root = await createConnection({ host: '127.0.0.1', port: site.sqlPort, user: `root@${tenant}` });
  try {
    await root.query(`ALTER USER root IDENTIFIED BY '${password}'`);
  } finally {
    root.destroy();
  }
}

const finds = (site: LocalSite, ids: readonly number[]): Promise<unknown> =>
  until(
    `${site.name} finds the rows ${ids.join()}`,
    () => query(site, "SELECT rowid AS id FROM docs WHERE docs MATCH 'fox' ORDER BY rowid"),
    rows => rows.map(({ id }) => id).join() === ids.join(),
  );

const ballastBytes = 2_000_000;

/** From a new tenant on site a to a primary on site b. */
async function copyAndSwitch(sites: TwoSites, pageBytes: number): Promise<void> {
  const { a, b } = sites;
  await query(a, 'CREATE VIRTUAL TABLE docs USING fts5(body)');
  await query(a, "INSERT INTO docs VALUES ('a fox'), ('a dog')");
  await query(a, 'CREATE TABLE ballast (id INT, data LONGBLOB)');
  await query(
    a,
    `INSERT INTO ballast VALUES (1, randomblob(${ballastBytes})), (2, randomblob(${ballastBytes}))`,
  );
  await b.api.call('standby-create', { name: tenant, source: sites.sourceTo(a) });
  await finds(b, [1]);
  await query(a, "INSERT INTO docs VALUES ('another fox')");
  await finds(b, [1, 3]);
  expect(await query(b, 'SELECT * FROM pragma_page_size')).toEqual([{ page_size: pageBytes }]);

  const shrinksBy = async (primary: LocalSite, id: number): Promise<void> => {
    await expectEqualDatabases(primary, primary === a ? b : a);
    const before = statSync(databaseFile(a)).size;
    await query(primary, `DELETE FROM ballast WHERE id = ${id}`);
    await expectEqualDatabases(primary, primary === a ? b : a);
    for (const site of [a, b])
      expect(before - statSync(databaseFile(site)).size).toBeGreaterThan(ballastBytes - 2 * pageBytes);
  };
  await shrinksBy(a, 1);

  await b.api.call('switchover', { name: tenant });
  await query(b, "UPDATE docs SET body = 'a fox too' WHERE docs MATCH 'dog'");
  await query(b, "INSERT INTO docs (docs) VALUES ('optimize')");
  await query(b, "INSERT INTO docs (docs) VALUES ('integrity-check')");
  await Promise.all([finds(a, [1, 2, 3]), finds(b, [1, 2, 3])]);
  await shrinksBy(b, 2);
}

test('tenants with the smallest and the largest pages are searched and shrink on both sites', async () => {
  await withTwoSites({ withoutStandby: true }, async sites => {
    const { a, b } = sites;
    const drop = (site: LocalSite) => site.api.call('tenant-drop', { name: tenant, force: true });
    await drop(a);
    await createBySql(a, 'PAGE_SIZE = 512, AUTO_VACUUM = ON');
    await copyAndSwitch(sites, 512);
    await Promise.all([drop(a), drop(b)]);
    await createByCommand(a, '--page-bytes', '65536', '--auto-vacuum');
    await copyAndSwitch(sites, 65_536);
  });
});
