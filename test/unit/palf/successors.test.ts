/** The tie-break between successors (N13). */
import { expect, test } from 'vitest';
import { roundMs, unfitPriority } from '../../../src/palf/settings.ts';
import { PalfRig, type RigNode } from '../../support/palf-rig.ts';

const names = ['a', 'b', 'c'];
const terms = 24;

function group(priorities = [0, 0, 0]) {
  const rig = new PalfRig(1, names);
  const boot = (node: RigNode) => rig.boot(node, { priority: priorities[names.indexOf(node.id)] });
  for (const node of rig.nodes.values()) boot(node);
  rig.elect();
  rig.run(8_000);
  /** Kills the leader, and starts it again after `meanwhile`. */
  const replaceLeader = (meanwhile = () => {}) => {
    const lost = rig.elect();
    const lostAt = rig.now;
    rig.crash(lost);
    const successor = rig.elect().id;
    const ms = rig.now - lostAt;
    meanwhile();
    boot(lost);
    rig.run(8_000);
    return { successor, ms };
  };
  return { rig, replaceLeader };
}

test('the successor among equals varies from term to term', () => {
  const { replaceLeader } = group([0, 1, 1]);
  const successors = Array.from({ length: terms }, () => replaceLeader().successor);
  for (const name of ['b', 'c'])
    expect(successors.filter(each => each === name).length).toBeGreaterThanOrEqual(terms / 4);
});

test('a tie-break never outweighs the primary zone', () => {
  const { replaceLeader } = group([0, 2, 1]);
  for (let term = 0; term < terms; term += 1) expect(replaceLeader().successor).toBe('c');
});

test('no candidate has to override an objection', () => {
  const { rig, replaceLeader } = group();
  rig.isCut = (_from, _to, message) => {
    if (message.kind === 'canvass') expect(message.insist).toBe(false);
    return false;
  };
  for (let term = 0; term < terms; term += 1)
    expect(replaceLeader().ms).toBeLessThan(rig.settings.leaseMs + roundMs(rig.settings, 2));
});

test('the leader ends up in the preferred zone', () => {
  const { rig, replaceLeader } = group([0, 2, 1]);
  replaceLeader(() => expect(rig.run(8_000).elect().id).toBe('c'));
  expect(rig.elect().id).toBe('a');
});

test('an unfit member is the last choice', () => {
  expect(group([0, unfitPriority, 40]).replaceLeader().successor).toBe('c');
});
