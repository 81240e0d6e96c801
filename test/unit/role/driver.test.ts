/**
 * The driver around the role core: order of effects on the local tenant, refusal of writes, failures and
 * closing.
 */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { isObError, ObError } from '../../../src/base/errors.ts';
import type { AccessMode } from '../../../src/base/log-access.ts';
import { lsn, roleEpoch, scn, wallMicros } from '../../../src/base/scalars.ts';
import { RoleDriver } from '../../../src/role/driver.ts';
import type { LocalTenant, RolePorts } from '../../../src/role/ports.ts';
import { newPrimaryRow, newStandbyRow, type RoleRow } from '../../../src/role/row.ts';

const at = (value: number) => ({ lsn: lsn(value), scn: scn(value), checksum: 7 });

/** A site whose local calls can be held back; everything else answers at once. */
class SlowSite {
  row: RoleRow = newPrimaryRow({ tenant: 'shop', incarnation: 'i', site: 'A' }, wallMicros(1));
  readonly calls: string[] = [];
  readonly fatal: unknown[] = [];
  readonly failures: string[] = [];
  mode: AccessMode = 'APPEND';
  held: { readonly name: string; readonly go: () => void } | null = null;
  hold: string | null = null;
  onHeld: () => void = () => {};
  promoteError: unknown = null;

  readonly #slowly = async (name: string): Promise<void> => {
    this.calls.push(name);
    if (this.hold !== name) return;
    this.hold = null;
    await new Promise<void>(resolve => {
      this.held = { name, go: resolve };
      this.onHeld();
    });
  };

  readonly #local: LocalTenant = {
    observe: () =>
      Promise.resolve({
        end: at(5),
        accessMode: this.mode,
        modeVersion: 1,
        appliedLsn: lsn(5),
        replayableScn: scn(5),
        applyProblem: null,
        pullProblem: null,
        writable: true,
        contact: { end: null, time: null },
      }),
    refuseWrites: () => this.#slowly('refuse'),
    drainWrites: () => this.#slowly('drain'),
    appendRoleEntry: async () => {
      await this.#slowly('append');
      return at(6);
    },
    changeMode: async to => {
      await this.#slowly(`mode ${to}`);
      this.mode = to;
    },
    flashback: () => Promise.resolve(at(5)),
    promote: async () => {
      await this.#slowly('promote');
      if (this.promoteError !== null) throw this.promoteError;
    },
    demote: () => this.#slowly('demote'),
    stopPulling: () => this.#slowly('stop'),
    startPulling: () => this.#slowly('start'),
    setSource: () => this.#slowly('setSource'),
    follow: () => this.#slowly('follow'),
    caughtUpTo: () => Promise.resolve(),
    holds: () => Promise.resolve(true),
    finalSeal: () => Promise.resolve(null),
    countSuffix: () => Promise.resolve({ transactions: 0, end: at(5) }),
  };

  readonly ports: RolePorts = {
    store: {
      load: () => Promise.resolve(this.row),
      compareAndSet: (expected, next) => {
        const stored = expected.revision === this.row.revision;
        if (stored) this.row = next;
        return Promise.resolve({ stored, row: this.row });
      },
      writeJournal: () => Promise.resolve(),
      readJournal: () => Promise.resolve([]),
    },
    local: this.#local,
    peers: {
      sourceAddresses: () => Promise.resolve([]),
      expectFollower: () => Promise.resolve(),
      followers: () => Promise.resolve([]),
      control: () => Promise.reject(new ObError('OBS_PEER_ERROR', { code: 'X', message: 'nobody' })),
    },
    archive: {
      configured: () => Promise.resolve(null),
      head: () => Promise.reject(new ObError('OBS_BUG', { what: 'no archive' })),
      claim: () => Promise.reject(new ObError('OBS_BUG', { what: 'no archive' })),
      mustTakeSeal: () => Promise.resolve(),
      seal: () => Promise.reject(new ObError('OBS_BUG', { what: 'no archive' })),
      sealed: () => Promise.resolve(null),
    },
    archives: {
      list: () => Promise.resolve([]),
      promisedBy: () => Promise.resolve([]),
      inspect: () => Promise.reject(new ObError('OBS_BUG', { what: 'no archive' })),
      copyLog: () => Promise.reject(new ObError('OBS_BUG', { what: 'no archive' })),
      claim: () => Promise.reject(new ObError('OBS_BUG', { what: 'no archive' })),
    },
    timer: { sleep: () => new Promise(() => {}) },
  };

  async start(until: (row: RoleRow) => boolean = row => row.role === 'PRIMARY'): Promise<RoleDriver> {
    let settle: () => void = () => {};
    const settled = new Promise<void>(resolve => {
      settle = resolve;
    });
    const driver = await RoleDriver.start({
      ports: this.ports,
      settings: { address: 'A:1', drainMs: 1, catchUpMs: 1, fenceRetryMs: 1, wasJustServed: false },
      clock: { wall: () => wallMicros(2) },
      onChange: view => {
        if (until(view.row)) settle();
      },
      onTaskFailed: (task, { code }) => this.failures.push(`${task} ${code}`),
      onFatal: error => {
        this.fatal.push(error);
        settle();
      },
    });
    await settled;
    return driver;
  }

  whenHeld(name: string): Promise<void> {
    this.hold = name;
    return new Promise(resolve => {
      this.onHeld = resolve;
    });
  }
}

