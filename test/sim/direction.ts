/**
 * Which of two whole sites ran `init`. A run always begins with the primaries at site A. In a reversed run,
 * site B ran `init` and created the tenants, and A joined it and took them over in a switchover.
 */
import { SimRandom } from '../support/sim/random.ts';

export const reversedSituation = 'primaries at the joined site';

const offset = 1_000;
/** The tests use no seed from here on. */
const firstDrawingSeed = 1_000_000;

/** The seeds that repeat these runs in reverse. */
export const reversedSeeds = (...seeds: readonly number[]): number[] => seeds.map(seed => seed + offset);

/** The seeds from 1,001 to 2,000 repeat those from 1 to 1,000 in reverse. The hunt's seeds draw a direction. */
export function directionOf(seed: number): { seed: number; isReversed: boolean } {
  if (seed > offset && seed <= 2 * offset) return { seed: seed - offset, isReversed: true };
  return { seed, isReversed: seed >= firstDrawingSeed && new SimRandom(seed).fork().chance(1, 2) };
}
