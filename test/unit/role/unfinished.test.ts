/** A command that fails and leaves its role change half done says where, and what can be done about it. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { type ErrorDetails, ObError } from '../../../src/base/errors.ts';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { leaderAwaitedMs } from '../../../src/role/limits.ts';
import { command, freshCommand, primaries, refusalOf, runUntil } from '../../sim/role/scenario.ts';
import { type Mutant, type Transport, World } from '../../sim/role/world.ts';

const failure = (world: World, token: number): ErrorDetails => {
  const outcome = must(world.replies.get(token), 'reply to a command');
  if (outcome.kind === 'ok') throw new Error('the command did not fail');
  return outcome.error.details;
};

test('a switchover that stopped with the primary sealed names its step and both ways out', () => {
  const world = new World({ sites: 2, transport: 'network' });
  const token = world.command('B', freshCommand(world, 'switchover'));
  while (world.site('A').row.sealed === null) world.event();
  world.cut.add('A>B').add('B>A');
  world.settle();
  expect(failure(world, token)).toMatchObject({ stoppedAt: 'T1', canRollBack: true });
  for (const kind of ['resume', 'switchover'] as const) {
    expect(failure(world, command(world, 'B', kind))).toMatchObject({ stoppedAt: 'T1', canRollBack: true });
  }
});

test('after the decision only forward is offered', () => {
  const error = new ObError('OBS_LOG_NOT_APPENDABLE', { mode: 'RAW_WRITE' });
  const mutant: Mutant = (site, { kind }) =>
    kind === 'local.changeMode' && site.row.step === 'O6'
      ? { outcome: { kind: 'failed', error } }
      : undefined;
  const world = new World({ sites: 2, transport: 'network', mutant });
  const token = command(world, 'B', 'switchover');
  expect(failure(world, token)).toMatchObject({ stoppedAt: 'O6', canRollBack: false });
});

test('a primary that stays sealed is a role change half done, also when nothing runs there', () => {
  const world = new World({ sites: 2, transport: 'network' });
  command(world, 'A', 'switchover-to-standby');
  world.command('B', { kind: 'switchover-to-primary', verify: false });
  while (world.site('A').row.sealed?.target?.site !== 'B') world.event();
  world.crash('B');
  expect(failure(world, command(world, 'A', 'rollback'))).toMatchObject({ stoppedAt: 'S6' });
});

test('a refusal that left nothing behind names no step, and neither does a dry run', () => {
  const world = new World({ sites: 2, transport: 'network' });
  expect(failure(world, command(world, 'B', 'activate'))).not.toHaveProperty('stoppedAt');
  expect(failure(world, command(world, 'A', 'switchover'))).not.toHaveProperty('stoppedAt');
});

/** A switchover of B that stopped at a step before its decision, with the primary sealed. */
function stoppedWithSeal(transport: Transport, step: 'O3' | 'O4', mutant?: Mutant): World {
  const world = new World({ sites: 2, transport, ...(mutant === undefined ? {} : { mutant }) });
  command(world, 'A', 'switchover-to-standby');
  world.command('B', { kind: 'switchover-to-primary', verify: false });
  while (world.site('B').row.step !== step) world.event();
  world.crash('B');
  return world;
}

/** What the command says is left to do. */
const rolledBack = (world: World, site: string): string[] => {
  world.start(site);
  const outcome = must(world.replies.get(command(world, site, 'rollback')), 'reply to a command');
  if (outcome.kind !== 'ok' || !('steps' in outcome.value)) throw new Error('the command failed');
  return outcome.value.steps.flatMap(({ step, state, detail }) =>
    state === 'failed' ? [`${step}: ${detail}`] : [],
  );
};

const unprivileged: Mutant = (_, effect) => {
  if (effect.kind !== 'peers.control' || effect.parameters[1].op !== 'unseal') return undefined;
  const error = new ObError('OBS_PEER_NOT_PRIVILEGED', { user: 'reader', tenant: 'shop', op: 'unseal' });
  return { outcome: { kind: 'failed', error } };
};

test('a rollback at the standby that cannot reach the primary over an archive says that it may still be sealed', () => {
  const world = stoppedWithSeal('archive', 'O4');
  expect(rolledBack(world, 'B')).toEqual([expect.stringMatching(/^U3: also run rollback at site A/)]);
  expect(world.primaries()).toEqual([]);
  expect(world.site('B').row).toMatchObject({ switchoverStatus: 'NORMAL', operation: null });
  expect(rolledBack(world, 'A')).toEqual([]);
  expect(world.primaries().map(site => site.name)).toEqual(['A']);
});

test('a rollback at the standby whose user may not open the primary says that it is still sealed', () => {
  const world = stoppedWithSeal('network', 'O4', unprivileged);
  expect(rolledBack(world, 'B')).toEqual([
    expect.stringMatching(/^U3: also run rollback at site A.* lacks the privilege for 'unseal'/),
  ]);
  expect(world.primaries()).toEqual([]);
});

