/** A replica's damaged log is repaired from the others if they have it, and does not count until then. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { scn } from '../../../src/base/scalars.ts';
import { blockHeaderBytes } from '../../../src/codec/block-header.ts';
import { LogGroup, type Member } from '../../support/log-group.ts';

let group: LogGroup;
beforeEach(() => {
  group = new LogGroup('a', 'b', 'c');
});
afterEach(() => group.close());

const outcome = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'done',
    (error: unknown) => (isObError(error) ? error.code : String(error)),
  );

const first = (members: readonly Member[]): Member => must(members[0], 'a member');

const changeMode = (member: Member, to: 'RAW_WRITE' | 'FLASHBACK' | 'APPEND'): Promise<number> =>
  group.run(
    member.log.changeMode({
      to,
      expectedModeVersion: member.log.state().modeVersion,
      referenceScn: scn(0),
    }),
  );

async function sameLog(): Promise<void> {
  const logs = await Promise.all(group.running.map(member => member.texts()));
  for (const texts of logs) expect(texts).toEqual(logs[0]);
  const [end, ...ends] = group.running.map(({ log }) => log.state().end);
  for (const other of ends) expect(other).toEqual(end);
}

test('damaged log is repaired from the others at the start, and the replica counts as before', async () => {
  const leader = await group.begin();
  await group.commit(leader, ...Array.from({ length: 40 }, (_, index) => `entry ${index} `.repeat(20)));
  await group.settle(leader);
  const replica = first(group.followersOf(leader));
  group.kill(replica);
  replica.spoil(blockHeaderBytes + 900);
  const back = await group.restart(replica);
  expect(back.log.state().isImpaired).toBe(false);
  await group.commit(leader, 'more');
  await group.settle(leader);
  await sameLog();
});

test('damage that no replica can repair at the start makes a replica that does not vote until its leader has repaired it', async () => {
  const leader = await group.begin();
  await group.commit(leader, ...Array.from({ length: 40 }, (_, index) => `entry ${index} `.repeat(20)));
  await group.settle(leader);
  const [replica, other] = group.followersOf(leader) as [Member, Member];
  for (const member of [replica, other, leader]) group.kill(member);
  replica.spoil(blockHeaderBytes + 900);
  const back = await group.restart(replica);
  expect(back.log.state()).toMatchObject({ isImpaired: true, end: { lsn: expect.any(Number) } });
  // It does not vote: two are not enough.
  const one = await group.restart(other);
  const now = group.loop.now;
  await group.until(() => group.loop.now > now + 10_000, 'time');
  expect(group.leader()).toBeUndefined();
  await group.restart(leader);
  const next = await group.elect(back);
  await group.until(() => !back.log.state().isImpaired, 'a mended replica');
  await group.commit(next, 'more');
  await group.settle(next);
  await sameLog();
  expect(one.fatal).toEqual([]);
  // And now it does.
  group.kill(next === one ? must(group.members.get(leader.id), 'the third') : one);
  await group.commit(await group.elect(), 'with two');
});

test('damage met by a reader is repaired from the others', async () => {
  const leader = await group.begin();
  await group.commit(leader, ...Array.from({ length: 400 }, (_, index) => `entry ${index} `.repeat(20)));
  await group.settle(leader);
  const replica = await group.restart(first(group.followersOf(leader)));
  await group.settle(leader);
  replica.spoil(blockHeaderBytes + 300);
  const texts = await group.run(replica.texts());
  expect(texts).toHaveLength(400);
  await group.run(replica.log.close());
  replica.isDead = true;
  const again = await group.restart(replica);
  expect(again.log.state().isImpaired).toBe(false);
});

test('damaged log that a reader met, and that cannot be written again, ends its replica', async () => {
  const leader = await group.begin();
  await group.commit(leader, ...Array.from({ length: 400 }, (_, index) => `entry ${index} `.repeat(20)));
  await group.settle(leader);
  const replica = await group.restart(first(group.followersOf(leader)));
  await group.settle(leader);
  replica.spoil(blockHeaderBytes + 300);
  replica.isFailing = true;
  expect(await group.run(outcome(replica.texts()))).toBe('OBS_LOG_DISK_FAILED');
  expect(replica.fatal.map(({ message }) => message)).toEqual([
    expect.stringContaining('could not restore its damaged log at LSN'),
  ]);
});

test('a block of a running leader that does not say any more where it begins is repaired, and followers get its log', async () => {
  const first = await group.begin();
  const away = must(group.followersOf(first)[0], 'a follower');
  for (let count = 0; count < 8; count++) {
    await group.commit(
      first,
      ...Array.from({ length: 100 }, (_, index) => `entry ${count} ${index} `.repeat(30)),
    );
    if (count !== 2) continue;
    // Its log ends inside the second block.
    await group.settle(first);
    group.kill(away);
  }
  await group.settle(first);
  // After a restart, a replica has its log only on disk.
  for (const member of group.running) await group.restart(member);
  const leader = await group.elect();
  leader.spoil(8, 1);
  const back = await group.restart(away);
  await group.commit(leader, 'one more');
  await group.settle(leader);
  expect(await group.run(back.texts())).toEqual(await group.run(leader.texts()));
  expect(back.needs).toEqual([]);
  expect(leader.roles.at(-1)).toMatchObject({ role: 'leader' });
});

test('a replica that needs log which its leader cannot read, and no replica can repair, asks for a copy', async () => {
  const before = await group.begin();
  const away = first(group.followersOf(before));
  await group.commit(before, 'early');
  await group.settle(before);
  group.kill(away);
  await group.commit(before, ...Array.from({ length: 400 }, (_, index) => `entry ${index} `.repeat(30)));
  await group.settle(before);
  for (const { log } of group.running) await group.run(log.advanceBase(log.state().end.lsn));
  // After a restart, a replica has its log only on disk.
  for (const member of group.running) await group.restart(member);
  const leader = await group.elect();
  // There is no block before it that says where it begins.
  leader.spoil(8, 0);
  const back = await group.restart(away);
  await group.until(() => back.needs.length > 0, 'a need for a copy');
  expect(back.needs[0]).toMatchObject({ peer: leader.id, base: { lsn: leader.log.state().baseLsn } });
  expect(leader.log.state().role).toBe('leader');
});

test('damaged log is not repaired with what a flashback has cut off', async () => {
  const leader = await group.begin();
  await group.commit(leader, 'one');
  const kept = leader.log.state().end;
  await group.commit(leader, ...Array.from({ length: 6 }, (_, index) => `two ${index} `.repeat(30)));
  await group.settle(leader);
  const [other, away] = group.followersOf(leader) as [Member, Member];
  await changeMode(leader, 'RAW_WRITE');
  group.isolate(away);
  await changeMode(leader, 'FLASHBACK');
  await group.run(leader.log.flashback(kept.scn));
  await changeMode(leader, 'APPEND');
  await group.commit(leader, 'three'.repeat(30));
  const { end } = leader.log.state();
  await group.until(() => other.log.state().end.lsn >= end.lsn, 'what two have');
  for (const member of [leader, other]) group.kill(member);
  other.spoil(blockHeaderBytes + kept.lsn + 60);
  group.net.heal();
  // The only one that can be asked has another log there, committed once and well-formed.
  const back = await group.restart(other);
  expect(back.log.state().isImpaired).toBe(true);
  const again = await group.restart(leader);
  await group.commit(await group.elect(), 'four');
  await group.settle(await group.elect());
  await sameLog();
  expect(await again.texts()).toEqual(['one', 'three'.repeat(30), 'four']);
});
