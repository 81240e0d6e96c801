/**
 * `obstandby doctor` before a server's first start, beside it, and after it was killed. The tests run in
 * order.
 */
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { LocalSite } from '../../src/lab/local-site.ts';
import { makeCertificate } from '../support/certificate.ts';
import { runProgram } from '../support/command.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
// Without retention, it has more to warn of.
const site = new LocalSite('site', directory, process.env, { jobs: { retentionMs: 0 } });
const archive = `file://${directory}/archive`;
afterAll(async () => {
  await site.kill();
  rmSync(directory, { recursive: true, force: true });
});

// The machine's own time service must not decide the result.
writeFileSync(join(directory, 'timedatectl'), '#!/bin/sh\necho no\n', { mode: 0o700 });
const run = (...words: string[]) =>
  runProgram(['doctor', '--config', site.configFile, ...words], { ...process.env, PATH: directory });

async function doctor(...words: string[]) {
  const { code, output } = await run('--json', ...words);
  const report = JSON.parse(output);
  // The grades of disk and fsync depend on the machine.
  const hasFailed = report.checks.some(({ grade }) => grade === 'failed');
  expect({ code, ok: report.ok }).toEqual({ code: hasFailed ? 1 : 4, ok: !hasFailed });
  return { running: report.running, ...Object.groupBy(report.checks, ({ check }) => check) };
}

test('before the first start, it checks everything and creates nothing', async () => {
  const before = readdirSync(directory);
  const { output } = await run();
  expect(output).toMatch(/^ok +permissions .*can be created$/m);
  expect(output).toMatch(/^\w+ +disk +[\d.]+ \w+ free/m);
  expect(output).toMatch(/^\w+ +fsync +(\d+ durable writes per second|the directory is)/m);
  expect(output).toMatch(/^warning +clock +not synchronized.*\n +→ Run a time service/m);
  expect(output).toMatch(/^skipped +archive/m);
  expect(readdirSync(directory)).toEqual(before);
});

test('beside a running server, its ports are fine and its archivers are asked', async () => {
  await site.start();
  await site.api.call('tenant-create', { name: 'orders', rootPassword: 'test-password' });
  await site.api.call('archive-dest', { name: 'orders', dest: `LOCATION=${archive}?create=true` });
  await site.api.call('archive-start', { name: 'orders' });
  await site.api.call('backup', { name: 'orders' });
  expect(await doctor('--production')).toMatchObject({
    running: true,
    tls: [{ grade: 'ok' }],
    password: [{ grade: 'warning' }],
    members: [{ grade: 'ok' }],
    server: [{ grade: 'warning', detail: expect.stringContaining('orders: ') }],
    site: [{ grade: 'warning' }],
    mistake: [{ check: 'mistake' }],
    'archive-disk': [{ grade: 'warning', detail: expect.stringContaining(archive) }],
    jobs: [{ detail: expect.stringContaining('retention') }],
    permissions: [{ grade: 'ok' }],
    descriptors: [{ check: 'descriptors' }],
    memory: [{ detail: expect.stringContaining('the server uses') }],
    ports: [{ grade: 'ok', detail: expect.stringContaining(`sql ${site.sqlPort} listening`) }],
    archive: [{ grade: 'ok', detail: '1 tenant archiving without errors' }],
  });
});

test('after a crash, it finds a taken port, an open token and archives that are away', async () => {
  await site.kill();
  const other = createServer().listen(site.sqlPort, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  chmodSync(join(site.dataDirectory, 'http.token'), 0o644);
  const [empty, absent] = [join(directory, 'empty'), join(directory, 'absent')];
  mkdirSync(empty);

  const archives = [archive, `file://${empty}`, `file://${absent}?create=true`, 'ftp://user:secret@x'];
  const report = await doctor('--archive', ...archives);
  expect(report).toMatchObject({
    running: false,
    permissions: [{ grade: 'warning', fix: expect.stringMatching(/chmod .*http.token/) }],
    ports: [{ grade: 'failed', detail: expect.stringMatching(/sql .*EADDRINUSE/) }],
    archive: [{ grade: 'ok' }, { grade: 'warning' }, { grade: 'failed' }, { grade: 'failed' }],
  });
  expect(JSON.stringify(report)).not.toContain('secret');
  expect([readdirSync(empty), existsSync(absent)]).toEqual([[], false]);
});

test('a server whose certificate has expired is running, and needs a renewed one', async () => {
  const { certificate, key } = makeCertificate({ expired: true });
  const [tlsCertFile, tlsKeyFile] = [join(directory, 'cert.pem'), join(directory, 'key.pem')];
  writeFileSync(tlsCertFile, certificate);
  writeFileSync(tlsKeyFile, key, { mode: 0o600 });
  await using expired = new LocalSite('expired', directory, process.env, {
    http: { tlsCertFile, tlsKeyFile },
  });
  await expired.start();
  const { output } = await runProgram(['doctor', '--config', expired.configFile], process.env);
  expect(output).toMatch(/^The server is running[^]*^failed +api .*CERT_HAS_EXPIRED\n.*renewed files/m);
});
