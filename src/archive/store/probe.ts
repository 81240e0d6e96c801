/**
 * Checks, before a store is used, that it accepts exactly one of several conditional writes. A store that
 * accepts two would let two primaries own one archive.
 */
import { ObError } from '../../base/errors.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { Random } from '../../platform/random.ts';
import { probeWriters } from '../limits.ts';
import { sameBytes } from './object-key.ts';

/** Throws the store's error if a test write fails. The store must have passed `probeConditionalWrites`. */
export async function probeWrite(store: ObjectStore, random: Random): Promise<void> {
  const key = `probe/${random.uuid()}`;
  await store.putIfAbsent(key, new Uint8Array(1));
  await store.delete(key);
}

/** Throws OBS_ARCHIVE_NO_CONDITIONAL_WRITES, naming the store. Cleans up if the store is reachable. */
export async function probeConditionalWrites(store: ObjectStore, random: Random): Promise<void> {
  const refuse = (why: string) => new ObError('OBS_ARCHIVE_NO_CONDITIONAL_WRITES', { dest: store.name, why });
  const key = `probe/${random.uuid()}`;
  const bodies = Array.from({ length: probeWriters }, () => new TextEncoder().encode(random.uuid()));
  try {
    const writes = bodies.map(body => store.putIfAbsent(key, body));
    await Promise.allSettled(writes);
    const outcomes = await Promise.all(writes);
    const [winner, ...others] = bodies.filter((_, index) => outcomes[index] === 'created');
    if (winner === undefined) throw refuse('a new key was reported as existing');
    if (others.length > 0) throw refuse('several concurrent writes of one key were accepted');
    if ((await store.putIfAbsent(key, new Uint8Array(1))) !== 'exists')
      throw refuse('a second write was accepted');
    if ((await store.putIfAbsent(key, winner)) !== 'created')
      throw refuse('a repeated write was not recognised');
    const there = await store.get(key);
    if (there === undefined || !sameBytes(there, winner)) throw refuse('the first write was not kept');
  } catch (error) {
    // A failed deletion must not hide the first error.
    await store.delete(key).catch(() => {});
    throw error;
  }
  await store.delete(key);
}
