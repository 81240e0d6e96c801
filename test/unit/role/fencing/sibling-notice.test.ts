import { expect, test } from 'vitest';
import { World } from '../../../sim/role/world.ts';

test("cascaded standbys do not replace their source's list of siblings", () => {
  const world = new World({ sites: 4, transport: 'network' });
  const [a, b, c, d] = world.sites;
  for (const standby of [c, d]) {
    standby.restoreSource = b.address;
    a.followers.delete(standby.address);
    // A source logs in at its standbys for every restart check, and is listed there from then on.
    standby.followers.add(b.address);
    world.standbySeen(standby);
  }
  world.settle();
  expect([b, c, d].map(({ row }) => row.siblings?.map(({ site }) => site))).toEqual([
    undefined,
    ['D'],
    ['C'],
  ]);
});
