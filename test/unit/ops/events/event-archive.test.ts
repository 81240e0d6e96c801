import { expect, test, vi } from 'vitest';
import { writeRecords } from '../../../../src/archive/catalogue/objects.ts';
import { ObError } from '../../../../src/base/errors.ts';
import type { CataloguePorts } from '../../../../src/ops/catalogue/ports.ts';
import { EventArchive } from '../../../../src/ops/events/event-archive.ts';
import { earliestWall } from '../../../../src/platform/clock.ts';
import { FailureLog } from '../../../../src/platform/failure-log.ts';
import { silentLogger as logger } from '../../../../src/platform/logger.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { memoryStore } from '../../../support/record-store.ts';

const [keepMs, dayMs] = [60_000, 86_400_000];
vi.mock(import('../../../../src/ops/catalogue/window-core.ts'), async original => ({
  ...(await original()),
  ownKeepMs: () => keepMs,
}));

const location = 'file:///backup';
const denied = new ObError('OBS_ARCHIVE_DENIED', { dest: location, why: 'read-only' });
const all = { module: null, tenant: null, limit: 10 };
const erased = { record: { kind: 'erased', incarnation: 'x', epoch: 2 }, cleanup: { names: ['shop'] } };
const lostSite = { place: 'site b', state: 'pending', detail: '' } as const;

/** A site whose history has one event. */
function setUp(role: 'primary' | 'standby', notes: object = {}, eventsMs = keepMs) {
  const [clock, { store: archive, text }] = [new ManualClock(), memoryStore()];
  const record = tenantRecordOf('x', { name: 'shop', archives: [location] });
  const entry =
    role === 'primary' ? { record, origin: null, locations: [location] } : { record, origin: 'b' };
  const event = { module: 'ROLE', event: 'COLD_PROMOTION', tenant: null, detail: { changed: 'shop' } };
  const row = { id: 1, uuid: 'u', time: clock.wall(), address: 'a:1', tenantId: 1, ...event };
  const history = {
    additions: 1,
    newestEvidence: async () => row.time,
    evidenceAfter: async id => (id === 0 ? [row] : []),
    uuidsOf: async () => new Map(),
    known: async () => new Set(),
    rewrite: async () => {},
  };
  const withArchive = vi.fn((_location, use, _access) => use(archive));
  const site = { kind: 'site', site: 'a', name: 'a', config: { 'jobs.eventRetentionMs': eventsMs } };
  const entries = [{ ...entry, ...notes }];
  const amend = async (key, change) => {
    const found = entries.find(each => each.record.incarnation === key) ?? {};
    Object.assign(found, change(found));
  };
  const ports = {
    clock,
    logger,
    history,
    withArchive,
    siteId: 'a',
    root: () => ({ rootState: { named: () => undefined } }),
    failures: new FailureLog({ clock, logger }, 'test'),
    site: () => ({ pairings: [{ site: 'b', secret: 'secret' }] }),
    store: { number: 1, entries, site: () => site, amend },
    stores: { whileAnswered: (_location, _ms, result) => result },
  } as unknown as CataloguePorts;
  return {
    events: new EventArchive(ports, { siteLocations: [location] }),
    restart: () => new EventArchive(ports, { siteLocations: [location] }),
    entries,
    archive,
    clock,
    history,
    withArchive,
    text,
  };
}

test('an erase repeats an archive that failed or was left out, and its last attempt visits all', async () => {
  const { events, withArchive } = setUp('primary');
  await events.erase(erased, [lostSite, { ...lostSite, place: `archive ${location}` }], false);
  withArchive.mockRejectedValueOnce(denied);
  expect(await events.erase(erased, [lostSite], false)).toMatchObject([{ state: 'pending' }]);
  const visits: number[] = [];
  for (const isLast of [false, false, true]) {
    await events.erase(erased, [lostSite], isLast);
    visits.push(withArchive.mock.calls.length);
  }
  expect(visits).toEqual([2, 2, 3]);
});

