/** A database with every kind of page, and the large transactions that change it. */
import type { SimRandom } from '../../support/sim/random.ts';

export const migrations = {
  rebuild: [
    'CREATE TABLE new_item (id INTEGER PRIMARY KEY, n NOT NULL, body)',
    'INSERT INTO new_item SELECT * FROM item',
    'DROP TABLE item',
    'ALTER TABLE new_item RENAME TO item',
    'CREATE INDEX by_body ON item (body)',
  ],
  'new index': ['CREATE INDEX by_body ON item (body)'],
  'update of every row': ["UPDATE item SET body = substr(body, 2) || 'x'"],
  'small change of every row': ['UPDATE item SET n = n + 1000'],
  'rows that grow': ['UPDATE item SET body = body || body', 'UPDATE tag SET name = name || id'],
  'new full-text index': [
    'CREATE VIRTUAL TABLE words USING fts5(body)',
    'INSERT INTO words SELECT body FROM item',
  ],
  deletion: ['DELETE FROM item WHERE id % 3 > 0', 'DELETE FROM tag WHERE id % 2 = 0'],
  VACUUM: ['VACUUM'],
} as const;

export function setUp(random: SimRandom, pageBytes: number): string[] {
  const text = Buffer.from(random.bytes(2 * pageBytes)).toString('hex');
  const numbers = 'WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 90)';
  // The longer values have overflow pages.
  const value = `substr('${text}', i, 10 + i * i * 37 % ${Math.floor(2.5 * pageBytes)})`;
  return [
    'CREATE TABLE note (n)',
    'CREATE TABLE item (id INTEGER PRIMARY KEY, n, body)',
    'CREATE TABLE tag (name PRIMARY KEY, id) WITHOUT ROWID',
    `${numbers} INSERT INTO item SELECT i, i, ${value} FROM s`,
    'INSERT INTO tag SELECT id || body, id FROM item WHERE id % 5 = 0',
    `DELETE FROM item WHERE id % ${random.between(4, 40)} = 0`,
  ];
}

/** One statement, so that it has one snapshot. */
export const contentSql = `SELECT name, sql FROM sqlite_schema
  UNION ALL SELECT id || ' ' || n, body FROM item UNION ALL SELECT id, name FROM tag ORDER BY 1, 2`;
