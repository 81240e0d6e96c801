/** Rebuilds that a crash interrupts, and replicas that forget that they began one. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { nodeId } from '../../../src/base/scalars.ts';
import { change, three } from '../../support/palf-asks.ts';
import type { PalfRig, RigNode } from '../../support/palf-rig.ts';

function beginRebuild(rig: PalfRig, node: RigNode): void {
  const token = rig.ask(node, given => ({ kind: 'beginRebuild', token: given }));
  rig.until(() => node.replies.has(token), 'the start of the rebuild');
}

/** Installs a copy of `source` that ends at `base`. Returns before the meta image is durable. */
function finishRebuild(rig: PalfRig, node: RigNode, source: RigNode, base: LogPosition): void {
  node.groups = [];
  const history = source.view.history.filter(era => era.startLsn < base.lsn);
  rig.ask(node, token => ({ kind: 'finishRebuild', base, checkpointLsn: base.lsn, history, token }));
}

/** Three members with two commits each. */
function settled() {
  const rig = three();
  const leader = rig.elect();
  const [first, second] = [rig.commit(leader), rig.commit(leader)];
  rig.settle(leader);
  const [rebuilt, third] = rig.followers(leader) as [RigNode, RigNode];
  return { rig, leader, rebuilt, third, first, second };
}

/** All three crash, and the leader and the rebuilt replica restart. */
function cutPower(rig: PalfRig, leader: RigNode, rebuilt: RigNode): void {
  for (const node of rig.running) rig.crash(node);
  rebuilt.rebuilds.length = 0;
  rig.boot(leader);
  rig.boot(rebuilt);
}

test('after a power cut a rebuild resumes without a leader, and two members elect one', () => {
  const { rig, leader, rebuilt, second } = settled();
  beginRebuild(rig, rebuilt);
  const end = rig.commit(leader);
  cutPower(rig, leader, rebuilt);
  rig.until(() => rebuilt.rebuilds.length > 0, 'a request for a copy');
  expect(rebuilt.rebuilds[0]?.peer).toBe(leader.id);
  finishRebuild(rig, rebuilt, leader, second);
  expect(rig.commit(rig.elect()).lsn).toBeGreaterThan(end.lsn);
});

test('a copy that ends before the replaced log did does not restore the vote', () => {
  const { rig, leader, rebuilt, first } = settled();
  beginRebuild(rig, rebuilt);
  cutPower(rig, leader, rebuilt);
  finishRebuild(rig, rebuilt, leader, first);
  rig.run(10_000);
  expect(rebuilt.meta.impaired).toBe('damaged');
  expect(rig.leader).toBeUndefined();
});

test('no copy is requested from a member that lacks log which the replica acknowledged', () => {
  const { rig, leader, rebuilt, third } = settled();
  rig.crash(third);
  rig.commit(leader);
  beginRebuild(rig, rebuilt);
  cutPower(rig, third, rebuilt);
  rig.run(10_000);
  expect(rebuilt.rebuilds).toEqual([]);
  expect(rig.leader).toBeUndefined();
});

test('log that follows a copy is not acknowledged before the end of the rebuild is durable', () => {
  const { rig, leader, rebuilt, second } = settled();
  beginRebuild(rig, rebuilt);
  rig.run(10);
  rig.ioMsMax = 20;
  const early: number[] = [];
  rig.isCut = (from, _, message) => {
    if (from === rebuilt.id && message.kind === 'ack' && rebuilt.meta.impaired === 'rebuilding')
      early.push(message.flushed);
    return false;
  };
  rebuilt.isDiskStuck = true;
  const { groups } = rebuilt;
  finishRebuild(rig, rebuilt, leader, second);
  // Until the new image is durable, the rig can tell where the log ends only from its groups.
  rebuilt.groups = groups;
  const end = rig.commit(leader);
  rig.until(() => rebuilt.waiting.length === 2, 'writes of the meta image and of the log');
  must(rebuilt.waiting.pop(), 'the log write')();
  rig.run(100);
  expect(early).toEqual([]);
  rig.freeDisk(rebuilt);
  rig.until(() => leader.view.peers.every(peer => peer.flushed >= end.lsn), 'the acknowledgement');
});

test('a member that reported a rebuild, and crashed before recording it, counts again', () => {
  const { rig, leader, rebuilt, third } = settled();
  rebuilt.isDiskStuck = true;
  rig.ask(rebuilt, token => ({ kind: 'beginRebuild', token }));
  rig.until(() => leader.view.peers.some(peer => peer.isImpaired), 'the report');
  rig.crash(rebuilt);
  rebuilt.isDiskStuck = false;
  rig.boot(rebuilt);
  rig.run(10_000);
  rig.crash(third);
  expect(rig.commit(leader)).toEqual(rebuilt.end);
});

test('a learner that began a rebuild and was replaced by an empty replica gets the log', () => {
  const { rig, leader } = settled();
  const learner = rig.add('d', [], ['d']);
  rig.boot(learner);
  change(rig, leader, { kind: 'add-learner', node: nodeId('d') });
  beginRebuild(rig, learner);
  rig.run(2 * rig.settings.renewMs);
  expect(leader.view.peers.some(peer => peer.isImpaired)).toBe(true);
  rig.crash(learner);
  rig.boot(rig.add('d', [], ['d']));
  rig.settle(leader).run(1_000);
  expect(change(rig, leader, { kind: 'promote', node: nodeId('d') })).toMatchObject({
    kind: 'config-changed',
  });
});

test.for([0, 3])(
  'a learner that was replaced by an empty replica after %i writes can be promoted',
  writes => {
    const rig = three();
    const leader = rig.elect();
    for (let done = 0; done < writes; done++) rig.commit(leader);
    const learner = rig.add('d', [], ['d']);
    rig.boot(learner);
    change(rig, leader, { kind: 'add-learner', node: learner.id });
    rig.settle(leader).run(1_000);
    rig.crash(learner);
    const empty = rig.add('d', [], ['d']);
    rig.boot(empty);
    rig.commit(leader);
    rig.run(10_000);
    expect(empty.view.config).toEqual(leader.view.config);
    expect(change(rig, leader, { kind: 'promote', node: empty.id })).toMatchObject({
      kind: 'config-changed',
    });
  },
);

test('a member that began a rebuild and then lost its files stays ignored', () => {
  const { rig, leader, rebuilt } = settled();
  beginRebuild(rig, rebuilt);
  rig.run(2 * rig.settings.renewMs);
  rig.crash(rebuilt);
  rig.boot(rig.add(rebuilt.id, [], [rebuilt.id]));
  rig.run(10_000);
  expect(leader.view.peers.find(peer => peer.node === rebuilt.id)?.isImpaired).toBe(true);
});
