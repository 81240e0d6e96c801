import { expect, test } from 'vitest';
import { ClosedEndRequests, serveClosedEnds } from '../../../../src/replica/follower/follower-scns.ts';

test('followers that ask together share one request to each leading server', async () => {
  const leader = id => ({ leadership: id === 1_004 ? null : {}, scns: { end: { lsn: id, scn: 2 * id } } });
  const registry = { ids: () => [1_002, 1_004], replica: id => ({ userTenant: { replica: leader(id) } }) };
  const asked = [];
  const request = async (node, _op, body) => (asked.push([node, body]), serveClosedEnds(registry, body));
  const requests = new ClosedEndRequests({ request }, { now: () => 0 });
  const ends = await Promise.all([
    requests.ask('a', 1_002),
    requests.ask('a', 1_004),
    requests.ask('b', 1_003),
  ]);
  expect(ends).toEqual([{ lsn: 1_002, scn: 2_004 }, undefined, { lsn: 1_003, scn: 2_006 }]);
  expect(await requests.ask('a', 1_002)).toEqual(ends[0]);
  expect(asked).toEqual([
    ['a', { tenants: [1_002, 1_004] }],
    ['b', { tenants: [1_003] }],
  ]);
  expect(serveClosedEnds(registry, {})).toEqual([[1_002, 1_002, 2_004]]);
});
