/** The protection modes with real logs, engines, logins and role managers. */
import { expect, onTestFinished, test } from 'vitest';
import type { ProtectionOrder } from '../../src/api/site/protection-types.ts';
import { addressText } from '../../src/base/address.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import { inheritProtection, setProtection } from '../../src/ops/tenant-protection.ts';
import { PeerLink } from '../../src/replica/leader/peer-link.ts';
import {
  type NodesOptions,
  rows,
  run,
  type TenantNode,
  TenantNodes,
  weakly,
} from '../support/tenant-nodes.ts';

async function startSites(count = 1, standby: NodesOptions = {}, primary: NodesOptions = {}) {
  const here = await TenantNodes.start({ site: 'here', count, ...primary });
  onTestFinished(() => here.close());
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here, ...standby });
  onTestFinished(() => there.close());
  const { host, userTenant } = await here.writable();
  await here.until('a standby that pulls', () =>
    host.followers(userTenant.record.incarnation).some(each => each.connected),
  );
  return { here, there };
}

async function protect(site: TenantNodes, order: ProtectionOrder) {
  const { host, userTenant } = await site.led();
  return setProtection(host, userTenant, order);
}

const leaderOf = (node: TenantNode) => node.userTenant.lead();

/** Resolves, with the statement's promise, once its reply is held for the standby. */
async function held<Value>(node: TenantNode, statement: Promise<Value>): Promise<{ reply: Promise<Value> }> {
  let isAnswered = false;
  const answered = () => {
    isAnswered = true;
  };
  statement.then(answered, answered);
  await expect.poll(() => isAnswered || leaderOf(node).protection.waitedMs > 150).toBe(true);
  expect(isAnswered).toBe(false);
  return { reply: statement };
}

async function failOver(site: TenantNodes) {
  const { role } = (await site.led()).userTenant;
  const order = { operationId: 'failover', maxLagMs: null, force: true, verify: false };
  return (await role.command({ kind: 'activate', ...order })).row;
}

test('a mode is raised while one of three servers is down', async () => {
  const { here } = await startSites(3);
  await here.followersOf(await here.led())[0].close();
  const mode = 'maximum-availability';
  expect(await protect(here, { mode, timeoutMs: 30_000 })).toMatchObject({ level: mode, problem: null });
});

test('maximum protection holds commits and strong reads across a leader change, until the standby is back', async () => {
  const { here, there } = await startSites(3);
  const mode = 'maximum-protection';
  expect(await protect(here, { mode, timeoutMs: 30_000 })).toMatchObject({
    mode,
    level: mode,
    standby: 'there',
  });
  const [first, standby] = [await here.writable(), await there.led()];
  await standby.userTenant.pull.stop();
  const write = await held(first, run(first, 'INSERT INTO t VALUES (1)'));
  const [next = first] = here.followersOf(first);
  await here.leadAt(next);
  await expect(write.reply).rejects.toMatchObject({ kind: 'unknown' });
  const read = await held(next, rows(next, 'SELECT id FROM t'));
  expect(await weakly(next, 'SELECT id FROM t')).toEqual([[1]]);
  await standby.userTenant.pull.start();
  expect(await read.reply).toEqual([[1]]);
});

test("an unfinished copy under the standby's name confirms no commit", async () => {
  const { here, there } = await startSites();
  await protect(here, { mode: 'maximum-protection', timeoutMs: 30_000 });
  const [primary, { host, userTenant }] = [await here.writable(), await there.led()];
  await userTenant.pull.stop();
  const write = await held(primary, run(primary, 'INSERT INTO t VALUES (1)'));
  // A copy logs in as the standby does, and subscribes from the position of its snapshot.
  const link = new PeerLink({ host, localTenant: userTenant.record.name, incarnation: null });
  const copy = await link.connect(here.route(), 0);
  const { end, proposalHistory } = primary.userTenant.log.state();
  await copy.subscribe(end, proposalHistory, { onChunk() {}, onHeartbeat() {}, onEnded() {} }, 0);
  copy.close();
  await held(primary, write.reply);
  await userTenant.pull.start();
  await write.reply;
});

