/** The versions that a proxy can run as workers: its own, and those in the configured directory. */
import type { ChildProcess } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { proxyVersionsMax } from '../../api/proxy/fleet-protocol.ts';
import { startProcess } from '../../platform/process.ts';
import { ownVersion } from '../process/package-version.ts';
import { authorityVariables } from '../security/authorities.ts';

/** Below a version's directory: the result of `npm install --prefix`, an unpacked package, or a checkout. */
const entryPoints = [
  'node_modules/obstandby/dist/server/proxy-process.js',
  'src/server/proxy-process.ts',
  'dist/server/proxy-process.js',
];

export const startOwnWorker = (): ChildProcess =>
  startProcess('../proxy-process', import.meta.url, authorityVariables());

/** Returns each version's worker launcher. A requested version is only a lookup key here, never a path. */
export function installedVersions(directory: string | null): Map<string, () => ChildProcess> {
  const versions = new Map([[ownVersion, startOwnWorker]]);
  if (directory === null) return versions;
  for (const name of namesIn(directory)) {
    const entry = entryPoints.map(path => join(directory, name, path)).find(path => existsSync(path));
    if (entry !== undefined && !versions.has(name) && versions.size < proxyVersionsMax)
      versions.set(name, () =>
        startProcess('./proxy-process', pathToFileURL(entry).href, authorityVariables()),
      );
  }
  return versions;
}

/** A directory that cannot be read has no versions. */
function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory).sort();
  } catch {
    return [];
  }
}
