/** What a proxy with two unrelated pairs learns from their sites, which are played by HTTP servers. */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../../src/platform/logger.ts';
import { LearnedSites } from '../../../src/server/proxy/learned-sites.ts';
import { sealForFleet } from '../../../src/server/security/fleet-keys.ts';

const pin = 'a'.repeat(32);

/** Each site reports a site named `standby`. One that hangs never responds. */
async function siteOf(id: string, pair?: string, { replaced = [], hangs = false } = {}) {
  const key = Buffer.from(id.padEnd(32)).toString('hex');
  const standby = { id: `${id}-standby`, name: 'standby', addresses: '127.0.0.1:1', urls: [], key, pin };
  const sealed = sealForFleet(key, JSON.stringify({ pin, known: [], sites: [standby], replaced }));
  const requests = [];
  const server = createServer((request, response) => {
    requests.push(request.headers.authorization);
    if (!hangs) response.end(JSON.stringify({ sealed }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return {
    id,
    pair,
    key,
    token: id,
    invited: true,
    urls: [`http://127.0.0.1:${server.address().port}`],
    requests,
    disconnect: () => server.closeAllConnections(),
  };
}

function newCacheFile(): string {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-learned-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
  return join(directory, 'routes.json');
}

const refresh = (learned: LearnedSites) =>
  learned.refresh(
    ({ urls }) => urls.filter(url => url.startsWith('http:')),
    async () => {},
  );
const listed = ({ sites }: LearnedSites) =>
  sites.map(({ id, pair, token }) => `${id} ${pair} ${token}`).sort();

test("each pair's later sites get its token, and no pair replaces a site of another", async () => {
  const [rome, paris] = [await siteOf('rome'), await siteOf('paris', 'second', { replaced: ['rome'] })];
  const cacheFile = newCacheFile();
  const learned = new LearnedSites({ sites: [rome, paris], cacheFile }, silentLogger);
  await refresh(learned);
  const second = ['paris second paris', 'paris-standby second paris'];
  expect(listed(learned)).toEqual([...second, 'rome undefined rome', 'rome-standby undefined rome']);
  expect(listed(new LearnedSites({ sites: [paris], cacheFile }, silentLogger))).toEqual(second);
  expect(listed(new LearnedSites({ sites: [rome], cacheFile }, silentLogger))).toHaveLength(2);
});

test('the server after a hung one is asked next, however many rounds have passed', async () => {
  const [hung, rome] = [await siteOf('rome', undefined, { hangs: true }), await siteOf('rome')];
  const sites = [{ ...rome, urls: [...hung.urls, ...rome.urls] }];
  const learned = new LearnedSites({ sites, cacheFile: newCacheFile() }, silentLogger);
  const stuck = refresh(learned);
  await expect.poll(() => hung.requests.length + rome.requests.length).toBe(1);
  await refresh(learned);
  hung.disconnect();
  await stuck;
  await refresh(learned);
  expect([hung.requests.length, rome.requests.length]).toEqual([1, 1]);
});

test('a hung pair is asked once, and delays no request to the other', async () => {
  const [rome, paris] = [await siteOf('rome', undefined, { hangs: true }), await siteOf('paris', 'second')];
  const learned = new LearnedSites({ sites: [rome, paris], cacheFile: newCacheFile() }, silentLogger);
  void refresh(learned);
  await expect.poll(() => learned.sites.length + rome.requests.length).toBe(4);
  await refresh(learned);
  expect([rome.requests, paris.requests]).toEqual([['Bearer rome'], ['Bearer paris', 'Bearer paris']]);
});
