/**
 * `verify` on sites of real replicas: under writes, with damaged copies, and with copies that cannot take
 * part.
 */
import { closeSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import type { CopyResult, Verification } from '../../src/api/verify-types.ts';
import { must } from '../../src/base/assert.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { PeerLink } from '../../src/replica/leader/peer-link.ts';
import { tenantPaths } from '../../src/replica/storage/tenant-paths.ts';
import { heldRangesMax } from '../../src/replica/verify/limits.ts';
import { checksumsPath } from '../../src/tenant/database-path.ts';
import { type NodesOptions, run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

const bytesPerSecond = 1_000_000_000;
const sites: TenantNodes[] = [];

afterEach(async () => {
  for (const site of sites.splice(0).reverse()) await site.close();
});

async function start(options: NodesOptions): Promise<TenantNodes> {
  const site = await TenantNodes.start(options);
  sites.push(site);
  if (options.standbyOf !== undefined) await site.settled(options.standbyOf);
  return site;
}

/** Site `a`, with a table of about 50 pages. */
async function startPrimary(options: NodesOptions = {}): Promise<TenantNodes> {
  const site = await start({ ...options, site: 'a' });
  const leader = await site.writable();
  await run(leader, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v BLOB)');
  await run(
    leader,
    'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 200) INSERT INTO t SELECT i, randomblob(900) FROM n',
  );
  return site;
}

async function verify(site: TenantNodes, onRange: () => void = () => {}): Promise<Verification> {
  const { verifier, userTenant } = await site.led();
  return verifier.verify(userTenant, { bytesPerSecond, rangePages: 16 }, onRange);
}

function outcomeOf(copy: CopyResult): string {
  if (copy.state === 'different') return `${copy.cause} ${copy.pages.join()}`;
  if (copy.state === 'equal') return 'equal';
  return copy.reason === 'failed' ? copy.detail : copy.reason;
}

/** By site, and by node where the site was reached. */
const outcomes = ({ copies }: Verification) =>
  Object.fromEntries(
    copies.map(copy => [`${copy.site ?? 'source'} ${copy.node ?? ''}`.trim(), outcomeOf(copy)]),
  );

const allEqual = (...of: TenantNodes[]) =>
  Object.fromEntries(of.flatMap(({ site, ids }) => ids.map(id => [`${site} ${id}`, 'equal'])));

/** Flips a bit while the node is stopped. Without its checksums, the node cannot notice. */
async function flipBit(site: TenantNodes, node: TenantNode, page: number, checksums: 'keep' | 'drop') {
  await site.settled();
  await node.userTenant.engine.checkpoint();
  await node.close();
  const paths = tenantPaths(node.directory, site.record.id);
  const fd = openSync(paths.databaseFile, 'r+');
  const byte = Buffer.alloc(1);
  readSync(fd, byte, 0, 1, page * 4096 - 10);
  writeSync(fd, Buffer.of(byte.readUInt8() ^ 1), 0, 1, page * 4096 - 10);
  closeSync(fd);
  if (checksums === 'drop') rmSync(checksumsPath(paths.directory));
  await site.startNode(node.id);
  if (checksums === 'drop') await site.settled();
}

const followerOf = async (site: TenantNodes) => must(site.followersOf(await site.led())[0], 'a follower');

test('a cascade is equal from either end while writes and checkpoints go on', async () => {
  const a = await startPrimary({ learners: [2] });
  const b = await start({ site: 'b', count: 2, standbyOf: a });
  const c = await start({ site: 'c', isAlone: true, standbyOf: b });
  const leader = await a.writable();
  const state = { isVerifying: true, writes: 0 };
  const write = async () => {
    while (state.isVerifying) {
      await run(
        leader,
        'UPDATE t SET v = randomblob(800 + abs(random()) % 100) WHERE id % 20 = ?',
        state.writes % 20,
      );
      await run(leader, 'INSERT INTO t (v) VALUES (randomblob(100))');
      state.writes += 1;
    }
  };
  const checkpoint = async () => {
    while (state.isVerifying)
      for (const { userTenant } of [...a.running, ...b.running, ...c.running])
        await userTenant.engine.checkpoint();
  };
  const load = Promise.all([write(), checkpoint()]);
  try {
    for (const site of [a, c, b]) {
      const before = state.writes;
      const verification = await verify(site);
      expect(outcomes(verification)).toEqual(allEqual(a, b, c));
      expect(verification.pages).toBeGreaterThan(48);
      expect(state.writes).toBeGreaterThan(before);
    }
  } finally {
    state.isVerifying = false;
    await load;
  }
  // Logging in at a source or a standby must not register a site there.
  expect(await c.store.followers(c.record.id)).toEqual([]);
});

test('a flipped bit is found in a follower and in a standby, by page', async () => {
  const a = await startPrimary();
  const b = await start({ site: 'b', standbyOf: a });
  const [inA, inB] = [await followerOf(a), await followerOf(b)];
  await flipBit(a, inA, 16, 'drop');
  await flipBit(b, inB, 33, 'drop');
  expect(outcomes(await verify(a))).toEqual({
    ...allEqual(a, b),
    [`a ${inA.id}`]: 'minority 16',
    [`b ${inB.id}`]: 'minority 33',
  });
});

test('a page that fails its checksum is reported', async () => {
  const a = await startPrimary({ count: 2 });
  const b = await start({ site: 'b', isAlone: true, standbyOf: a });
  await flipBit(b, await b.led(), 40, 'keep');
  expect(outcomes(await verify(b))).toEqual({ ...allEqual(a), 'b node-1': 'checksum 40' });
});

test('copies that are down, or stop midway, are not compared', async () => {
  const a = await startPrimary();
  const b = await start({ site: 'b', isAlone: true, standbyOf: a });
  await (await b.led()).close();
  const follower = await followerOf(a);
  let reports = 0;
  const verification = await verify(a, () => {
    if (++reports === 3) a.isolate(follower);
  });
  expect(outcomes(verification)).toEqual({
    ...allEqual(a),
    [`a ${follower.id}`]: 'unreachable',
    b: 'unreachable',
  });
});

test('a delayed standby is compared from its log, and one that stopped pulling is behind', async () => {
  const a = await startPrimary({ isAlone: true });
  const b = await TenantNodes.start({ site: 'b', isAlone: true, standbyOf: a, delayMs: 3_600_000 });
  sites.push(b);
  const [primary, standby] = [await a.led(), await b.led()];
  const { end } = primary.userTenant.log.state();
  await b.until('the log of the primary', () => standby.userTenant.log.state().end.lsn >= end.lsn);
  expect(outcomes(await verify(b))).toEqual(allEqual(a, b));

  await standby.userTenant.pull.cancelRecovery();
  await run(primary, 'DELETE FROM t WHERE id = 1');
  Object.assign(standby.host.settings, { catchUpMs: 100 });
  expect(outcomes(await verify(b))).toEqual({ 'a node-1': 'no-other-copy', 'b node-1': 'behind' });
});

test('another site needs the privilege, and can name only known neighbours and bounded ranges', async () => {
  const a = await startPrimary({ isAlone: true });
  const b = await start({ site: 'b', isAlone: true, standbyOf: a });
  const [primary, standby] = [await a.led(), await b.led()];
  const link = new PeerLink({ host: standby.host, localTenant: 'shop', incarnation: b.record.incarnation });
  const connection = await link.connect(a.route(), standby.userTenant.role.view().row.epoch);
  const read = (pages: number) => {
    const step = { kind: 'read', run: nodeRandom.uuid(), bytesPerSecond, firstPage: 1, pages };
    return connection.control('verify', { via: [], target: { node: primary.id, step } });
  };
  const relayed = connection.control('verify', { via: ['unknown/shop'], target: null });
  await expect(relayed).rejects.toMatchObject({ code: 'OBS_VERIFY_INTERRUPTED' });
  await expect(read(1_000_000)).rejects.toMatchObject({ code: 'OBS_NODE_BAD_REQUEST' });
  for (let held = 0; held < heldRangesMax; held++) await read(1);
  await expect(read(1)).rejects.toMatchObject({ code: 'OBS_VERIFY_BUSY' });
  connection.close();

  primary.host.mayChangeRoles = () => Promise.resolve(false);
  expect(outcomes(await verify(b))).toEqual({ 'b node-1': 'no-other-copy', source: 'not-privileged' });
});
