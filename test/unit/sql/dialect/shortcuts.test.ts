/** Holds each fast path of the dialect and its functions equal to the general path. */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Cell } from '../../../../src/base/cell.ts';
import { allWeights, tenantCollations } from '../../../../src/base/collations.ts';
import { jsonVersions } from '../../../../src/builtins/functions/json.ts';
import { storedValue } from '../../../../src/builtins/values/coercion.ts';
import { weightsOfText } from '../../../../src/builtins/values/sort-keys.ts';
import { canonicalDatetime } from '../../../../src/builtins/values/temporal.ts';
import { valueType } from '../../../../src/builtins/values/value-type.ts';
import type { Plan } from '../../../../src/sql/plan.ts';
import { withUtf8Bytes } from '../../../../src/sql/utf16-text.ts';
import { StatementCache } from '../../../../src/tenant/worker/statement-cache.ts';
import { DialectSession } from '../../../support/dialect-session.ts';

const seed = 20_270_108;
const textsOf = (units: readonly string[], maxLength: number, numRuns: number): Promise<string[]> =>
  fc.sample(
    fc.array(fc.constantFrom(...units), { maxLength }).map(parts => parts.join('')),
    { seed: seed + numRuns, numRuns },
  );
const units = [...Array.from('aAsS1 %_\\~\0\t\u0001\u007fáßſ\u0301\u00a0\ufffd😀'), 'ss', 'a'];
const literal = (text: string): string => `'${text.replaceAll(/['\\]/g, '\\$&').replaceAll('\0', '\\0')}'`;

class Utf16Session extends DialectSession {
  override async plans(text: string, parameters?: readonly Cell[]): Promise<readonly Plan[]> {
    return (await super.plans(text, parameters)).map(withUtf8Bytes);
  }
}

const encodings = ['UTF-8', 'UTF-16le', 'UTF-16be'];

async function sessionWith(collation: string, columns: string, encoding = 'UTF-8'): Promise<DialectSession> {
  const session = new (encoding === 'UTF-8' ? DialectSession : Utf16Session)({ defaultCollation: collation });
  session.database.pragma(`encoding = '${encoding}'`);
  session.variables.set('collation_connection', collation);
  await session.run(`CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, ${columns})`);
  expect(session.database.pragma('encoding', { simple: true })).toBe(encoding);
  return session;
}

const sqlOf = async (session: DialectSession, text: string, given: readonly Cell[] = []): Promise<string> =>
  (await session.plans(text, given)).map(plan => (plan.kind === 'engine' ? plan.sql : plan.kind)).join();

test.each(allWeights)('in %s, a printable ASCII character equals only itself and its other case', weights => {
  // The letter after it keeps a space from being ignored.
  const keyOf = (character: string): number[] => weightsOfText(`${character}ж`, weights);
  const characters = [...Array.from({ length: 128 }, (_, code) => String.fromCharCode(code)), '\ufffd'];
  const firstWeights = new Map(characters.map(character => [character, keyOf(character)[0]]));
  for (const character of characters.slice(0x20, 0x7f)) {
    const equal = characters.filter(other => firstWeights.get(other) === firstWeights.get(character));
    expect(keyOf(character)).toHaveLength(keyOf('a').length);
    expect(new Set(equal)).toEqual(new Set([character.toUpperCase(), character.toLowerCase()]));
  }
});

