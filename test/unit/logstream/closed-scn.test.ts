import { afterEach, beforeEach, expect, test } from 'vitest';
import { closedScnMarginMs } from '../../../src/base/limits.ts';
import { scn, wallMicros } from '../../../src/base/scalars.ts';
import { commit, LogPlace, redo } from '../../support/log-place.ts';

let place: LogPlace;
beforeEach(() => {
  place = new LogPlace();
});
afterEach(() => place.close());

const margin = closedScnMarginMs * 1_000;

test('the closed SCN follows the wall clock, but not past an uncommitted entry', async () => {
  const log = await place.open();
  await commit(log, redo('first'));
  expect(log.closedScn()).toBe(log.state().end.scn);
  place.tick(10_000);
  expect(log.closedScn()).toBe(place.clock.wall() - margin);
  const entry = log.append(redo('second'));
  place.tick(10_000);
  expect(log.closedScn()).toBeLessThan(entry.scn);
  await log.committed(entry.endLsn);
  expect(log.closedScn()).toBe(place.clock.wall() - margin);
});

test('an append stays above the closed SCN after the wall clock was set back', async () => {
  let wall = 2_000_000_000_000;
  const log = await place.open({ clock: { ...place.clock, wall: () => wallMicros(wall) } });
  const closed = log.closedScn();
  wall -= 3_600_000_000;
  expect(log.closedScn()).toBe(closed);
  expect(log.append(redo('late')).scn).toBeGreaterThan(closed);
});

test('outside APPEND the closed SCN is that of the committed end; listeners hear of the mode, not of commits', async () => {
  const log = await place.open();
  const modes: string[] = [];
  log.onStateChanged(() => modes.push(log.state().accessMode));
  await commit(log, redo('first'));
  place.tick(10_000);
  expect(log.closedScn()).toBeGreaterThan(log.state().end.scn);
  await log.changeMode({
    to: 'RAW_WRITE',
    expectedModeVersion: log.state().modeVersion,
    referenceScn: scn(0),
  });
  expect(log.closedScn()).toBe(log.state().end.scn);
  expect(modes).toEqual(['RAW_WRITE']);
});
