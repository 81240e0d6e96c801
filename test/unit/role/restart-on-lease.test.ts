/** What the site's lease replaces in the restart check. */
import { expect, test } from 'vitest';
import { restart } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

function stoppedPrimary(heldLease: object | null): World {
  const world = new World({ sites: 2, transport: 'both' });
  world.write();
  world.settle();
  world.crash('A');
  Object.assign(world.site('A').settings, { isEnrolled: true, heldLease });
  return world;
}

const assured = { peer: 'B', isAssured: true };

test.for([
  { lease: assured, isStandbyUp: false, opens: true },
  { lease: { peer: 'B' }, isStandbyUp: true, opens: true },
  { lease: { peer: 'B' }, isStandbyUp: false, opens: false },
  { lease: { ...assured, peer: 'C' }, isStandbyUp: true, opens: false },
  { lease: null, isStandbyUp: true, opens: false },
])('a restart without the archive: %j', ({ lease, isStandbyUp, opens }) => {
  const world = stoppedPrimary(lease);
  world.chain.up = false;
  if (!isStandbyUp) world.crash('B');
  restart(world, 'A');
  expect(world.site('A').writable).toBe(opens);
});

test('a primary that was found to be an older copy stays closed when the others go away', () => {
  const world = stoppedPrimary(assured);
  const primary = world.site('A');
  primary.truncate(0);
  restart(world, 'A');
  expect(primary.core?.view().writesRefused?.code).toBe('OBS_ROLE_DATA_OLDER');
  world.crash('B');
  world.chain.up = false;
  restart(world);
  expect(primary.writable).toBe(false);
});
