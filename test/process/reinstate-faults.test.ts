/**
 * `reinstate` on a disk that is full, and with a crash before any change of the disk. Each trial starts from
 * a copy of the same diverged site. OBS_REINSTATE_SEED selects the crash points, and OBS_REINSTATE_STRIDE=1
 * tries all of them.
 */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { integers } from '../sim/role/random-run.ts';
import { planDiskFaults, withDiskFaults } from '../support/disk-faults.ts';
import { infoOf, isWritable, query, startTwoSites, tenant as name } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

const seed = Number(process.env['OBS_REINSTATE_SEED'] ?? 1);
const stride = Number(process.env['OBS_REINSTATE_STRIDE'] ?? 16);

const scratch = mkdtempSync(join(tmpdir(), 'obstandby-reinstate-'));
const planPath = join(scratch, 'faults.json');
const diverged = join(scratch, 'diverged-site');
let sites, old, primary;

beforeAll(async () => {
  sites = await startTwoSites({ environmentOf: site => (site === 'site-a' ? withDiskFaults(planPath) : {}) });
  ({ a: old, b: primary } = sites);
  await query(old, 'CREATE TABLE item (v TEXT)');
  await until('the table', () => query(primary, 'SELECT v FROM item'));
  await primary.stop();
  await query(old, "INSERT INTO item VALUES ('lost')");
  await old.kill();
  await primary.start();
  await primary.api.call('failover', { name, overrides: ['primary'] });
  await query(primary, "INSERT INTO item VALUES ('new')");
  await old.start();
  await until(
    'the count',
    () => primary.api.call('certificate', { name }),
    each => each.lostTransactions === 1,
  );
  await old.stop();
  cpSync(old.dataDirectory, diverged, { recursive: true });
});

afterAll(async () => {
  await sites?.close();
  rmSync(scratch, { recursive: true, force: true });
});

async function startDiverged() {
  await old.kill();
  planDiskFaults(planPath, {});
  old.wipe();
  cpSync(diverged, old.dataDirectory, { recursive: true });
  await old.start();
  await until('the plan', () => old.api.call('reinstate', { name, planOnly: true }));
}

/**
 * Whatever happened before, the command ends with one standby, the lost row in the saved files, and nothing
 * left over.
 */
async function expectReinstated() {
  expect(await isWritable(old)).toBe(false);
  await until('reinstate', () => old.api.call('reinstate', { name }));
  await until(
    'a standby',
    () => infoOf(old),
    info => info.standby?.syncStatus === 'NORMAL',
  );
  await until(
    'the new row',
    () => query(old, 'SELECT v FROM item'),
    rows => rows.length === 1 && rows[0].v === 'new',
  );
  const directory = join(old.dataDirectory, 'diverged');
  const [database, report, ...others] = readdirSync(directory).map(file => join(directory, file));
  expect(others).toEqual([]);
  const file = new Database(database, { readonly: true });
  expect(file.prepare('SELECT v FROM item').pluck().all()).toEqual(['lost']);
  file.close();
  expect(readFileSync(report, 'utf8')).toContain("'lost'");
  await until(
    'one tenant',
    () => old.api.call('tenant-list', {}),
    all => all.length === 1,
  );
  expect(readdirSync(old.dataDirectory)).not.toContain('scratch-reinstate');
}

test('without disk space it is refused, and succeeds when there is some', async () => {
  await startDiverged();
  planDiskFaults(planPath, { freeBytes: 100_000_000 });
  await expect(old.api.call('reinstate', { name })).rejects.toMatchObject({ code: 'OBS_REINSTATE_NO_SPACE' });
  for (const fullAt of ['diverged.db', '.sql']) {
    planDiskFaults(planPath, { fullAt });
    await expect(old.api.call('reinstate', { name })).rejects.toMatchObject({ code: 'OBS_REINSTATE_FAILED' });
    expect(await infoOf(old)).toMatchObject({ fenced: true });
  }
  planDiskFaults(planPath, {});
  await expectReinstated();
  planDiskFaults(planPath, { freeBytes: 100_000_000 });
  await expect(old.api.call('drill', { name })).rejects.toMatchObject({ code: 'OBS_DRILL_FAILED' });
});

test('a crash at any change of the disk loses nothing', {
  timeout: 3_600_000 / stride + 300_000,
}, async () => {
  let crashes = 0;
  for (let change = 1 + Math.floor(integers(seed)() * stride); ; change += stride, crashes += 1) {
    await startDiverged();
    planDiskFaults(planPath, { killAtChange: change });
    const failure = await old.api.call('reinstate', { name }).then(
      () => null,
      error => error.code,
    );
    if (failure === null) break;
    expect(failure, `change ${change}`).toBe('OBS_API_OUTCOME_UNKNOWN');
    await old.kill();
    await old.start();
    await expectReinstated().catch(cause => {
      throw new Error(`after a crash at change ${change}`, { cause });
    });
  }
  expect(crashes).toBeGreaterThan(0);
});