test.each([
  ...tenantCollations.filter(name => name.endsWith('_ci')).map(name => [name, 'UTF-8'] as const),
  ['utf8mb4_0900_ai_ci', 'UTF-16le'],
  ['utf8mb4_unicode_520_ci', 'UTF-16be'],
])(
  'in %s and %s, a column is compared and matched as a computed text is, which has no shortcuts',
  async (collation, encoding) => {
    const type = collation.includes('520') ? 'LONGTEXT' : 'VARCHAR(20)';
    const session = await sessionWith(collation, `v ${type}`, encoding);
    const computed = '(SELECT id, IFNULL(v, v) AS v FROM t) AS w';
    const constants = [
      ...(await textsOf(units, 3, 40)),
      'as',
      'a s',
      'ss',
      'A1',
      '1',
      '%a%',
      'a_',
      's\\%',
      '_s%',
      '',
    ];
    const insert = session.database.prepare('INSERT INTO t (v) VALUES (?)');
    const odd = [
      null,
      1n,
      1.5,
      Buffer.from('as'),
      Buffer.of(0xff),
      'AS ',
      'a\0s',
      'a\u0001s',
      'aß',
      // In UTF-16le, its first byte is that of an ASCII letter.
      'šs',
      'a\u00a0s',
    ];
    for (const value of [...(await textsOf(units, 4, 150)), ...constants, ...odd]) insert.run(value);
    for (const bytes of ['6180', '61c3', '61c373', '61c1b3', '80'])
      session.database.exec(`INSERT INTO t (v) VALUES (CAST(x'${bytes}' AS TEXT))`);
    const tests = ['v = $', '$ <> v', "v IN ($, 'ss')", 'v LIKE $', "v LIKE CONCAT('%', $) ESCAPE 's'"];
    const query = (from: string, constant: string): string =>
      `SELECT ${tests.join(', ').replaceAll('$', () => constant)} FROM ${from} ORDER BY id`;
    const bound = (value: Cell): Cell[] => tests.map(() => value);
    expect((await sqlOf(session, query('t', '?'), bound('a'))).match(/coalesce/g)).toHaveLength(tests.length);
    expect(await sqlOf(session, query(computed, '?'), bound('a'))).not.toContain('coalesce');
    const rowsOf = async (text: string, given?: Cell[]): Promise<string> =>
      JSON.stringify((await session.run(text, given)).rows);
    for (const constant of [...constants, null]) {
      const expected = await rowsOf(query(computed, '?'), bound(constant));
      expect(await rowsOf(query('t', '?'), bound(constant)), JSON.stringify(constant)).toBe(expected);
      if (constant !== null) expect(await rowsOf(query('t', literal(constant))), constant).toBe(expected);
    }
  },
);

test('no shortcut hides an index or is stored', async () => {
  const session = await sessionWith(
    'utf8mb4_0900_ai_ci',
    'v VARCHAR(20), k VARCHAR(20), KEY (k), doc JSON, at DATE',
  );
  const planOf = async (where: string): Promise<string> =>
    JSON.stringify(
      session.database
        .prepare(`EXPLAIN QUERY PLAN ${await sqlOf(session, `SELECT * FROM t WHERE ${where}`)}`)
        .all(),
    );
  for (const where of ["k = 'a'", "k IN ('a', 'b')", "k LIKE 'a%'", "id = 1 OR (k = 'a' AND v = 'b')"])
    expect(await planOf(where), where).not.toContain('SCAN');
  await session.run('CREATE VIEW both_columns AS SELECT v FROM t UNION ALL SELECT k FROM t');
  for (const from of [
    'both_columns',
    '(SELECT v FROM t UNION ALL SELECT k FROM t) AS u',
    '(SELECT k AS v FROM t) AS u',
  ])
    expect(await sqlOf(session, `SELECT * FROM ${from} WHERE v = 'a'`)).not.toContain('coalesce');
  const where = "v = 'a' AND v LIKE '%b' AND doc->>'$.a' = 'c'";
  await session.run(`CREATE VIEW w AS SELECT count(*) FROM t WHERE ${where} GROUP BY DATE_FORMAT(at, '%Y')`);
  await session.run('CREATE TABLE u (n INT)');
  await session.run(`CREATE TRIGGER g AFTER INSERT ON u FOR EACH ROW DELETE FROM t WHERE ${where}`);
  const stored = session.database.prepare('SELECT group_concat(sql) FROM sqlite_schema').pluck().get();
  expect(stored).toContain('obs_mysql_like_uca900');
  expect(stored).not.toMatch(/octet_length|coalesce/);
});

test.each(encodings)(
  'in %s, a condition on a JSON field chooses the rows where it is true',
  async encoding => {
    const session = await sessionWith('utf8mb4_0900_ai_ci', 'doc JSON', encoding);
    const strings = [
      ...(await textsOf([...units, '"', '\ud800'], 2, 60)),
      ...'true null 1 1.0 [] {} Inf -1'.split(' '),
      'a ',
    ];
    const others = ['true', 'null', '1', '1e0', '[]', '{}', '1e999', '-1', '"\\u0061"', "'\\x61'"];
    const insert = session.database.prepare('INSERT INTO t (doc) VALUES (?)');
    for (const value of [...strings.map(text => JSON.stringify(text)), ...others])
      insert.run(`{"a": ${value}}`);
    session.database.exec(`INSERT INTO t (doc) VALUES (NULL), ('{}'), ('{"a": "' || x'80' || '"}')`);
    for (const field of ["doc->>'$.a'", "JSON_UNQUOTE(JSON_EXTRACT(doc, '$.a'))"]) {
      const query = (constant: string, end = ''): string =>
        `SELECT id FROM t WHERE (${field} = ${constant})${end}`;
      expect(await sqlOf(session, query('?'), ['a'])).toContain('->>');
      expect(await sqlOf(session, query('?', ' IS TRUE'), ['a'])).not.toContain('->>');
      for (const constant of [...strings, '\ufffd', 'true ', null]) {
        const { rows } = await session.run(query('?', ' IS TRUE'), [constant]);
        expect((await session.run(query('?'), [constant])).rows).toEqual(rows);
        if (constant !== null) expect((await session.run(query(literal(constant)))).rows).toEqual(rows);
      }
    }
  },
);

