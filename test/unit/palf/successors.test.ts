/** The tie-break between successors (N13), also beside members of 0.6.0, which have none. */
import { expect, test } from 'vitest';
import { roundMs, unfitPriority } from '../../../src/palf/settings.ts';
import { PalfRig, type RigNode } from '../../support/palf-rig.ts';

const names = ['a', 'b', 'c'];
const mixes = ['', 'a', 'b', 'c', 'ab', 'ac', 'bc'];
const terms = 24;

/** `old` has the names of the members without a tie-break. */
function group(old: string, priorities = [0, 0, 0]) {
  const rig = new PalfRig(1, names);
  const boot = (node: RigNode) =>
    rig.boot(node, {
      spreadsSuccessors: !old.includes(node.id),
      priority: priorities[names.indexOf(node.id)],
    });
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
  const { replaceLeader } = group('', [0, 1, 1]);
  const successors = Array.from({ length: terms }, () => replaceLeader().successor);
  for (const name of ['b', 'c'])
    expect(successors.filter(each => each === name).length).toBeGreaterThanOrEqual(terms / 4);
});

test('a tie-break never outweighs the primary zone', () => {
  const { replaceLeader } = group('', [0, 2, 1]);
  for (let term = 0; term < terms; term += 1) expect(replaceLeader().successor).toBe('c');
});

test.for(mixes)('with the old members "%s", no candidate has to override an objection', old => {
  const { rig, replaceLeader } = group(old);
  rig.isCut = (_from, _to, message) => {
    if (message.kind === 'canvass') expect(message.insist).toBe(false);
    return false;
  };
  for (let term = 0; term < terms; term += 1)
    expect(replaceLeader().ms).toBeLessThan(rig.settings.leaseMs + roundMs(rig.settings, 2));
});

test.for(mixes)('with the old members "%s", the leader ends up in the preferred zone', old => {
  const { rig, replaceLeader } = group(old, [0, 2, 1]);
  replaceLeader(() => expect(rig.run(8_000).elect().id).toBe('c'));
  expect(rig.elect().id).toBe('a');
});

test.for(mixes)('with the old members "%s", an unfit member is the last choice', old => {
  expect(group(old, [0, unfitPriority, 40]).replaceLeader().successor).toBe('c');
});
