/** Idle tenants: keep-alives stop, the database closes, and it reopens on demand. */
import { execFileSync } from 'node:child_process';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { nodeRandom } from '../../../src/platform/random.ts';
import { expireTenantCells } from '../../../src/replica/cell-expiry.ts';
import {
  createInitialUsers,
  readUser,
  rememberUsers,
  storeUser,
  verifierFor,
} from '../../../src/sql/users.ts';
import { defineFamily } from '../../../src/tenant/column-families.ts';
import { databasePath } from '../../../src/tenant/database-path.ts';
import { recoveredDatabasesMax, suspendedScrubMs } from '../../../src/tenant/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

const limits = { keepAliveMs: 500, closeAfterMs: 3_000 };
const open: TenantSite[] = [];
let directory: string;
let clock: ManualClock;
let damage: string[];
let leader: TenantSite;

async function site(name: string, mode: 'leader' | 'follower') {
  const onDamage = ({ code }: { code: string }) => damage.push(code);
  const made = await TenantSite.open({
    mode,
    directory: join(directory, name),
    engine: { clock, limits, onDamage },
  });
  open.push(made);
  return made;
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'obs-idle-'));
  clock = new ManualClock();
  damage = [];
  leader = await site('leader', 'leader');
  await runOnce(leader, 'CREATE TABLE t(a)');
  await runOnce(leader, 'INSERT INTO t VALUES (1)');
});
afterEach(async () => {
  for (const made of open.splice(0)) {
    await made.close();
    expect(made.fatal).toEqual([]);
  }
  rmSync(directory, { recursive: true, force: true });
});

async function tick(times = 1) {
  for (let count = 0; count < times; count++) {
    clock.advance(limits.keepAliveMs);
    await leader.stream.committed(leader.stream.state().maxLsn);
  }
}
const suspended = (...sites: TenantSite[]) =>
  until(async () => {
    if (!sites.every(({ engine }) => engine.state().isSuspended)) await tick();
    // The clock waits for a close that is under way. Otherwise the scrub would come due and reopen a slow one
    // each time.
    await Promise.all(sites.map(({ engine }) => engine.channel.ask('barrier', {})));
    expect(sites.map(({ engine }) => engine.state().isSuspended)).not.toContain(false);
  });
const keepAlives = () => leader.log.appended.filter(({ kind }) => kind === 'keep-alive').length;
const values = async (of: TenantSite) => {
  const result = await runOnce(of, 'SELECT a FROM t ORDER BY a');
  return result.kind === 'rows' ? result.rows.flat() : [];
};
const descriptors = (of: TenantSite) =>
  readdirSync('/proc/self/fd').filter(fd => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(join(of.directory, 'db'));
    } catch {
      // The descriptor was closed meanwhile.
      return false;
    }
  }).length;
const inAnotherProcess = (code: string) =>
  execFileSync(process.execPath, [
    '-e',
    `const db = new (require('better-sqlite3'))(process.argv[1]); ${code}`,
    databasePath(leader.directory),
  ]).toString();

test('no keep-alive follows a write or a read', async () => {
  await tick(20);
  await values(leader);
  await tick(20);
  expect(keepAlives()).toBe(0);
});

test('keep-alives continue while somebody holds the tenant awake', async () => {
  await suspended(leader);
  await tick(2);
  const before = keepAlives();
  const release = leader.engine.keepAwake();
  await tick(10);
  release();
  await tick(10);
  expect(keepAlives() - before).toBe(10);
});

test('an idle database has no descriptor, worker or timer, and serves its old sessions again', async () => {
  const session = leader.engine.openSession();
  for (let value = 2; value <= 4; value++) {
    expect(descriptors(leader)).toBeGreaterThan(0);
    await suspended(leader);
    await tick(30);
    expect([descriptors(leader), leader.pool.tenants, clock.dueWithin(60_000)]).toEqual([0, 0, 0]);
    await Promise.all([run(session, 'INSERT INTO t VALUES (?)', value), values(leader)]);
  }
  expect(await rows(session, 'SELECT a FROM t')).toEqual([[1], [2], [3], [4]]);
  await leader.engine.close();
  await leader.openEngine();
  expect(await values(leader)).toEqual([1, 2, 3, 4]);
  expect(damage).toEqual([]);
});

