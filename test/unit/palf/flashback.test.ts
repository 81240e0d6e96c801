/**
 * Flashbacks that some replicas hear of late: while they are away, while they lag, while the leader's disk is
 * slow.
 */
import { expect, onTestFinished, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { configCutsMax } from '../../../src/base/limits.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { type NodeId, proposalId, scn } from '../../../src/base/scalars.ts';
import { decodeGroups, isProblem } from '../../../src/codec/clog.ts';
import type { PalfMessage } from '../../../src/codec/palf-message.ts';
import type { PalfOutcome } from '../../../src/palf/effects.ts';
import { Leadership } from '../../../src/palf/leadership.ts';
import { RawSource } from '../../sim/group/raw-source.ts';
import { applyPatches, misreport } from '../../sim/patch.ts';
import { change, mode } from '../../support/palf-asks.ts';
import { PalfRig, type RigNode } from '../../support/palf-rig.ts';

const answer = (rig: PalfRig, node: RigNode, token: number): PalfOutcome => {
  rig.until(() => node.replies.has(token), 'an answer');
  return must(node.replies.get(token), 'answer');
};

const beginFlashback = (rig: PalfRig, leader: RigNode, cut: LogPosition): number => {
  mode(rig, leader, 'RAW_WRITE');
  mode(rig, leader, 'FLASHBACK');
  // What was committed is not for ever now.
  rig.committed.clear();
  return rig.ask(leader, token => ({ kind: 'flashback', cut, token }));
};

/** Cuts the log, which takes entries before and after. */
const flashBack = (rig: PalfRig, leader: RigNode, cut: LogPosition): void => {
  const outcome = answer(rig, leader, beginFlashback(rig, leader, cut));
  expect(outcome).toEqual({ kind: 'flashed-back', end: cut });
  mode(rig, leader, 'APPEND');
};

const commitMany = (rig: PalfRig, node: RigNode, count: number, text: string): LogPosition => {
  for (let left = count; left > 0; left--) rig.commit(node, text);
  return node.view.committed;
};

const endsOf = ({ groups }: RigNode): string => JSON.stringify(groups.map(({ end }) => end));

const hasLogOf = (leader: RigNode, node: RigNode): boolean =>
  node.view.committed.lsn === leader.view.committed.lsn && endsOf(leader) === endsOf(node);

const firstFollower = (rig: PalfRig, leader: RigNode): RigNode => must(rig.followers(leader)[0], 'follower');

test.for([
  ['inside what it has', 3],
  ['behind what it has', 30],
] as const)('a replica that missed two flashbacks is cut at the first, the second being %s', ([, count]) => {
  const rig = new PalfRig(1, ['a', 'b', 'c']).bootAll();
  const leader = rig.elect();
  const first = rig.commit(leader, 'common');
  commitMany(rig, leader, 10, 'old history');
  rig.settle(leader);
  const away = firstFollower(rig, leader);
  rig.crash(away);
  flashBack(rig, leader, first);
  const second = commitMany(rig, leader, count, 'new history');
  commitMany(rig, leader, 2, 'cut off again');
  flashBack(rig, leader, second);
  commitMany(rig, leader, 5, 'newest');
  rig.boot(away);
  rig.until(() => hasLogOf(leader, away), 'the log of the leader');
  expect(away.rebuilds).toEqual([]);
  // It counts.
  const [other] = rig.followers(leader).filter(node => node !== away);
  rig.crash(must(other, 'follower'));
  rig.commit(leader, 'with it alone');
});

test('a replica whose database holds what an earlier one of two flashbacks cut off asks for a copy', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c']).bootAll();
  const leader = rig.elect();
  const first = rig.commit(leader, 'common');
  commitMany(rig, leader, 10, 'old history');
  rig.settle(leader);
  const away = firstFollower(rig, leader);
  const { committed } = away.view;
  rig.ask(away, token => ({ kind: 'advanceBase', base: committed, checkpointLsn: committed.lsn, token }));
  rig.run(500);
  rig.crash(away);
  flashBack(rig, leader, first);
  const second = commitMany(rig, leader, 30, 'new history');
  rig.commit(leader, 'cut off again');
  flashBack(rig, leader, second);
  rig.boot(away);
  rig.until(() => away.rebuilds.length > 0, 'a need for a copy');
  expect(away.view.committed).toEqual(committed);
});

