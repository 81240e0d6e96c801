/**
 * Global setup: bundles the program for one test run. Most of a server's start goes to loading its modules,
 * and the long tests start hundreds of servers. `use-bundle.ts` makes a test's child processes load the
 * bundle in place of the entry modules.
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { TestProject } from 'vitest/node';
import { entries, writeBundle } from '../../scripts/bundle.js';
import { fillCompileCache } from './compile-cache.ts';

const root = join(import.meta.dirname, '../..');
const sources = join(root, 'src/');
const urlOf = (...names: string[]): string => pathToFileURL(join(...names)).href;

/** A module that starts a thread or a process finds it in the bundle. The others find the checkout's files. */
const fixedUrl = (path: string, text: string): string | undefined =>
  /\b(moduleBeside|startProcess|start(Only)?Thread|workInThread)\(/.test(text) ? undefined : urlOf(path);

/** Returns the environment of a process that uses the bundle. */
async function prepareBundle(directory: string): Promise<Record<string, string>> {
  await writeBundle(directory, { fixedUrl });
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }');
  const bundled = entries.map(entry => [urlOf(sources, `${entry}.ts`), urlOf(directory, `${entry}.js`)]);
  writeFileSync(
    join(directory, 'hook.mjs'),
    `const bundled = new Map(${JSON.stringify(bundled)});
process.getBuiltinModule('module').registerHooks({
  resolve: (specifier, context, next) => next(bundled.get(specifier) ?? specifier, context),
});`,
  );
  return {
    NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --import ${urlOf(directory, 'hook.mjs')}`,
    NODE_COMPILE_CACHE: join(directory, 'compiled'),
  };
}

export default async function setUp(project: TestProject): Promise<() => void> {
  // Below node_modules, where the external packages are found.
  const parent = join(root, 'node_modules/.cache');
  mkdirSync(parent, { recursive: true });
  const directory = mkdtempSync(join(parent, 'obstandby-bundle-'));
  const environment = await prepareBundle(directory);
  await fillCompileCache(environment);
  project.provide('bundleEnvironment', environment);
  return () => rmSync(directory, { recursive: true, force: true });
}
