/** Each quick way to an answer, beside the general one. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { exactFixedText, fixedText } from '../../../src/base/decimal.ts';
import { TextCache } from '../../../src/base/text-cache.ts';
import { parseTemporal, temporalKindOf } from '../../../src/mysql/temporal.ts';

const seeded = { seed: 1, numRuns: 3_000 };

test('a decimal that is only padded has the text of an exact computation', async () => {
  const short = fc.tuple(fc.maxSafeInteger(), fc.nat(16), fc.nat(16));
  const value = fc.oneof(
    short.map(([units, digits, scale]) => Number(`${units % 10 ** digits}e-${scale}`)),
    fc.double(),
    fc.bigInt(),
  );
  const isSame = fc.property(value, fc.nat(30), fc.boolean(), (...given) => {
    expect(fixedText(...given)).toBe(exactFixedText(...given));
  });
  await fc.assert(isSame, seeded);
});

test('the kind of a date or time is that of its parsed value', async () => {
  const text = fc.stringMatching(/^(\d{4}-[01]\d-[0-3]\d ?)?(-?[0-2]\d\d?:[0-6]\d:[0-6]\d(\.\d{0,7})?)?$/);
  const isSame = fc.property(text, each => {
    expect(temporalKindOf(each)).toBe(parseTemporal(each)?.kind);
  });
  await fc.assert(isSame, seeded);
  const dates = ['0000-00-00', '2026-12-31', '2026-13-01', '2026-01-32'];
  expect(dates.map(temporalKindOf)).toEqual(['date', 'date', undefined, undefined]);
});

test('a text cache keeps only the latest short texts', () => {
  const cache = new TextCache();
  const isKept = text => {
    const first = cache.of(text, () => ({}));
    return () => cache.of(text, () => ({})) === first;
  };
  expect(isKept('x'.repeat(100_000))()).toBe(false);
  const early = isKept('early');
  expect(early()).toBe(true);
  for (let count = 0; count < 1_000; count++) isKept(`later ${count}`);
  expect(early()).toBe(false);
});