const newer = {
  epoch: roleEpoch(9),
  site: 'B',
  address: null,
  certainty: 'opened',
  openings: [],
} as const;

test('a new tenant opens its log, then its engine, under epoch 1', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  expect(site.calls).toEqual(['mode APPEND', 'append', 'promote']);
  expect(driver.view().writesRefused).toBeNull();
  expect(site.row).toMatchObject({ role: 'PRIMARY', epoch: 1 });
  await driver.close();
});

test('an opening that was under way when a newer epoch came is refused again the moment it is done', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  await driver.close();
  // A restart: the engine is opened once more, and the sign comes while that runs.
  site.calls.length = 0;
  const held = site.whenHeld('promote');
  let fenced: () => void = () => {};
  const isFenced = new Promise<void>(resolve => {
    fenced = resolve;
  });
  const restarted = await RoleDriver.start({
    ports: site.ports,
    settings: { address: 'A:1', drainMs: 1, catchUpMs: 1, fenceRetryMs: 1, wasJustServed: false },
    clock: { wall: () => wallMicros(2) },
    onChange: view => {
      if (view.row.fenced !== null) fenced();
    },
    onFatal: error => site.fatal.push(error),
  });
  await held;
  restarted.epochSeen(newer);
  site.held?.go();
  await isFenced;
  await restarted.close();
  expect(site.calls).toEqual(['promote', 'refuse', 'refuse', 'demote']);
  expect(site.fatal).toEqual([]);
});

test('writes are refused while the change of mode before them still runs; the fence demotes after it', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  const held = site.whenHeld('drain');
  const command = driver.command({ kind: 'switchover-to-standby', operationId: 'x', verify: false });
  await held;
  const rejected = command.then(
    () => null,
    (error: unknown) => error,
  );
  driver.epochSeen(newer);
  expect(driver.view().writesRefused?.code).toBe('OBS_ROLE_EPOCH_STALE');
  expect(site.calls.slice(3)).toEqual(['drain', 'refuse']);
  site.held?.go();
  const error = await rejected;
  expect(isObError(error) && error.kind).toBe('fenced');
  // Nothing of the switchover came after the sign.
  expect(site.calls.filter(call => call === 'append')).toHaveLength(1);
  expect(site.row.sealed).toBeNull();
  await driver.close();
});

test('a failure to record a newer epoch is reported, although no caller waits for it', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  site.ports.store.compareAndSet = () => Promise.reject(new ObError('OBS_CLUSTER_NO_LEADER'));
  driver.epochSeen(newer);
  await expect.poll(() => site.failures).toEqual(['heed-epoch OBS_CLUSTER_NO_LEADER']);
  await driver.close();
});

test('a fenced site reports each failed attempt to count its lost commits, from its start on', async () => {
  const site = new SlowSite();
  const by = { epoch: newer.epoch, site: 'B', address: null };
  const fenced = { by, ownEpoch: roleEpoch(1), cut: at(3), heir: null, suffix: null, time: wallMicros(1) };
  site.row = {
    ...site.row,
    role: 'STANDBY',
    switchoverStatus: 'NORMAL',
    operation: null,
    step: null,
    fenced,
  };
  site.ports.local.countSuffix = () => Promise.reject(new ObError('OBS_CLUSTER_NO_LEADER'));
  let sleeps = 0;
  site.ports.timer.sleep = () => (++sleeps === 1 ? Promise.resolve() : new Promise(() => {}));
  const driver = await site.start(() => true);
  await expect
    .poll(() => site.failures)
    .toEqual(['boot OBS_CLUSTER_NO_LEADER', 'complete-fence OBS_CLUSTER_NO_LEADER']);
  await driver.close();
});

