/**
 * Uses the parts of a globally installed package that are loaded only on demand, and so are missed by a
 * command that merely starts. `.ci/install-check` runs it with the prefix of the install.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { entries } from '../../scripts/bundle.js';
import { duckdbPackage, duckdbVersion } from '../../src/columnstore/installation.ts';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { FakeS3 } from '../support/fake-s3.ts';
import { RedisServer } from '../support/redis-server.ts';

const prefix = process.argv[2]!;
const installed = join(prefix, 'lib/node_modules/obstandby');
const program = join(prefix, 'bin/obstandby');
const directory = mkdtempSync(join(tmpdir(), 'obstandby-installed-'));
const run = async (command: string, words: string[], cwd = directory): Promise<string> =>
  (await promisify(execFile)(command, words, { cwd })).stdout;

/** Only the benchmarks and the build use these, and they say so if they are missing. */
const developmentOnly = /^(esbuild|drizzle-orm|@libsql\/client)(\/|$)/;

/** Imports every package that the bundle names, from the place of the install. */
async function importEveryPackage(): Promise<void> {
  const dist = join(installed, 'dist');
  const files = [
    ...entries.map(entry => `${entry}.js`),
    ...readdirSync(join(dist, 'chunks')).flatMap(name => (name.endsWith('.js') ? `chunks/${name}` : [])),
  ];
  const imports = /(?:^(?:import .*|\}) from |^import |\bawait import\()"([@a-z][^":]*)"/gm;
  const names = new Set(
    files.flatMap(file =>
      [...readFileSync(join(dist, file), 'utf8').matchAll(imports)].map(([, name]) => name!),
    ),
  );
  for (const name of ['ioredis', 'bullmq', '@aws-sdk/client-s3', 'mysql2/promise', duckdbPackage])
    assert(names.has(name), `the bundle has no import of ${name}`);
  const needed = [...names].filter(name => !developmentOnly.test(name));
  const client = pathToFileURL(join(dist, 'client/library/entry.js')).href;
  const script = [...needed, client].map(name => `await import(${JSON.stringify(name)});`).join('');
  await run(process.execPath, ['--input-type=module', '--eval', script], installed);
}

/** Jobs in Redis, an archive on S3, the libSQL port, sqlite-vec, the dashboard, and the commands' clients. */
async function useServer(): Promise<void> {
  const [redis, s3, libsqlPort] = [await RedisServer.make(), new FakeS3(), await freePort()];
  const archive = `s3://bucket/site?endpoint=${await s3.listen()}&access_id=test-key&access_key=secret&create=true`;
  const settings = { jobs: { redisUrl: redis.url }, libsql: { port: libsqlPort } };
  const site = new LocalSite('site', directory, process.env, settings);
  site.program = program;
  const obstandby = (...words: string[]) => run(program, [...words, '--config', site.configFile]);
  try {
    await redis.start();
    await site.start();
    await obstandby('tenant', 'create', 'shop');
    await obstandby('sql', 'shop', '-e', 'CREATE TABLE t (n INT); INSERT INTO t VALUES (42)');
    await obstandby('archive', 'dest', 'shop', archive);
    await obstandby('archive', 'start', 'shop');
    await obstandby('jobs', 'run', 'backup', 'shop');
    await run(program, ['tenant', 'export', 'shop', '--from', archive, '--to', 'copy.db']);
    await obstandby('tenant', 'create', 'copy', '--from-sqlite', 'copy.db');

    const token = (await obstandby('token', 'create', 'app', '--tenant', 'copy')).trim();
    const response = await fetch(`http://127.0.0.1:${libsqlPort}/v2/pipeline`, {
      method: 'POST',
      headers: { authorization: `Bearer ${token}` },
      body: JSON.stringify({ requests: [{ type: 'execute', stmt: { sql: 'SELECT n FROM t' } }] }),
    });
    assert.match(await response.text(), /"value":"42"/);
    assert.match(
      await obstandby('sql', 'shop', '-e', "SELECT vec_distance_l2('[0, 0]', '[33, 44]')"),
      /\b55\b/,
    );

    const page = await (await fetch(`http://${site.addresses.httpAddress}/`)).text();
    const script = /src="([^"]+\.js)"/.exec(page)?.[1];
    assert.equal((await fetch(`http://${site.addresses.httpAddress}/${script}`)).status, 200);
  } finally {
    await site.stop();
    await Promise.all([redis.kill(), s3.close()]);
  }
}

try {
  await useServer();
  // Users add DuckDB themselves, with the command that OBS_COLUMNSTORE_NOT_INSTALLED gives.
  const quiet = ['--prefer-offline', '--no-audit', '--no-fund'];
  await run('npm', [
    'install',
    '--global',
    '--prefix',
    prefix,
    `${duckdbPackage}@${duckdbVersion}`,
    ...quiet,
  ]);
  await importEveryPackage();
} finally {
  rmSync(directory, { recursive: true, force: true });
}
