/** The two sides of a move, on ports that hold only what each decision reads. */
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { listBaseBackups } from '../../../../src/archive/backup/base-backup.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { Arrivals } from '../../../../src/ops/move/arrivals.ts';
import { Departures } from '../../../../src/ops/move/departures.ts';
import { moveEndingMs, moveStallMs } from '../../../../src/ops/move/limits.ts';
import { Moves } from '../../../../src/ops/move/moves.ts';
import { withTemplate } from '../../../../src/ops/sign-up.ts';
import { userOf } from '../../../../src/ops/site/pairing/credential.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

vi.mock('../../../../src/archive/backup/base-backup.ts', async original => ({
  ...(await original()),
  listBaseBackups: vi.fn(),
}));

const location = 'file:///archive';
const secret = `obsite_${'1'.repeat(16)}_${'2'.repeat(64)}`;
const terms = { id: 'm', name: 'shop', incarnation: 'x', epoch: 1, site: 'paris', siteId: 'p', secret };
const departure = { kind: 'departure', ...terms, stage: 'moving', isOrdered: false, why: null };
const needs = { standby: true, archive: true };
const arrival = { kind: 'arrival', ...terms, stage: 'opened', order: 'switch', why: null, needs };
const pairingOf = (id, more = {}) => ({
  site: id,
  id,
  secret,
  pattern: '*',
  isMutual: true,
  archive: null,
  reportedArchive: null,
  ...more,
});
const followerAt = site => ({ site, address: site, connected: true, ackedLsn: 9 });

function siteWith(
  move,
  { record = {}, copy = {}, pairings = [pairingOf('b')], followers = ['p', 'b'] } = {},
) {
  const site = {
    now: 0,
    state: { moves: [move], pairings, defaultArchive: location, archiving: [] },
    entries: [{ record: tenantRecordOf('x', record), origin: null, isHeld: true }],
    copies: [
      {
        id: 1,
        name: 'shop',
        incarnation: 'x',
        epoch: 1,
        isPrimary: true,
        group: null,
        dest: { enabled: true, location },
        ...copy,
      },
    ],
    info: {
      log: { beginLsn: 0, endLsn: 9 },
      followers: followers.map(followerAt),
      archive: { lastBackupTime: 1, archivedLsn: 9 },
      standby: { syncStatus: 'NORMAL' },
    },
    unwritten: [],
    failures: new Map(),
  };
  const ports = {
    clock: { now: () => site.now, after: () => ({ cancel() {} }) },
    logger: { info() {}, warn() {} },
    site: () => site.state,
    siteStore: {
      state: site.state,
      update: async change => void Object.assign(site.state, change(site.state)),
    },
    store: {
      entries: site.entries,
      copies: site.copies,
      returning: new Set(),
      arriving: new Set(),
      update: async () => {},
      entry: () => site.entries[0],
      copiesOf: key => site.copies.filter(({ incarnation }) => incarnation === key),
    },
    catalogue: {
      sites: { pairings, hasApplied: () => true, isPaired: id => pairings.some(each => each.id === id) },
      archives: {
        lacking: () => site.unwritten,
        writes: { failures: site.failures },
        withKeys: name => name,
      },
    },
    operations: { tenant: async () => site.info, lossCertificate: async () => null },
    followers: async () => site.info.followers,
    withArchive: (_, use) => use(null),
    ask: async () => ({ stage: 'copied', detail: '' }),
  };
  /** Takes one step. Returns what the move waits for, or else the move. */
  const advance = async () => {
    const side = move.kind === 'arrival' ? new Arrivals(ports) : new Departures(ports);
    const pace = await side.advance(site.state.moves[0], { heardAt: 0 });
    return pace.waitsFor ?? site.state.moves[0];
  };
  return Object.assign(site, { ports, advance });
}

const marked = { record: { movedTo: 'paris' } };
const opened = { record: { epoch: 2 }, copy: { epoch: 2 } };
const unreachable = new ObError('OBS_SERVER_STARTING');

test('the switchover is ordered only when the archive knows of the move', async () => {
  const site = siteWith(departure, marked);
  site.unwritten = [location];
  expect(await site.advance()).toBe('telling its archive');
  site.unwritten = ['file:///of-another-tenant'];
  expect(await site.advance()).toMatchObject({ isOrdered: true });
});

test.each([
  ['the group both', site => Object.assign(site.copies[0], { group: 'both' })],
  [
    'the sign-up token backend',
    site => {
      const hash = withTemplate('0'.repeat(64), 'shop', { bytes: count => Buffer.alloc(count) });
      site.entries.push({ record: { kind: 'token', name: 'backend', hash, isRevoked: false } });
    },
  ],
  ['a standby at stranger', site => site.info.followers.push(followerAt('stranger'))],
  [
    'options of its own',
    site => Object.assign(site.entries[0].record, { archiveOptions: 'BINDING=MANDATORY' }),
  ],
  [
    'its archive cannot be written',
    site => {
      site.unwritten = [location];
      site.failures.set(location, { error: unreachable });
    },
  ],
])('an obstacle that arises during the copy rolls the move back: %s', async (why, change) => {
  const site = siteWith(departure, marked);
  change(site);
  expect(await site.advance()).toMatchObject({ stage: 'withdrawing', why: expect.stringContaining(why) });
});

