/** A login reports the epoch of a cold tenant's decided failover while the tenant carries it out. */
import { expect, test } from 'vitest';
import { heedEpoch } from '../../../../src/role/fencing/fence.ts';
import { newStandbyRow } from '../../../../src/role/row.ts';

/** Returns whether site A goes on to change its row. The promotion ends during the procedure's first step. */
function isFenced(opener: string): boolean {
  const identity = { tenant: 'shop', incarnation: 'one', site: 'A' };
  const standby = newStandbyRow(identity, 1, []);
  const openings = [{ epoch: 2, site: opener, cut: { lsn: 0, scn: 0, checksum: 0 } }];
  const description = { ...identity, site: 'B', epoch: 2, openings, primary: null };
  const primary = { ...standby, role: 'PRIMARY', epoch: 2 };
  const responses = {
    'local.observe': { end: openings[0].cut },
    'store.load': primary,
    'peers.control': { kind: 'description', description },
  };
  let row = { ...standby, order: { isDecided: true, oldEpoch: 1, epoch: 2 } };
  const sign = { epoch: 2, site: 'B', address: 'b:2882', certainty: 'opened', openings: [] };
  const procedure = heedEpoch({ row: () => row, learn: () => {}, now: () => 0 }, sign);
  for (let step = procedure.next(); !step.done; step = procedure.next(responses[step.value.kind])) {
    if (!(step.value.kind in responses)) return true;
    row = primary;
  }
  return false;
}

test('the echo of its own epoch does not fence the new primary', () => {
  expect(isFenced('A')).toBe(false);
});

test('a rival that has opened the same epoch does', () => {
  expect(isFenced('B')).toBe(true);
});
