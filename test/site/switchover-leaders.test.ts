/** A switchover between two sites of three replicas, while their leaders change or would like to. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import type { CommandResult } from '../../src/role/commands.ts';
import {
  kindOf,
  type NodesOptions,
  rows,
  run,
  type TenantNode,
  TenantNodes,
} from '../support/tenant-nodes.ts';

const clusters: TenantNodes[] = [];

afterEach(async () => {
  for (const cluster of clusters.splice(0).reverse()) await cluster.close();
});

interface Pair {
  readonly old: TenantNodes;
  readonly target: TenantNodes;
}

async function startPair(options: NodesOptions = {}): Promise<Pair> {
  const old = await TenantNodes.start({ ...options, site: 'old' });
  clusters.push(old);
  await run(await old.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const target = await TenantNodes.start({ ...options, site: 'target', standbyOf: old });
  clusters.push(target);
  await run(await old.writable(), 'INSERT INTO t VALUES (1)');
  await target.settled(old);
  return { old, target };
}

const switchTo = (node: TenantNode): Promise<CommandResult> =>
  node.userTenant.role.command({ kind: 'switchover', operationId: nodeRandom.uuid(), planOnly: false });

/** No step is left, and the old primary gets what the new one writes. */
async function expectSwitched({ old, target }: Pair, { row, steps }: CommandResult): Promise<void> {
  expect(steps.filter(({ state }) => state !== 'done')).toEqual([]);
  expect(row).toMatchObject({ role: 'PRIMARY', epoch: 2, operation: null });
  await run(await target.writable(), 'INSERT INTO t VALUES (2)');
  await old.settled(target);
  const leader = await old.led();
  expect(leader.userTenant.role.view().row).toMatchObject({ role: 'STANDBY', sealed: null, operation: null });
  expect(await rows(leader, 'SELECT id FROM t ORDER BY id')).toEqual([[1], [2]]);
}

/** A follower that lacks the newest record yet is refused. */
async function handOver(site: TenantNodes, leader: TenantNode): Promise<void> {
  const { id } = must(site.followersOf(leader)[0], 'a follower');
  while (leader.leads && (await kindOf(leader.userTenant.log.transfer(id))) !== 'done') await nextTurn();
}

const losses = { 'hands over': handOver, stops: (_: TenantNodes, leader: TenantNode) => leader.close() };

test.for(
  ['T1', 'S3', 'S4', 'S5', 'S6', 'O4', 'O8'].flatMap(step =>
    Object.entries(losses).map(([how, lose]) => ({ step, how, lose })),
  ),
)('it ends well when the leader of the old primary $how at $step', async ({ step, lose }) => {
  const pair = await startPair();
  const leader = await pair.old.led();
  const lost = Promise.withResolvers<void>();
  for (const site of [pair.old, pair.target]) {
    site.reached = point => {
      if (point === `role:${step}`) lost.resolve(lose(pair.old, leader));
    };
  }
  const target = await pair.target.led();
  const [result] = await Promise.all([switchTo(target), lost.promise]);
  await expectSwitched(pair, result);
});

test('a leadership returns to its primary zone after a switchover, not in it', async () => {
  // The switchover waits for a transaction for longer than a new leader is left in peace.
  const pair = await startPair({ settings: { drainMs: 5_000 } });
  const session = (await pair.old.writable()).userTenant.engine.openSession({});
  await session.begin('write');
  await session.execute({ sql: 'INSERT INTO t VALUES (3)', parameters: [], rowsMax: 0 });
  const leader = await pair.target.led();
  const fitter = must(pair.target.followersOf(leader)[0], 'a follower');
  pair.target.reached = point => {
    if (point !== 'role:T1') return;
    for (const node of pair.target.running) node.userTenant.log.setPriority(node === fitter ? 0 : 1);
  };
  const result = await switchTo(leader);
  await session.close();
  await pair.target.until('the leadership of the fitter replica', () => fitter.isWritable);
  await expectSwitched(pair, result);
});