test('a rollback at the standby leaves nothing to do where the primary has opened again by itself', () => {
  const world = stoppedWithSeal('network', 'O3', unprivileged);
  expect(rolledBack(world, 'A')).toEqual([]);
  expect(world.primaries().map(site => site.name)).toEqual(['A']);
  expect(rolledBack(world, 'B')).toEqual([]);
});

test('a claim that reached the archive after its rollback is handed over, and the primary is still to be rolled back', () => {
  const world = stoppedWithSeal('archive', 'O4');
  const operationId = must(world.site('B').row.operation, 'operation of B').id;
  rolledBack(world, 'B');
  world.chain.claims.push({ epoch: roleEpoch(2), site: 'B', operationId });
  expect(rolledBack(world, 'B')).toEqual([
    'U2: epoch 3 returned to site A: also run rollback at site A, which may still be sealed',
  ]);
  expect(rolledBack(world, 'A')).toEqual([]);
  expect(world.primaries().map(site => site.name)).toEqual(['A']);
});

/**
 * The outcome of a switchover whose primary gives these answers from its step T1 on, the last one for ever.
 */
function switchoverAnswered(answers: readonly ObError[]): { asked: number; waitedMs: number; code: string } {
  let asked = 0;
  const mutant: Mutant = (site, { kind }) => {
    if (site.row.step !== 'T1' || kind !== 'peers.control') return undefined;
    asked += 1;
    return { outcome: { kind: 'failed', error: must(answers[asked - 1] ?? answers.at(-1), 'an answer') } };
  };
  const world = new World({ sites: 2, transport: 'network', mutant });
  const token = world.command('B', freshCommand(world, 'switchover'));
  const pausesMs = new Map<number, number>();
  runUntil(world, () => {
    for (const { effectId, effect } of world.site('B').pending)
      if (effect.kind === 'timer.sleep') pausesMs.set(effectId, effect.parameters[0]);
    world.wake();
    return world.replies.has(token);
  });
  expect(failure(world, token)).toMatchObject({ stoppedAt: 'T1', canRollBack: true });
  const waitedMs = [...pausesMs.values()].reduce((sum, ms) => sum + ms, 0);
  return { asked, waitedMs, code: must(refusalOf(world, token), 'a refusal') };
}

const brokeOff = new ObError('OBS_PEER_BROKE_OFF', { address: 'A', why: 'closed' });
const unreachable = new ObError('OBS_PEER_UNREACHABLE', { address: 'A', why: 'refused' });

test('a primary that elects nobody is waited for as long as an election may take', () => {
  const leaderless = new ObError('OBS_PEER_NOT_LEADER', {
    tenant: 'shop',
    address: 'A',
    leader: 'not known',
  });
  const { code, waitedMs } = switchoverAnswered([brokeOff, leaderless]);
  expect(code).toBe('OBS_PEER_NOT_LEADER');
  expect(waitedMs).toBe(leaderAwaitedMs);
});

test('one that is silent is not waited for, nor one that breaks off twice', () => {
  expect(switchoverAnswered([unreachable])).toMatchObject({ asked: 1, code: 'OBS_PEER_UNREACHABLE' });
  expect(switchoverAnswered([brokeOff])).toMatchObject({ asked: 2, code: 'OBS_PEER_BROKE_OFF' });
});

test('a request that broke off is told as that, though nobody answers the next', () => {
  expect(switchoverAnswered([brokeOff, unreachable])).toMatchObject({ asked: 2, code: 'OBS_PEER_BROKE_OFF' });
});

test('so is one whose outcome the leader did not know', () => {
  const unknown = new ObError('OBS_LOG_OUTCOME_UNKNOWN', { stream: 1001, lsn: 0 });
  expect(switchoverAnswered([unknown, unreachable])).toMatchObject({ asked: 2, code: unknown.code });
});

test.each([
  ['grant', 'switchover-to-primary', 'B'],
  ['unseal', 'rollback', 'A'],
] as const)('a request to %s is put to the next leader', (op, kind, primary) => {
  const error = new ObError('OBS_ROLE_STOPPED', { tenant: 'shop' });
  let asked = 0;
  const mutant: Mutant = (_, effect) => {
    if (effect.kind !== 'peers.control' || effect.parameters[1].op !== op) return undefined;
    asked += 1;
    return asked === 1 ? { outcome: { kind: 'failed', error } } : undefined;
  };
  const world = new World({ sites: 2, transport: 'network', mutant });
  if (op === 'grant') command(world, 'A', 'switchover-to-standby');
  else {
    world.command('B', freshCommand(world, 'switchover'));
    runUntil(world, () => world.site('A').row.sealed !== null);
    world.cut.add('A>B').add('B>A');
    world.settle();
    world.cut.clear();
  }
  expect(refusalOf(world, command(world, 'B', kind))).toBeNull();
  expect(asked).toBe(2);
  expect(primaries(world)).toEqual([primary]);
});
