/**
 * Strong reads on replicas whose own state is outdated, and what clients of a closed or newly elected primary
 * are told.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { heardLeaderMs } from '../../src/replica/limits.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import {
  type NodesOptions,
  rows,
  run,
  type TenantNode,
  TenantNodes,
  weakly,
} from '../support/tenant-nodes.ts';

const clusters: TenantNodes[] = [];

afterEach(async () => {
  vi.restoreAllMocks();
  for (const cluster of clusters.splice(0).reverse()) await cluster.close();
});

async function start(options: NodesOptions): Promise<TenantNodes> {
  const cluster = await TenantNodes.start(options);
  clusters.push(cluster);
  return cluster;
}

/** A primary on one server with the value 1, and a standby that shows it. */
async function startPair(options: NodesOptions = {}) {
  const here = await start({ site: 'here', isAlone: true });
  const writer = await here.writable();
  await run(writer, 'CREATE TABLE t (n INTEGER)');
  await run(writer, 'INSERT INTO t VALUES (1)');
  const there = await start({ site: 'there', standbyOf: here, ...options });
  if (options.delayMs === undefined) await there.settled(here);
  return { here, there, writer };
}

const read = async (node: TenantNode) => Number((await rows(node, 'SELECT n FROM t'))[0]?.[0]);

async function restart(cluster: TenantNodes, node: TenantNode): Promise<TenantNode> {
  const started = await cluster.restart(node);
  await cluster.until('an engine', () => started.userTenant.replica.hasEngine);
  return started;
}

test('a replica that missed its promotion refuses strong reads and writes, and answers weak reads', async () => {
  const { there } = await startPair();
  const leader = await there.led();
  const stale = must(there.followersOf(leader)[0], 'a follower');
  there.isolate(stale);
  await leader.userTenant.role.command({
    kind: 'switchover',
    operationId: nodeRandom.uuid(),
    planOnly: false,
  });
  await run(await there.writable(), 'UPDATE t SET n = 2');
  const notLeader = { code: 'OBS_TENANT_NOT_LEADER' };
  await expect(read(stale)).rejects.toMatchObject(notLeader);
  await expect(run(stale, 'UPDATE t SET n = 3')).rejects.toMatchObject(notLeader);
  expect(Number((await weakly(stale, 'SELECT n FROM t'))[0]?.[0])).toBe(1);
});

test('strong reads of a standby never go backwards, whichever replica answers', async () => {
  const { there, writer } = await startPair();
  const seen = [1];
  for (let n = 2; n <= 12; n += 1) {
    await run(writer, `UPDATE t SET n = ${n}`);
    const leader = await there.led();
    while (seen.at(-1) !== n) seen.push(await read(leader));
    for (const node of there.followersOf(leader))
      seen.push(await read(n === 6 ? await restart(there, node) : node));
    if (n === 9) seen.push(await read(await restart(there, leader)));
  }
  expect(seen).toEqual(seen.toSorted((a, b) => a - b));
  const follower = must(there.followersOf(await there.led())[0], 'a follower');
  await expect(run(follower, 'UPDATE t SET n = 0')).rejects.toMatchObject({ code: 'OBS_TENANT_READ_ONLY' });
});

test('a standby on one server replays its log before its first strong read', async () => {
  const { here, there, writer } = await startPair({ isAlone: true });
  for (let n = 2; n <= 50; n += 1) await run(writer, `UPDATE t SET n = ${n}`);
  await there.settled(here);
  const standby = await there.led();
  expect(await read(standby)).toBe(50);
  await writer.close();
  expect(await read(await there.restart(standby))).toBe(50);
});

test('every replica of a delayed standby answers strong reads from the delayed state', async () => {
  const { there, writer } = await startPair({ delayMs: 3_600_000 });
  const { end } = writer.userTenant.log.state();
  await there.until('all of the log', () =>
    there.running.every(
      ({ userTenant }) => userTenant.replica.hasEngine && userTenant.log.state().end.lsn >= end.lsn,
    ),
  );
  const tables = (node: TenantNode) => rows(node, "SELECT name FROM sqlite_schema WHERE name = 't'");
  for (const node of there.running) expect(await tables(node)).toEqual([]);
  const { pull } = (await there.led()).userTenant;
  await pull.setSource({ ...must(pull.source, 'a source'), delayMs: 0 });
  for (const node of there.running) expect(await tables(node)).toEqual([['t']]);
});

test('with its standby down, a primary stays open through leader changes, and names the cause after a full restart', async () => {
  const here = await start({ site: 'here' });
  const first = await here.writable();
  await run(first, 'CREATE TABLE t (n INTEGER)');
  const there = await start({ site: 'there', isAlone: true, standbyOf: here });
  await there.settled(here);
  await (await there.led()).close();

  // Whatever the leader once heard from another leader is too old by now.
  const wall = nodeClock.wall.bind(nodeClock);
  vi.spyOn(nodeClock, 'wall').mockImplementation(
    () => (wall() + 2 * heardLeaderMs * 1_000) as ReturnType<typeof wall>,
  );
  await here.until('a leader that knows it serves', () => first.userTenant.replica.wasServedRecently);
  // A member that has just started has heard from no leader.
  const [second, third] = here.followersOf(first);
  const { id } = must(second, 'a follower');
  await second?.close();
  await third?.close();
  const fresh = await here.startNode(id);
  await run(await here.writable(), 'INSERT INTO t VALUES (1)');
  await here.leadAt(fresh);
  await here.leadAt(first);
  await run(first, 'INSERT INTO t VALUES (2)');

  await Promise.all(here.running.map(node => node.close()));
  for (const each of here.ids) await here.startNode(each);
  await here.until('a closed primary', () =>
    here.running.some(({ userTenant }) => userTenant.leadership?.isOpening === false),
  );
  const closed = await here.led();
  await expect(run(closed, 'INSERT INTO t VALUES (3)')).rejects.toMatchObject({
    code: 'OBS_TENANT_WRITES_REFUSED',
    message: expect.stringMatching(/OBS_ROLE_FENCE_PENDING.*site there/),
  });
  await expect(rows(closed, 'SELECT count(*) FROM t')).rejects.toThrow('only weak reads');
});