test('a replica that missed more flashbacks than a record tells of asks for a copy', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c']).bootAll();
  const leader = rig.elect();
  let cut = rig.commit(leader, 'common');
  commitMany(rig, leader, 10, 'old history');
  rig.settle(leader);
  const away = firstFollower(rig, leader);
  rig.crash(away);
  for (let count = 0; count <= configCutsMax; count++) {
    flashBack(rig, leader, cut);
    cut = rig.commit(leader, 'kept');
    rig.commit(leader, 'cut off');
  }
  rig.boot(away);
  rig.until(() => away.rebuilds.length > 0, 'a need for a copy');
  expect(away.rebuilds.at(-1)?.peer).toBe(leader.id);
});

test('a committed end that its leader does not have, and no flashback explains, is answered with a copy', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c']).bootAll();
  const leader = rig.elect();
  const cut = rig.commit(leader, 'common');
  commitMany(rig, leader, 5, 'old history');
  rig.settle(leader);
  const away = firstFollower(rig, leader);
  rig.crash(away);
  flashBack(rig, leader, cut);
  commitMany(rig, leader, 20, 'new history');
  // As if it had made the cut.
  away.meta = { ...away.meta, cutApplied: leader.meta.cutApplied };
  rig.boot(away);
  rig.until(() => away.rebuilds.length > 0, 'a need for a copy');
});

test.for(['missed', 'made and overran'])(
  'what a voter calls committed counts without what is behind a cut that it %s',
  how => {
    const rig = new PalfRig(1, ['a', 'b', 'c', 'd', 'e']).bootAll();
    const leader = rig.elect();
    const cut = rig.commit(leader, 'common');
    commitMany(rig, leader, 10, 'old history');
    rig.settle(leader);
    const [stands, third, fourth, away] = rig.followers(leader) as [RigNode, RigNode, RigNode, RigNode];
    rig.crash(away);
    answer(rig, leader, beginFlashback(rig, leader, cut));
    const { config, cutApplied } = leader.meta;
    if (how !== 'missed') away.meta = { ...away.meta, config, cutApplied };
    mode(rig, leader, 'APPEND');
    rig.commit(leader, 'new history');
    rig.settle(leader).run(100);
    const agreed = leader.view.committed.lsn;
    // Two of five have more, and one of them the most: nothing of that is committed.
    rig.isCut = (_, to, { kind }) => kind === 'push' && (to === third.id || to === fourth.id);
    for (let count = 0; count < 12; count++) {
      rig.propose(leader, 'two have it');
      rig.run(5);
    }
    rig.run(20);
    rig.isCut = from => from === leader.id;
    rig.propose(leader, 'one has it');
    rig.run(5);
    expect(leader.view.committed.lsn).toBe(agreed);
    rig.boot(away);
    // The candidate hears of the old leader's log, and of the one that was away, and gets as far as fetching.
    const says = ['canvass', 'renew', 'push', 'config'];
    rig.isCut = (from, to, { kind }: PalfMessage) =>
      (says.includes(kind) && (from === leader.id || to === leader.id)) ||
      (kind === 'prepare' && (from !== stands.id || to === third.id || to === fourth.id));
    rig.until(() => stands.view.stage === 'fetching', 'a candidate that fetches');
    rig.until(() => stands.view.stage === 'starting' || stands.view.stage === 'follower', 'the end of it');
    expect(stands.view.committed.lsn).toBe(agreed);
    // Others go on without any of them.
    rig.crash(stands);
    rig.crash(leader);
    rig.isCut = () => false;
    const next = rig.elect();
    commitMany(rig, next, 2, 'another history');
    rig.boot(stands);
    rig.boot(leader);
    rig.settle(next);
  },
);

