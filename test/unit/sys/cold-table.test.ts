/**
 * Cold records in the sys tenant: late writes, waivers, and the site poll between two
 * tables.
 */
import { expect, onTestFinished, test, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { lsn, scn } from '../../../src/base/scalars.ts';
import { SitePoll, sitePollPageOf } from '../../../src/ops/cold/site-poll.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import { ColdView } from '../../../src/replica/cold/view.ts';
import { newPrimaryRow, type TenantRole } from '../../../src/role/row.ts';
import { SecretBox } from '../../../src/rpc/secret-box.ts';
import { restartCheckWaiverMs } from '../../../src/sys/limits.ts';
import { coldVersion } from '../../../src/sys/sys-schema.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import { DirectEngine } from '../../support/direct-engine.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const end = { lsn: lsn(100), scn: scn(7), checksum: 1 };

/** A sys tenant with one tenant, whose record is pending. */
async function site(role: TenantRole = 'PRIMARY', clock = new ManualClock()) {
  const direct = new DirectEngine();
  onTestFinished(() => direct.close());
  const open = () => SysTables.open(direct.engine, new SecretBox(new Uint8Array(32), nodeRandom), clock);
  const store = await open();
  const { id } = await store.addTenant({
    name: 't',
    incarnation: 'i',
    createTime: clock.wall(),
    pageBytes: 4096,
  });
  const row = { ...newPrimaryRow({ tenant: 't', incarnation: 'i', site: role }, clock.wall()), role };
  await store.insertRole(id, row);
  const intent = { id, token: 'token', end, peer: 'other', archive: 'key', revision: row.revision };
  const entry = must(await store.cold.propose(intent), 'a record');
  const entries = async () => (await store.cold.changes(0)).entries;
  return { store, open, clock, id, row, intent, entry, entries, session: new SysSession(direct.engine) };
}

function sitePollOf({ cold: table }: SysTables, other: SysTables, clock: ManualClock): SitePoll {
  const view = new ColdView({ clock, read: after => table.changes(after), onRefresh: () => {} });
  const ask = async (after: number) => sitePollPageOf(await other.cold.changes(after), 'other');
  return new SitePoll({ clock, table, view, peer: 'other', ask, terms: () => null });
}

test('Z1: a confirmation that arrives after the next leader has begun does nothing, also to its record', async () => {
  const { store, id, intent, entry, entries } = await site();
  await store.startState(id, true);
  await store.cold.confirm([entry]);
  expect(await entries()).toEqual([]);
  await store.cold.propose(intent);
  await store.cold.confirm([entry]);
  expect(await entries()).toMatchObject([{ isPending: true }]);
});

test('a change of the role row reaches the readers, and keeps a pending record from standing', async () => {
  const { store, id, row, entry, entries } = await site();
  await store.roleStore(id, () => {}).compareAndSet(row, { ...row, role: 'STANDBY', revision: 2 }, []);
  expect((await store.cold.changes(entry.change)).entries).toMatchObject([{ role: 'STANDBY' }]);
  await store.cold.confirm([entry]);
  expect(await entries()).toEqual([]);
});

test('a review of protection begins a transaction only if it changes a row', async () => {
  const { store, id, row, entry } = await site();
  await store.cold.confirm([entry]);
  const transactions = vi.spyOn(SysSession.prototype, 'changeFor');
  onTestFinished(() => transactions.mockRestore());
  expect(await store.cold.reprotect([id], () => null)).toEqual([]);
  expect(transactions).not.toHaveBeenCalled();
  expect(await store.cold.reprotect([id], same => same)).toMatchObject([{ revision: row.revision + 1 }]);
  expect(transactions).toHaveBeenCalledOnce();
});

test('a waking leader writes above all that was said for it, and its waiver expires', async () => {
  const { store, clock, id, entry } = await site();
  await store.cold.confirm([entry]);
  const { head } = await store.cold.changes(0);
  const info = { floor: head?.scn, clearance: { hasServed: true, end } };
  expect([await store.cold.removeForLeader(id), await store.cold.removeForLeader(id)]).toMatchObject([
    info,
    info,
  ]);
  clock.advance(restartCheckWaiverMs + 1);
  expect(await store.cold.removeForLeader(id)).toMatchObject({ clearance: null });
});

test.for([
  ['lasts for the uptime period', {}, false, true],
  ['ends with the uptime period', {}, true, false],
  ['covers no unlisted record', { isUnlisted: true }, false, false],
  ['covers no doubted record', { isDoubted: true }, false, false],
] as const)('the check of an archive %s', async ([, flags, restarts, isUnclaimed]) => {
  const { store, open, id, entry } = await site();
  await store.cold.confirm([entry]);
  const { cold } = await open();
  await cold.flag([entry], flags);
  await cold.noteChecked('key');
  await cold.load(!restarts);
  expect(await cold.removeForLeader(id)).toMatchObject({ clearance: { isUnclaimed } });
});

test('of the requests that share a transaction, one removes a record and one stores the next', async () => {
  const { store, id, intent, entry, entries } = await site();
  await store.cold.confirm([entry]);
  const infos = await Promise.all([store.cold.removeForLeader(id), store.cold.removeForLeader(id)]);
  expect(infos.map(({ standby }) => standby?.site)).toEqual(['other', undefined]);
  const intents = [{ ...intent, revision: 9 }, intent, intent];
  const proposed = await Promise.all(intents.map(each => store.cold.propose(each)));
  expect(proposed).toEqual([null, ...(await entries()), null]);
});

test('sys has a marker while a record exists', async () => {
  const { store, id, session } = await site();
  const marks = () => session.query('SELECT 1 FROM __obs_version WHERE version = ?', coldVersion);
  expect(await marks()).toHaveLength(1);
  await store.removeTenant(id);
  expect(await marks()).toEqual([]);
});

test('Z5: a standby is covered only while the record of its primary stands, and keeps that contact', async () => {
  const primary = await site();
  const { store, clock, id, entries } = await site('STANDBY', primary.clock);
  const poll = sitePollOf(store, primary.store, clock);
  await poll.round();
  expect(await entries()).toMatchObject([{ isPending: true }]);
  await primary.store.cold.confirm([primary.entry]);
  await poll.round();
  const covered = { wall: clock.wall(), scn: (await primary.store.cold.removeForLeader(primary.id))?.floor };
  clock.advance(1_000);
  await poll.round();
  expect(await entries()).toEqual([]);
  expect((await store.startState(id)).sourceEnd).toMatchObject(covered);
});

test.for([
  ['is still cold', { hasServed: false, confirmedBy: 'other' }],
  ['has woken', null],
] as const)(
  'after a restart, the site poll answers the check only for a standby that is unchanged: it %s',
  async ([state, waiver]) => {
    const [primary, standby] = [await site(), await site('STANDBY')];
    for (const { store, entry } of [primary, standby]) await store.cold.confirm([entry]);
    if (state === 'has woken') await standby.store.cold.removeForLeader(standby.id);
    const restarted = await primary.open();
    await sitePollOf(restarted, standby.store, primary.clock).round();
    expect(await restarted.cold.removeForLeader(primary.id)).toMatchObject({ clearance: waiver });
  },
);
