/**
 * The usual way in which a disk loses log: a sector that cannot be read any more (EIO), and can again when it
 * was rewritten.
 */
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { metaImageBytesMax } from '../../../src/base/limits.ts';
import { blockHeaderBytes } from '../../../src/codec/block-header.ts';
import { LogGroup, type Member } from '../../support/log-group.ts';

let group: LogGroup;
beforeEach(() => {
  group = new LogGroup('a', 'b', 'c');
});
afterEach(() => group.close());

const entries = Array.from({ length: 300 }, (_, index) => `entry ${index} `.repeat(20));
const spoil = (member: Member, at = blockHeaderBytes + 900): void => {
  member.badSector = { file: join(member.directory, '000000000000.clog'), at };
};

async function begin(): Promise<{ leader: Member; replica: Member }> {
  await group.startAll();
  const leader = await group.elect();
  const replica = must(
    group.running.find(member => member !== leader),
    'a follower',
  );
  return { leader, replica };
}

test('a leader that cannot read log which nobody else has does not keep the others from leading', async () => {
  await group.startAll({ limits: { blockBytes: 16_777_216, diskBytesMax: 67_108_864 } });
  const leader = await group.elect();
  await group.commit(leader, 'one');
  await group.settle(leader);
  const [second, third] = group.running.filter(member => member !== leader) as [Member, Member];
  for (const member of [second, third]) group.kill(member);
  // More than is kept in memory.
  for (let index = 0; index < 40; index++)
    leader.log.append({ kind: 'redo', body: [Buffer.alloc(100_000, 1)] });
  await group.until(() => !leader.log.state().isActive, 'the end of its lease');
  spoil(leader);
  for (const member of [second, third]) await group.restart(member);
  await group.commit(await group.elect(), 'two');
});

test('a follower that was away gets log that its leader cannot read, but a third one can', async () => {
  const { leader, replica: away } = await begin();
  group.kill(away);
  await group.commit(leader, ...entries);
  await group.settle(leader);
  // After a restart, a replica has its log only on disk.
  for (const member of group.running) await group.restart(member);
  const next = await group.elect();
  spoil(next);
  await group.restart(away);
  await group.commit(next, 'more');
  await group.settle(next);
  expect(next.badSector).toBeUndefined();
});

test('a reader that meets a sector that cannot be read gets its log from the others', async () => {
  const { leader, replica } = await begin();
  await group.commit(leader, ...entries);
  await group.settle(leader);
  const back = await group.restart(replica);
  await group.settle(leader);
  spoil(back);
  expect(await group.run(back.texts())).toEqual(entries);
  expect(back.fatal).toEqual([]);
});

test.for([
  ['the block header', () => 100],
  ['the first log', () => blockHeaderBytes + 900],
  ['the last log', (end: number) => blockHeaderBytes + end - 1],
  ['what is not written yet', (end: number) => blockHeaderBytes + end + 8_192],
] as const)('a replica that cannot read %s starts, and is repaired from the others', async ([, place]) => {
  const { leader, replica } = await begin();
  await group.commit(leader, ...entries.slice(0, 100));
  await group.settle(leader);
  spoil(replica, place(leader.log.state().end.lsn));
  const back = await group.restart(replica);
  await group.until(() => !back.log.state().isImpaired, 'a whole replica');
  await group.commit(leader, 'more');
  await group.settle(leader);
  expect(await group.run(back.texts())).toEqual([...entries.slice(0, 100), 'more']);
  expect(back.badSector).toBeUndefined();
});

test('empty sectors beside one that is lost do not make the last entry an unfinished write', async () => {
  const alone = new LogGroup('d');
  try {
    const [member] = (await alone.startAll()) as [Member];
    await alone.commit(member, 'one', 'x'.repeat(8_192) + '\0'.repeat(8_192));
    spoil(member, blockHeaderBytes + 6_000);
    await expect(alone.restart(member)).rejects.toMatchObject({ code: 'OBS_LOG_CORRUPT' });
  } finally {
    await alone.close();
  }
});

test.for([
  ['first', 0],
  ['second', metaImageBytesMax],
] as const)('a replica that cannot read the %s copy of its meta image has the other one', async ([, at]) => {
  const { leader, replica } = await begin();
  await group.commit(leader, 'one');
  await group.settle(leader);
  replica.badSector = { file: join(replica.directory, 'meta'), at };
  const back = await group.restart(replica);
  expect(back.badSector).toBeUndefined();
  expect(back.log.state().isImpaired).toBe(false);
});
