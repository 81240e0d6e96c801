import { expect, test } from 'vitest';
import { decodeScript } from '../../../../src/cli/batch/sql-batch.ts';

const script = "-- cities\nINSERT INTO city VALUES ('Zürich');\n";

test.for([
  ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${script}`)],
  ['UTF-16', Buffer.from(`\uFEFF${script}`, 'utf16le')],
  ['lines that end with a carriage return', Buffer.from(script.replaceAll('\n', '\r'))],
])('a script is read from %s', ([, bytes]) => {
  expect(decodeScript(bytes)).toBe(script);
});

test('a literal keeps its carriage returns and replacement characters', () => {
  const text = "SELECT 'a\rb\r\n\uFFFD';\n";
  expect(decodeScript(Buffer.from(text))).toBe(text);
});

test('a script in another encoding is refused, because its text would be stored damaged', () => {
  expect(() => decodeScript(Buffer.from(script, 'latin1'))).toThrow('save it as UTF-8');
});
