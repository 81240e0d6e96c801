/**
 * Global setup: bundles the program for one test run. Most of a server's start goes to loading its modules,
 * and the long tests start hundreds of servers. `use-bundle.ts` makes a test's child processes load the
 * bundle in place of the entry modules.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build, type Plugin } from 'esbuild';
import type { TestProject } from 'vitest/node';
import { fillCompileCache } from './compile-cache.ts';

const root = join(import.meta.dirname, '../..');
const sources = join(root, 'src/');
const entries = [
  'cli/main',
  'tenant/worker/thread',
  'sql/translation/thread',
  'archive/file/media-process',
  'server/sqlite/template-thread',
];
const urlOf = (...names: string[]): string => pathToFileURL(join(...names)).href;

/** Modules find threads, processes and data files beside their source, so each keeps its own URL. */
const keepUrls: Plugin = {
  name: 'keep-urls',
  setup(bundler) {
    bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => ({
      loader: 'ts',
      contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', JSON.stringify(urlOf(path))),
    }));
  },
};

/** Returns the environment of a process that uses the bundle. */
async function writeBundle(directory: string): Promise<Record<string, string>> {
  await build({
    entryPoints: entries.map(entry => `${sources}${entry}.ts`),
    outbase: sources,
    outdir: directory,
    outExtension: { '.js': '.mjs' },
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    // These have files of their own, or are loaded only on demand. A bundled CommonJS package has no named
    // exports for `import()`.
    external: ['better-sqlite3', 'esbuild', 'bullmq', 'ioredis', 'mysql2', 'playwright-core', '@aws-sdk/*'],
    banner: { js: "const require = process.getBuiltinModule('module').createRequire(import.meta.url);" },
    plugins: [keepUrls],
  });
  const bundled = entries.map(entry => [urlOf(sources, `${entry}.ts`), urlOf(directory, `${entry}.mjs`)]);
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
  const environment = await writeBundle(directory);
  await fillCompileCache(environment);
  project.provide('bundleEnvironment', environment);
  return () => rmSync(directory, { recursive: true, force: true });
}
