/** The observer's service on a simulated disk: no answer reveals anything that a crash could take back. */
import { expect, test } from 'vitest';
import { isObError } from '../../../../src/base/errors.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import type { Answer, Enrolment, Renewal, Waiver } from '../../../../src/role/observer/protocol.ts';
import { abandonedAfterMs, pairsMax, waitingPerPairMax } from '../../../../src/server/observer/limits.ts';
import { ObserverService } from '../../../../src/server/observer/service.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { SimDisk } from '../../../support/sim/disk.ts';
import { EventLoop } from '../../../support/sim/event-loop.ts';
import { SimRandom } from '../../../support/sim/random.ts';

const thresholdMs = 2_000;
const journal = '/observer/observer.journal';

const enrolment = (id = 'pair'): Enrolment => ({
  id,
  sites: [
    { id: 'a', name: 'site-a' },
    { id: 'b', name: 'site-b' },
  ],
  thresholdMs,
  intervalMs: 0,
  others: 'leave',
  reinstates: false,
  observeOnly: false,
});

const from = (site: string, more: Partial<Renewal> = {}): Renewal => ({
  enrolment: 'pair',
  site,
  generation: 0,
  isEnforced: true,
  revokes: false,
  ends: false,
  waivers: [],
  ...more,
});

const waiver = (incarnation: string): Waiver => ({ incarnation, epoch: 1, version: 1 });

class Rig {
  readonly loop = new EventLoop();
  readonly clock = new ManualClock();
  readonly disk: SimDisk;
  readonly fatal: unknown[] = [];
  readonly logged: string[] = [];
  service!: ObserverService;

  constructor(seed = 1) {
    this.disk = new SimDisk(this.loop, new SimRandom(seed));
  }

  /** Runs the disk until it is idle. Undefined if `work` has not ended by then, as after a crash. */
  async run<Value>(work: Promise<Value>): Promise<Value | undefined> {
    let hasEnded = false;
    void Promise.allSettled([work]).then(() => {
      hasEnded = true;
    });
    do await turn();
    while (this.loop.turnOnce());
    return hasEnded ? work : undefined;
  }

  async open(): Promise<this> {
    const log = (_: object, message: string): void => void this.logged.push(message);
    const logger = { ...silentLogger, info: log, warn: log, error: log };
    const onFatal = (error: unknown): void => void this.fatal.push(error);
    const options = { disk: this.disk.attach(), clock: this.clock, logger, directory: '/observer', onFatal };
    this.service = (await this.run(ObserverService.open(options))) as ObserverService;
    return this;
  }

  restart(): Promise<this> {
    this.disk.crash('power');
    return this.open();
  }

  register(given = enrolment()): Promise<true | undefined> {
    return this.run(this.service.register(given).then(() => true as const));
  }

  renew(renewal: Renewal): Promise<Answer | undefined> {
    return this.run(this.service.renew(renewal));
  }
}

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

/** Site a has held its lease, and has been silent for the threshold. */
async function silentPrimary(): Promise<Rig> {
  const rig = await new Rig().open();
  await rig.register();
  await rig.renew(from('a'));
  rig.clock.advance(thresholdMs);
  return rig;
}

/**
 * Each request is sent twice at once, and the second changes nothing. Either answer counts as seen, as soon
 * as it is given.
 */
async function playUntilCrash(rig: Rig): Promise<Set<string>> {
  const seen = new Set<string>();
  const twice = async (fact: string, request: () => Promise<boolean>): Promise<boolean> => {
    const once = async (): Promise<void> => {
      expect(await request()).toBe(true);
      seen.add(fact);
    };
    return (await rig.run(Promise.all([once(), once()]))) !== undefined;
  };
  const renews = (renewal: Renewal, holds: (answer: Answer) => boolean) => () =>
    rig.service.renew(renewal).then(holds);
  const steps = {
    registered: () => rig.service.register(enrolment()).then(() => true),
    waived: renews(
      from('a', { waivers: [waiver('one'), waiver('two')] }),
      ({ isWaived }) => isWaived === true,
    ),
    revoked: renews(from('b', { revokes: true }), ({ other }) => other?.revokedIn === 0),
    ended: renews(from('b', { ends: true }), ({ outcome }) => outcome === 'ended'),
  };
  for (const [fact, request] of Object.entries(steps)) {
    if (!(await twice(fact, request))) break;
    rig.clock.advance(thresholdMs);
  }
  return seen;
}