test('a leader whose disk is slow to cut tells nobody that what it cuts off is committed', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c']).bootAll();
  const leader = rig.elect();
  const cut = rig.commit(leader, 'common');
  rig.settle(leader).run(50);
  const [lags, other] = rig.followers(leader) as [RigNode, RigNode];
  const holdsBack = (to: NodeId, message: PalfMessage) => to === lags.id && message.kind === 'push';
  rig.isCut = (_, to, message) => holdsBack(to, message);
  commitMany(rig, leader, 10, 'old history');
  const { proposalId: before } = leader.view;
  const token = beginFlashback(rig, leader, cut);
  const told: number[] = [];
  rig.isCut = (_, to, message) => {
    if (message.kind === 'renew' && message.proposal > before) told.push(message.committed);
    return holdsBack(to, message) && message.proposal === before;
  };
  rig.until(() => leader.meta.truncateTo !== null, 'a cut that is decided');
  leader.isDiskStuck = true;
  rig.run(350);
  rig.freeDisk(leader);
  expect(answer(rig, leader, token)).toEqual({ kind: 'flashed-back', end: cut });
  expect(told.length).toBeGreaterThan(0);
  expect(new Set(told)).toEqual(new Set([cut.lsn]));
  mode(rig, leader, 'RAW_WRITE');
  rig.run(500);
  // The only log of the new history is that of the one that lagged.
  rig.crash(other);
  leader.isDiskStuck = true;
  const source = new RawSource(leader.view.committed, 16_384, proposalId(77));
  for (let count = 0; count < 4; count++) source.write(Buffer.from(`raw ${count}`), scn(3_000_000 + count));
  const { start, bytes } = must(source.chunk(leader.view.committed.lsn, 8), 'groups of the other site');
  const groups = decodeGroups(bytes, start);
  if (isProblem(groups)) throw new Error(groups.what);
  rig.ask(leader, given => ({ kind: 'rawWrite', start, groups, token: given }));
  rig.run(200);
  expect(lags.view.flushed.lsn).toBeGreaterThan(cut.lsn);
  expect(lags.view.committed).toEqual(cut);
});

test('what a leader was told as a follower, before it cut the log, is not committed when it follows again', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c']).bootAll();
  const before = rig.elect();
  const cut = rig.commit(before, 'common');
  commitMany(rig, before, 10, 'old history');
  rig.settle(before);
  const leader = firstFollower(rig, before);
  rig.ask(before, token => ({ kind: 'transfer', target: leader.id, token }));
  rig.until(() => leader.view.isActive, 'another leader');
  flashBack(rig, leader, cut);
  const others = rig.followers(leader);
  for (const other of others) rig.crash(other);
  for (let count = 0; count < 3; count++) rig.propose(leader, 'nobody else has it');
  rig.until(() => leader.view.role === 'follower', 'a step down');
  for (const other of others) rig.boot(other);
  // Nothing but a vote is wanted of it.
  rig.isCut = (from, to, { kind }) => from === leader.id || (to === leader.id && kind !== 'prepare');
  const { promised } = leader.view;
  rig.until(() => leader.view.promised > promised, 'a vote');
  rig.run(10);
  expect(leader.view.flushed.lsn).toBeGreaterThan(cut.lsn);
  expect(leader.view.committed).toEqual(cut);
});

/**
 * Of five, the leader and `count - 1` others make a cut and crash. The next leader knows nothing of it: its
 * log gets to those of them that `returning` picks, its record to nobody, and it crashes too.
 */
function overrunCut(rig: PalfRig, count: number, returning: (few: RigNode[]) => RigNode[]) {
  const first = rig.elect();
  const cut = rig.commit(first, 'common');
  const end = commitMany(rig, first, 10, 'old history');
  rig.settle(first);
  const few = [first, firstFollower(rig, first)].slice(0, count);
  const token = beginFlashback(rig, first, cut);
  rig.isCut = (_, to, { kind }) => kind === 'config' && !few.some(({ id }) => id === to);
  rig.until(() => few.every(node => node.end.lsn === cut.lsn && node.meta.truncateTo === null), 'the cut');
  expect(first.replies.has(token)).toBe(false);
  for (const node of few) rig.crash(node);

  rig.isCut = (_, __, { kind }) => kind === 'config';
  const starts = () => rig.running.find(({ view }) => view.stage === 'starting');
  rig.until(() => starts() !== undefined, 'another leader');
  const second = must(starts(), 'leader');
  const overrun = returning(few);
  for (const node of overrun) rig.boot(node);
  rig.until(() => overrun.every(({ view }) => view.committed.lsn === end.lsn), 'its log behind the cut');
  rig.crash(second);
  // The flashback is still undecided, so that is not for ever either.
  rig.committed.clear();
  return { cut, few, second };
}

