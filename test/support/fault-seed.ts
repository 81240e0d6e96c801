/** Seeds the faults of a test with real processes. A seed repeats the choices, but not the scheduling. */
import { randomInt } from 'node:crypto';
import { SimRandom } from './sim/random.ts';

/** Prints the seed, which is random unless `OBSTANDBY_FAULT_SEED` sets it. Call it once in each test. */
export function seededFaults(): SimRandom {
  const seed = Number(process.env['OBSTANDBY_FAULT_SEED'] ?? randomInt(2 ** 31));
  if (!Number.isInteger(seed)) throw new Error('OBSTANDBY_FAULT_SEED must be an integer');
  console.log(`To repeat these faults: OBSTANDBY_FAULT_SEED=${seed}`);
  return new SimRandom(seed);
}
