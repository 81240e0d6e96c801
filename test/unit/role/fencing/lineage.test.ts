/** A standby that had to drop the list of its epochs gets it back, unless its log is of another history. */
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { checkAll } from '../../../sim/role/invariants/all.ts';
import { command, primaries, restart } from '../../../sim/role/scenario.ts';
import { World } from '../../../sim/role/world.ts';

test('a standby that missed one answer still keeps an older copy of its primary from opening', () => {
  const world = new World({ sites: 2, transport: 'network' });
  const [a, b] = [world.site('A'), world.site('B')];
  command(world, 'A', 'switchover-to-standby');
  world.refusals.set('A', new ObError('OBS_ROLE_BUSY', { tenant: 'shop' }));
  command(world, 'A', 'rollback');
  expect(b.row).toMatchObject({ epoch: 2, openings: [] });
  world.refusals.clear();
  const copied = a.log.length;
  world.write();
  restart(world);

  world.crash('A');
  a.truncate(copied);
  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  expect(a.core?.view().writesRefused?.code).toBe('OBS_ROLE_DATA_OLDER');
});

test('a standby of an archive, which has log of an epoch before it hears of it, lists that epoch', () => {
  const world = new World({ sites: 3, transport: 'archive', check: checkAll });
  command(world, 'A', 'switchover-to-standby');
  command(world, 'B', 'switchover-to-primary');
  expect(world.site('C').row.openings).toMatchObject([
    { epoch: 1, site: 'A' },
    { epoch: 2, site: 'B' },
  ]);
});

test('a standby whose log went past the cut of a failover never lists its epoch, however often it hears of it', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  const [b, c] = [world.site('B'), world.site('C')];
  world.stalled.add('B');
  for (let writes = 0; writes < 99; writes += 1) world.write();
  world.settle();
  world.crash('A');
  command(world, 'B', 'activate');
  c.restoreSource = b.address;
  restart(world);
  expect(c.end.lsn).toBeGreaterThan(b.end.lsn);
  expect(c.row).toMatchObject({ epoch: 2, openings: [] });
});