test.each(encodings)('in %s, formatted dates are grouped and sorted as other texts are', async encoding => {
  const session = await sessionWith('utf8mb4_0900_ai_ci', 'at DATETIME', encoding);
  const insert = session.database.prepare('INSERT INTO t (at) VALUES (?)');
  const dates = fc.date({ min: new Date('2025-12-01'), max: new Date('2026-02-01'), noInvalidDate: true });
  for (const date of await fc.sample(dates, { seed, numRuns: 40 }))
    insert.run(date.toISOString().slice(0, 19));
  for (const odd of [null, 'x', 5, '0000-00-00', '-0471-01-01', '-4712-01-01', '-0471-11-01'])
    insert.run(odd);
  const parts = ['%Y', '%Y', '%m', '%d', '%H', '%p', '%j', '%T', '%%', '-', ':', ' ', '/', 'é', '0', '_'];
  const query = (text: string): string => `SELECT ${text} AS m, count(*) FROM t GROUP BY m ORDER BY m`;
  expect(await sqlOf(session, query("DATE_FORMAT(at, '%Y-%m-%d %H:00')"))).not.toContain('obs_mysql');
  for (const format of [...(await textsOf(parts, 4, 100)), '%Y:', '%Y%T', '%Y%m:%d']) {
    const text = `DATE_FORMAT(at, '${format}')`;
    expect((await session.run(query(text))).rows, format).toEqual(
      (await session.run(query(`CONCAT(${text})`))).rows,
    );
  }
});

test('a leading space, which no fast path takes, changes no datetime, decimal or JSON string', async () => {
  const two = (value: number): string => String(value).padStart(2, '0');
  for (const year of ['0000', '2023', '2024', '9999'])
    for (let month = 0; month <= 13; month++)
      for (const day of [0, 1, 28, 29, 30, 31, 32])
        for (const [digits, time] of ['00:00:00', '23:59:59', '24:00:00', '10:60:00', '10:00:60'].entries()) {
          const text = `${year}-${two(month)}-${two(day)} ${time}`;
          expect(canonicalDatetime(text, digits), text).toBe(canonicalDatetime(` ${text}`, digits));
        }
  const outcome = (work: () => unknown): unknown => {
    try {
      return work();
    } catch (error) {
      return String(error);
    }
  };
  const digits = await textsOf(['0', '0', '1', '5', '9', '999'], 5, 24);
  for (const type of ['decimal(10,2)', 'decimal(3,3) unsigned', 'decimal(5,0)', 'decimal(40,25)']) {
    const stored = (text: string): unknown => outcome(() => storedValue(text, valueType(type), 'c'));
    for (const [at, whole] of digits.entries())
      for (const text of digits.slice(0, 8).map(fraction => `${at % 2 ? '-' : ''}0${whole}.${fraction}`))
        expect(stored(text), text).toBe(stored(` ${text}`));
  }
  const unquoted = (text: string): unknown => outcome(() => jsonVersions['json_unquote']?.scalar(text));
  for (const text of await textsOf([...units, '"', 'n', '\n'], 3, 300))
    expect(unquoted(`"${text}"`)).toBe(unquoted(` "${text}"`));
});

test('a query of information_schema is prepared once, although its translation is long', async () => {
  const session = await sessionWith('utf8mb4_bin', 'v INT');
  const sql = await sqlOf(session, 'SELECT * FROM information_schema.columns JOIN information_schema.tables');
  const cache = new StatementCache(session.database);
  cache.get(sql, 'read');
  expect(cache.get(sql, 'read')).toBe(cache.get(sql, 'read'));
});
