/**
 * Histories that random faults reach too rarely. Each exposes its mutants with almost any seed, and correct
 * code survives it.
 */
import { must } from '../../../../src/base/assert.ts';
import { blockFileName, blockIdOf, positionInBlock } from '../../../../src/codec/block-header.ts';
import { compareVersions } from '../../../../src/codec/config-record.ts';
import { durableEndsSaveMs } from '../../../../src/logstream/limits.ts';
import { perfectNet } from '../../../support/sim/member-net.ts';
import { Director, logOf } from '../director.ts';
import { deadlineFromNow } from '../ending.ts';
import { g1 } from '../invariants/g1-a-leader-in-time.ts';
import { g8 } from '../invariants/g8-no-dead-end.ts';
import { hold } from '../invariants/invariant.ts';
import type { GroupNode } from '../node.ts';
import { logDirectory } from '../platter.ts';
import type { Alteration, SwarmOptions } from '../swarm.ts';

/**
 * Nothing fails but what the script does. Most writes have the same size, so that different logs have the
 * same group boundaries.
 */
const scripted =
  (group: Partial<SwarmOptions>, script: Parameters<Director['play']>[0]): Alteration =>
  ({ arbitration, leaseMs, disk, load, buggify }) => ({
    members: 3,
    learners: 0,
    spares: 0,
    priorities: [],
    hasShortLeases: false,
    opensLate: false,
    quietMs: leaseMs,
    net: perfectNet,
    disk: { ...disk, latencyMs: [0.05, 0.5], hasStalls: false },
    clock: { driftPpm: 200, isOutOfBound: false, hasWallJumps: false },
    load: { ...load, bodyBytesMax: 8 },
    buggify: { ...buggify, slowApply: false },
    upheaval: null,
    arbitration: arbitration && {
      ...arbitration,
      policy: 'LS_POLICY',
      isBorn: true,
      probeEveryMs: leaseMs / 10,
      unknown: 0,
      wrong: 0,
      arbiterCrashEveryMs: 0,
      hasWipe: false,
      stopEveryMs: 0,
      rootCutEveryMs: 0,
    },
    ...group,
    script: world => new Director(world).play(script),
  });

// --- elections ---

/** The only candidate lacks a committed write. */
export const laggingCandidate = scripted({}, (run, a, b, c) => {
  run.lose({ kinds: ['push'], to: c });
  run.write(a);
  run.barFromElections(b);
  run.kill(a);
  run.wait(3);
});

/** A member that missed the removal of another meets only the empty replica that replaced it. */
export const staleMemberMeetsRecreated = scripted({ spares: 1 }, (run, a, b, c, d) => {
  run.kill(c);
  run.changeConfig(a, { kind: 'add-learner', node: d.id });
  run.wait(1);
  run.changeConfig(a, { kind: 'promote', node: d.id });
  run.wait(1);
  run.changeConfig(a, { kind: 'remove', node: b.id });
  run.write(a);
  run.world.makeAnew(b, logOf(a).state().config);
  run.kill(a);
  run.kill(d);
  run.start(c);
  run.wait(4);
});

/** The last answers that a leader gets are late by most of a lease. */
export const lateGrants = scripted({}, (run, a, ...followers) => {
  const { net, options } = run.world;
  for (const { id } of followers) net.clog(id, a.id, 0.7 * options.leaseMs);
  run.wait(0.3);
  run.isolate(a);
  run.leader(a);
});

/** Right after a renewal, all processes restart. Each is configured with the long or the short lease. */
export const restartsWithOtherLeases = scripted({ hasShortLeases: true }, (run, ...nodes) => {
  for (let round = 0; round < 8; round++) {
    const leader = run.leader();
    const leaseUntil = leader.view?.leaseUntil;
    run.until('a renewal', () => leader.view?.leaseUntil !== leaseUntil);
    for (const node of nodes) run.restart(node);
  }
});

/** The target of a transfer has restarted. It has the log again, but is still silent. */
export const transferToRestarted = scripted({}, (run, a, b) => {
  run.kill(b);
  run.wait(2);
  run.start(b);
  run.write(a);
  run.wait(0.6);
  hold('E13', run.transfer(a, b), () => `the transfer to ${b.id} was refused`);
  run.wait(0.2);
  hold('E13', logOf(b).state().isActive, () => `${a.id} has stepped down, and ${b.id} does not lead`);
});

