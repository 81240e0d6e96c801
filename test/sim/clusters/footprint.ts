/** Measures what two simulated sites occupy: on their disks, in their archive and in this process. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { mayPrune } from '../../../src/archive/chain/pruning-core.ts';
import { must } from '../../../src/base/assert.ts';
import { decodeBackup } from '../../../src/codec/backup.ts';
import { decodeManifest } from '../../../src/codec/manifest.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
import { type ColdSites, servingAt } from './cold-sites.ts';

export const filesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, withFileTypes: true }).flatMap(each =>
    each.isFile() ? join(each.parentPath, each.name) : [],
  );

const bytesOf = (paths: readonly string[]): number =>
  paths.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);

/** These histories keep a fixed number of rows, which a small site takes years to reach. */
const cappedTables = /__obs_(schedule_run|event|server_event|history|role_journal|job)/;

/**
 * An object's bytes, without those that are meant to grow: the pages of a backup, and the eras in its record.
 * Every wake adds an era, up to `proposalErasMax`.
 */
function overheadOf(path: string): number {
  if (!path.includes('/backup/')) return bytesOf([path]);
  const decoded = decodeBackup(readFileSync(path));
  return decoded.kind === 'backup' ? JSON.stringify({ ...decoded.record, proposalHistory: [] }).length : 0;
}

/**
 * The manifests of each chain that a purge has given up, but that must stay until a guard follows them. Their
 * count rises and falls like the sum of the digits of a counter, so no two periods of a few weeks agree on it.
 */
function guardingManifests(objects: readonly string[]): string[][] {
  const manifests = objects.filter(path => /\/manifest\/\d+$/.test(path)).toSorted();
  return [...Map.groupBy(manifests, dirname).values()].map(chain => {
    const { keptFrom = 1 } = decodeManifest(readFileSync(chain.at(-1))).manifest;
    const head = { state: { number: keptFrom }, keptFrom };
    const isGuarding = (number: number): boolean => number < keptFrom && !mayPrune(head, number);
    return chain.filter(path => isGuarding(Number(basename(path))));
  });
}

export async function storedBy({ sites, archive }: ColdSites): Promise<Record<string, number>> {
  const objects = filesIn(fileURLToPath(archive.location));
  const files = sites.flatMap(({ servers }) =>
    servers.flatMap(({ config }) => filesIn(config.dataDirectory)),
  );
  let [sysBytes, sysRowBytes] = [0, 0];
  for (const { parts } of sites.flatMap(servingAt)) {
    const session = new SysSession(must(parts.replicas.sys, 'sys').replica.engine);
    const sql = 'SELECT name, pgsize, payload FROM dbstat WHERE aggregate = TRUE';
    for (const { name, pgsize, payload } of await session.query(sql)) {
      sysBytes += Number(pgsize);
      if (!cappedTables.test(String(name))) sysRowBytes += Number(payload);
    }
    await session.close();
  }
  const count = (pattern: RegExp): number => objects.filter(path => pattern.test(path)).length;
  const [manifests, catalogueObjects] = [count(/\/manifest\//), count(/\/catalogue\//)];
  const guarding = guardingManifests(objects);
  const blocks = files.filter(path => path.endsWith('.clog'));
  const lasting = files.filter(path => !/(\.clog|-wal)$/.test(path));
  return {
    diskBytes: bytesOf(files),
    // A log block counts as full, and the WAL of sys, which every checkpoint empties, is left out.
    allowedBytes: bytesOf(lasting) + blocks.length * sites[0].servers[0].config.log.blockBytes,
    objects: objects.length,
    dataObjects: objects.length - manifests - catalogueObjects,
    manifests,
    catalogueObjects,
    archiveBytes: bytesOf(objects),
    archiveOverheadBytes: objects.reduce((sum, path) => sum + overheadOf(path), 0) - bytesOf(guarding.flat()),
    guardingManifests: Math.max(0, ...guarding.map(({ length }) => length)),
    sysBytes,
    sysRowBytes,
  };
}

/** The bytes of each kind of object in the archive, and the rows of each table of `sys`, to show what grows. */
export async function partsStoredBy({ sites, archive }: ColdSites): Promise<Record<string, number>> {
  const root = fileURLToPath(archive.location);
  const kindOf = (path: string): string => relative(root, path).replaceAll(/[\da-f-]*\d[\da-f-]*/g, '#');
  const parts: Record<string, number> = {};
  for (const [kind, paths] of Map.groupBy(filesIn(root), kindOf)) parts[`bytes of ${kind}`] = bytesOf(paths);
  for (const serving of sites.flatMap(servingAt)) {
    const session = new SysSession(must(serving.parts.replicas.sys, 'sys').replica.engine);
    for (const { name } of await session.query("SELECT name FROM sqlite_schema WHERE type = 'table'")) {
      const [{ count }] = await session.query(`SELECT count(*) AS count FROM ${String(name)}`);
      const part = `rows of ${String(name)}`;
      parts[part] = (parts[part] ?? 0) + Number(count);
    }
    await session.close();
  }
  return parts;
}

/** Both sites and the simulator share this process. The heap is that of its main thread. */
export function heapBytes(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}

export const openDescriptors = (): number => readdirSync('/dev/fd').length;