test('the mode survives a switchover, and a failover certifies zero loss and leaves it pending', async () => {
  const { here, there } = await startSites();
  const mode = 'maximum-protection';
  await protect(here, { mode, timeoutMs: 120_000 });
  await (await there.led()).userTenant.role.command({
    kind: 'switchover',
    operationId: 'over',
    planOnly: false,
  });
  const [primary, standby] = [await there.writable(), await here.led()];
  await run(primary, 'INSERT INTO t VALUES (1)');
  expect(leaderOf(primary).protectionInfo()).toMatchObject({ mode, level: mode, standby: 'here' });
  await expect.poll(async () => (await standby.userTenant.local.observe()).lease?.epoch).toBe(2);
  await standby.userTenant.pull.stop();
  await primary.close();
  expect((await failOver(here)).certificate?.protection).toMatchObject({ mode, verdict: 'certified' });
  await run(standby, 'INSERT INTO t VALUES (2)');
  expect(await rows(standby, 'SELECT id FROM t')).toEqual([[1], [2]]);
  expect(leaderOf(standby).protectionInfo()).toMatchObject({
    mode: 'maximum-performance',
    pending: { mode },
    origin: 'tenant',
  });
});

test("a policy's mode holds no commit before the standby follows, and is then raised at both sites", async () => {
  const { here, there } = await startSites();
  const [primary, standby] = [await here.writable(), await there.led()];
  const policy = {
    mode: 'maximum-protection',
    maxLagMs: null,
    timeoutMs: 5_000,
    provisionalReads: true,
  } as const;
  await standby.userTenant.pull.stop();
  await inheritProtection(leaderOf(primary), { policy, standby: { site: 'there', tenant: 'shop' } });
  await run(primary, 'INSERT INTO t VALUES (1)');
  await standby.userTenant.pull.start();
  for (const node of [primary, standby])
    await expect
      .poll(() => leaderOf(node).protectionInfo())
      .toMatchObject({ ...policy, level: policy.mode, origin: 'policy', pending: undefined });
});

test.for([
  [false, 'SELECT id FROM t'],
  [false, 'DELETE FROM t'],
  [true, 'SELECT id FROM t'],
] as const)(
  'only provisional reads show a transaction what the standby lacks: %s, %s',
  async ([provisionalReads, statement]) => {
    const { here, there } = await startSites();
    await protect(here, { mode: 'maximum-protection', timeoutMs: 30_000, provisionalReads });
    const [primary, standby] = [await here.writable(), await there.led()];
    await standby.userTenant.pull.stop();
    const waiting: Promise<unknown>[] = [];
    let answers = 0;
    const waits = (reply: Promise<unknown>) => waiting.push(reply.finally(() => (answers += 1)));
    const begin = async (...statements: string[]) => {
      const session = primary.userTenant.engine.openSession({});
      await session.begin('write');
      for (const sql of statements) await session.execute({ sql, parameters: [], rowsMax: 10 });
      return session;
    };
    waits((await begin('INSERT INTO t VALUES (1)')).commit());
    if (provisionalReads) {
      waits((await begin('SAVEPOINT s', 'INSERT INTO t VALUES (2)', 'RELEASE s')).commit());
      waits((await begin('DELETE FROM t')).rollback());
    }
    waits(rows(primary, 'SELECT id FROM t'));
    const reading = begin(statement);
    waits(provisionalReads ? (await reading).commit() : reading);
    const { protection } = leaderOf(primary);
    const since = protection.waitedMs;
    await expect.poll(() => protection.waitedMs).toBeGreaterThan(since + 200);
    expect(answers).toBe(0);
    await standby.userTenant.pull.start();
    expect((await Promise.all(waiting)).at(-2)).toEqual(provisionalReads ? [[1], [2]] : [[1]]);
    await (await reading).close();
  },
);

test('the mode is lowered while the standby is away, and its failover names that condition', async () => {
  const { here, there } = await startSites();
  await protect(here, { mode: 'maximum-protection', timeoutMs: 1_000 });
  const [primary, standby] = [await here.writable(), await there.led()];
  await expect.poll(() => standby.userTenant.role.view().row.protection?.synchronizedIn).toBe(1);
  await standby.close();
  const write = await held(primary, run(primary, 'INSERT INTO t VALUES (1)'));
  expect(await protect(here, { mode: 'maximum-performance' })).toMatchObject({
    level: 'maximum-performance',
  });
  await write.reply;
  await primary.close();
  await there.startNode(standby.id);
  expect((await failOver(there)).certificate?.protection).toMatchObject({
    verdict: 'conditional',
    why: expect.stringContaining('an operator changed the protection'),
  });
});

