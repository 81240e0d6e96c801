/** Finds out whether DuckDB is installed, and how to add it. It is too large to be a dependency. */
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ObError } from '../base/errors.ts';
import { shellWord } from '../base/shell-word.ts';

export const duckdbPackage = '@duckdb/node-api';
export const duckdbVersion = '2.0.1-r.2';

const ownRoot = resolve(fileURLToPath(new URL('../..', import.meta.url)));

/** Throws OBS_COLUMNSTORE_NOT_INSTALLED, also for other versions: query checks rely on this syntax tree. */
export function requireDuckdb(server: string, packageRoot = ownRoot): void {
  if (installedVersion(packageRoot) !== duckdbVersion)
    throw new ObError('OBS_COLUMNSTORE_NOT_INSTALLED', { server, command: installCommand(packageRoot) });
}

/** Looks where `import` will, but without a cache, so an install needs no restart. */
function installedVersion(directory: string): string | undefined {
  const manifest = join(directory, 'node_modules', duckdbPackage, 'package.json');
  if (existsSync(manifest)) return /"version":\s*"([^"]*)"/.exec(readFileSync(manifest, 'utf8'))?.[1];
  return directory === dirname(directory) ? undefined : installedVersion(dirname(directory));
}

/** Installs DuckDB beside the package, where an upgrade of the package leaves it in place. */
function installCommand(packageRoot: string): string {
  const isCheckout = existsSync(join(packageRoot, 'src/columnstore'));
  if (isCheckout) return `npm ci --include=dev --prefix ${shellWord(packageRoot)}`;
  const parent = dirname(packageRoot);
  const project = basename(parent) === 'node_modules' ? dirname(parent) : parent;
  const isGlobal = basename(project) === 'lib' && !existsSync(join(project, 'package.json'));
  const where = isGlobal
    ? `--global --prefix ${shellWord(dirname(project))}`
    : `--save-exact --prefix ${shellWord(project)}`;
  return `npm install ${where} ${duckdbPackage}@${duckdbVersion}`;
}