test.each(['power', 'process'] as const)(
  'after a %s failure at any write, every answer still holds',
  async kind => {
    const crashedAfter = new Set<number>();
    for (let seed = 1; seed <= 10; seed += 1)
      for (let writes = 1; writes <= 4; writes += 1) {
        const rig = await new Rig(seed).open();
        rig.disk.trap = { writes, spring: () => rig.disk.crash(kind) };
        const seen = await playUntilCrash(rig);
        crashedAfter.add(seen.size);
        await rig.open();
        await rig.restart();
        const [pair] = rig.service.status().pairs;
        if (seen.has('registered')) expect(pair?.id).toBe('pair');
        if (seen.has('revoked')) expect(await rig.renew(from('a'))).toEqual({ outcome: 'revoked' });
        if (seen.has('ended')) expect(pair?.isEnded).toBe(true);
        if (seen.has('waived')) expect(pair?.waivers).toBe(pair?.isEnded === true ? 0 : 2);
        expect(rig.fatal).toEqual([]);
      }
    expect([...crashedAfter]).toEqual([0, 1, 2, 3]);
  },
);

test("a request that changes nothing waits for the other site's change, and another pair does not", async () => {
  const rig = await silentPrimary();
  await rig.register(enrolment('other'));
  const answered: string[] = [];
  const all = [
    from('b', { revokes: true }),
    from('a'),
    from('a', { enrolment: 'other', isEnforced: false }),
  ].map(renewal =>
    rig.service.renew(renewal).then(({ outcome }) => answered.push(`${renewal.enrolment} ${outcome}`)),
  );
  await turn();
  expect(answered).toEqual(['other granted']);
  await rig.run(Promise.all(all));
  expect(answered).toEqual(['other granted', 'pair granted', 'pair revoked']);
});

test('after a restart it waits a whole threshold before it revokes, and returns the stored waivers', async () => {
  const rig = await silentPrimary();
  await rig.renew(from('a', { waivers: [waiver('a "quoted"/name')] }));
  rig.clock.advance(thresholdMs);
  await rig.restart();
  rig.clock.advance(thresholdMs - 1);
  expect((await rig.renew(from('b', { revokes: true })))?.other?.revokedIn).toBeNull();
  rig.clock.advance(1);
  expect((await rig.renew(from('b', { revokes: true })))?.other).toMatchObject({
    revokedIn: 0,
    waivers: [waiver('a "quoted"/name')],
  });
});

test('registering again never resets a pair, and other settings under its id are refused', async () => {
  const rig = await silentPrimary();
  await rig.renew(from('b', { revokes: true }));
  await rig.restart();
  expect(await rig.register()).toBe(true);
  await expect(rig.register({ ...enrolment(), thresholdMs: 1 })).rejects.toMatchObject({ status: 409 });
  expect(await rig.renew(from('a'))).toEqual({ outcome: 'revoked' });
  expect(await rig.renew(from('a', { enrolment: 'absent' }))).toEqual({ outcome: 'unknown' });
});