test('among many open databases, one that only recovery has used closes early', async () => {
  const patient = { clock, limits: { ...limits, closeAfterMs: 600_000 } };
  const sites = [];
  for (const name of ['used', 'recovered']) {
    sites.push(await TenantSite.open({ mode: 'leader', directory: join(directory, name), engine: patient }));
    vi.spyOn(sites.at(-1).engine.channel, 'openDatabases', 'get').mockReturnValue(recoveredDatabasesMax + 1);
  }
  open.push(...sites);
  const [used, recovered] = sites;
  await runOnce(used, 'SELECT 1');
  await suspended(recovered);
  await tick(10);
  await used.engine.channel.ask('barrier', {});
  expect(used.engine.state().isSuspended).toBe(false);
});

test('a request that is late for the close of its engine does not reopen the database', async () => {
  await suspended(leader);
  await leader.engine.close();
  const late = leader.engine.channel.ask('describe', { sql: 'SELECT a FROM t', internal: true });
  expect(await outcomeOf(late)).toBe('OBS_TENANT_NOT_OPEN');
  expect([descriptors(leader), leader.pool.tenants]).toEqual([0, 0]);
});

test('a write that comes at any moment of the closing is kept', async () => {
  const follower = await site('follower', 'follower');
  for (let turns = 0; turns < 25; turns++) {
    await tick(7);
    for (let turn = 0; turn < turns * turns; turn++) await new Promise(setImmediate);
    await runOnce(leader, 'INSERT INTO t VALUES (0)');
    await follower.follow(leader);
  }
  expect(await values(follower)).toHaveLength(26);
  expect(await values(leader)).toHaveLength(26);
});

test('an open snapshot keeps the database open', async () => {
  const snapshot = await leader.engine.snapshot();
  for (let round = 0; round < 40; round++) {
    await tick();
    await leader.engine.checkPages({ bytesPerSecond: 1e9 });
  }
  expect(await snapshot.next()).toMatchObject({ position: 0 });
  await snapshot.close();
  await suspended(leader);
});

test('a suspended follower applies new log, and changes its role without reopening', async () => {
  const follower = await site('follower', 'follower');
  await follower.follow(leader);
  await suspended(leader, follower);
  await runOnce(leader, 'INSERT INTO t VALUES (2)');
  await follower.follow(leader);
  expect(await values(follower)).toEqual([1, 2]);

  await suspended(leader);
  await leader.engine.demote();
  await leader.engine.promote();
  expect(leader.engine.state()).toMatchObject({ mode: 'leader', isSuspended: true });
  await runOnce(leader, 'INSERT INTO t VALUES (3)');
  await follower.follow(leader);
  expect(await values(follower)).toEqual([1, 2, 3]);

  await suspended(leader);
  await leader.engine.demote();
  expect(await outcomeOf(runOnce(leader, 'INSERT INTO t VALUES (4)'))).toBe('OBS_TENANT_READ_ONLY');
  expect(await values(leader)).toEqual([1, 2, 3]);
});

test('another program can read a suspended database, and a commit that it leaves in the WAL is discarded', async () => {
  await suspended(leader);
  expect(
    inAnotherProcess("process.stdout.write(String(db.prepare('SELECT a FROM t').pluck().get())); db.close()"),
  ).toBe('1');
  expect(await values(leader)).toEqual([1]);
  await suspended(leader);
  expect(() =>
    inAnotherProcess("db.exec('INSERT INTO t VALUES (9)'); process.kill(process.pid, 'SIGKILL')"),
  ).toThrow();
  expect(await values(leader)).toEqual([1]);
  expect(damage).toEqual([]);
});

test('a change to the file of a suspended database is damage, and is not served', async () => {
  await runOnce(leader, 'CREATE TABLE filler AS SELECT zeroblob(2000000) AS a');
  await runOnce(leader, 'CREATE TABLE late AS SELECT 1 AS a');
  await runOnce(leader, 'CREATE TABLE last(a)');
  await suspended(leader);
  inAnotherProcess("db.exec('UPDATE late SET a = 2'); db.close()");
  expect(await outcomeOf(runOnce(leader, 'SELECT a FROM late'))).toBe('OBS_TENANT_PAGE_DAMAGED');
  expect(damage).toEqual(['OBS_TENANT_PAGE_DAMAGED']);
});

