import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { historyPerModuleMax } from '../../../../src/base/limits.ts';
import { nodeId, sysTenantId, tenantId, wallMicros } from '../../../../src/base/scalars.ts';
import { eventText } from '../../../../src/client/event-text.ts';
import { ArbitrationStore } from '../../../../src/cluster/root/arbitration-store.ts';
import type { Topology } from '../../../../src/cluster/topology.ts';
import { EventLog, type NewEvent } from '../../../../src/ops/events/event-log.ts';
import { eventQueueMax, eventRetryMs, eventTextMax } from '../../../../src/ops/events/limits.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { SecretBox } from '../../../../src/rpc/secret-box.ts';
import { SysSession } from '../../../../src/sys/sys-session.ts';
import { SysTables } from '../../../../src/sys/sys-tables.ts';
import { DirectEngine } from '../../../support/direct-engine.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

let engine: DirectEngine;
let sys: SysTables;
let clock: ManualClock;
let log: EventLog;
const topology = {
  servers: [{ nodeId: nodeId('b'), address: 'b:2885' }],
  tenants: [{ tenantId: tenantId(1002), name: 'shop' }],
} as Topology;
const all = { module: null, tenant: null, limit: historyPerModuleMax };
const audit = (event: string, tenant: string | null = null): NewEvent => ({
  module: 'AUDIT',
  event,
  tenant,
  detail: {},
});
const names = async (filter = {}) => (await log.latest({ ...all, ...filter })).map(({ event }) => event);

beforeEach(async () => {
  engine = new DirectEngine();
  sys = await SysTables.open(engine.engine, new SecretBox(new Uint8Array(32), nodeRandom));
  clock = new ManualClock();
  log = new EventLog({
    address: 'a:2885',
    store: sys,
    topology: () => topology,
    clock,
    random: nodeRandom,
    logger: silentLogger,
    onFatal: error => expect.unreachable(String(error)),
  });
});

afterEach(async () => {
  await log.stop();
  await sys.close();
  await engine.close();
});

test('events are listed oldest first, by module, tenant and count, with long texts cut', async () => {
  log.start();
  log.record({ ...audit('one', 'shop'), detail: { arguments: 'x'.repeat(5_000) } });
  log.record({ ...audit('two', 'shop'), module: 'ROLE' });
  log.record(audit('three'));
  await log.stop();
  expect(await names()).toEqual(['one', 'two', 'three']);
  expect(await names({ module: 'AUDIT' })).toEqual(['one', 'three']);
  expect(await names({ tenant: 'shop' })).toEqual(['one', 'two']);
  expect(await names({ limit: 2 })).toEqual(['two', 'three']);
  expect((await log.latest(all))[0]).toMatchObject({
    address: 'a:2885',
    tenantId: 1002,
    detail: { arguments: `${'x'.repeat(eventTextMax - 1)}…` },
  });
});

test('a period includes both of its ends', async () => {
  log.start();
  for (const time of [1, 2, 3, 4]) log.record(audit(`${time}`), time);
  await log.stop();
  expect([await names({ since: 2, until: 3 }), await names({ since: 2, limit: 2 })]).toEqual([
    ['2', '3'],
    ['3', '4'],
  ]);
});

test('a write whose outcome is unknown is retried, and stores each event once', async () => {
  const add = sys.addHistory.bind(sys);
  const written = Promise.withResolvers<void>();
  const spy = vi.spyOn(sys, 'addHistory').mockImplementationOnce(async events => {
    await add(events);
    written.resolve();
    throw new ObError('OBS_LOG_OUTCOME_UNKNOWN', { stream: 1, lsn: 7 });
  });
  log.start();
  log.record(audit('one'));
  await written.promise;
  log.record(audit('two'));
  await expect.poll(() => (clock.advance(eventRetryMs), names())).toEqual(['one', 'two']);
  expect(spy).toHaveBeenCalledTimes(2);
});

test('the queue keeps the newest events while they cannot be stored', async () => {
  const spy = vi.spyOn(sys, 'addHistory').mockResolvedValue();
  for (let index = 0; index < eventQueueMax + 7; index += 1) log.record(audit(`${index}`));
  log.start();
  await log.stop();
  const stored = spy.mock.calls.flatMap(([events]) => events);
  expect([stored.length, stored[0]?.event]).toEqual([eventQueueMax, '7']);
});

test('a full module loses its oldest events once they are archived, and evicts none of another module', async () => {
  const session = new SysSession(engine.engine);
  log.record(audit('kept'));
  log.start();
  await expect.poll(names).toEqual(['kept']);
  await session.run(
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?)
     INSERT INTO __obs_history (uuid, time, address, tenant_id, module, event, detail) SELECT i, i, '', 1, 'ROLE', i, '{}' FROM n`,
    historyPerModuleMax,
  );
  await session.close();
  log.record({ ...audit('waiting'), module: 'ROLE' });
  await expect.poll(() => names({ limit: 1 })).toEqual(['waiting']);
  expect(await names({ module: 'ROLE', until: 1 })).toEqual(['1']);
  sys.historyTable.archivedId = 2;
  log.record({ ...audit('newest'), module: 'ROLE' });
  await log.stop();
  const roles = await names({ module: 'ROLE', limit: historyPerModuleMax + 2 });
  expect([roles.length, Number(roles[0]), roles.at(-1)]).toEqual([historyPerModuleMax + 1, 2, 'newest']);
  expect(await names({ module: 'AUDIT' })).toEqual(['kept']);
});

test('the degrades of one server are listed as one event, except when asked for by tenant', async () => {
  await sys.addTenant({ name: 'shop', incarnation: 'i', createTime: wallMicros(1), pageBytes: 4096 });
  const session = new SysSession(engine.engine);
  await new ArbitrationStore(session).addServerEvents(
    'a:2885',
    [sysTenantId, tenantId(1002), tenantId(1003)].map((id, number) => ({
      boot: 'x',
      number,
      time: clock.wall() + number,
      tenantId: id,
      module: 'ARBITRATION',
      event: 'DEGRADE',
      detail: { replica: 'b', verdict: 'dead' },
    })),
  );
  await session.close();
  const what = 'The replica on b:2885 was degraded';
  expect((await log.latest(all)).map(eventText)).toMatchObject([{ subject: '3 tenants', what }]);
  expect((await log.latest({ ...all, tenant: 'shop' })).map(eventText)).toMatchObject([
    { subject: 'shop', what },
  ]);
  expect(await names({ module: 'AUDIT' })).toEqual([]);
});

test("a tenant's events include the cold promotions that name it", async () => {
  log.start();
  log.record({ ...audit('COLD_PROMOTION'), module: 'ROLE', detail: { changed: 'shop blog' } });
  await log.stop();
  const found = await Promise.all(['shop', 'blog', 'sho'].map(tenant => names({ tenant })));
  expect(found).toEqual([['COLD_PROMOTION'], ['COLD_PROMOTION'], []]);
});
