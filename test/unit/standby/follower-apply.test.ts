import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import type { LogChunk } from '../../../src/base/log-access.ts';
import { type Lsn, lsn, scn } from '../../../src/base/scalars.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { FollowerApply } from '../../../src/standby/follower-apply.ts';
import {
  applyBytes,
  applyGatherMs,
  followerApplyGatherMs,
  groupPollMsMax,
  groupStallMs,
} from '../../../src/standby/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { MemoryClog } from '../../support/memory-clog.ts';

const body = new Uint8Array(4);
const damage = new ObError('OBS_TENANT_REDO_CORRUPT', { path: 'a test', detail: 'it is made up' });

/** A follower over a log in memory; its engine answers when it is told to. */
class Rig {
  readonly log = new MemoryClog();
  readonly clock = new ManualClock();
  readonly failures: unknown[] = [];
  readonly handed: { readonly chunk: LogChunk; answer(error?: ObError): void }[] = [];
  readonly apply: FollowerApply;
  #engine: Lsn = lsn(0);

  constructor(delayMs = 0) {
    this.apply = new FollowerApply({
      log: Object.assign(this.log, { readRecent: () => this.recent() }),
      apply: chunk =>
        new Promise((resolve, reject) => {
          const answer = (error?: ObError): void => {
            if (error !== undefined) {
              reject(error);
              return;
            }
            this.#engine = chunk.end.lsn;
            resolve({ appliedLsn: chunk.end.lsn, readableScn: chunk.end.scn });
          };
          this.handed.push({ chunk, answer });
        }),
      applied: () => {
        if (this.isEngineClosed)
          throw new ObError('OBS_TENANT_NOT_OPEN', { tenant: 'shop', state: 'closed' });
        return { lsn: this.#engine, scn: scn(0) };
      },
      delayMs,
      completeScn: async () => this.completeScn,
      clock: this.clock,
      logger: silentLogger,
      onFailed: error => this.failures.push(error),
      onFatal: error => {
        throw error;
      },
    });
  }

  isEngineClosed = false;
  completeScn = 0;

  recent: () => LogChunk | undefined = () => undefined;

  append(): void {
    this.log.append('redo', body, this.clock.wall());
    this.log.commit();
  }
}

const turn = (): Promise<void> => new Promise(resolve => setImmediate(resolve));

test('what failed can be begun again, from what the engine has by then', async () => {
  const { apply, handed, failures, log, append, clock } = bound(new Rig());
  append();
  apply.start();
  await turn();
  clock.advance(applyGatherMs);
  append();
  await turn();
  expect(handed).toHaveLength(2);
  handed[0]?.answer(damage);
  await turn();
  // The engine has not answered for all of it yet: what comes next would meet what is still on its way.
  expect(failures).toEqual([]);
  handed[1]?.answer(damage);
  await turn();
  expect(failures).toEqual([damage]);
  expect(apply.problem).toBe(damage);
  await apply.idle();
  apply.start();
  expect(apply.problem).toBe(null);
  await turn();
  expect(handed[2]?.chunk).toMatchObject({ start: { lsn: 0 }, end: log.state().end });
  handed[2]?.answer();
  await apply.idle();
  expect(apply.applied.lsn).toBe(log.state().end.lsn);
  await apply.stop();
});

test('a group after a pause is applied at once, those that follow it soon together', async () => {
  const { apply, clock, handed, log, append } = bound(new Rig());
  apply.start();
  append();
  await turn();
  expect(handed).toHaveLength(1);
  const first = log.state().end;
  handed[0]?.answer();
  clock.advance(applyGatherMs - 1);
  append();
  append();
  await turn();
  expect(handed).toHaveLength(1);
  clock.advance(1);
  await turn();
  expect(handed).toHaveLength(2);
  expect(handed[1]?.chunk).toMatchObject({ start: first, end: log.state().end });
  handed[1]?.answer();
  await apply.idle();
  clock.advance(applyGatherMs);
  append();
  await turn();
  expect(handed).toHaveLength(3);
  handed[2]?.answer();
  // What is being gathered is left to whoever begins again.
  append();
  await apply.stop();
  clock.advance(applyGatherMs);
  await turn();
  expect(handed).toHaveLength(3);
});

test('a replica that does not lead gathers for longer, but not more than a piece', async () => {
  const { apply, clock, handed, log, append } = bound(new Rig());
  const leading = log.state.bind(log);
  log.state = () => ({ ...leading(), role: 'follower' });
  apply.start();
  append();
  await turn();
  handed[0]?.answer();
  append();
  clock.advance(followerApplyGatherMs - 1);
  await turn();
  expect(handed).toHaveLength(1);
  clock.advance(1);
  await turn();
  expect(handed).toHaveLength(2);
  handed[1]?.answer();
  await apply.idle();
  append();
  while (log.state().end.lsn - apply.reached < applyBytes) {
    await turn();
    expect(handed).toHaveLength(2);
    log.append('redo', new Uint8Array(applyBytes / 64), clock.wall());
    log.commit();
  }
  await turn();
  expect(handed).toHaveLength(3);
  handed[2]?.answer();
  await apply.stop();
});

test('log that turns out to be damaged when its age is looked at ends the apply, not whoever looked', async () => {
  const rig = new Rig(1_000);
  const { apply, failures } = rig;
  rig.append();
  apply.start();
  await turn();
  expect(failures).toEqual([]);
  const whole = await rig.log.read(lsn(0), 1 << 20);
  rig.recent = () => ({ ...whole, bytes: new Uint8Array(whole.bytes.length) });
  expect(() => rig.append()).not.toThrow();
  await turn();
  expect(failures).toMatchObject([{ code: 'OBS_LOG_CORRUPT' }]);
  await apply.stop();
});

test('how far the engine had come is told while it is reopened, but nothing begins from there', async () => {
  const rig = new Rig();
  rig.apply.start();
  rig.append();
  await turn();
  rig.handed[0]?.answer();
  await turn();
  rig.clock.advance(applyGatherMs);
  rig.append();
  await turn();
  rig.handed[1]?.answer(damage);
  await turn();
  rig.isEngineClosed = true;
  expect(rig.apply.problem).not.toBe(null);
  expect(rig.apply.applied.lsn).toBe(rig.handed[0]?.chunk.end.lsn);
  expect(() => rig.apply.start()).toThrow(expect.objectContaining({ code: 'OBS_TENANT_NOT_OPEN' }));
});

function bound(rig: Rig) {
  const { apply, clock, handed, failures, log } = rig;
  return { apply, clock, handed, failures, log, append: () => rig.append() };
}

test('a member of a group applies only as far as the others are complete, and asks only while it holds log', async () => {
  const rig = new Rig();
  const { apply, handed, log, clock } = rig;
  const { state } = Object.getPrototypeOf(log);
  log.state = () => ({ ...state.call(log), accessMode: 'RAW_WRITE' });
  const pass = async (): Promise<void> => {
    for (let round = 0; round < 3; round += 1) {
      clock.advance(groupPollMsMax);
      await turn();
      for (const { answer } of handed) answer();
      await turn();
    }
  };
  const ends = [1, 2].map(() => {
    clock.advance(1);
    rig.append();
    return log.state().end;
  });
  apply.limit.set({ scn: scn(0), members: [{ name: 'other', incarnation: 'i' }] });
  apply.start();
  await pass();
  await apply.idle();
  expect([handed.length, apply.isLimited]).toEqual([0, true]);
  // A strong read waits for one more answer of the other members.
  const asOf = clock.wall() + 1;
  expect(apply.shows(ends[1].lsn, asOf)).toBe(false);
  rig.completeScn = ends[1].scn - 1;
  await pass();
  expect([apply.applied.lsn, apply.shows(ends[1].lsn, asOf)]).toEqual([ends[0].lsn, true]);
  expect(apply.stalledMember).toBeNull();
  clock.advance(groupStallMs);
  await pass();
  expect(apply.stalledMember).toBe('other');
  rig.completeScn = ends[1].scn;
  await pass();
  expect(apply.stalledMember).toBeNull();
  expect([apply.applied.lsn, clock.dueWithin(Number.POSITIVE_INFINITY)]).toEqual([ends[1].lsn, 0]);
});

test('a wait for rest ends when the delay holds back a batch that was being gathered', async () => {
  const rig = new Rig(60_000);
  const { apply, handed, log, clock } = rig;
  rig.append();
  clock.advance(120_000);
  apply.start();
  await turn();
  rig.append();
  const young = await log.read(handed[0].chunk.end.lsn, applyBytes);
  rig.recent = () => young;
  handed[0].answer();
  await turn();
  let isIdle = false;
  void apply.idle().then(() => (isIdle = true));
  clock.advance(followerApplyGatherMs);
  await turn();
  expect({ isIdle, batches: handed.length }).toEqual({ isIdle: true, batches: 1 });
});
