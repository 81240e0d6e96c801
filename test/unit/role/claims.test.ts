/**
 * A claim of an epoch whose answer was lost may be in the archive: a site opens under no epoch that could be
 * taken.
 */
import { expect, test } from 'vitest';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { command } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

/** The primary archives, its standbys do not: it claims for the site it grants its seal to. */
function grantedAndLeft(): World {
  const world = new World({ sites: 2, transport: 'one archive' });
  command(world, 'A', 'switchover-to-standby');
  world.command('B', { kind: 'switchover-to-primary', verify: false });
  while (world.site('A').row.sealed?.target?.site !== 'B') world.event();
  world.crash('B');
  world.start('B');
  world.settle();
  expect(world.chain.head()).toMatchObject({ epoch: 2, site: 'B' });
  return world;
}

const serves = (world: World, name: string): void => {
  world.chain.up = true;
  world.wake();
  world.settle();
  world.write();
  expect(world.primaries().map(site => site.name)).toEqual([name]);
  expect(world.chain.head()).toMatchObject({ epoch: world.site(name).row.epoch, site: name });
};

for (const lost of ['second claim', 'every claim'] as const) {
  test(`a sealed primary opens again and stays open though the answer to its ${lost} was lost`, () => {
    const world = grantedAndLeft();
    world.loseClaim = claim => lost === 'every claim' || claim.epoch === 3;
    command(world, 'A', 'rollback');
    world.loseClaim = null;
    serves(world, 'A');
  });
}

test('a sealed primary that opens again while the archive is dead takes no epoch its target had claimed', () => {
  const world = grantedAndLeft();
  world.chain.up = false;
  command(world, 'A', 'rollback');
  serves(world, 'A');
});

test('a forced failover opens under the epoch it claimed last, though the answer was lost', () => {
  const world = new World({ sites: 3, transport: 'both' });
  world.crash('A');
  world.chain.claims.push({ epoch: roleEpoch(2), site: 'C', operationId: 'another' });
  world.loseClaim = claim => claim.epoch === 3;
  command(world, 'B', 'activate', true);
  world.loseClaim = null;
  serves(world, 'B');
});
