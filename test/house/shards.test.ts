import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { isInShard, shardsOf } from '../support/shards.ts';

test('each file is in one shard, and the shards of one kind differ by at most its longest file', async () => {
  const files = fc.array(fc.tuple(fc.constantFrom('test/sim/', 'test/process/'), fc.nat(600)));
  await fc.assert(
    fc.property(files, fc.integer({ min: 1, max: 8 }), (drawn, count) => {
      const times = new Map(drawn.map(([kind, seconds], index) => [`${kind}${index}`, seconds]));
      const shards = shardsOf(times, count);
      expect(shards.flat().sort()).toEqual([...times.keys()].sort());
      for (const kind of ['test/sim/', 'test/process/']) {
        const own = shards.map(paths =>
          paths.filter(path => path.startsWith(kind)).map(path => times.get(path)),
        );
        const totals = own.map(seconds => seconds.reduce((sum, each) => sum + each, 0));
        expect(Math.max(...totals) - Math.min(...totals)).toBeLessThanOrEqual(Math.max(0, ...own.flat()));
      }
    }),
    { seed: 1 },
  );
});

test('a quick file is in every shard, and a slow or a new one in exactly one', () => {
  const times = new Map([
    ['quick', 3],
    ['slow', 60],
  ]);
  const shardsWith = path => [1, 2, 3].filter(index => isInShard(path, times, { index, count: 3 })).length;
  expect(['quick', 'slow', 'new'].map(shardsWith)).toEqual([3, 1, 1]);
});
