/** The runbook for damaged data, as it is written, and the commands that run on all tenants. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import Database from 'better-sqlite3';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby } from '../support/command.ts';
import { connect, endAll, startSite } from '../support/lone-site.ts';
import { coolDown, settingsOfInit, type Temperature } from '../support/temperature.ts';

const root = join(import.meta.dirname, '../..');
let site: LocalSite;

async function shell(script: string): Promise<string> {
  const PATH = [join(root, 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter);
  const options = { cwd: dirname(site.configFile), env: { ...process.env, PATH } };
  return (await promisify(execFile)('bash', ['-ec', script], options)).stdout;
}

const sql = (name: string, text: string) => site.api.call('tenant-sql', { name, sql: text });

async function expectStates(words: string[], states: string[], exitCode = 0): Promise<void> {
  const body = { tenants: states.map(state => ({ state })) };
  expect(await obstandby(site, ...words), words.join(' ')).toMatchObject({ exitCode, body });
}

describe('one server with two warm tenants', () => describeCommands('warm'));
describe('one server with two cold tenants', () => describeCommands('cold'));

function describeCommands(temperature: Temperature): void {
  const cool = () => coolDown(temperature, [site]);

  beforeAll(async () => {
    site = await startSite({
      name: 'site-a',
      tenants: ['orders', 'other'],
      settings: settingsOfInit(temperature),
    });
    const location = `file://${dirname(site.configFile)}/archive?create=true`;
    await expectStates(['archive', 'dest', '--all', location], ['done', 'done']);
    await site.api.call('archive-start', { name: 'orders' });
    await expectStates(['archive', 'start', '--all'], ['skipped', 'done']);
  });
  beforeEach(cool);
  afterAll(endAll);

  test("the runbook brings a customer's data back, and no revoked credential", async () => {
    const page = readFileSync(join(root, 'docs/emergencies/runbooks.md'), 'utf8');
    const section = page.split('\n## ').find(text => text.startsWith("A customer's data was damaged")) ?? '';
    const [look, rewind, undo] = [...section.matchAll(/^```bash\n(.*?)^```$/gms)].map(([, block]) => block);
    await sql(
      'orders',
      `CREATE TABLE note (body TEXT, FULLTEXT (body)); INSERT INTO note VALUES ('first order');
      CREATE USER former IDENTIFIED BY 'leaked'`,
    );
    let client = await connect(site, 'orders');
    const time = new Date().toISOString();
    const follow = async (block: string) => {
      // A warm tenant's client stays connected, and must notice the rewind.
      if (temperature === 'cold') await client.end().then(cool);
      const output = await shell(block.replaceAll('2026-12-18T15:13:00Z', time));
      if (temperature === 'cold') client = await connect(site, 'orders');
      return output;
    };
    const search = async () =>
      (await client.execute("SELECT * FROM note WHERE MATCH (body) AGAINST ('order')"))[0];
    await search();
    await sql('orders', 'DROP TABLE note; DROP USER former');
    await site.api.call('tenant-token-create', { tenant: 'orders', name: 'later' });
    await site.api.call('backup', { name: 'orders' });
    await expect(search()).rejects.toThrow('FULLTEXT');

    await follow(look);
    const before = new Database(join(dirname(site.configFile), 'before.db'));
    expect(before.prepare('SELECT body FROM note').all()).toEqual([{ body: 'first order' }]);
    before.close();
    const [, undoScn] = /--until-scn (\d+)/.exec(await follow(rewind)) ?? [];
    expect(await search()).toEqual([{ body: 'first order' }]);
    await expect(connect(site, 'orders', { user: 'former', password: 'leaked' })).rejects.toThrow(
      'Access denied',
    );
    expect(await site.api.call('tenant-token-list', { tenant: 'orders' })).toMatchObject([{ name: 'later' }]);

    await site.kill();
    await site.start();
    expect((await sql('orders', 'SELECT body FROM note')).results).toMatchObject([
      { rows: [['first order']] },
    ]);
    await cool();
    await shell(undo.replace(/\d{16}/, undoScn));
    await expect(sql('orders', 'SELECT body FROM note')).rejects.toThrow("doesn't exist");
  });

  test('a migration that fails at one tenant is finished by repeating it', async () => {
    const migrate = [
      'sql',
      '--all',
      '--migration',
      'plans',
      '-e',
      "CREATE TABLE plan AS SELECT 'private' AS name",
    ];
    await sql('other', 'CREATE TABLE plan (id INT)');
    await expectStates(migrate, ['done', 'failed'], 4);
    await sql('other', 'DROP TABLE plan');
    await expectStates(migrate, ['skipped', 'done']);
    expect(await shell("echo 'SELECT * FROM plan' | obstandby sql 'o*' --config site-a.yaml")).toMatch(
      /^TENANT +name\n.*\norders +private\nother +private\n/,
    );
    expect(JSON.stringify(await site.api.call('event-list', {}))).not.toContain('private');
  });

  test('a repeated rewind of all tenants keeps what the finished ones have committed since', async () => {
    const time = ['--until-time', new Date().toISOString()];
    const plans = async () => (await sql('orders', 'SELECT count(*) FROM plan')).results[0]?.rows;
    await expectStates(['tenant', 'rewind', 'ord*', ...time], ['done']);
    await sql('orders', "INSERT INTO plan VALUES ('new')");
    await expectStates(['tenant', 'rewind', '--all', ...time], ['skipped', 'done']);
    const again = ['tenant', 'rewind', '--all', '--again', ...time];
    expect(await obstandby(site, ...again, '--except', 'odrers')).toMatchObject({ exitCode: 2 });
    await expectStates([...again, '--except', 'orders'], ['skipped', 'done']);
    expect(await plans()).toEqual([[2]]);
    await expectStates(again, ['done', 'done']);
    expect(await plans()).toEqual([[1]]);
  });

  test('backups, checks and sizes cover every tenant', async () => {
    for (const command of ['backup', 'verify', 'archive verify', 'archive list', 'tenant limit --size 1MiB'])
      await expectStates([...command.split(' '), '--all'], ['done', 'done']);
    const client = await connect(site, 'other');
    await expect(client.query("CREATE TABLE big AS SELECT REPEAT('x', 2000000) AS x")).rejects.toMatchObject({
      errno: 1114,
    });
    await client.end();
    expect(await shell('obstandby tenant list --config site-a.yaml')).toMatch(/other .* \d+\.0 KiB/);
  });

  test('status names a full tenant, and the tokens that expire soon', async () => {
    await site.api.call('tenant-limit-set', { name: 'other', bytes: 4_096 });
    await site.api.call('token-create', { name: 'monitor', validMs: 3_600_000 });
    await site.api.call('tenant-token-create', { tenant: 'orders', name: 'app', validMs: 3_600_000 });
    expect(await shell('obstandby status --config site-a.yaml || echo exit $?')).toMatch(
      /^other: it is full.*\nAPI token monitor expires.*\norders: token app expires.*exit 4/ms,
    );
  });
}
