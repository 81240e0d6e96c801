/**
 * The changes of `sys` that meet when many tenants wake. They must commit as one request to the worker,
 * because on a saturated server each further request can take a second.
 */
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeRandom } from '../../../src/platform/random.ts';
import { newPrimaryRow } from '../../../src/role/row.ts';
import { SecretBox } from '../../../src/rpc/secret-box.ts';
import { SysTables } from '../../../src/sys/sys-tables.ts';
import { TenantSite } from '../../support/tenant-site.ts';

async function sysWith(count) {
  const site = await TenantSite.open();
  const store = await SysTables.open(site.engine, new SecretBox(new Uint8Array(32), nodeRandom));
  onTestFinished(() => store.close().then(() => site.close()));
  const ids = Array.from({ length: count }, (_, index) => 1002 + index);
  const row = newPrimaryRow({ tenant: 't', incarnation: 'i', site: 'A' }, 5);
  await Promise.all(ids.map(id => store.insertRole(id, row)));
  const end = { lsn: 100, scn: 7, checksum: 1 };
  const send = vi.spyOn(site.engine.channel, 'send');
  return {
    ids,
    cold: store.cold,
    cool: id =>
      store.cold.propose({ id, token: 't', end, peer: null, archive: null, revision: row.revision }),
    advance: id =>
      store.roleStore(id, () => {}).compareAndSet(row, { ...row, revision: row.revision + 1 }, []),
    /** Since the previous call. */
    writeRequests: () => send.mock.calls.splice(0).flatMap(([kind]) => (kind === 'read' ? [] : kind)),
  };
}

test('200 role changes, each repeated after a timeout, take one request', async () => {
  const { ids, advance, writeRequests } = await sysWith(200);
  const results = await Promise.all([...ids, ...ids].map(advance));
  expect(results.map(({ stored }) => stored)).toEqual([...ids.map(() => true), ...ids.map(() => false)]);
  expect(writeRequests()).toEqual(['transaction']);
});

test('a tenant cools in the same request in which another wakes, and readers see both', async () => {
  const { ids, cold, cool, writeRequests } = await sysWith(2);
  const waking = await cool(ids[0]);
  writeRequests();
  const [, cooling] = await Promise.all([cold.release([waking]), cool(ids[1])]);
  expect(writeRequests()).toEqual(['transaction']);
  expect(await cold.changes(waking.change)).toMatchObject({ entries: [cooling], gone: [ids[0]] });
});

test('a record does not stand if its role row changes in the same commit', async () => {
  const { ids, cold, cool, advance } = await sysWith(1);
  const [changed, entry] = await Promise.all([advance(ids[0]), cool(ids[0])]);
  await cold.confirm(entry === null ? [] : [entry]);
  expect(changed.stored).toBe(true);
  expect((await cold.changes(0)).entries).toEqual([]);
});