export const stuckLeaderDisk = scripted({}, (run, a) => {
  run.stallDisk(a, 6);
  run.write(a);
  run.wait(6);
});

// --- replication ---

/** A write reaches only a follower that has not accepted the leader's record, and the leader dies. */
export const writeWithoutRecord = scripted({}, (run, a, b, c) => {
  const passRecords = run.lose({ kinds: ['config'], to: b });
  run.barFromElections(b);
  run.restart(a);
  const leader = run.leader();
  run.lose({ kinds: ['push'], to: leader === a ? c : a });
  run.wait(0.5);
  run.write(leader);
  run.kill(leader);
  passRecords();
  run.leader();
});

export const writeToLearnerOnly = scripted({ members: 2, spares: 1 }, (run, a, b, c) => {
  run.changeConfig(a, { kind: 'add-learner', node: c.id });
  run.wait(1);
  run.lose({ kinds: ['push'], to: b });
  run.write(a);
});

/** A deposed leader's push arrives when its successor is about to write at the same LSN. */
export const latePush = scripted({}, (run, a, b, c) => {
  const { net, options } = run.world;
  net.clog(a.id, c.id, 3 * options.leaseMs);
  run.lose({ from: a, to: b }, { to: a });
  run.barFromElections(c);
  run.write(a);
  run.wait(3);
  run.write(run.leader(a));
});

/**
 * A deposed leader with an abandoned tail gets its successor's log before the record that would truncate that
 * tail.
 */
export const pushOverAbandonedTail = scripted({}, (run, a) => {
  const rejoin = run.isolate(a);
  run.write(a, 3);
  run.write(run.leader(a));
  run.lose({ kinds: ['config'], to: a });
  rejoin();
  run.wait(2);
});

// --- records ---

export const removalBesideLaggard = scripted({}, (run, a, b, c) => {
  const passLog = run.lose({ kinds: ['push'], to: c });
  run.write(a);
  run.wait(2);
  // An accepted request would wait for this log.
  run.world.loop.after(run.world.options.leaseMs, passLog);
  run.changeConfig(a, { kind: 'remove', node: b.id });
});

/** A member is down during two flashbacks. Only the first truncates log that it has. */
export const twoMissedFlashbacks = scripted({}, (run, a, b, c) => {
  for (const isFirst of [true, false]) {
    const { scn } = logOf(a).state().end;
    run.write(a, 2);
    if (isFirst) run.kill(c);
    run.changeModes(a, 'RAW_WRITE', 'FLASHBACK');
    run.flashback(a, scn);
    run.changeModes(a, 'APPEND');
    run.write(a, 3);
  }
  // The next leader does not remember the old group boundaries.
  run.restart(a);
  run.restart(b);
});

/**
 * A flashback lasts longer than a renewal interval, and truncates log that one follower never got. The log
 * that replaces it does not commit.
 */
export const slowFlashback = scripted({}, (run, a, _, c) => {
  const { latency } = a.disk;
  const { renewMs } = run.world.options;
  const { scn } = logOf(a).state().end;
  const passLog = run.lose({ kinds: ['push'], to: c });
  run.write(a, 10);
  run.changeModes(a, 'RAW_WRITE', 'FLASHBACK');
  a.disk.latency = [0.6 * renewMs, 0.6 * renewMs];
  run.flashback(a, scn);
  a.disk.latency = latency;
  passLog();
  run.changeModes(a, 'RAW_WRITE');
  run.lose({ kinds: ['ack'] });
  run.world.modes.pump();
  run.wait(1);
});

// --- repair ---

/** The leader writes, and the follower restarts with a flipped bit in the first of those writes. */
function writeAndRot(run: Director, leader: GroupNode, follower: GroupNode): void {
  const { counts, options } = run.world;
  const { lsn } = follower.platter.end();
  // Later groups prove that the damaged one was committed. The last group would pass for a torn write.
  run.write(leader, 3);
  run.kill(follower);
  counts.rots += 1;
  follower.isRotten = true;
  const block = blockFileName(blockIdOf(lsn, options.blockBytes));
  follower.disk.flipBit(`${logDirectory}/${block}`, 8 * (positionInBlock(lsn, options.blockBytes) + 16));
  follower.boot();
}

