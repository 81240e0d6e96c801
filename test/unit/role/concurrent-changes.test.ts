/** A command whose role row changes under it says what has happened. */
import { expect, test } from 'vitest';
import { checkAll } from '../../sim/role/invariants/all.ts';
import { command, freshCommand, refusalOf } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

/** The refusals of a command, if its site learns of the epoch of `opener` after any of its effects. */
function refusals(
  prepare: () => World,
  name: string,
  kind: 'rollback' | 'activate',
  opener: string,
): string[] {
  const codes = new Set<string | null>();
  for (let events = 0; events < 16; events += 1) {
    const world = prepare();
    const [site, { epoch, openings }] = [world.site(name), world.site(opener).row];
    const token = world.command(name, freshCommand(world, kind));
    for (let event = 0; event < events; event += 1) world.event();
    world.epochSeen(site, { epoch, site: opener, address: null, certainty: 'opened', openings });
    world.settle();
    codes.add(refusalOf(world, token));
    expect(JSON.stringify([...site.journal.values()])).not.toContain('OBS_ROLE_ROW_CHANGED');
  }
  return [...codes].filter(code => code !== null);
}

test('a rollback that finds the seal taken has lost the claim', () => {
  const prepare = (): World => {
    const world = new World({ sites: 2, transport: 'archive', check: checkAll });
    command(world, 'A', 'switchover-to-standby');
    // The sealed site does not look at the archive meanwhile.
    world.crash('A');
    command(world, 'B', 'switchover-to-primary');
    world.start('A');
    return world;
  };
  expect(refusals(prepare, 'A', 'rollback', 'B')).toEqual([
    // The site has followed before the command began, or is about to follow.
    'OBS_ROLE_NOTHING_TO_DO',
    'OBS_ROLE_EPOCH_STALE',
    'OBS_ROLE_CLAIM_LOST',
  ]);
});

test('a failover that another one overtakes names the newer epoch', () => {
  const prepare = (): World => {
    const world = new World({ sites: 3, transport: 'network' });
    world.crash('A');
    world.cut.add('B>C').add('C>B');
    command(world, 'C', 'activate', true);
    return world;
  };
  expect(refusals(prepare, 'B', 'activate', 'C')).toEqual([
    'OBS_ROLE_EPOCH_STALE',
    'OBS_ROLE_PRIMARY_UNKNOWN',
  ]);
});
