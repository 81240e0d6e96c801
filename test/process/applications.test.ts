/**
 * Debian's builds of four applications run unmodified through the proxy, each in a tenant of its own, and
 * across a switchover.
 */
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { isPresent } from '../support/requirement.ts';
import { startTestProxy, tableOf } from '../support/test-proxy.ts';
import { password, startTwoSites, type TwoSites } from '../support/two-sites.ts';
import { type Deployment, runAcrossSwitchover } from './applications/harness.ts';
import { useMediaWiki } from './applications/mediawiki.ts';
import { useWordPress } from './applications/wordpress.ts';

let sites: TwoSites;

beforeAll(async () => {
  const settings = { role: { drainMs: 60_000 }, tenant: { collation: 'utf8mb4_0900_ai_ci' } };
  sites = await startTwoSites({ settings, withoutStandby: true });
});
afterAll(() => sites.close());

async function deploy(name: string): Promise<Deployment> {
  const { a, b } = sites;
  const user = `root@${name}`;
  await a.api.call('tenant-create', { name, rootPassword: password });
  await b.api.call('standby-create', {
    name,
    source: `SERVICE=${a.addresses.peerAddress} USER=${user} PASSWORD=${password}`,
  });
  const tenants = { [name]: (await a.api.call('tenant-show', { name })).incarnation };
  const proxy = await startTestProxy(
    tableOf(
      { cluster: 'a', addresses: [a.addresses.sqlAddress], tenants },
      { cluster: 'b', addresses: [b.addresses.sqlAddress], tenants },
    ),
    { a: (await a.api.call('proxy-key', {})).key, b: (await b.api.call('proxy-key', {})).key },
  );
  onTestFinished(async () => {
    await proxy.stop();
    expect(proxy.logged).toEqual([]);
  });
  const directory = join(sites.directory, name);
  mkdirSync(directory);
  const switchOver = async (): Promise<void> => void (await b.api.call('switchover', { name }));
  return { port: proxy.port, user, password, database: name, directory, switchOver };
}

const hasPackages = (...names: string[]): boolean =>
  isPresent('this application', names, name => existsSync(`/usr/share/doc/${name}`));

test('WordPress', async ({ skip }) => {
  skip(!hasPackages('wordpress', 'php-cli', 'php-mysql'));
  await useWordPress(await deploy('wordpress'));
});

test('MediaWiki', async ({ skip }) => {
  skip(!hasPackages('mediawiki', 'php-cli', 'php-mysql'));
  await useMediaWiki(await deploy('wiki'), await deploy('wiki_cache'));
});

test('Django', async ({ skip }) => {
  skip(!hasPackages('python3-django', 'python3-mysqldb'));
  expect(await runAcrossSwitchover('/usr/bin/python3', 'django_site.py', await deploy('django'))).toEqual([
    'switch over',
    'done',
  ]);
});

test('ActiveRecord', async ({ skip }) => {
  skip(!hasPackages('ruby-activerecord', 'ruby-mysql2'));
  expect(await runAcrossSwitchover('/usr/bin/ruby', 'active_record.rb', await deploy('rails'))).toEqual([
    'switch over',
    'done',
  ]);
});