test("an erase visits a former default, lists it if that fails, and leaves another tenant's own", async () => {
  const locations = ['file:///former', location, 'file:///own'];
  const { events, withArchive } = setUp('primary', { locations, defaultLocation: location });
  const real = withArchive.getMockImplementation();
  withArchive.mockImplementation((at, use) => (at === location ? real(at, use) : Promise.reject(denied)));
  expect(await events.erase(erased, [], false)).toMatchObject([
    { place: 'archive file:///former', state: 'manual' },
  ]);
  expect(withArchive.mock.calls.map(([at]) => at)).toEqual([location, 'file:///former']);
});

test('an event that arrives after an erasure and a new leader loses the name everywhere', async () => {
  const { events: first, restart, entries, clock, history, text } = setUp('primary');
  entries.push({ record: { ...erased.record, incarnation: 'y' }, cleanup: { names: ['acme'] } });
  await first.erase(entries[1], [], false);
  delete entries[1].cleanup;
  expect(JSON.stringify(entries)).not.toContain('acme');
  const events = restart();
  history.additions = 0;
  const detail = { arguments: 'shop from=file:///backup/acme' };
  const late = { id: 1, uuid: 'u', time: clock.wall(), address: 'a:1', tenantId: 1, tenant: 'shop', detail };
  const row = { ...late, module: 'AUDIT', event: 'restore' };
  const rewritten: object[] = [];
  history.evidenceAfter = async id => (id === 0 ? [row] : []);
  history.rewrite = async (_name, change) => void rewritten.push(change(row).detail);
  await events.send('now');
  await events.send('now');
  expect(rewritten).toEqual([{ arguments: 'shop from=file:///backup/(removed)' }]);
  expect(text()).toContain('backup/(removed)');
  expect(text()).not.toContain('acme');
  clock.advance(8 * dayMs);
  await events.send('due');
  expect(entries[1].erasedNames).toBeUndefined();
});

test.for([
  ['the leader that wrote it', false],
  ['a later leader', true],
] as const)('%s deletes an old event without a new one, and makes no request before', async ([, isNew]) => {
  const { events: first, restart, archive, clock, withArchive, text } = setUp('primary', {}, 3 * dayMs);
  await writeRecords(archive, [tenantRecordOf('x', { window: { keepMs } })], () => 'unique');
  await first.send('now');
  const events = isNew ? restart() : first;
  const requestsIn = async (days: number): Promise<number> => {
    withArchive.mockClear();
    for (let left = days * 4; left > 0; left--) {
      clock.advance(dayMs / 4);
      await events.send('due');
    }
    return withArchive.mock.calls.length;
  };
  await requestsIn(1);
  expect([await requestsIn(1), text().includes('COLD_PROMOTION')]).toEqual([0, true]);
  expect([await requestsIn(2), text().includes('COLD_PROMOTION')]).toEqual([1, false]);
  expect(await requestsIn(2)).toBe(0);
});

test('a standby site writes only to a location that already is an archive', async () => {
  const { events, withArchive, text } = setUp('standby');
  await events.send('now');
  expect(withArchive.mock.calls.map(([, , access]) => access)).toEqual(['existing']);
  expect(text()).toContain('COLD_PROMOTION');
});

test.for([
  ['standby', 1],
  ['primary', 2],
] as const)(
  'a %s site that may not write makes %i of 2 attempts without a new event',
  async ([role, count]) => {
    const { events, clock, history, withArchive } = setUp(role);
    withArchive.mockRejectedValue(denied);
    await events.send('now');
    clock.advance(40_000);
    await events.send('due');
    expect(withArchive).toHaveBeenCalledTimes(count);
    expect((await events.read(all)).writeProblem).toBe(denied.message);
    withArchive.mockReset();
    history.additions += 1;
    await events.send('now');
    expect((await events.read(all)).writeProblem).toBeNull();
  },
);

test("a read finds a tenant's cold promotion, and says where the retention window starts", async () => {
  const { events, clock } = setUp('primary');
  await events.send('now');
  clock.advance(2 * keepMs);
  expect(await events.read({ ...all, tenant: 'shop' })).toMatchObject({
    events: [{ event: 'COLD_PROMOTION' }],
    keptSince: earliestWall(clock) - keepMs * 1_000,
  });
  expect((await events.read({ ...all, tenant: 'sho' })).events).toEqual([]);
});
