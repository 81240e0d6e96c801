/** Log streams whose members are connected by links that carry less than is written. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import type { NodeId } from '../../src/base/scalars.ts';
import { LogGroup, type Member } from '../support/log-group.ts';

const entryBytes = 1_000_000;
const limits = { blockBytes: 67_108_864, diskBytesMax: 1_073_741_824 };

let group: LogGroup;
beforeEach(() => {
  group = new LogGroup('a', 'b', 'c');
});
afterEach(() => group.close());

const slowDown = (to: NodeId, bytesPerMs: number): void => {
  for (const from of group.ids) group.net.slowDown(from, to, bytesPerMs);
};

/** Large entries, all at once, until they are committed. */
async function fill(leader: Member, entries: number): Promise<void> {
  const body = [Buffer.alloc(entryBytes, 1)];
  const ends = Array.from({ length: entries }, () => leader.log.append({ kind: 'redo', body }).endLsn);
  await group.run(Promise.all(ends.map(end => leader.log.committed(end))));
}

test('a leader stays one while much log is on its way', async () => {
  for (const id of group.ids) slowDown(id, 6_000);
  await group.startAll({ limits });
  const leader = await group.elect();
  const roles = [...leader.roles];
  await fill(leader, 20);
  expect(leader.roles).toEqual(roles);
});

test('a replica that a slow link keeps far behind gets all log once', async () => {
  await group.startAll({ limits });
  const leader = await group.elect();
  const last = must(
    group.running.find(member => member !== leader),
    'a follower',
  );
  // A largest group takes longer than a renewal of the lease.
  slowDown(last.id, 2_500);
  let sentBytes = 0;
  group.net.onSend = (_, to, { length }) => {
    if (to === last.id) sentBytes += length;
  };
  // More than may be on its way at once.
  for (let round = 0; round < 3; round += 1) await fill(leader, 15);
  await group.settle(leader);
  expect(sentBytes).toBeLessThan(45 * entryBytes * 1.01);
});