const untilEndsAreSaved = (run: Director): void => run.world.runFor(1.1 * durableEndsSaveMs);

/** The last write turns to zeros at the only follower that has it, and the leader dies. */
export const zeroedLastWrite = scripted({}, (run, a, b, c) => {
  const { counts, options } = run.world;
  const { lsn } = b.platter.end();
  run.lose({ kinds: ['push'], to: c });
  run.write(a);
  untilEndsAreSaved(run);
  const zeros = new Uint8Array(b.platter.end().lsn - lsn);
  run.kill(a);
  run.kill(b);
  counts.rots += 1;
  b.isRotten = true;
  const block = blockFileName(blockIdOf(lsn, options.blockBytes));
  b.disk.overwrite(`${logDirectory}/${block}`, positionInBlock(lsn, options.blockBytes), zeros);
  b.boot();
  run.world.stepUntil(() => !b.isBooting);
  run.wait(4);
});

/** A follower restarts after a flashback has removed log whose end its server had recorded. */
export const restartBelowRecordedEnd = scripted({}, (run, a, b) => {
  const { scn } = logOf(a).state().end;
  run.write(a, 3);
  untilEndsAreSaved(run);
  run.changeModes(a, 'RAW_WRITE', 'FLASHBACK');
  run.flashback(a, scn);
  run.changeModes(a, 'APPEND');
  run.restart(b);
});

/** Committed log rots at the only follower that has it, and the leader dies. */
export const leaderDiesAfterRot = scripted({}, (run, a, b, c) => {
  run.lose({ kinds: ['push'], to: c });
  writeAndRot(run, a, b);
  run.kill(a);
  run.world.stepUntil(() => !b.isBooting);
  run.wait(4);
});

/** A follower loses committed log to rot. It hears from its leader again, but gets no log for a while. */
export const damagedFollowerWithoutLog = scripted({}, (run, a, b, c) => {
  run.lose({ kinds: ['push'], to: c });
  writeAndRot(run, a, b);
  run.lose({ kinds: ['push', 'problem'], to: b });
  run.world.stepUntil(() => !b.isBooting);
  run.wait(3);
});

/**
 * Log that was written after a flashback rots, and only a member that missed the flashback can answer the
 * request for it.
 */
export const repairFromMissedFlashback = scripted({}, (run, a, b, c) => {
  const { scn } = logOf(a).state().end;
  run.write(a, 3);
  run.lose({ from: a, to: c });
  run.changeModes(a, 'RAW_WRITE', 'FLASHBACK');
  run.flashback(a, scn);
  run.changeModes(a, 'APPEND');
  run.lose({ kinds: ['problem'], from: a });
  writeAndRot(run, a, b);
  run.wait(2);
});

/** The leader's probes reach a follower during each write of its rebuild. */
export const rebuildOnSlowDisk = scripted({}, (run, a, b) => {
  const { rebuilds, counts, options } = run.world;
  const { latency } = b.disk;
  const passLog = run.lose({ kinds: ['push'], to: b });
  run.write(a);
  b.disk.latency = [1.5 * options.renewMs, 1.5 * options.renewMs];
  rebuilds.begin(b, a.id);
  run.until('a rebuild', () => b.platter.meta()?.impaired === 'rebuilding');
  passLog();
  run.until('the end of the rebuild', () => counts.rebuilds > 0);
  b.disk.latency = latency;
});

/** A learner that never lost log is replaced by an empty replica. */
export const recreatedLearner = scripted({ spares: 1 }, (run, a, _b, _c, d) => {
  const { world } = run;
  run.changeConfig(a, { kind: 'add-learner', node: d.id });
  run.wait(1);
  world.makeAnew(d, { ...logOf(a).state().config, learners: [] });
  run.write(a);
  const isCounted = () => a.view?.peers.every(({ flushed }) => flushed === a.platter.end().lsn) === true;
  g8(world, deadlineFromNow(world), 'a learner that its leader counts', isCounted);
});

