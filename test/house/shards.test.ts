import { describe, expect, it } from 'vitest';
import { inShards, selectedShards } from '../support/shards.ts';

describe('shards', () => {
  it.each([1, 3, 4, 30])('deals %i cases out evenly, each to one shard', count => {
    const cases = Array.from({ length: count }, (_, index) => index);
    const shards = selectedShards('').map(shard => inShards('a list', cases, [shard]));
    expect(shards.flat().sort((a, b) => a - b)).toEqual(cases);
    const sizes = shards.map(shard => shard.length);
    expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
  });

  it('selects one shard, several or all', () => {
    expect(['3', '2,4', ''].map(text => selectedShards(text))).toEqual([[3], [2, 4], [1, 2, 3, 4]]);
  });

  it.each(['0', '5', '1,', 'all'])('refuses the selection "%s"', text => {
    expect(() => selectedShards(text)).toThrow('OBSTANDBY_SHARDS');
  });
});