test('a rolled-back move is remembered and reported until the new site knows, or an operator ends it', async () => {
  const [moved, rolledBack] = [null, 'it failed'].map(why =>
    siteWith({ ...departure, stage: 'ending', why }),
  );
  const moves = new Moves(rolledBack.ports);
  moves.stop();
  const cancel = () => moves.operations.moveTenant('shop', { secret: null, cancel: true });
  expect(moves.findings).toEqual([]);
  await expect(cancel()).rejects.toMatchObject({ code: 'OBS_MOVE_REFUSED' });
  for (const site of [moved, rolledBack]) {
    site.ports.ask = () => Promise.reject(unreachable);
    site.now = Math.max(moveEndingMs, moveStallMs);
  }
  expect(await moved.advance()).toBeUndefined();
  await expect(rolledBack.advance()).rejects.toBe(unreachable);
  expect(moves.findings).toMatchObject([{ problem: expect.stringContaining('may still have a copy') }]);
  await expect(cancel()).rejects.toMatchObject({ code: 'OBS_MOVE_ROLLED_BACK' });
  expect(rolledBack.state.moves).toEqual([]);
});

test.each([
  [departure, 'x', 'shop'],
  [departure, 'another', null],
  [{ ...departure, stage: 'withdrawing' }, 'x', null],
  [arrival, 'x', 'shop'],
  [{ ...arrival, stage: 'invited' }, 'x', null],
  [{ ...arrival, stage: 'cancelled' }, 'another', null],
])('the credential opens only its own tenant, while it moves: case %#', (move, incarnation, tenant) => {
  const moves = new Moves(siteWith(move, { copy: { incarnation } }).ports);
  moves.stop();
  expect(moves.accessOf(userOf(secret)).tenant).toBe(tenant);
});

test('the old copies stay if the new pair has lost the standby site that it had', async () => {
  const alone = { ...opened, pairings: [] };
  expect(await siteWith(arrival, alone).advance()).toBe(
    'waiting for its standby; it has no standby site any more',
  );
  const neverHad = { ...arrival, needs: { ...needs, standby: false } };
  expect(await siteWith(neverHad, alone).advance()).toMatchObject({ stage: 'secured' });
});

test('the old copies stay if the new pair has lost the archive that it had', async () => {
  const site = siteWith(arrival, opened);
  site.state.defaultArchive = null;
  site.info.archive = null;
  expect(await site.advance()).toBe('waiting for its first backup; it has no default archive any more');
});

test('a backup from before the tenant left does not secure its return', async () => {
  const periods = [
    { from: 10, to: 20 },
    { from: 30, to: null },
  ];
  const site = siteWith(arrival, { record: { epoch: 3, periods }, copy: { epoch: 3, isPrimary: false } });
  listBaseBackups.mockResolvedValue([{ minimum: { scn: 15 } }]);
  expect(await site.advance()).toBe('waiting for its first backup');
  listBaseBackups.mockResolvedValue([{ minimum: { scn: 15 } }, { minimum: { scn: 35 } }]);
  expect(await site.advance()).toMatchObject({ stage: 'secured' });
});

test('the standby of a third site does not secure a move', async () => {
  const pairings = [pairingOf('third', { isThird: true }), pairingOf('b')];
  const site = siteWith(arrival, { ...opened, pairings, followers: ['third'] });
  expect(await site.advance()).toBe('waiting for its standby');
  site.info.followers.push(followerAt('b'));
  expect(await site.advance()).toMatchObject({ stage: 'secured' });
});

test.for([
  ['a first backup', { nextStepCode: 'wait-for-backup', archive: { fault: 'needs-backup' } }, false],
  ['the copy of the standby', { followers: [{ site: 'b', connected: false, isCopying: true }] }, false],
  ['a backup that does not run', { archive: { fault: 'needs-backup' } }, true],
  ['a standby that is down', { followers: [{ site: 'b', connected: false }] }, true],
] as const)('a long wait for %s', async ([, info, isStalled]) => {
  const there = siteWith({ ...arrival, secret: `obsite_${'3'.repeat(16)}_${'4'.repeat(64)}` }, opened);
  const here = siteWith({ ...departure, isOrdered: true }, { ...marked, copy: { isPrimary: false } });
  Object.assign(there.info, info);
  const clock = new ManualClock();
  const [old, next] = [here, there].map(({ ports }) => new Moves(Object.assign(ports, { clock })));
  here.ports.ask = (_route, request) => next.serve(userOf(there.state.moves[0].secret), request);
  for (let ms = 0; ms < 2 * moveStallMs; ms += 10_000) {
    clock.advance(10_000);
    await setImmediate();
  }
  for (const moves of [old, next]) moves.stop();
  expect(old.findings).toMatchObject(isStalled ? [{ problem: expect.stringContaining('waiting for') }] : []);
  expect(old.moving).toEqual(isStalled ? [] : ['shop']);
});

test('a fenced copy that outlasts a move is not reported as moving', () => {
  const record = { movedTo: 'paris', drop: { isArchived: true, withStandbys: true, data: 'retained' } };
  const movingWith = isFenced => {
    const site = siteWith(departure, { record, copy: { isPrimary: false, isFenced } });
    site.state.moves = [];
    return new Moves(site.ports).moving;
  };
  expect([movingWith(false), movingWith(true)]).toEqual([['shop'], []]);
});
