/** Clients keep calling a new machine while a site is restored to it. None is told that its token is wrong. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createClient } from '@libsql/client/http';
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { readCatalogue } from '../../src/archive/catalogue/objects.ts';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { obstandby } from '../support/command.ts';

test('valid tokens and passwords get only transient errors until the restore has brought their tenants', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-valid-tokens-'));
  const archive = `file://${join(directory, 'archive')}`;
  const port = await freePort();
  const old = new LocalSite('old', directory, process.env, { archive: { lagTargetMs: 100 } });
  const next = new LocalSite('next', directory, process.env, { libsql: { port } });
  onTestFinished(async () => {
    await Promise.all([old.kill(), next.kill()]);
    rmSync(directory, { recursive: true, force: true });
  });
  await old.start();
  await old.api.call('archive-default', { dest: `${archive}?create=true` });
  await old.api.call('tenant-create', { name: 'a', rootPassword: 'secret' });
  const backend = await old.api.call('token-create', { name: 'backend', scope: 'sign-up', template: 'a' });
  const request = { name: 'z', template: 'a', secret: 's'.repeat(22) };
  const { token } = await old.api.call('tenant-sign-up', { ...request, rootPassword: 'secret' });
  for (const name of ['a', 'z'])
    await expect.poll(() => old.api.call('backup', { name }).then(() => true, String)).toBe(true);
  const store = await openObjectStore(archive, {
    clock: nodeClock,
    random: nodeRandom,
    variables: {},
    dataDirectory: null,
    access: 'read',
  });
  const recorded = async () => (await readCatalogue(store))?.records.map(({ name }) => name);
  await expect.poll(recorded).toEqual(expect.arrayContaining(['a', 'z', 'backend']));
  await Promise.all([store.close(), old.kill()]);

  await next.start();
  const url = `http://127.0.0.1:${port}`;
  const libsql = (authToken: string): Promise<string> =>
    createClient({ url, authToken })
      .execute('SELECT 1')
      .then(
        () => 'OK',
        error => error.code,
      );
  const mysql = (user: string, password: string): Promise<string | number> =>
    createConnection({ host: '127.0.0.1', port: next.sqlPort, user, password }).then(
      connection => (connection.destroy(), 'OK'),
      error => error.errno,
    );
  const signUp = async (bearer: string): Promise<number> => {
    const headers = { authorization: `Bearer ${bearer}`, 'content-type': 'application/json' };
    return (await fetch(`${url}/api/v1/tenant-sign-up`, { method: 'POST', headers, body: '{}' })).status;
  };
  const valid = () => Promise.all([libsql(token), mysql('root@z', 'secret'), signUp(backend.token)]);
  expect(await valid()).toEqual(['NO_LEADER', 4038, 503]);

  let isRunning = true;
  const words = ['restore', '--all', '--from', archive, '--parallel', '1', '--take-over', '--force'];
  const restored = obstandby(next, ...words).finally(() => (isRunning = false));
  const seen = new Set<unknown>();
  for (; isRunning; await sleep(5)) for (const outcome of await valid()) seen.add(outcome);
  expect((await restored).exitCode, JSON.stringify(await restored)).toBe(0);
  expect([...seen.intersection(new Set(['UNAUTHORIZED', 1045, 401]))]).toEqual([]);
  // The sign-up's token is accepted, and its empty body is not.
  expect(await valid()).toEqual(['OK', 'OK', 400]);

  const wrong = () =>
    Promise.all([libsql(`obt.z.app.${'x'.repeat(43)}`), mysql('root@absent', 'x'), signUp('x')]);
  await expect.poll(wrong).toEqual(['UNAUTHORIZED', 1045, 401]);
});