test.each(['OBS_ROLE_STOPPED', 'OBS_ROLE_ROW_CHANGED'])('%s is routine, and is not reported', async code => {
  const site = new SlowSite();
  const driver = await site.start();
  const retries = Promise.withResolvers<void>();
  site.ports.store.compareAndSet = () => Promise.reject(new ObError(code));
  site.ports.timer.sleep = () => new Promise(() => retries.resolve());
  driver.epochSeen(newer);
  await retries.promise;
  expect(site.failures).toEqual([]);
  await driver.close();
});

test('a failure that a caller receives is not reported as well', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  site.ports.store.compareAndSet = () => Promise.reject(new ObError('OBS_CLUSTER_NO_LEADER'));
  await expect(
    driver.command({ kind: 'switchover-to-standby', operationId: 'x', verify: false }),
  ).rejects.toMatchObject({ code: 'OBS_CLUSTER_NO_LEADER' });
  expect(site.failures).toEqual([]);
  await driver.close();
});

test('a disk error of a port ends the process, and nothing is answered as done', async () => {
  const site = new SlowSite();
  site.promoteError = new TypeError('not an error of the catalogue');
  await site.start();
  expect(site.fatal).toEqual([site.promoteError]);
  expect(site.row.role).toBe('STANDBY');
});

test('callers are told when the site stops in the middle', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  const held = site.whenHeld('drain');
  const command = driver.command({ kind: 'switchover-to-standby', operationId: 'x', verify: false });
  const answer = command.catch((error: unknown) => error);
  await held;
  const closing = driver.close();
  expect(isObError(await answer, 'OBS_ROLE_STOPPED')).toBe(true);
  site.held?.go();
  await closing;
  expect(site.row.step).toBe('S3');
});

test('who comes when the site has stopped is told so', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  await driver.close();
  await expect(driver.control('describe', {})).rejects.toMatchObject({ code: 'OBS_ROLE_STOPPED' });
});

test('a peer request that is no request is refused, not thrown at the core', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  await expect(driver.control('seal', { operationId: 7 })).rejects.toMatchObject({
    code: 'OBS_ROLE_REQUEST_INVALID',
  });
  await expect(driver.control('explode', null)).rejects.toMatchObject({ code: 'OBS_ROLE_REQUEST_INVALID' });
  await expect(driver.control('describe', {})).resolves.toMatchObject({ kind: 'description' });
  await driver.close();
});

test('a failover under a role epoch that nobody can have reached fences nobody', async () => {
  const site = new SlowSite();
  const driver = await site.start();
  const notice = { oldEpoch: 1, site: 'B', address: null, openings: [], passed: [] };
  await expect(
    driver.control('fence-notice', { ...notice, epoch: Number.MAX_SAFE_INTEGER }),
  ).rejects.toMatchObject({ code: 'OBS_PEER_BAD_REQUEST' });
  expect(driver.view().writesRefused).toBeNull();
  await driver.close();
});

test('the notice of a target is refused for an epoch so far ahead that it would never be forgotten', async () => {
  const driver = await new SlowSite().start();
  const notice = { heir: { site: 'B', address: 'B:2882', sealEpoch: 1_000 }, told: [] };
  await expect(driver.control('heir-notice', notice)).rejects.toMatchObject({
    code: 'OBS_ROLE_REQUEST_INVALID',
  });
  await driver.close();
});

test('a standby searches for its primary only once its source is awake', async () => {
  const site = new SlowSite();
  site.row = newStandbyRow({ tenant: 'shop', incarnation: 'i', site: 'A' }, roleEpoch(1), []);
  let searches = 0;
  const sourceAddresses = async () => ((searches += 1), []);
  const settings = { fenceRetryMs: 1, awaitsSource: true };
  const driver = await RoleDriver.start({
    ports: { ...site.ports, peers: { sourceAddresses } },
    settings,
    clock: { wall: () => wallMicros(2) },
    onChange: () => {},
    onFatal: expect.unreachable,
  });
  await turn();
  expect([site.calls, searches]).toEqual([['start'], 0]);
  settings.awaitsSource = false;
  driver.sourceAwake();
  await turn();
  expect(searches).toBeGreaterThan(0);
});