test('the status and the log show a revocation, its end, and the end of the pair', async () => {
  const rig = await silentPrimary();
  await rig.renew(from('b', { revokes: true, waivers: [waiver('one')] }));
  await rig.renew(from('b', { revokes: true }));
  expect(rig.service.status()).toMatchObject({
    revocations: 1,
    pairs: [
      {
        waivers: 1,
        sites: [
          { name: 'site-a', silentMs: thresholdMs, isRevoked: true },
          { name: 'site-b', silentMs: 0, isRevoked: false },
        ],
      },
    ],
  });
  await rig.renew(from('b', { generation: 1 }));
  const { liveBytes } = rig.service.status().journal;
  await rig.renew(from('a', { ends: true }));
  expect(rig.service.status().journal.liveBytes).toBeLessThan(
    liveBytes - JSON.stringify(waiver('one')).length,
  );
  expect(rig.logged).toEqual([
    'registered a pair of sites',
    "revoked a site's lease at the request of the other site",
    "the revocation of a site's lease has ended",
    'a pair of sites has disabled automatic failover',
  ]);
});

test('to make room it deletes an ended pair, then an abandoned one, and never one in use', async () => {
  const rig = await new Rig().open();
  const ids = Array.from({ length: pairsMax }, (_, index) => `p${index}`);
  await rig.run(Promise.all(ids.map(id => rig.service.register(enrolment(id)))));
  const missing = (): string[] => ids.filter(id => !rig.service.status().pairs.some(pair => pair.id === id));
  await rig.renew(from('a', { enrolment: 'p7', waivers: [waiver('one')] }));
  rig.clock.advance(abandonedAfterMs - 1);
  await expect(rig.register(enrolment('new'))).rejects.toThrow(`already serves ${pairsMax} pairs`);
  const inUse = ids.filter(id => id !== 'p7');
  await rig.run(
    Promise.all(inUse.map(id => rig.service.renew(from('a', { enrolment: id, ends: id === 'p9' })))),
  );
  rig.clock.advance(1);
  await rig.register(enrolment('first'));
  expect(missing()).toEqual(['p9']);
  await rig.register(enrolment('second'));
  await expect(rig.register(enrolment('third'))).rejects.toMatchObject({ status: 507 });
  // Time before a restart does not count.
  rig.clock.advance(abandonedAfterMs);
  await rig.restart();
  expect(missing()).toEqual(['p7', 'p9']);
  await expect(rig.register(enrolment('third'))).rejects.toMatchObject({ status: 507 });
});

test('while the disk stalls, only a bounded number of requests wait', async () => {
  const rig = await silentPrimary();
  const waiting = Array.from({ length: waitingPerPairMax }, () => rig.service.renew(from('b')));
  await expect(rig.service.renew(from('b'))).rejects.toMatchObject({ status: 503 });
  await rig.run(Promise.all(waiting));
  expect(await rig.renew(from('b'))).toMatchObject({ outcome: 'granted' });
});

test('on a full disk a revocation is not answered until there is space', async () => {
  const rig = await silentPrimary();
  rig.disk.isFull = true;
  const revoking = rig.service.renew(from('b', { revokes: true }));
  expect(await rig.run(revoking)).toBeUndefined();
  await expect(rig.renew(from('a'))).rejects.toThrow('its disk is full');
  rig.disk.isFull = false;
  rig.clock.advance(60_000);
  expect((await rig.run(revoking))?.other?.revokedIn).toBe(0);
});

test('a failed write is never answered, and errors of the journal name the observer', async () => {
  const rig = await silentPrimary();
  rig.disk.isFailing = true;
  expect(await rig.renew(from('b', { revokes: true }))).toBeUndefined();
  expect(await rig.renew(from('a'))).toBeUndefined();
  rig.disk.isFailing = false;
  // Both copies of the first batch.
  const bytes = Buffer.from(rig.disk.durableBytes(journal) ?? []);
  rig.disk.overwrite(journal, 0, new Uint8Array(2 * (16 + bytes.readUInt32LE(8))));
  const errors = [...rig.fatal, await rig.restart().catch((error: unknown) => error)].filter(each =>
    isObError(each),
  );
  expect(errors.map(({ code }) => code)).toEqual([
    'OBS_OBSERVER_DISK_FAILED',
    'OBS_OBSERVER_JOURNAL_DAMAGED',
  ]);
  for (const { message, hint } of errors) expect(message + hint).not.toMatch(/arbiter/i);
});
