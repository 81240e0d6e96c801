/**
 * Messages that a site could take for something else: the response of a site that has another's address
 * (W18), the echo of its own failover (Z12, W23), and the last request of an earlier switchover (W24). Also
 * a fence notice that has been answered, but has not reached a rival (W25).
 */
import { must } from '../../../src/base/assert.ts';
import { given, ordered, requestOf } from '../../../src/role/deferred.ts';
import type { Counts } from '../simulators.ts';
import { InvariantBroken } from './invariants/all.ts';
import { integers } from './random-run.ts';
import { command, freshCommand, primaries, restart } from './scenario.ts';
import { World } from './world.ts';

export const runMistaken = (seed: number): Counts => ({
  ...misdirect(integers(seed)),
  ...echo(integers(seed)),
  ...echoClaim(integers(seed)),
  ...lateFollow(integers(seed)),
  ...untoldRival(integers(seed)),
});

/** A switchover is refused if the standby has been too slow to catch up with the writes. */
function switchToB(world: World): void {
  for (let attempt = 0; attempt < 3 && !world.site('B').writable; attempt += 1)
    command(world, 'B', 'switchover');
}

/** One standby is promoted and goes down. The other has its address when the old primary returns. */
function misdirect(random: () => number): Counts {
  const world = new World({ sites: 3, transport: 'network', random });
  const [promoted, other] = random() < 0.5 ? ['B', 'C'] : ['C', 'B'];
  for (const name of ['A', other]) world.crash(name);
  command(world, promoted, 'activate');
  world.crash(promoted);
  world.misdirected.set(world.site(promoted).address, world.site(other).address);
  world.start(other);
  world.start('A');
  for (let events = 0; events < 100; events += 1) {
    world.wake();
    world.event();
    if (world.site('A').writable) throw new InvariantBroken(`W18: ${other} has spoken for ${promoted}`);
  }
  world.misdirected.clear();
  restart(world, promoted);
  if (primaries(world).join() !== promoted)
    throw new InvariantBroken(`W18: writable are [${primaries(world).join()}]`);
  return { 'waited for the right site': 1 };
}

/**
 * B has given a cold tenant for A's decided order. Its logins report the order's epoch while A carries that
 * out. B wins a tie between equal epochs.
 */
function echo(random: () => number): Counts {
  const world = new World({ sites: 2, transport: 'network', random });
  const [a, b] = world.sites;
  switchToB(world);
  world.writeBudget = 0;
  world.settle();
  for (const { name } of world.sites) world.crash(name);
  const terms = { id: world.newOperationId(), time: world.now, cut: a.end, run: 1 };
  const request = must(requestOf(a.row, 'B', terms), 'the request of a plain standby');
  const { epoch, oldEpoch, cut } = request;
  const undecided = ordered(a.row, { ...request, overrides: [] }, null);
  a.row = { ...undecided, order: { ...undecided.order, isDecided: true } };
  a.settings.uptimePeriod = request.run;
  const giver = must(given(b.row, oldEpoch, { epoch, site: 'A', cut }, a.address), 'a given tenant');
  Object.assign(b, { row: { ...giver, unfollowed: undefined }, mode: 'RAW_WRITE', restoreSource: a.address });
  for (const { name } of world.sites) world.start(name);
  let echoes = 0;
  for (let events = 0; events < 2_000 && a.row.epoch < epoch; events += 1) {
    // Each echo adds effects, which must leave the promotion its share of the events.
    if (a.pending.length < 4 && random() < 0.5) {
      world.epochSeen(a, { epoch, site: 'B', address: b.address, certainty: 'opened', openings: [] });
      echoes += 1;
    }
    world.event();
  }
  restart(world);
  if (primaries(world).join() !== 'A')
    throw new InvariantBroken(`Z12: after ${echoes} echoes, writable are [${primaries(world).join()}]`);
  return { echoes };
}

/**
 * A fails over past B, which learns of the claim and reports its epoch in a login just before A has
 * opened. B wins a tie between equal epochs, and cannot be asked who opened this one.
 */
function echoClaim(random: () => number): Counts {
  const world = new World({ sites: 2, transport: 'network', random });
  const [a, b] = world.sites;
  switchToB(world);
  world.crash('B');
  const epoch = a.row.epoch + 1;
  const sign = { epoch, site: 'B', address: b.address, certainty: 'opened', openings: [], isReport: true };
  world.command('A', freshCommand(world, 'activate'));
  // A sign that is handled before the decision cancels the failover. This one's first step is slow.
  let slow: typeof a.pending = [];
  for (let events = 0; events < 2_000 && a.row.epoch < epoch; events += 1) {
    if (slow.length === 0 && a.row.step === 'F4') {
      const before = a.pending.length;
      world.epochSeen(a, sign);
      slow = a.pending.splice(before);
    }
    if (!world.event()) world.wake();
  }
  a.pending.push(...slow);
  world.settle();
  if (primaries(world).join() !== 'A')
    throw new InvariantBroken(`W23: after an echo of its claim, writable are [${primaries(world).join()}]`);
  return { 'echoes of a claim': slow.length };
}

/** B has taken over, and its request to follow comes again during an interrupted failover at A. */
function lateFollow(random: () => number): Counts {
  const world = new World({ sites: 2, transport: 'network', random });
  const [a, b] = world.sites;
  switchToB(world);
  const { epoch, openings, opening } = b.row;
  world.crash('B');
  world.command('A', freshCommand(world, 'activate'));
  const advance = () => world.event() || world.wake();
  for (let events = 0; events < 2_000 && a.row.operation === null; events += 1) advance();
  for (let events = random() * 10; events > 1; events -= 1) advance();
  const { step } = a.row;
  world.crash('A');
  restart(world, 'A');
  const { operationId } = must(opening, 'the opening of B');
  world.deliver(a, { op: 'follow', operationId, epoch, site: 'B', address: b.address, openings });
  world.settle();
  world.command('A', { kind: 'resume' });
  for (let events = 0; events < 2_000 && !a.writable; events += 1) advance();
  if (primaries(world).join() !== 'A')
    throw new InvariantBroken(`W24: a late request to follow has ended the failover at ${step}`);
  return { 'late requests to follow': Number(step !== null) };
}

/**
 * B has claimed an epoch, and C has opened the same one without the archive. Their old primary returns for a
 * while, but only C reaches it. C wins a tie by the site ids, of which nobody tells B.
 */
function untoldRival(random: () => number): Counts {
  const world = new World({ sites: 3, transport: 'both', random });
  const pass = (): void => {
    for (let round = 0; round < 12; round += 1) restart(world);
  };
  for (const name of ['B', 'C']) world.standbySeen(world.site(name));
  pass();
  for (const name of ['A', 'C']) world.crash(name);
  for (const link of ['B>C', 'C>B', 'A>B', 'B>A']) world.cut.add(link);
  command(world, 'B', 'activate', true);
  pass();
  world.chain.up = false;
  restart(world, 'C');
  command(world, 'C', 'activate', true);
  restart(world, 'A');
  pass();
  world.crash('A');
  const isUntold = primaries(world).join() === 'B,C' && world.site('C').row.unfenced === null;
  if (random() < 0.5) world.cut.clear();
  world.chain.up = true;
  pass();
  if (primaries(world).join() !== 'B')
    throw new InvariantBroken(`W25: after a tie, writable are [${primaries(world).join()}]`);
  return { 'untold rivals': Number(isUntold) };
}
