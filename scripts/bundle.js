/**
 * Bundles the program, for the package and for the long tests. Loading over a thousand modules one by one
 * would be most of the work of a server's start.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const root = fileURLToPath(new URL('..', import.meta.url));
const sources = join(root, 'src');

/** The modules that are started by their path. Each keeps that path in the bundle. */
export const entries = [
  'archive/file/media-process',
  'cli/main',
  'columnstore/store/process',
  'columnstore/store/thread',
  'lab/background-load-process',
  'lab/bench/apply-reader',
  'lab/bench/interfaces/plain-libsql',
  'ops/dashboard/bundle',
  'platform/lookup-process',
  'replica/rejoin/report-process',
  'replica/rejoin/report-thread',
  'server/proxy-process',
  'server/sqlite/template-process',
  'server/sqlite/template-thread',
  'sql/translation/thread',
  'sql/views/view-process',
  'sql/views/view-worker',
  'tenant/main/long-read-process',
  'tenant/main/long-read-thread',
  'tenant/worker/process',
  'tenant/worker/thread',
];

/**
 * These have files of their own, or are loaded only on demand. A bundled CommonJS package has no named exports
 * for `import()`.
 */
const external = [
  '@aws-sdk/*',
  '@duckdb/*',
  '@libsql/*',
  'better-sqlite3',
  'bullmq',
  'drizzle-orm',
  'esbuild',
  'ioredis',
  'mysql2',
  'sqlite-vec',
];

/**
 * Writes the bundle, and returns the directories of the packages that it includes.
 *
 * Modules find threads, processes and data files relative to `import.meta.url`. So each gets the URL that it
 * would have as a file of its own in the directory, unless `fixedUrl` returns another.
 * @param {string} directory
 * @param {{ sourcemap?: boolean, fixedUrl?: (path: string, text: string) => string | undefined }} options
 */
export async function writeBundle(directory, { sourcemap = false, fixedUrl }) {
  /** @param {string} path */
  const load = path => {
    const text = readFileSync(path, 'utf8');
    const fixed = fixedUrl?.(path, text);
    const own = JSON.stringify(relative(sources, path).replace(/\.ts$/, '.js'));
    return (
      text
        .replaceAll('import.meta.url', fixed ? JSON.stringify(fixed) : `new URL(${own}, bundleRoot).href`)
        // esbuild drops the unused parts of zod, such as its translations, only from a namespace import.
        .replace("import { z } from 'zod'", "import * as z from 'zod'")
    );
  };
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: entries.map(entry => join(sources, `${entry}.ts`)),
    outbase: sources,
    outdir: directory,
    chunkNames: 'chunks/[name]-[hash]',
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    external,
    sourcemap,
    sourcesContent: false,
    metafile: true,
    write: false,
    banner: {
      js:
        "const bundleRoot = new URL('<root>/', import.meta.url), " +
        "require = process.getBuiltinModule('module').createRequire(import.meta.url);",
    },
    plugins: [
      {
        name: 'sources',
        setup: bundler =>
          bundler.onLoad({ filter: /\.ts$/ }, ({ path }) => ({ loader: 'ts', contents: load(path) })),
      },
    ],
  });
  for (const { path, text } of outputFiles) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text.replace('<root>', relative(dirname(path), directory)));
  }
  const packages = Object.keys(metafile.inputs).flatMap(
    input => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? [],
  );
  return [...new Set(packages)].map(path => join(root, path));
}