test('maximum availability degrades, records the interval and resynchronizes', async () => {
  const { here, there } = await startSites();
  const mode = 'maximum-availability';
  await protect(here, { mode, timeoutMs: 1_000 });
  const [primary, standby] = [await here.writable(), await there.led()];
  await standby.userTenant.pull.stop();
  await run(primary, 'INSERT INTO t VALUES (1)');
  const degraded = leaderOf(primary).protectionInfo();
  expect(degraded).toMatchObject({ mode, level: 'resynchronization' });
  expect(degraded.degraded.at(-1)?.to).toBeNull();
  await standby.userTenant.pull.start();
  await expect.poll(() => leaderOf(primary).protectionInfo().level).toBe(mode);
  expect(leaderOf(primary).protectionInfo().degraded[0]?.to).toBeGreaterThan(0);
});

test('a bounded RPO holds commits once the standby is that far behind', async () => {
  // Keep-alives make the lag grow.
  const settings = { engine: { keepAliveMs: 50 } };
  const { here, there } = await startSites(1, {}, { settings });
  await protect(here, { mode: 'maximum-performance', maxLagMs: 200 });
  const [primary, standby] = [await here.writable(), await there.led()];
  await run(primary, 'INSERT INTO t VALUES (1)');
  primary.userTenant.engine.keepAwake();
  await standby.userTenant.pull.stop();
  // The standby may be complete up to the primary's end, although its own last entry is much older.
  const endScn = () => primary.userTenant.log.state().end.scn;
  const stoppedScn = endScn();
  await expect.poll(endScn).toBeGreaterThan(stoppedScn + 200_000);
  const write = await held(primary, run(primary, 'INSERT INTO t VALUES (2)'));
  await standby.userTenant.pull.start();
  await write.reply;
});

test('a delayed standby is refused, and so is setting the mode at a standby', async () => {
  const { here, there } = await startSites(1, { delayMs: 60_000 });
  await expect(protect(here, { mode: 'maximum-protection' })).rejects.toMatchObject({
    code: 'OBS_PROTECTION_NO_STANDBY',
    message: expect.stringContaining('delay'),
  });
  await expect(protect(there, { mode: 'maximum-performance' })).rejects.toMatchObject({
    code: 'OBS_PROTECTION_NOT_PRIMARY',
  });
});

test('no command pauses, delays or detaches the standby that commits wait for', async () => {
  const { here, there } = await startSites();
  const third = await TenantNodes.start({ site: 'third', count: 1, standbyOf: here });
  onTestFinished(() => third.close());
  await third.led();
  await protect(here, { mode: 'maximum-protection', standby: 'there' });
  const { host, userTenant } = await there.led();
  const standby = new TenantHandlers({ host, registry: { get: () => userTenant } });
  const service = (site: TenantNodes, password = here.password) =>
    `SERVICE=${site.route().addresses.map(addressText).join(';')} USER=root@shop PASSWORD="${password}"`;
  expect(userTenant.lead().protectionInfo().isAwaited).toBe(true);

  for (const [command, what] of [
    [() => standby.recoverStandby('shop', { kind: 'cancel' }), 'recovery target'],
    [() => standby.recoverStandby('shop', { kind: 'scn', scn: host.clock.wall() + 1e6 }), 'recovery target'],
    [() => standby.setLogRestoreSource('shop', ''), 'without a source'],
    [() => standby.setLogRestoreSource('shop', `${service(here)} DELAY=1m`), 'delay'],
    [() => standby.setLogRestoreSource('shop', service(here, 'wrong')), 'source that fails'],
    [() => standby.setLogRestoreSource('shop', service(third)), 'follow site'],
  ] as const)
    await expect(command()).rejects.toMatchObject({
      code: 'OBS_PROTECTION_STANDBY_IN_USE',
      message: expect.stringContaining(what),
    });
  await standby.setLogRestoreSource('shop', service(here));
  await standby.recoverStandby('shop', { kind: 'unlimited' });
  await run(await here.writable(), 'INSERT INTO t VALUES (1)');

  await protect(here, { mode: 'maximum-performance' });
  await expect.poll(() => userTenant.lead().protectionInfo().isAwaited).toBeUndefined();
  await standby.recoverStandby('shop', { kind: 'cancel' });
});
