import { expect, test } from 'vitest';
import { archivedLife } from '../../../../src/replica/status/archived-life.ts';

const now = 1_000e6;
const ago = seconds => now - seconds * 1e6;

test.each([
  ['a recent sign', { age: 14 }, 'alive'],
  ['a sign whose successor is late', { age: 16 }, 'unknown'],
  ['a sign that is nearly overdue', { age: 29 }, 'unknown'],
  ['a sign that was on time when the archive was last read', { age: 24, unanswered: 10 }, 'alive'],
  ['an overdue sign', { age: 31 }, 'silent'],
  ['an overdue sign in a store that does not respond', { age: 31, unanswered: 25 }, 'unreadable'],
  ['a slow watermark', { age: 34, renewMs: 30_000 }, 'alive'],
  ['a slow watermark that is late', { age: 49, renewMs: 30_000 }, 'unknown'],
  ['a slow watermark that is overdue', { age: 51, renewMs: 30_000 }, 'silent'],
  ['a long lag target', { age: 124, lagTargetMs: 120_000 }, 'alive'],
  ['a beacon while log is held back', { age: 5, contact: 55 }, 'alive'],
  ['a sign from before the last message', { age: 8, message: 5 }, 'unknown'],
  ['a sign from after the last message', { age: 2, message: 5 }, 'alive'],
  ['a sign that is dated in the future', { age: -500, contact: 40 }, 'silent'],
])('%s', (_, { age, renewMs = 0, lagTargetMs = 1_000, contact = age, message, unanswered = 0 }, state) => {
  const status = {
    archiveSign: { scn: ago(age), renewMs, asOf: ago(unanswered) },
    linkStatus: null,
    lag: { datumTime: ago(contact) },
  };
  const lastMessage = message === undefined ? null : { at: 0, scn: ago(message) };
  expect(archivedLife(status, lastMessage, lagTargetMs, now)?.state).toBe(state);
});

test.each([
  ['CHECK NETWORK', true],
  ['SOURCE HAS A GAP', undefined],
])('with a network source in %s, isLinkDown is %s', (linkStatus, isLinkDown) => {
  const status = { archiveSign: { scn: now, renewMs: 0, asOf: now }, linkStatus, lag: { datumTime: now } };
  expect(archivedLife(status, null, 1_000, now)?.isLinkDown).toBe(isLinkDown);
});