test.for(['suspended', 'stopped'])(
  'a page that decays while the database is %s gives no value',
  async state => {
    await runOnce(leader, 'CREATE TABLE filler AS SELECT zeroblob(20000000) AS a');
    await runOnce(leader, "CREATE TABLE account AS SELECT 'BALANCE=1000' AS a");
    await runOnce(leader, 'CREATE TABLE last(a)');
    await suspended(leader);
    if (state === 'stopped') await open.pop().close();
    // A disk changes no timestamp.
    const path = databasePath(leader.directory);
    execFileSync('touch', ['-r', path, join(directory, 'times')]);
    const fd = openSync(path, 'r+');
    writeSync(fd, 'BALANCE=9', readFileSync(path).indexOf('BALANCE=1'));
    closeSync(fd);
    execFileSync('touch', ['-r', join(directory, 'times'), path]);
    if (state === 'stopped') leader = await site('leader', 'leader');
    expect(await outcomeOf(runOnce(leader, 'SELECT a FROM account'))).toBe('OBS_TENANT_PAGE_DAMAGED');
    expect(damage).toEqual(['OBS_TENANT_PAGE_DAMAGED']);
  },
);

test('the scrub finds damage in a suspended database that nobody uses', async () => {
  await suspended(leader);
  await tick(30);
  const fd = openSync(databasePath(leader.directory), 'r+');
  writeSync(fd, 'rot', 5_000);
  closeSync(fd);
  clock.advance(suspendedScrubMs);
  await until(() => expect(damage).toEqual(['OBS_TENANT_PAGE_DAMAGED']));
});

test('a database that only the scrub has reopened closes at the next tick', async () => {
  await suspended(leader);
  const ask = vi.spyOn(leader.engine.channel, 'ask');
  clock.advance(suspendedScrubMs);
  await ask.mock.results[0].value;
  await new Promise(setImmediate);
  expect(leader.engine.state().isSuspended).toBe(false);
  clock.advance(limits.keepAliveMs);
  await until(() => expect(leader.engine.state().isSuspended).toBe(true));
});

test('the scrub reaches every open database in turn', async () => {
  const patient = { clock, limits: { ...limits, closeAfterMs: 0 } };
  const others = [];
  for (let n = 0; n < 8; n++) {
    const options = { pool: leader.pool, directory: join(directory, `other${n}`), engine: patient };
    others.push(await TenantSite.open(options));
  }
  open.unshift(...others);
  const asks = others.map(({ engine }) => vi.spyOn(engine.channel, 'ask'));
  await until(async () => {
    await tick(4);
    expect(asks.filter(({ mock }) => mock.calls.some(([kind]) => kind === 'verifyPages'))).toHaveLength(8);
  });
});

test('cell expiry reopens a database only if something in it may have expired', async () => {
  const reopens = async (): Promise<boolean> => {
    await suspended(leader);
    const ask = vi.spyOn(leader.pool, 'attach');
    await expireTenantCells({ engine: leader.engine, admit: () => undefined }, clock);
    const hasReopened = ask.mock.calls.length > 0;
    ask.mockRestore();
    return hasReopened;
  };
  const define = async (ttlSeconds: number): Promise<void> => {
    const session = leader.engine.openSession({ internal: true });
    await defineFamily(session, { table: 'c', family: 'f', maxVersions: 1, ttlSeconds });
    await session.close();
  };
  expect(await reopens()).toBe(false);
  await runOnce(leader, 'CREATE TABLE "c$f" (K, Q, T, V)');
  await define(0);
  expect([await reopens(), await reopens()]).toEqual([true, false]);
  await define(60);
  expect([await reopens(), await reopens()]).toEqual([true, true]);
});

test('a login does not reopen a closed database, and never sees outdated users', async () => {
  const engine = { clock, limits, beforeSuspend: rememberUsers };
  leader = await TenantSite.open({ mode: 'leader', directory: join(directory, 'users'), engine });
  open.push(leader);
  const session = leader.engine.openSession({ internal: true });
  await createInitialUsers(session, 'secret', nodeRandom);
  const root = await readUser(leader.engine, 'root');
  await suspended(leader);
  expect(await readUser(leader.engine, 'root')).toEqual(root);
  expect(await readUser(leader.engine, 'other')).toBeUndefined();
  expect(leader.engine.state().isSuspended).toBe(true);
  await storeUser(session, { ...root, locked: true });
  expect(await verifierFor(leader.engine, 'root')).toBeUndefined();
  await suspended(leader);
  expect(await verifierFor(leader.engine, 'root')).toBeUndefined();
  expect(leader.engine.state().isSuspended).toBe(true);
});
