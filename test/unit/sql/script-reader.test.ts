/** Decoding and splitting scripts, and what the two dialects read differently. */
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { dialectDifference } from '../../../src/sql/scripts/dialect-difference.ts';
import { decodeScript } from '../../../src/sql/scripts/script-decoder.ts';
import { type ScriptMode, ScriptReader } from '../../../src/sql/scripts/script-reader.ts';

const script = "-- cities\r\nINSERT INTO city VALUES ('Zürich\r\uFFFD😀');\n";
const decodeByteByByte = async (bytes: Buffer) =>
  (await Array.fromAsync(decodeScript(Readable.from(Array.from(bytes, byte => Buffer.of(byte)))))).join('');

test.each([
  ['UTF-8', Buffer.from(script)],
  ['UTF-8 with a byte order mark', Buffer.from(`\uFEFF${script}`)],
])('a script is read from %s', async (_, bytes) => {
  expect(await decodeByteByByte(bytes)).toBe(script);
});

test.each([
  ['Latin-1', Buffer.from(script, 'latin1')],
  ['a truncated character', Buffer.from('ü').subarray(0, 1)],
  ['UTF-16', Buffer.from(`\uFEFF${script}`, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(`\uFEFF${script}`, 'utf16le').swap16()],
])('%s is refused, because the text would be stored damaged', async (_, bytes) => {
  await expect(decodeByteByByte(bytes)).rejects.toThrow('save it as UTF-8');
});

function statementsOf(dialect: ScriptMode['dialect'], ...parts: string[]): string[] {
  const reader = new ScriptReader(() => ({ dialect }));
  return [...parts.flatMap(part => [...reader.read(part)]), ...reader.end()];
}

test.each([
  [
    'mysql',
    ['# a; b\nSELECT 1', "SELECT 'it\\'s; here'", 'SELECT 5--3', 'SELECT "a\\";"', "# it's\nSELECT @@x"],
  ],
  [
    'mysql',
    ['/*!40101 SET @a = 1 */', 'CREATE TRIGGER t AFTER INSERT ON a FOR EACH ROW SET @a = 1', 'SELECT 2'],
  ],
  [
    'mysql',
    ['CREATE TRIGGER t AFTER INSERT ON a FOR EACH ROW BEGIN DELETE FROM b; END', "SELECT 'a\r\nb\rc'"],
  ],
  ['sqlite', ["--a; b\r\nSELECT 'C:\\'", "SELECT [a;b], '#;--\rc' /* --\rx */", 'SELECT 1\r+ 2']],
  ['sqlite', ['CREATE TRIGGER t AFTER INSERT ON a BEGIN DELETE FROM b; END', 'SELECT 2']],
  ['duckdb', ['SELECT $$a;b$$', 'SELECT #1']],
] as const)('%s: %j is split alike wherever the input pauses', (dialect, statements) => {
  const text = `${statements.join(';')};; /* nothing; */; -- the end`;
  for (let at = 0; at <= text.length; at++)
    expect(statementsOf(dialect, text.slice(0, at), text.slice(at))).toEqual(statements);
});

test.each(['mysql', 'sqlite'] as const)('%s: carriage returns end lines, but stay in literals', dialect => {
  expect(statementsOf(dialect, "-- it's\rSELECT 'a\rb';\r-- c\rSELECT 2")).toEqual([
    "-- it's\nSELECT 'a\rb'",
    '\n-- c\nSELECT 2',
  ]);
});

test.each([
  ['mysql', 'DELETE FROM t # old\rWHERE id = 1\n', 'a carriage return'],
  ['sqlite', '-- old\rDELETE FROM t;\n', 'a carriage return'],
  ['sqlite', '# DELETE FROM a; DELETE FROM b', 'a #'],
  ['sqlite', 'DELETE FROM t\0 WHERE id = 1', 'a zero byte'],
  ['mysql', "SELECT '\uD83D'", 'half of a surrogate pair'],
] as const)('%s: %j is refused before the statement above it runs', (dialect, text, what) => {
  const statements = new ScriptReader(() => ({ dialect })).read(`\nSELECT 1;\n${text};`);
  expect(() => statements.next()).toThrow(`line 3 of the script has ${what}`);
});

test('text that the lexer cannot read stays in one piece, for the server to refuse', () => {
  expect(statementsOf('mysql', 'SELECT 1; \\q; SELECT 2;')).toEqual(['SELECT 1', ' \\q; SELECT 2']);
  expect(statementsOf('mysql', '/* open; SELECT 2;')).toEqual(['/* open; SELECT 2;']);
});

test.each([
  ["UPDATE t SET a = a || 'x'", '||'],
  ['UPDATE t SET a = "b"', 'double quotes'],
  ['UPDATE t SET a = a / 2', '/'],
  ["INSERT INTO t VALUES ('a\\n')", 'a backslash in a string'],
  ['DELETE FROM t WHERE LENGTH(a) > 3', 'length()'],
  ['UPDATE t SET a = a--1', 'a comment that starts with --1'],
  ['CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)', 'AUTO_INCREMENT'],
  ["-- a / b\nALTER TABLE `t` ADD c CHAR(2); INSERT INTO log (a) VALUES ('\"||')", undefined],
  ["SELECT a || 'x' FROM t", undefined],
  ["SET ob_sql_dialect = 'sqlite'; UPDATE t SET a = a || 'x'", undefined],
])('the dialects differ in %j by %s', (sql, difference) => {
  expect(dialectDifference(sql)).toBe(difference);
});
