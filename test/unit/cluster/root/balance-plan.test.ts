import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type NodeId, nodeId } from '../../../../src/base/scalars.ts';
import { type BalancedTenant, planBalance } from '../../../../src/cluster/root/balance-plan.ts';

/** The first letter of a server's name is its zone. */
const nodes = (names: string): NodeId[] => names.split(' ').map(name => nodeId(name));
const zonesOf = (all: readonly NodeId[]) => new Map(all.map(node => [node, node.charAt(0)]));
const gap = (counts: number[]): number => Math.max(...counts) - Math.min(...counts);
const count = (all: readonly NodeId[], placed: readonly (NodeId | null)[]): number[] =>
  all.map(node => placed.filter(each => each === node).length);

test.each([
  ['three zones', 'a1 b1 c1 a2 b2 c2', () => ['a', 'b', 'c']],
  ['three primary zones', 'a1 b1 c1 a2 b2 c2', (at: number) => ['abc'.charAt(at % 3)]],
  ['one zone', 'a1 a2 a3 a4 a5 a6', () => ['a']],
])(
  'from three servers to six in %s, half of the replicas move and everything is even',
  (_, names, preferred) => {
    const all = nodes(names);
    const tenants = Array.from({ length: 6_000 }, (__, at): BalancedTenant => {
      const leaderZones = preferred(at);
      const leader = nodeId(`${leaderZones[0]}1`);
      return { name: `t${at}`, voters: all.slice(0, 3), learners: [], leader, leaderZones, isBusy: at < 60 };
    });
    const { moves, after } = planBalance(zonesOf(all), tenants);
    expect(moves.filter(({ kind }) => kind === 'replica')).toHaveLength(9_000);
    for (const some of [after, after.filter(({ isBusy }) => isBusy)]) {
      expect(
        gap(
          count(
            all,
            some.flatMap(({ voters }) => voters),
          ),
        ),
      ).toBe(0);
      expect(
        gap(
          count(
            all,
            some.map(({ leader }) => leader),
          ),
        ),
      ).toBe(0);
    }
  },
);

test('every move of a plan is possible and keeps the locality, and a second plan is empty', async () => {
  const all = nodes('a1 a2 a3 a4 b1 b2 c1');
  const drawn = fc.tuple(
    fc.shuffledSubarray(all, { minLength: 1, maxLength: 4 }),
    fc.boolean(),
    fc.boolean(),
  );
  await fc.assert(
    fc.property(fc.array(drawn, { maxLength: 40, size: 'max' }), rows => {
      const tenants = rows.map(([hosts, isBusy, prefers], at) => ({
        name: String(at),
        voters: hosts.slice(0, 3),
        learners: hosts.slice(3),
        leader: hosts[0],
        leaderZones: prefers ? [hosts[0].charAt(0)] : ['a', 'b', 'c'],
        isBusy,
      }));
      const { moves, after } = planBalance(zonesOf(all), tenants);
      for (const { kind, tenant: name, from, to } of moves) {
        const tenant = tenants[Number(name)];
        if (kind === 'replica') {
          expect(to[0]).toBe(from[0]);
          expect([...tenant.voters, ...tenant.learners]).not.toContain(to);
          tenant.voters = tenant.voters.map(node => (node === from ? to : node));
        } else expect(tenant.leaderZones).toContain(to[0]);
        expect(tenant.voters).toContain(to);
        if (tenant.leader === from) tenant.leader = to;
      }
      expect(tenants).toEqual(after);
      expect(planBalance(zonesOf(all), after).moves).toEqual([]);
    }),
  );
});