test.for([1, 2])(
  'a cut that %i of five made, who then took log of another leader, is made again when they lead',
  count => {
    const rig = new PalfRig(1, ['a', 'b', 'c', 'd', 'e']).bootAll();
    const { cut, few } = overrunCut(rig, count, all => all);
    rig.isCut = () => false;
    const last = rig.elect();
    expect(few).toContain(last);
    rig.run(500);
    expect(rig.running.map(node => node.end)).toEqual([cut, cut, cut, cut]);
    expect(rig.running.flatMap(node => node.rebuilds)).toEqual([]);
  },
);

test.for([1, 2, 3])(
  'a replica that overran its cut, and is back after the log went on, does not lead with what it has (seed %i)',
  seed => {
    const rig = new PalfRig(seed, ['a', 'b', 'c', 'd', 'e']).bootAll();
    const { few, second } = overrunCut(rig, 2, all => all.slice(1));
    const [first, overrun] = few as [RigNode, RigNode];
    rig.isCut = (from, to) => from === overrun.id || to === overrun.id;
    rig.boot(first);
    expect(rig.elect()).toBe(first);
    rig.boot(second);
    rig.run(500);
    mode(rig, first, 'APPEND');
    rig.committed.clear();
    const acknowledged = rig.commit(first, 'new history');
    rig.settle(first);
    // It hears the leader's record, and the leader dies before it can say that their logs have parted.
    rig.isCut = (_, __, { kind }) => kind === 'parted';
    rig.run(300);
    rig.crash(first);
    rig.isCut = () => false;
    const next = rig.elect();
    expect(next.groups.map(({ end }) => end)).toContainEqual(acknowledged);
    rig.until(() => hasLogOf(next, overrun), 'the log of the leader');
    expect(rig.running.flatMap(({ rebuilds }) => rebuilds)).toEqual([]);
  },
);

test('a replica whose database holds the log that overran its cut asks for a copy', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c', 'd', 'e']).bootAll();
  const { few } = overrunCut(rig, 2, all => all.slice(1));
  const [first, overrun] = few as [RigNode, RigNode];
  rig.isCut = (from, to) => from === overrun.id || to === overrun.id;
  const { committed } = overrun.view;
  rig.ask(overrun, token => ({ kind: 'advanceBase', base: committed, checkpointLsn: committed.lsn, token }));
  rig.boot(first);
  mode(rig, rig.elect(), 'APPEND');
  rig.isCut = () => false;
  rig.until(() => overrun.rebuilds.length > 0, 'a need for a copy');
  expect(overrun.view.committed).toEqual(committed);
});

test('a replica that overran its cut takes no record from the arbiter, which cannot compare their logs', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c', 'd'], [], { arbiter: 'z' }).bootAll();
  const first = rig.elect();
  const cut = rig.commit(first, 'common');
  commitMany(rig, first, 10, 'old history');
  rig.settle(first);
  const [next, , away] = rig.followers(first) as [RigNode, RigNode, RigNode];
  rig.crash(away);
  answer(rig, first, beginFlashback(rig, first, cut));
  const { config, cutApplied, accepted, promised } = first.meta;
  away.meta = { ...away.meta, config, cutApplied, accepted, promised };
  rig.run(200);
  rig.ask(first, token => ({ kind: 'transfer', target: next.id, token }));
  rig.until(() => next.view.isActive, 'another leader');
  mode(rig, next, 'APPEND');
  const acknowledged = rig.commit(next, 'new history');
  rig.settle(next);
  rig.committed.clear();
  rig.isCut = (from, to) => [from, to].includes(away.id) && from !== 'z' && to !== 'z';
  rig.boot(away);
  rig.run(5000);
  rig.crash(next);
  rig.isCut = () => false;
  const last = rig.elect();
  expect(last.groups.map(({ end }) => end)).toContainEqual(acknowledged);
  rig.until(() => hasLogOf(last, away), 'the log of the leader');
});

