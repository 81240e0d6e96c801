/** Replicas that take a record which their arbiter hands on, without the log of the leader that made it. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { proposalId, scn } from '../../../src/base/scalars.ts';
import { decodeGroups, isProblem } from '../../../src/codec/clog.ts';
import { compareVersions } from '../../../src/codec/config-record.ts';
import { RawSource } from '../../sim/group/raw-source.ts';
import { PalfRig } from '../../support/palf-rig.ts';

const rigOf = (members: string): PalfRig => new PalfRig(1, members.split(''), [], { arbiter: 'z' }).bootAll();

test('who took a record, and not its leader’s log, commits nothing of an abandoned tail of its own', () => {
  const rig = rigOf('abcd');
  const first = rig.elect();
  rig.commit(first);
  rig.settle(first);
  rig.isCut = (from, _, { kind }) => from === first.id && kind === 'push';
  for (let entry = 0; entry < 3; entry += 1) {
    rig.propose(first, 'abandoned');
    rig.run(10);
  }
  rig.crash(first);
  // Two leaders: where the second begins, the first has other log.
  rig.isCut = () => false;
  const second = rig.elect();
  rig.commit(second, 'committed');
  rig.settle(second);
  rig.crash(second);
  const third = rig.elect();
  rig.boot(second);
  for (let entry = 0; entry < 5; entry += 1) rig.commit(third, 'committed');
  rig.settle(third);
  const { version } = third.meta.config;
  for (const node of rig.running) rig.crash(node);
  // The arbiter hands its record on, and the others leave the election to the first.
  rig.isCut = (from, _, { kind }) => from !== first.id && (kind === 'canvass' || kind === 'prepare');
  rig.boot(first);
  rig.until(() => compareVersions(first.meta.config.version, version) >= 0, 'the newest record');
  for (const node of rig.nodes.values()) if (node.core === undefined) rig.boot(node);
  rig.run(5_000);
  rig.isCut = () => false;
  const next = rig.elect();
  rig.commit(next);
  rig.settle(next);
});

test('a record of a later mode is not taken without the log that its leader began with: its seal may cut that off', () => {
  const rig = rigOf('ab');
  const first = rig.elect();
  const other = must(rig.followers(first)[0], 'follower');
  const seal = rig.commit(first);
  rig.settle(first);
  rig.isCut = (from, _, { kind }) => from === first.id && kind === 'push';
  rig.propose(first, 'abandoned');
  rig.run(100);
  const abandoned = first.end;
  expect(abandoned.lsn).toBeGreaterThan(seal.lsn);
  rig.crash(first);
  rig.until(() => other.view.isActive, 'another leader');
  const token = rig.ask(other, given => ({
    kind: 'changeMode',
    to: 'RAW_WRITE',
    expectedModeVersion: other.view.modeVersion,
    referenceScn: scn(0),
    token: given,
  }));
  rig.until(() => other.replies.has(token), 'an answer');
  expect(other.view.governing.sealed).toEqual(seal);
  // Log of the other site, which nobody else has: the next term begins behind it.
  const source = new RawSource(seal, 16_384, proposalId(77));
  source.write(Buffer.from('raw'), scn(3_000_000));
  const { start, bytes } = must(source.chunk(seal.lsn, 1), 'groups of the other site');
  const groups = decodeGroups(bytes, start);
  if (isProblem(groups)) throw new Error(groups.what);
  rig.ask(other, given => ({ kind: 'rawWrite', start, groups, token: given }));
  rig.run(100);
  rig.crash(other);
  const taken = () => rig.theArbiter.image.config?.version.proposalId ?? 0;
  const before = taken();
  rig.boot(other);
  rig.until(() => taken() > before, 'the record of its next term');
  rig.crash(other);
  rig.isCut = () => false;
  rig.boot(first);
  rig.run(10_000);
  expect(rig.leader).toBeUndefined();
  rig.boot(other);
  rig.until(() => rig.leader !== undefined, 'a leader of both');
  rig.run(5_000);
  expect(rig.committed.get(abandoned.lsn)).not.toEqual(abandoned);
});
