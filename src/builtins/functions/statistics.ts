/** MySQL's aggregates that SQLite lacks. Variances use Welford's method, to avoid cancellation errors. */
import { asBytes, asInteger, asNumber, asText } from './arguments.ts';
import type { FunctionTable, SqlFunction } from './definition.ts';

/** `lostDegrees`: 0 for a population, 1 for a sample. */
const spread = (lostDegrees: number, finish: (variance: number) => number): SqlFunction => ({
  aggregate: () => {
    let count = 0;
    let mean = 0;
    let squares = 0;
    return {
      add(value = null) {
        if (value === null) return;
        const number = asNumber(value);
        const distance = number - mean;
        mean += distance / ++count;
        squares += distance * (number - mean);
      },
      result: () => (count > lostDegrees ? finish(squares / (count - lostDegrees)) : null),
    };
  },
});

const same = (variance: number): number => variance;

const bitwise = (start: bigint, combine: (a: bigint, b: bigint) => bigint): SqlFunction => ({
  aggregate: () => {
    let bits = start;
    return {
      add(value = null) {
        if (value !== null)
          bits = combine(bits, typeof value === 'bigint' ? value : BigInt(asInteger(value)));
      },
      result: () => BigInt.asIntN(64, bits),
    };
  },
});

const randomModulus = 2 ** 30 - 1;

/** The two words with which MySQL's generator starts. */
const randomState = (seed: bigint): number[] =>
  [seed * 0x1_0001n + 55_555_555n, seed * 0x1000_0001n].map(word => Number(BigInt.asUintN(32, word)));

export const statisticalAggregates: FunctionTable = {
  /** `RAND(seed)`, as a window function over the rows so far: each row takes the next number. */
  seeded_rand: {
    aggregate: () => {
      let state: readonly number[] | undefined;
      return {
        add(seed) {
          const [first = 0, second = 0] = state ?? randomState(typeof seed === 'bigint' ? seed : 0n);
          const next = (first * 3 + second) % randomModulus;
          state = [next, (next + second + 33) % randomModulus];
        },
        // No row leaves the frame.
        remove: () => undefined,
        result: () => (state?.[0] ?? 0) / randomModulus,
      };
    },
  },
  /** Takes a text, its key in a collation and the separator, and keeps the first text of each key. */
  group_concat_keyed: {
    aggregate: () => {
      const texts = new Map<string, string>();
      let between = '';
      return {
        add(text = null, key = null, separator = null) {
          if (text === null || key === null) return;
          const known = asBytes(key).toString('latin1');
          if (!texts.has(known)) texts.set(known, asText(text));
          between = asText(separator ?? '');
        },
        result: () => (texts.size === 0 ? null : [...texts.values()].join(between)),
      };
    },
  },
  bit_and: bitwise(-1n, (a, b) => a & b),
  bit_or: bitwise(0n, (a, b) => a | b),
  bit_xor: bitwise(0n, (a, b) => a ^ b),
  variance: spread(0, same),
  var_pop: spread(0, same),
  var_samp: spread(1, same),
  std: spread(0, Math.sqrt),
  stddev: spread(0, Math.sqrt),
  stddev_pop: spread(0, Math.sqrt),
  stddev_samp: spread(1, Math.sqrt),
};
