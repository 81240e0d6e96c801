/** Seeds that found a bug once. Remove one when it no longer shows its bug. */
import { expect, test } from 'vitest';
import { runSeeds } from '../simulators.ts';

const kept = [
  ['absent', 956938641, 'a switchover finds its standby behind'],
  ['failovers', 379713485, 'the archive is damaged while a new primary seals itself'],
  ['failovers', 5452, 'a primary is fenced by a standby that does not know who opened the epoch'],
  ['leases', 708835062, 'no server can stretch its leases at first'],
  ['mistaken', 919222564, 'the first switchover finds its standby behind'],
  ['moved-root', 29, 'a switchover that the crashed root service started is still running'],
  ['quiet', 1671581077, 'a primary is dropped between the login of its standby and the subscription'],
  ['switchovers', 61880272, 'a rollback joins one that has met an election and then silence'],
  ['quiet', 1910972453, 'a partition delays the end of a login'],
  ['site-roles', 527808653, 'a tenant cools before its followers have polled for the retention'],
  ['tenant-groups', 1334530005, 'a switchover is resumed while the old primary fails over'],
  ['tenant-groups', 1334534510, 'a failover is fenced between its decision and its opening'],
] as const;

test.for(kept)('%s, seed %i: %s', async ([swarm, seed]) => {
  expect(await runSeeds(swarm, [seed])).toHaveLength(1);
});