test('a record of the flashback mode that comes late cuts nothing that its own leader has sent since', () => {
  const rig = new PalfRig(1, ['a', 'b', 'c'], ['learner']).bootAll();
  const leader = rig.elect();
  const cut = rig.commit(leader, 'common');
  commitMany(rig, leader, 3, 'old history');
  rig.settle(leader);
  const cutOff = leader.groups.filter(({ end }) => end.lsn > cut.lsn).map(({ bytes }) => bytes);
  answer(rig, leader, beginFlashback(rig, leader, cut));
  rig.run(300);
  const follower = firstFollower(rig, leader);
  const late: PalfMessage[] = [];
  rig.isCut = (_, to, message) => to === follower.id && message.kind === 'config' && late.push(message) > 0;
  const learner = rig.node('learner');
  change(rig, leader, { kind: 'remove', node: learner.id });
  rig.crash(learner);
  mode(rig, leader, 'RAW_WRITE');
  const groups = decodeGroups(Buffer.concat(cutOff), cut);
  if (isProblem(groups)) throw new Error(groups.what);
  answer(
    rig,
    leader,
    rig.ask(leader, token => ({ kind: 'rawWrite', start: cut, groups, token })),
  );
  rig.settle(leader);
  expect(follower.end.lsn).toBeGreaterThan(cut.lsn);

  rig.isCut = (_, to) => to === follower.id;
  rig.feed(follower, { kind: 'message', from: leader.id, message: must(late[0], 'a record') });
  rig.run(50);
  expect(follower.end).toEqual(leader.end);
});

/** With an arbiter, the leader begins a flashback whose record reaches no other member. */
function unheardFlashback(members: string): {
  rig: PalfRig;
  leader: RigNode;
  cut: LogPosition;
  token: number;
} {
  const rig = new PalfRig(1, members.split(''), [], { arbiter: 'z' }).bootAll();
  rig.judge(({ core }) => (core === undefined ? 'dead' : 'alive'));
  const leader = rig.elect();
  const cut = rig.commit(leader);
  rig.commit(leader, 'cut off');
  rig.settle(leader);
  rig.isCut = (from, to, message) =>
    from === leader.id && to !== 'z' && message.kind === 'config' && message.record.cuts.length > 0;
  const token = beginFlashback(rig, leader, cut);
  rig.run(500);
  return { rig, leader, cut, token };
}

test.for(['ab', 'abcd'])(
  'of %s and an arbiter, another member finishes the flashback of a dead leader',
  members => {
    const { rig, leader, cut } = unheardFlashback(members);
    rig.crash(leader);
    const next = rig.elect();
    rig.committed.clear();
    const ask = (): number => rig.ask(next, token => ({ kind: 'flashback', cut, token }));
    if (members === 'ab') {
      expect(answer(rig, next, ask())).toEqual({ kind: 'refused', refusal: { why: 'busy' } });
      rig.until(() => next.view.governing.degraded.length > 0, 'a degrade');
    }
    expect(answer(rig, next, ask())).toEqual({ kind: 'flashed-back', end: cut });
  },
);

test('mutant: if the arbiter takes a flashback first, no member can replace a dead leader', () => {
  const undo = applyPatches([
    misreport(
      Leadership.prototype,
      it => it.peers,
      peers => Object.assign([...peers], { some: () => true }),
    ),
  ]);
  onTestFinished(undo);
  const { rig, leader } = unheardFlashback('ab');
  undo();
  rig.crash(leader);
  expect(rig.run(10_000).leader).toBeUndefined();
});

test('a flashback is finished without a dead member, which then cannot lead alone', () => {
  const { rig, leader, cut, token } = unheardFlashback('ab');
  const other = firstFollower(rig, leader);
  rig.crash(other);
  expect(answer(rig, leader, token)).toEqual({ kind: 'flashed-back', end: cut });
  rig.crash(leader);
  rig.boot(other);
  expect(rig.run(10_000).leader).toBeUndefined();
});

test.for([['RAW_WRITE'], ['RAW_WRITE', 'APPEND']] as const)(
  'a live member takes from the arbiter the modes of a dead leader: %j',
  modes => {
    const rig = new PalfRig(1, ['a', 'b'], [], { arbiter: 'z' }).bootAll();
    rig.judge(({ core }) => (core === undefined ? 'dead' : 'alive'));
    const leader = rig.elect();
    rig.commit(leader);
    rig.isCut = (from, to, { kind }) => from === leader.id && to !== 'z' && kind === 'config';
    for (const to of modes) {
      const expectedModeVersion = leader.view.modeVersion;
      rig.ask(leader, token => ({
        kind: 'changeMode',
        to,
        expectedModeVersion,
        referenceScn: scn(0),
        token,
      }));
      rig.until(() => rig.theArbiter.image.config?.accessMode === to, 'the mode at the arbiter').run(10);
    }
    rig.crash(leader);
    expect(rig.elect().view).toMatchObject({ accessMode: modes.at(-1), modeVersion: 1 + modes.length });
  },
);
