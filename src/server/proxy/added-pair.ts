/**
 * Adds the sites of an invitation to a proxy's configuration file. The file keeps its other keys, its
 * comments, its mode and its group.
 */
import { open, realpath, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { parseDocument } from 'yaml';
import { ObError } from '../../base/errors.ts';
import { readRouteCache } from '../../client/route-cache.ts';
import { RouteWatcher } from '../../client/route-watcher.ts';
import { type Invitation, refusedError } from '../../ops/site/pairing/invitation-text.ts';
import { nodeClock } from '../../platform/clock.ts';
import { silentLogger } from '../../platform/logger.ts';
import { readSource } from '../config/file.ts';
import { onFile } from '../joining/private-file.ts';
import { type ProxySite, readProxyConfig } from './config.ts';

/** The digits are also those of the proxy's token at that pair. */
export const pairNameOf = ({ site, id }: Pick<Invitation, 'site' | 'id'>): string =>
  `${site}-${id.slice(0, 8)}`;

/** Call it before the invitation is used. Throws if the file lacks this pair and cannot be changed. */
export async function hasPair(path: string, pair: string): Promise<boolean> {
  const { sites, file } = readProxyConfig(path);
  if (file === undefined)
    throw refusedError('a variable overrides the sites of this proxy', `move them into ${path}`);
  if (sites.some(each => each.pair === pair)) return true;
  if ((await stat(path)).uid === process.getuid?.()) return false;
  throw new ObError('OBS_CLI_USAGE', { what: `run this command as the user who owns ${path}` });
}

/**
 * Throws if a new pair has a site with the name of one that the proxy serves, since a login names its site.
 * The file has no names, so the sites are asked, and the route cache stands in for those that are down.
 */
export async function mustHaveNewNames(
  path: string,
  added: readonly ProxySite[],
  names: readonly string[],
): Promise<void> {
  const { sites, cacheFile } = readProxyConfig(path);
  const isAdded = ({ id }: { id: string }): boolean => added.some(each => each.id === id);
  if (sites.some(isAdded)) return;
  const options = { cacheFile: null, ignoreLocalConfig: true, clock: nodeClock, logger: silentLogger };
  const watcher = new RouteWatcher({ sites, ...options });
  await watcher.start();
  await watcher.stop();
  const live = watcher.table().sites;
  // The second is the cache of the systemd service.
  const files = [cacheFile, join(dirname(path), 'routes.json')];
  const cached = (await Promise.all(files.map(file => readRouteCache(file).catch(() => []))))
    .flat()
    .flatMap(({ routes }) => routes.catalog?.site ?? [])
    .filter(({ id }) => sites.some(each => each.id === id) && !live.some(each => each.id === id));
  const taken = [...live, ...cached].find(site => !isAdded(site) && names.includes(site.clusterName));
  if (taken !== undefined)
    throw refusedError(
      `this proxy already serves another site named ${taken.clusterName}`,
      'set another clusterName at every server of the new site, restart them and repeat the command, or give that pair its own proxy',
    );
}

/** Returns true if the file had one of the sites. They then stay in that pair, with new credentials. */
export async function addPair(path: string, pair: string, added: readonly ProxySite[]): Promise<boolean> {
  const { sites } = readProxyConfig(path);
  const known = sites.find(({ id }) => added.some(each => each.id === id));
  const name = known === undefined ? pair : known.pair;
  const document = parseDocument(readSource(path));
  for (const site of added) {
    const entry = document.createNode({ ...site, pair: name });
    const index = sites.findIndex(({ id }) => id === site.id);
    if (index < 0) document.addIn(['sites'], entry);
    else document.setIn(['sites', index], entry);
  }
  await replaceIfValid(await realpath(path), String(document));
  return known !== undefined;
}

async function replaceIfValid(path: string, text: string): Promise<void> {
  const temporary = `${path}.${process.pid}.tmp`;
  try {
    await onFile(path, async () => {
      const { uid, gid, mode } = await stat(path);
      await using file = await open(temporary, 'wx', 0o600);
      await file.chown(uid, gid);
      await file.chmod(mode);
      await file.writeFile(text);
      await file.sync();
    });
    readProxyConfig(temporary);
    await onFile(path, async () => {
      await rename(temporary, path);
      await using directory = await open(dirname(path));
      await directory.sync();
    });
  } finally {
    await rm(temporary, { force: true });
  }
}
