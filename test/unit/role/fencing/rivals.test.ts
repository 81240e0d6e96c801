/** Forced failovers that meet another site's epoch. Of the site ids, C wins a tie against B. */
import { expect, test } from 'vitest';
import { command, freshCommand, primaries, restart, runUntil } from '../../../sim/role/scenario.ts';
import { World } from '../../../sim/role/world.ts';

/** Lets the background work of every site retry several times. */
function pass(world: World): void {
  for (let round = 0; round < 12; round += 1) restart(world);
}

/** B claims epoch 2. C then opens the same epoch, without the archive. */
function forceBoth(world: World, meanwhile = () => {}): void {
  world.write();
  pass(world);
  for (const name of ['A', 'C']) world.crash(name);
  world.cut.add('B>C').add('C>B');
  command(world, 'B', 'activate', true);
  pass(world);
  world.chain.up = false;
  restart(world, 'C');
  command(world, 'C', 'activate', true);
  pass(world);
  expect(primaries(world)).toEqual(['B', 'C']);
  world.cut.clear();
  meanwhile();
  pass(world);
  world.chain.up = true;
  pass(world);
}

test.for(['archive', 'both'] as const)(
  'the archive ends a tie between two standbys of a dead primary (%s)',
  transport => {
    const world = new World({ sites: 3, transport });
    forceBoth(world);
    expect(primaries(world)).toEqual(['B']);
  },
);

test('a site that has won a tie against its own standby does not yield to the claim of that standby', () => {
  const world = new World({ sites: 3, transport: 'archive' });
  world.site('B').restoreSource = world.site('C').address;
  forceBoth(world);
  world.crash('B');
  pass(world);
  expect(primaries(world)).toEqual(['C']);
});

test('a site does not yield to the claim of a sibling that their old primary has made stop', () => {
  const world = new World({ sites: 3, transport: 'both' });
  for (const name of ['B', 'C']) world.standbySeen(world.site(name));
  forceBoth(world, () => restart(world, 'A'));
  world.crash('B');
  pass(world);
  expect(primaries(world)).toEqual(['C']);
});

test('having fenced the rival in an earlier failover does not end a later tie', () => {
  const world = new World({ sites: 3, transport: 'archive' });
  const [, b, c] = world.sites;
  c.row = { ...c.row, replaced: { site: 'B', address: b.address } };
  forceBoth(world);
  expect(primaries(world)).toEqual(['B']);
});

test('a rival that has merely logged in here is not taken to have stopped', () => {
  const world = new World({ sites: 3, transport: 'both' });
  forceBoth(world, () => world.site('C').followers.add(world.site('B').address));
  expect(primaries(world)).toEqual(['B']);
});

test.for([
  { link: 'stays cut', survivor: 'B' },
  { link: 'heals until the old primary dies', survivor: 'C' },
])('a tie with the old primary leaves $survivor if their link $link', ({ survivor }) => {
  const world = new World({ sites: 3, transport: 'archive' });
  world.site('C').restoreSource = world.site('B').address;
  forceBoth(world, () => {
    expect(world.site('C').row.unfenced?.address).toBe(world.site('B').address);
    if (survivor === 'B') return world.cut.add('B>C').add('C>B');
    pass(world);
    world.crash('B');
  });
  expect(primaries(world)).toEqual([survivor]);
});

test('a request to follow a newer epoch turns an interrupted failover into its rollback', () => {
  const world = new World({ sites: 2, transport: 'network' });
  const [a, b] = world.sites;
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => b.row.step === 'O8');
  world.cut.add('B>A').add('A>B');
  pass(world);
  world.command('A', freshCommand(world, 'activate', true));
  runUntil(world, () => a.row.operation?.kind === 'activate');
  world.crash('A');
  restart(world, 'A');
  world.cut.clear();
  for (const name of ['B', 'A', 'B']) {
    command(world, name, 'resume');
    pass(world);
  }
  expect([primaries(world), a.row.step, b.row.step, a.pulling]).toEqual([['B'], null, null, true]);
});