// --- arbitration ---

/** One of two members dies while nobody writes. */
export const idleMemberDies = scripted({ members: 2 }, (run, _, b) => {
  run.kill(b);
  run.wait(8);
});

function untilArbiterIsAhead(run: Director, node: GroupNode): void {
  const { arbitration } = run.world;
  const versionAt = (id: GroupNode['id']) => must(arbitration.recordOf(id), 'a record').version;
  const arbiter = must(arbitration.present, 'an arbiter');
  run.until('a new record', () => compareVersions(versionAt(arbiter.id), versionAt(node.id)) > 0);
}

/** A leader stays down after only the arbiter got its record. */
export const recordOnlyAtArbiter = scripted({ members: 2 }, (run, a, b) => {
  const rejoin = run.isolate(b);
  run.restart(a);
  untilArbiterIsAhead(run, b);
  run.kill(a);
  rejoin();
  g1(run.world, deadlineFromNow(run.world));
});

/**
 * A deposed leader gets its successor's record from the arbiter, and hears the successor while it truncates
 * its tail for that.
 */
export const truncationForArbitersRecord = scripted({ members: 2 }, (run, a, b) => {
  const connect = run.lose({ from: a, to: b }, { from: b, to: a });
  const rejoin = run.isolate(a);
  run.write(a);
  untilArbiterIsAhead(run, a);
  run.until('a pre-vote', () => a.view?.stage === 'canvassing');
  const { decided } = a;
  run.stallDisk(a, 0.9);
  rejoin();
  run.until('the arbiter’s record', () => a.decided !== decided);
  connect();
  run.write(run.leader());
});

/**
 * A deposed leader with an abandoned tail gets only the record of a term that started beyond that tail, and
 * is then elected.
 */
export const candidateWithRecordOnly = scripted({ members: 4 }, (run, a, ...others) => {
  const rejoin = run.isolate(a);
  run.write(a);
  const successor = run.leader(a);
  run.write(successor, 2);
  run.restart(successor);
  const last = run.leader(a);
  run.barFromElections(...others);
  run.kill(last);
  rejoin();
  run.wait(3);
});

/**
 * A deposed leader misses a change of access mode that abandons its tail. Then only the arbiter is left to
 * tell it.
 */
export const missedSeal = scripted({ members: 2 }, (run, a, b) => {
  const rejoin = run.isolate(a);
  run.write(a);
  run.changeModes(run.leader(a), 'RAW_WRITE', 'APPEND');
  run.write(b);
  run.restart(b);
  run.wait(2);
  run.kill(b);
  rejoin();
  run.wait(8);
});

/** A leader upgrades a member that lacks the last commit, and dies when only the arbiter has that record. */
export const upgradeOnlyAtArbiter = scripted({ members: 2 }, (run, a, b) => {
  run.kill(b);
  run.until('a degrade', () => logOf(a).state().config.degraded.length > 0);
  const passGrants = run.lose({ kinds: ['renewed'], from: b });
  run.start(b);
  run.wait(2);
  run.lose({ kinds: ['push', 'config'], to: b });
  run.write(a);
  passGrants();
  untilArbiterIsAhead(run, b);
  run.kill(a);
  run.wait(3);
});

/** A degraded member receives the log that it missed while its disk is stalled. */
export const returnWithStalledDisk = scripted({ members: 2 }, (run, a, b) => {
  run.kill(b);
  run.until('a degrade', () => logOf(a).state().config.degraded.length > 0);
  run.write(a);
  const passLog = run.lose({ kinds: ['push'], to: b });
  run.start(b);
  run.wait(2);
  run.stallDisk(b, 1);
  passLog();
  run.wait(1);
});

/**
 * A leader with an uncommitted write restarts with a record that makes it the only member, and that nobody
 * else has.
 */
export const restartDuringDegrade = scripted({ members: 2 }, (run, a, b) => {
  run.kill(b);
  run.write(a);
  run.lose({ kinds: ['config'], from: a });
  run.until('a degrade', () => a.platter.meta()?.config.members.length === 1);
  run.restart(a);
});
