/** The commands for migrations, on tenants of both dialects, a restored copy and a standby. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { adopt, exportTenant } from '../../src/cli/transfer.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby, runProgram } from '../support/command.ts';
import { endAll, password, startSite, temporaryDirectory } from '../support/lone-site.ts';

const directory = temporaryDirectory();
const schema = "CREATE TABLE person (city TEXT); INSERT INTO person VALUES ('Rome')";
const countries = { migration: 'countries', sql: "UPDATE person SET city = city || ', Italy'" };
let site: LocalSite;

const cityOf = async (name: string) =>
  (await site.api.call('tenant-sql', { name, sql: 'SELECT city FROM person' })).results[0].rows[0][0];

/** The exit code, and each tenant's error code or state. */
async function sql(...words: string[]) {
  const { exitCode, body } = await obstandby(site, 'sql', ...words);
  const { tenants } = body as { tenants: { tenant: string; state: string; error?: { code: string } }[] };
  return {
    exitCode,
    ...Object.fromEntries(tenants.map(each => [each.tenant, each.error?.code ?? each.state])),
  };
}
const migrate = (...words: string[]) =>
  sql(...words, '--migration', countries.migration, '-e', countries.sql);
const everywhere = (state: string, exitCode = 0) => ({
  exitCode,
  created: state,
  uploaded: state,
  copy: 'skipped',
});

/** Adopts a file through the API alone. */
async function upload(name: string, script: string, foreignKeys?: 'on' | 'off'): Promise<void> {
  const path = join(temporaryDirectory(), 'upload.db');
  new Database(path).exec(`PRAGMA journal_mode = WAL; ${script}`).close();
  const bytes = readFileSync(path);
  const begun = await site.api.beginUpload(bytes.length);
  await site.api.uploadChunk(begun.id, 0, bytes);
  await site.api.call('tenant-adopt', { name, upload: begun, foreignKeys });
}

