/**
 * Splits expensive test cases into shards. `OBSTANDBY_SHARDS=2` or `=2,3,4` selects some; unset, all are
 * selected.
 */
import { crc32 } from 'node:zlib';

const allShards: readonly number[] = [1, 2, 3, 4];

export function selectedShards(text = process.env.OBSTANDBY_SHARDS): readonly number[] {
  if (!text) return allShards;
  const shards = text.split(',').map(Number);
  if (!shards.every(shard => allShards.includes(shard)))
    throw new Error(
      `OBSTANDBY_SHARDS must list shards from 1 to ${allShards.length}, as in 2,3; got "${text}"`,
    );
  return shards;
}

/**
 * Returns the cases that belong to the selected shards. Cases are dealt out in turn, so shards differ by one
 * case at most. The list's name decides which shard gets the first, so that short lists do not all start in
 * shard 1. A list of fewer than four cases can come back empty, and vitest fails a suite that has no test.
 */
export function inShards<Case>(name: string, cases: readonly Case[], shards = selectedShards()): Case[] {
  const first = crc32(name);
  return cases.filter((_, index) => shards.includes(((first + index) % allShards.length) + 1));
}

/** The part of `count` repetitions that falls to the selected shards. */
export const shareOf = (count: number): number => inShards('', Array.from({ length: count })).length;

/**
 * Options for vitest. A test tagged `shard2` runs only if shard 2 is selected; one tagged `sharded` takes its
 * cases from the functions above. A filter does the selection, because `test.runIf` would override a tag's
 * `skip`.
 */
export const shardOptions = {
  tags: ['sharded', ...allShards.map(shard => `shard${shard}`)].map(name => ({ name })),
  tagsFilter: allShards.filter(shard => !selectedShards().includes(shard)).map(shard => `!shard${shard}`),
};
