/** A tenant moves between two invited pairs of real servers, while a client writes through one proxy. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, expect, test } from 'vitest';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { LocalProxy } from '../../src/lab/local-proxy.ts';
import { runProgram } from '../support/command.ts';
import { until } from '../support/wait.ts';
import { untilReady } from './auto-failover/pair.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-move-'));
const sites = await Promise.all(
  ['rome', 'oslo', 'paris', 'lyon'].map(name => LocalCluster.make(name, directory, { servers: 1 })),
);
const [rome, oslo, paris, lyon] = sites.map(({ servers }) => servers[0]);
const proxy = new LocalProxy(directory, { workers: 1 });
const archiveOf = pair => `file://${join(directory, pair)}`;
const at = (site, ...words) => runProgram([...words, '--config', site.configFile, '--json'], process.env);
const namesAt = async site => (await site.api.call('tenant-list', {})).map(({ name }) => name);
const logIn = (user, password) =>
  createConnection({ host: '127.0.0.1', port: proxy.sqlPort, user, password });

afterAll(async () => {
  await Promise.all([rome, oslo, paris, lyon, proxy].map(each => each.kill()));
  rmSync(directory, { recursive: true, force: true });
});

test('two commands move a tenant, and its client sees no error', async ({ annotate }) => {
  await Promise.all(sites.map(site => site.start()));
  for (const [first, second, pair] of [
    [rome, oslo, 'us'],
    [paris, lyon, 'eu'],
  ]) {
    await first.api.call('archive-default', { dest: `${archiveOf(pair)}?create=true` });
    const invitee = second === oslo ? 'oslo' : 'lyon';
    const request = { kind: 'site', invitee, autoFailover: true };
    await second.api.call('standby-follow', {
      secret: (await first.api.call('invitation-create', request)).invitation,
    });
  }
  await rome.api.call('tenant-create', { name: 'acme', rootPassword: 'secret' });
  await untilReady(rome.api, 1);
  await rome.api.call('tenant-token-create', { tenant: 'acme', name: 'app' });
  await proxy.start(sites);
  const client = await until('a login', () => logIn('root@acme', 'secret'));
  await client.query('CREATE TABLE written (n INTEGER)');

  let [rows, pauseMs, isWriting] = [0, 0, true];
  const writing = (async () => {
    for (; isWriting; rows += 1) {
      const began = performance.now();
      await client.query('INSERT INTO written VALUES (?)', [rows + 1]);
      pauseMs = Math.max(pauseMs, performance.now() - began);
      await new Promise(resolve => setTimeout(resolve, 50));
    }
  })();
  const file = join(directory, 'acme.invitation');
  writeFileSync(file, JSON.parse((await at(paris, 'invite', 'tenant', 'acme')).output).invitation);
  const moving = at(rome, 'tenant', 'move', 'acme', '--invitation-file', file);
  expect(JSON.parse((await Promise.race([moving, writing])).output)).toMatchObject({
    ok: true,
    site: 'paris',
  });
  expect(await namesAt(rome)).not.toContain('acme');
  await until(
    'the old standby has gone',
    () => namesAt(oslo),
    names => !names.includes('acme'),
  );
  const { archive, protection } = await paris.api.call('tenant-show', { name: 'acme' });
  expect(archive).toMatchObject({ dest: expect.stringContaining('/eu'), lastBackupTime: expect.any(Number) });
  expect(protection.mode).toBe('maximum-availability');
  const [erased] = await rome.api.call('tenant-erase', { name: 'acme', planOnly: false });
  expect(erased.places.filter(({ state }) => state !== 'done')).toEqual([]);
  isWriting = false;
  await writing;
  await annotate(`longest pause: ${Math.round(pauseMs)} ms in ${rows} commits`);

  await until(
    'the new site has forgotten the old one',
    () => paris.api.call('tenant-show', { name: 'acme' }),
    ({ followers }) => followers.length === 1,
  );
  await untilReady(paris.api, 1);
  await paris.kill();
  const [[found]] = await client.query('SELECT count(*) AS count, max(n) AS last FROM written');
  expect(found).toEqual({ count: rows, last: rows });
  expect(await lyon.api.call('tenant-token-list', { tenant: 'acme' })).toMatchObject([{ name: 'app' }]);
  client.destroy();
});