describe('a created tenant, its restored copy and an uploaded file', () => {
  beforeAll(async () => {
    site = await startSite({ tenants: ['created'] });
    const [name, archive] = ['created', `file://${directory}/archive`];
    await site.api.call('tenant-sql', { name, sql: schema });
    await site.api.call('archive-dest', { name, dest: `LOCATION=${archive}?create=true` });
    await site.api.call('archive-start', { name });
    await site.api.call('backup', { name });
    await site.api.call('restore', { name: 'copy', from: `${archive}?tenant=created` });
    await upload('uploaded', schema);
  });
  afterAll(endAll);

  test('a text that the dialects read differently runs only in a named one', async () => {
    expect(await migrate('--all')).toEqual(everywhere('OBS_SCRIPT_DIALECTS', 1));
    expect(await migrate('--all', '--dialect', 'sqlite', '--plan')).toEqual(everywhere('planned'));
    expect(await cityOf('created')).toBe('Rome');
    expect(await migrate('--all', '--dialect', 'sqlite')).toEqual(everywhere('done'));
    expect(await migrate('--all')).toEqual(everywhere('skipped'));
    expect([await cityOf('created'), await cityOf('uploaded')]).toEqual(['Rome, Italy', 'Rome, Italy']);
  });

  test('a write passes over the restored copy, unless the command names it', async () => {
    expect(await sql('--all', '-e', 'BEGIN; UPDATE person SET city = city; COMMIT')).toEqual(
      everywhere('done'),
    );
    expect(await migrate('copy')).toEqual({ exitCode: 1, copy: 'OBS_TENANT_READ_ONLY' });
  });

  test('the list shows marks, and the record that came with an exported file', async () => {
    await sql('uploaded', '--migration', 'by-hand', '--mark-applied', '-e', 'DELETE FROM person');
    const path = join(directory, 'template.db');
    await exportTenant(site.api, 'uploaded', undefined, path);
    await adopt(site.api, path, { name: 'customer', rootPassword: password, dialect: 'sqlite' }, () => {});
    await site.api.call('tenant-sql', { name: 'customer', ...countries });
    expect(await cityOf('customer')).toBe('Rome, Italy');
    const listed = [
      { tenant: 'copy', dialect: 'mysql', migrations: [] },
      { tenant: 'created', dialect: 'mysql', migrations: ['countries'] },
      { tenant: 'customer', dialect: 'sqlite', migrations: ['by-hand', 'countries'] },
      { tenant: 'uploaded', dialect: 'sqlite', migrations: ['by-hand', 'countries'] },
    ];
    expect((await obstandby(site, 'tenant', 'migrations', '--all')).body).toMatchObject({ tenants: listed });
  });

  test('a tenant is created with a dialect, which a repeated command leaves', async () => {
    await obstandby(site, 'tenant', 'create', 'chosen', '--dialect', 'sqlite');
    await obstandby(site, 'tenant', 'create', 'chosen', '--dialect', 'mysql', '--if-not-exists');
    expect(await site.api.call('tenant-migrations', { name: 'chosen' })).toMatchObject({ dialect: 'sqlite' });
  });

  test('such a text is refused where a libSQL application has a tenant whose dialect nobody chose', async () => {
    for (const name of ['open', 'open-customer']) {
      await obstandby(site, 'tenant', 'create', name);
      await site.api.call('tenant-sql', { name, sql: schema });
    }
    await site.api.call('tenant-token-create', { tenant: 'open-customer', name: 'app' });
    const refused = 'OBS_SCRIPT_NO_DIALECT';
    expect(await migrate('open*')).toEqual({ exitCode: 1, open: refused, 'open-customer': refused });
    expect(await migrate('open-customer')).toEqual({ exitCode: 1, 'open-customer': refused });
    for (const text of [countries.sql, 'ALTER TABLE person ADD name TEXT'])
      expect((await obstandby(site, 'sql', 'open-customer', '-e', text)).body).toMatchObject({
        error: { code: refused },
      });
    expect([await cityOf('open'), await cityOf('open-customer')]).toEqual(['Rome', 'Rome']);

    await sql('open*', '-e', "SET GLOBAL ob_sql_dialect = 'sqlite'");
    expect(await migrate('open*')).toEqual({ exitCode: 0, open: 'done', 'open-customer': 'done' });
    expect(await cityOf('open-customer')).toBe('Rome, Italy');
  });

  test('neither the API nor the command turns cascades on unasked', async () => {
    const keyed = `CREATE TABLE p (id INTEGER PRIMARY KEY); CREATE TABLE c (p REFERENCES p ON DELETE CASCADE);
      INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)`;
    await expect(upload('off', keyed)).rejects.toMatchObject({ code: 'OBS_ADOPT_FOREIGN_KEYS' });
    const path = join(directory, 'keyed.db');
    new Database(path).exec(keyed).close();
    const create = (...words: string[]) =>
      obstandby(site, 'tenant', 'create', ...words, '--from-sqlite', path);
    expect((await create('on')).body).toMatchObject({ error: { code: 'OBS_ADOPT_FOREIGN_KEYS' } });
    for (const [name, left] of [
      ['on', 0],
      ['off', 1],
    ] as const) {
      expect(await create(name, '--foreign-keys', name)).toMatchObject({ exitCode: 0 });
      await upload(`api-${name}`, keyed, name);
      for (const tenant of [name, `api-${name}`]) {
        const script = { name: tenant, sql: 'REPLACE INTO p VALUES (1); SELECT count(*) FROM c' };
        expect((await site.api.call('tenant-sql', script)).results[0].rows).toEqual([[left]]);
      }
    }
  });

  test('an operator needs no password for a customer, and can replace that of root@sys', async () => {
    const withPassword = async (given: string, name: string) =>
      runProgram(['sql', name, '-e', 'SELECT 4711', '--config', site.configFile], {
        ...process.env,
        OBSTANDBY_PASSWORD: given,
      });
    await site.api.call('tenant-sign-up', { name: 'acme', template: 'uploaded', secret: 'x'.repeat(22) });
    expect(await withPassword('', 'acme')).toEqual({ code: 0, output: expect.stringContaining('4711') });
    expect(await withPassword('wrong', 'acme')).toMatchObject({ code: 1 });

    const file = join(directory, 'new.password');
    writeFileSync(file, "it's new\n");
    expect(await obstandby(site, 'cluster', 'reset-password', '--password-file', file)).toMatchObject({
      exitCode: 0,
    });
    expect(await withPassword('', 'sys')).toMatchObject({ code: 1 });
    expect(await withPassword("it's new", 'sys')).toMatchObject({ code: 0 });
  });

  test('a standby has applied what its primary has, and nothing else', async () => {
    const source = `LOCATION=file://${directory}/archive?tenant=created`;
    await site.api.call('backup', { name: 'created' });
    const other = await startSite({ name: 'site-b' });
    await other.api.call('standby-create', { name: 'created', source });
    const apply = (migration: string) =>
      other.api.call('tenant-sql', { name: 'created', ...countries, migration });
    await expect.poll(() => apply('countries'), { timeout: 30_000 }).toMatchObject({ wasApplied: true });
    await expect(apply('later')).rejects.toMatchObject({ code: 'OBS_TENANT_READ_ONLY' });
  });
});
