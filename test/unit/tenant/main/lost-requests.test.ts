/** What the `lost-workers` simulator leaves out: losses without end, and recoveries that cannot succeed. */
import { closeSync, openSync, writeSync } from 'node:fs';
import { afterEach, expect, test, vi } from 'vitest';
import type { ObError } from '../../../../src/base/errors.ts';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { workerLossesMax, workerRetryStepMs } from '../../../../src/tenant/limits.ts';
import type { TenantEngineOptions } from '../../../../src/tenant/main/sqlite-engine.ts';
import type { OperationName } from '../../../../src/tenant/worker-messages.ts';
import { inlinePool } from '../../../sim/large-commits/inline-pool.ts';
import { outcomeOf, rows, runOnce, TenantSite } from '../../../support/tenant-site.ts';

let site: TenantSite;
/** The next requests that end their worker, in order. */
let fatal: OperationName[] = [];

afterEach(async () => {
  fatal = [];
  await site.close();
  expect(site.fatal).toEqual([]);
});

async function open(engine: Partial<TenantEngineOptions> = {}): Promise<void> {
  const pool = inlinePool((kinds, hasRun) => hasRun && kinds.includes(fatal[0]!) && !!fatal.shift());
  site = await TenantSite.open({ pool, engine });
  await runOnce(site, 'CREATE TABLE t(a)');
  await runOnce(site, 'INSERT INTO t VALUES (1)');
  await site.engine.checkpoint();
}

const stored = async () => (await rows(site.engine.openSession(), 'SELECT a FROM t')).flat();
const times = (kind: OperationName) => Array<OperationName>(workerLossesMax).fill(kind);

/** Loses the worker at a request that does not need the next one. */
async function loseWorker(): Promise<void> {
  fatal = ['barrier'];
  await site.drained();
}

test('a write that ends every worker fails, and has no effect', async () => {
  await open();
  fatal = times('write');
  expect(await outcomeOf(runOnce(site, 'INSERT INTO t VALUES (2)'))).toBe('OBS_TENANT_ENGINE_LOST');
  expect(await stored()).toEqual([1]);
});

test('a demotion behind such a write succeeds', async () => {
  await open();
  fatal = times('write');
  const outcome = outcomeOf(runOnce(site, 'INSERT INTO t VALUES (2)'));
  await site.engine.demote();
  expect([await outcome, await stored()]).toEqual(['OBS_TENANT_ENGINE_LOST', [1]]);
});

test('requests fail while recoveries keep losing their worker, and the next one tries again', async () => {
  await open();
  fatal = ['read', ...times('start').slice(1)];
  expect(await outcomeOf(stored())).toBe('OBS_TENANT_ENGINE_LOST');
  expect(await stored()).toEqual([1]);
});

test('an engine opens although its first workers are lost', async () => {
  fatal = ['recover', 'start', 'verifyPages'];
  await open();
  expect([fatal, await stored()]).toEqual([[], [1]]);
});

test('a lost database is recovered only when needed, and does not count as cleanly closed', async () => {
  await open();
  await loseWorker();
  await site.engine.demote();
  expect(site.engine.channel.isLost).toBe(true);
  expect(site.engine.state()).toMatchObject({ mode: 'follower', isSuspended: false });
  expect(await site.engine.channel.suspend()).toBe('unsaved');
  expect(await stored()).toEqual([1]);
});

test('a recovery waits until the other processes of the server have closed the database', async () => {
  const closed = Promise.withResolvers<void>();
  await open({ onLost: () => closed.promise });
  await loseWorker();
  const attach = vi.spyOn(site.pool, 'attach');
  const reading = stored();
  for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
  expect(attach).not.toHaveBeenCalled();
  closed.resolve();
  expect(await reading).toEqual([1]);
});

test('damage that a recovery finds is reported, and the engine can still give up the lead', async () => {
  const damage: ObError[] = [];
  await open({ onDamage: error => damage.push(error) });
  await loseWorker();
  const file = openSync(databasePath(site.directory), 'r+');
  writeSync(file, 'damage', 200);
  closeSync(file);
  expect(await outcomeOf(stored())).toBe('OBS_TENANT_PAGE_DAMAGED');
  expect(damage[0]?.code).toBe('OBS_TENANT_PAGE_DAMAGED');
  await site.engine.demote();
  expect(site.engine.state().mode).toBe('follower');
});

test('a follower whose applied log was removed does not come back with less than it has shown', async () => {
  await open();
  const { end } = site.stream.state();
  await runOnce(site, 'INSERT INTO t VALUES (2)');
  await site.engine.demote();
  await loseWorker();
  vi.spyOn(site.log, 'read').mockResolvedValue({ start: end, end, bytes: new Uint8Array(0) });
  expect(await outcomeOf(stored())).toBe('OBS_TENANT_NOT_OPEN');
});

test('a tenant that has ended workers before waits longer for the next one', async () => {
  const after = vi.fn(nodeClock.after);
  await open({ clock: { ...nodeClock, after } });
  vi.spyOn(site.pool, 'endedWork').mockReturnValue({ why: 'a crash', statement: null, agoMs: 0, times: 4 });
  after.mockClear();
  await loseWorker();
  expect(await stored()).toEqual([1]);
  expect(after.mock.calls.map(([ms]) => ms)).toContain(3 * workerRetryStepMs);
});
