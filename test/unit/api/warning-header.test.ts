import { validateHeaderValue } from 'node:http';
import { expect, test } from 'vitest';
import { decodeWarning, encodeWarning, warningHeader } from '../../../src/api/warning-header.ts';

test.each(['/srv/архив lacks a manifest', '/srv/é/100%41', 'two\r\nlines 🗄'])('a header carries %j', text => {
  const value = encodeWarning(text);
  validateHeaderValue(warningHeader, value);
  expect(decodeWarning(value)).toBe(text);
});

test('ordinary text stays readable', () => {
  expect(encodeWarning('The copy is 5 s old (s3://bucket/a).')).toBe('The copy is 5 s old (s3://bucket/a).');
});
