/**
 * A loss certificate becomes exact when the old primary returns, whatever became of the site that failed over
 * meanwhile.
 */
import { expect, test } from 'vitest';
import { checkAll, checkAtRest } from '../../sim/role/invariants/all.ts';
import { command } from '../../sim/role/scenario.ts';
import type { ModelSite } from '../../sim/role/site.ts';
import { World } from '../../sim/role/world.ts';

/** A dies with two writes that nobody else has, and B fails over. */
function failedOver(): World {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.write();
  world.settle();
  world.cut.add('B>A').add('C>A');
  world.write();
  world.write();
  world.crash('A');
  world.cut.clear();
  command(world, 'B', 'activate');
  world.site('C').restoreSource = 'B:2882';
  world.settle();
  expect(world.site('B').row.certificate).toMatchObject({ newEpoch: 2, lostTransactions: null });
  return world;
}

function returned(world: World): void {
  world.start('A');
  world.wake();
  expect(world.settle()).toBe(true);
  checkAtRest(world);
  expect(world.site('A').row.fenced?.suffix?.transactions).toBe(2);
}

const exact = { unfenced: null, certificate: { newEpoch: 2, lostTransactions: 2 } };

test('a certificate becomes exact after its site was sealed and has opened again', () => {
  const world = failedOver();
  command(world, 'B', 'switchover-to-standby');
  command(world, 'B', 'rollback');
  expect(world.primaries().map(site => site.name)).toEqual(['B']);
  expect(world.site('B').row.epoch).toBe(3);
  returned(world);
  expect(world.site('B').row).toMatchObject(exact);
});

test('a certificate becomes exact after its site has handed its role on and got it back', () => {
  const world = failedOver();
  command(world, 'C', 'switchover');
  command(world, 'B', 'switchover');
  expect(world.primaries().map(site => site.name)).toEqual(['B']);
  // The site that it follows last is none of the old history: its word ends nothing.
  expect(world.site('B').row).toMatchObject({ epoch: 4, certificate: { lostTransactions: null } });
  expect(world.site('B').row.unfenced?.site).toBe('A');
  returned(world);
  expect(world.site('B').row).toMatchObject(exact);
});

test('a certificate becomes exact while another site is the primary, and the only one that the old primary has heard', () => {
  const world = failedOver();
  command(world, 'C', 'switchover');
  expect(world.primaries().map(site => site.name)).toEqual(['C']);
  world.cut.add('A>B').add('B>A');
  returned(world);
  expect(world.site('A').row.fenced?.by).toMatchObject({ epoch: 3, site: 'C' });
  expect(world.site('B').row.certificate?.lostTransactions).toBeNull();
  world.cut.clear();
  world.wake();
  expect(world.settle()).toBe(true);
  checkAtRest(world);
  expect(world.primaries().map(site => site.name)).toEqual(['C']);
  expect(world.site('B').row).toMatchObject(exact);
});

test('a notice that comes back by way of a standby in the place of the old primary ends the search', () => {
  const world = failedOver();
  const [a, b, c] = ['A', 'B', 'C'].map(name => world.site(name)) as [ModelSite, ModelSite, ModelSite];
  // On the lost machine there is a standby now, which knows its source by another name than the notices tell.
  a.address = 'gone:2882';
  b.address = 'b.example:2882';
  c.address = 'A:2882';
  c.restoreSource = b.address;
  world.wake();
  expect(world.settle()).toBe(true);
  expect(b.row).toMatchObject({ unfenced: null, certificate: { newEpoch: 2, lostTransactions: null } });
  expect(world.primaries()).toEqual([b]);
});

test('what was written after a claim that came to nothing, and is here, is not counted as lost', () => {
  const world = new World({ sites: 2, transport: 'both', check: checkAll });
  const [a, b] = [world.site('A'), world.site('B')];
  world.write();
  world.settle();
  world.crash('A');
  // The claim reaches the archive, which does not answer any more; the failover is given up, and the primary
  // serves on.
  world.loseClaim = () => {
    world.chain.up = false;
    return true;
  };
  command(world, 'B', 'activate');
  command(world, 'B', 'rollback');
  world.loseClaim = null;
  world.start('A');
  a.step({ kind: 'open-anyway' }, world.now);
  world.wake();
  world.settle();
  expect(world.primaries()).toEqual([a]);
  world.write();
  world.settle();
  expect(b.log).toEqual(a.log);

  world.chain.up = true;
  world.settle();
  expect(a.row).toMatchObject({ role: 'STANDBY', epoch: 2 });
  command(world, 'B', 'activate');
  expect(world.primaries()).toEqual([b]);
  world.wake();
  world.settle();
  expect(a.row.fenced).toBeNull();
  expect(a.log).toEqual(b.log);
});

test('a failover that is forced past its own seal in the archive has no site to ask for a count', () => {
  const world = new World({ sites: 2, transport: 'archive', check: checkAll });
  command(world, 'A', 'switchover-to-standby');
  command(world, 'A', 'activate', true);
  expect(world.site('A').row).toMatchObject({ unfenced: null, certificate: { lostTransactions: null } });
});
