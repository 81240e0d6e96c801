/** Decoding the body of a request. */
import { expect, test } from 'vitest';
import { z } from 'zod';
import { parseBody } from '../../../src/libsql/requests.ts';

test('a body that is not UTF-8 is refused, because its text would be stored damaged', () => {
  expect(parseBody(z.string(), Buffer.from('"Zürich"'))).toBe('Zürich');
  expect(() => parseBody(z.string(), Buffer.from('"Zürich"', 'latin1'))).toThrow('not JSON in UTF-8');
});
