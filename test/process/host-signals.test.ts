/** A server as a host runs it: on a fresh volume, reloaded by SIGHUP, stopped by SIGTERM, or failing. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { verifyLocation } from '../../src/server/entry.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { infoOf, password, query, tenant } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

test('it starts beside lost+found, survives SIGHUP, and archives its last commit on SIGTERM', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-host-'));
  // No archive round comes by itself.
  const site = new LocalSite('site', directory, process.env, { archive: { lagTargetMs: '2h' } });
  onTestFinished(async () => {
    await site.kill();
    rmSync(directory, { recursive: true });
  });
  mkdirSync(join(site.dataDirectory, 'lost+found'), { recursive: true });
  await site.start();
  await site.api.call('tenant-create', { name: tenant, rootPassword: password });
  const archive = join(directory, 'night copies');
  await site.api.call('archive-dest', { name: tenant, dest: `${archive}?create=true` });
  await site.api.call('archive-start', { name: tenant });

  process.kill(site.pid, 'SIGHUP');
  await expect.poll(() => readFileSync(join(site.directory, 'server.log'), 'utf8')).toContain('reloading');
  await query(site, 'CREATE TABLE t (id INT)');
  const { endScn } = (await infoOf(site)).log;
  await site.stop();

  const { head } = await verifyLocation(archive, () => {});
  expect(head.end.scn).toBeGreaterThanOrEqual(endScn);
});

test('an uncaught error is logged, and ends it before any thread can close a database', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-host-'));
  const fault = "process.on('SIGUSR2', () => { throw new Error('a planted fault'); })";
  const options = `${process.env.NODE_OPTIONS ?? ''} --import=data:text/javascript,${encodeURIComponent(fault)}`;
  const site = new LocalSite('site', directory, { ...process.env, NODE_OPTIONS: options });
  onTestFinished(async () => {
    await site.kill();
    rmSync(directory, { recursive: true });
  });
  await site.start();
  process.kill(site.pid, 'SIGUSR2');
  await until(() => !site.isRunning);
  expect(site.endSignal).toBe('SIGKILL');
  expect(readFileSync(join(site.directory, 'server.log'), 'utf8')).toMatch(/OBS_BUG.*a planted fault/);
});
