/** Installs Debian's MediaWiki, and uses its API, its special pages and its maintenance scripts. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { expect } from 'vitest';
import { type Deployment, php, servePhp } from './harness.ts';

async function runSql({ port, user, password }: Deployment, sql: string): Promise<unknown> {
  const connection = await createConnection({ host: '127.0.0.1', port, user, password, rowsAsArray: true });
  return connection.query(sql).finally(() => connection.destroy());
}

const root = '/usr/share/mediawiki';
const specialPages =
  'RecentChanges AllPages Contributions/Admin Log ListUsers Statistics Watchlist WantedPages Categories WhatLinksHere/Tea'.split(
    ' ',
  );

/**
 * MediaWiki writes its cache and its jobs on a second connection while its first is in a transaction, so they
 * need a tenant of their own.
 */
export async function useMediaWiki(deployment: Deployment, cache: Deployment): Promise<void> {
  const { port, user, password, database, directory } = deployment;
  const [settings, log] = [join(directory, 'LocalSettings.php'), join(directory, 'errors.log')];
  const env = { MW_CONFIG_FILE: settings };
  const maintain = (script: string, ...args: string[]) =>
    php([`${root}/maintenance/${script}.php`, ...args], env);
  const { origin, request } = await servePhp(root, env);
  const api = async (form: Record<string, string>) => {
    const answer = JSON.parse(await request('/api.php', { format: 'json', formatversion: '2', ...form }));
    expect(answer.error).toBeUndefined();
    return answer;
  };

  const options = {
    dbserver: `127.0.0.1:${port}`,
    dbuser: user,
    dbpass: password,
    dbname: database,
    confpath: directory,
    server: origin,
    scriptpath: '',
    pass: `${password} of the wiki`,
  };
  await maintain(
    'install',
    ...Object.entries(options).map(([name, value]) => `--${name}=${value}`),
    'Wiki',
    'Admin',
  );
  for (const table of ['objectcache', 'job']) {
    const [[[, definition]]] = (await runSql(deployment, `SHOW CREATE TABLE ${table}`)) as [
      [[string, string]],
    ];
    await runSql(cache, definition);
  }
  writeFileSync(log, '');
  appendFileSync(
    settings,
    `$wgDBerrorLog = $wgDebugLogGroups['exception'] = '${log}'; $wgCacheDirectory = '${directory}';
     $second = ['type' => 'mysql', 'host' => '127.0.0.1:${cache.port}', 'user' => '${cache.user}', 'password' => '${password}', 'dbname' => '${cache.database}'];
     $wgObjectCaches[CACHE_DB]['server'] = $wgJobTypeConf['default']['server'] = $second;
     $wgObjectCaches['db-replicated'] = $wgObjectCaches[CACHE_DB];
     $wgPingback = $wgEnableEmail = $wgUseInstantCommons = false; $wgShowExceptionDetails = true; $wgRateLimits = [];`,
  );
  await maintain('update', '--quick');

  const { logintoken } = (await api({ action: 'query', meta: 'tokens', type: 'login' })).query.tokens;
  await api({
    action: 'clientlogin',
    username: 'Admin',
    password: options.pass,
    logintoken,
    loginreturnurl: origin,
  });
  const token = (await api({ action: 'query', meta: 'tokens' })).query.tokens.csrftoken;
  const edit = (title: string, text: string) => api({ action: 'edit', title, text, token });
  await edit('Café', 'Roasted arabica beans, unlike [[Tea]]. [[Category:Drinks]]');
  await edit('Cocoa', 'Roasted beans too. [[Category:Drinks]]');
  await edit('Spam', 'Roasted nonsense');
  await edit('Diary', 'Before');
  // An edit holds named locks, which a switchover would lose.
  await deployment.switchOver();
  await edit('Diary', 'After');
  await api({ action: 'move', from: 'Cocoa', to: 'Chocolate', token });
  await api({ action: 'delete', title: 'Spam', token });
  await api({ action: 'protect', title: 'Café', protections: 'edit=sysop', token });
  await maintain('runJobs');

  const titles = async (list: string, form: Record<string, string>): Promise<string[]> =>
    (await api({ action: 'query', list, ...form })).query[list]
      .map(({ title }: { title: string }) => title)
      .toSorted();
  const search = (srsearch: string) => titles('search', { srsearch, srwhat: 'text' });
  expect(await search('roasted beans')).toEqual(['Café', 'Chocolate']);
  await maintain('rebuildtextindex');
  expect(await search('"roasted beans"')).toEqual(['Chocolate']);
  expect(await titles('categorymembers', { cmtitle: 'Category:Drinks' })).toEqual(['Café', 'Chocolate']);
  const history = await api({ action: 'query', prop: 'revisions', titles: 'Diary', rvlimit: 'max' });
  expect(history.query.pages[0].revisions).toHaveLength(2);
  await maintain('updateSpecialPages');
  for (const page of specialPages)
    expect(await request(`/index.php?title=Special:${page}`), page).toContain('mw-content-text');
  expect(readFileSync(log, 'utf8')).toBe('');
}
