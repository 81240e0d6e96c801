/**
 * Pairing and the default archive on real servers, through the command line. The tests share the sites and
 * run in order.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { LocalSite } from '../../src/lab/local-site.ts';
import { untilFollowing } from '../../src/lab/paired-sites.ts';
import { obstandby } from '../support/command.ts';
import { until } from '../support/wait.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-pairing-'));
const archive = `file://${directory}/archive`;
const [a, b, c] = ['a', 'b', 'c'].map(name => new LocalSite(name, directory, process.env));

const create = (site, name) => site.api.call('tenant-create', { name, rootPassword: 'secret' });
const names = async site => (await site.api.call('tenant-list', {})).map(({ name }) => name).sort();
const refusal = async (site, ...words) => (await obstandby(site, ...words)).body.error?.code;
const siteHas = (site, pattern) =>
  until(
    `a finding ${pattern}`,
    () => site.api.call('site-status', {}),
    info => pattern.test(JSON.stringify(info.findings)),
  );
const isArchived = (site, name) =>
  until(
    `the archive of ${name}`,
    () => site.api.call('tenant-show', { name }),
    info => info.archive?.state === 'DOING' && info.archive.lastBackupTime > 0,
  );

beforeAll(async () => {
  mkdirSync(join(directory, 'archive'));
  await Promise.all([a.start(), b.start()]);
  await Promise.all([create(a, 'shop-1'), create(a, 'other')]);
});
afterAll(async () => {
  await Promise.all([a, b, c].map(site => site.kill()));
  rmSync(directory, { recursive: true, force: true });
});

test('refuses a wrong credential and a pattern that matches nothing', async () => {
  const login = await a.api.call('standby-credential', { site: 'b' });
  const secret = `${login.secret.slice(0, -8)}00000000`;
  await expect(b.api.call('standby-follow', { ...login, secret })).rejects.toMatchObject({
    code: 'OBS_SITE_CREDENTIAL_REFUSED',
  });
  await expect(b.api.call('standby-follow', { ...login, pattern: 'x*' })).rejects.toMatchObject({
    code: 'OBS_SITE_NO_MATCH',
  });
  expect(await refusal(a, 'switchover', 'x*')).toBe('OBS_SITE_NO_MATCH');
  expect((await b.api.call('site-status', {})).pairings).toEqual([]);
});

test('follows matching tenants, now and later, and names the unprotected', async () => {
  await obstandby(b, 'standby', 'follow', '--from-config', a.configFile, '--match', 'shop-*');
  await create(a, 'shop-2');
  await untilFollowing(b, 2);
  expect(await names(b)).toEqual(['shop-1', 'shop-2']);
  expect((await obstandby(a, 'status')).body.unprotected).toEqual(['other']);
});

test('archives every tenant, and a third site follows the archive alone', async () => {
  expect((await obstandby(a, 'archive', 'default', archive)).exitCode).toBe(0);
  await Promise.all([c.start(), ...['shop-1', 'shop-2', 'other'].map(name => isArchived(a, name))]);
  await c.api.call('standby-follow', { archive, pattern: 'o*' });
  await untilFollowing(c, 1);
  expect(await names(c)).toEqual(['other']);
  await c.kill();
});

test('flags a dropped tenant and keeps it, also when its name is used again', async () => {
  await a.api.call('tenant-drop', { name: 'shop-2', force: true });
  await siteHas(b, /shop-2.*dropped at a/);
  await create(a, 'shop-2');
  await siteHas(b, /shop-2.*different tenant/);
  expect(await names(b)).toEqual(['shop-1', 'shop-2']);
});

test('one refusing tenant does not stop a switchover, and pairing and archiving carry over', async () => {
  const { exitCode, body } = await obstandby(b, 'switchover', '--all');
  expect(body.tenants).toMatchObject([{ state: 'done' }, { tenant: 'shop-2', state: 'failed' }]);
  expect(exitCode).toBe(4);
  await create(b, 'shop-3');
  await Promise.all([untilFollowing(a, 2), isArchived(b, 'shop-1'), isArchived(b, 'shop-3')]);
});

test('a credential is not revoked while commits wait for a standby that uses it', async () => {
  await b.api.call('tenant-protection', { name: 'shop-3', mode: 'maximum-protection' });
  expect(await refusal(b, 'standby', 'unfollow', 'a')).toBe('OBS_PROTECTION_STANDBY_IN_USE');
  await b.api.call('tenant-protection', { name: 'shop-3', mode: 'maximum-performance' });
});

test('a revoked credential ends replication, and a new one restores it', async () => {
  await b.api.call('standby-unfollow', { site: 'a' });
  const status = async () => (await a.api.call('tenant-show', { name: 'shop-3' })).standby.syncStatus;
  await until('the refusal', status, text => text === 'CHECK USER OR PASSWORD');
  const file = join(directory, 'credential');
  const { secret } = (await obstandby(b, 'standby', 'credential', 'a')).body;
  // Editors on Windows save UTF-8 in this form.
  writeFileSync(file, `\uFEFF${String(secret)}\r\n`);
  await obstandby(a, 'standby', 'follow', '--from', b.addresses.peerAddress, '--credential-file', file);
  await untilFollowing(a, 2);
  expect(JSON.stringify(await a.api.call('event-list', {}))).not.toContain('obsite_');
});
