import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RankedSet } from '../../../../src/ops/jobs/ranked-set.ts';

test('after any changes, items leave in the order of a stable sort by rank', async () => {
  const changes = fc.array(fc.tuple(fc.nat(40), fc.option(fc.nat(10))), { size: 'medium' });
  await fc.assert(
    fc.property(changes, all => {
      const [set, model] = [new RankedSet(), new Map()];
      for (const [item, rank] of all) {
        model.delete(item);
        if (rank === null) set.delete(item);
        else for (const each of [set, model]) each.set(item, rank);
      }
      for (const [item, rank] of [...model].sort((one, other) => one[1] - other[1]))
        expect([set.lowestRank, set.take()]).toEqual([rank, item]);
      expect(set.lowestRank).toBe(Number.POSITIVE_INFINITY);
    }),
  );
});
