/** A primary hears of a failover from a standby that knows only the epoch, and from the new primary. */
import { expect, test } from 'vitest';
import { checkAll } from '../../../sim/role/invariants/all.ts';
import { command } from '../../../sim/role/scenario.ts';
import { World } from '../../../sim/role/world.ts';

/** C has replaced A, which is cut off and still takes writes. */
function replacedByC(): World {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  for (const other of ['B', 'C']) world.cut.add(`A>${other}`).add(`${other}>A`);
  command(world, 'C', 'activate', true);
  return world;
}

test('W6: the fenced site names the new primary, whenever its notice follows the report', () => {
  for (let events = 0; events < 12; events += 1) {
    const world = replacedByC();
    const [a, c] = [world.site('A'), world.site('C')];
    const { epoch, openings } = c.row;
    const report = { epoch, site: 'B', address: 'B:2882', openings: [], isReport: true } as const;
    world.epochSeen(a, { ...report, certainty: 'opened' });
    for (let event = 0; event < events; event += 1) world.event();
    world.deliver(a, {
      op: 'fence-notice',
      epoch,
      oldEpoch: 1,
      site: 'C',
      address: c.address,
      openings,
      passed: [],
    });
    world.settle();
    expect(a.row.fenced?.by).toEqual({ epoch, site: 'C', address: c.address });
  }
});
