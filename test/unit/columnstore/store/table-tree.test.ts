/**
 * The rows that are derived from changed pages, against the rows that SQLite itself shows before and after
 * random statements.
 */
import Database from 'better-sqlite3';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { changedRows, digestOf, TableTree } from '../../../../src/columnstore/store/table-tree.ts';

/**
 * Follows table `t`. It is told exactly the pages whose bytes differ, which is the least that the log
 * contains.
 */
class Follower {
  readonly tree = new TableTree(12_345);
  pagesRead = 0;
  #image: Buffer = Buffer.alloc(0);
  readonly #db: Database.Database;

  constructor(db: Database.Database) {
    this.#db = db;
  }

  update() {
    const [before, image] = [this.#image, this.#db.serialize()];
    const size = Number(this.#db.pragma('page_size', { simple: true }));
    const pageOf = (bytes: Buffer, page: number) => bytes.subarray((page - 1) * size, page * size);
    const all = Array.from({ length: image.length / size }, (_, index) => index + 1);
    const changed = new Set(all.filter(page => !pageOf(before, page).equals(pageOf(image, page))));
    const root = this.#db.prepare("SELECT rootpage FROM sqlite_schema WHERE name = 't'").pluck().get();
    const read = (page: number) => {
      this.pagesRead += 1;
      return pageOf(image, page);
    };
    this.#image = image;
    this.pagesRead = 0;
    return this.tree.update({ usableBytes: size, read }, Number(root), changed, () => undefined);
  }
}

const rowid = fc.oneof(
  { weight: 8, arbitrary: fc.bigInt(-20n, 400n) },
  { weight: 1, arbitrary: fc.bigInt(-(2n ** 63n), 2n ** 63n - 500n) },
);
const table = fc.constantFrom('t', 't', 'other');
const size = fc.oneof(fc.nat(40), fc.integer({ min: 400, max: 520 }), fc.nat(3_000));
const letter = fc.constantFrom('a', 'b', 'c');
const range = fc
  .tuple(rowid, fc.bigInt(0n, 150n))
  .map(([from, count]) => `id BETWEEN ${from} AND ${from + count}`);

const statement = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.tuple(table, rowid, fc.nat(120), size, letter).map(
      ([name, from, count, bytes, fill]) =>
        `WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})
         REPLACE INTO ${name} SELECT ${from} + i, printf('%.*c', ${bytes}, '${fill}') FROM n`,
    ),
  },
  {
    weight: 2,
    arbitrary: fc.tuple(table, range).map(([name, where]) => `DELETE FROM ${name} WHERE ${where}`),
  },
  // Only the last overflow page changes.
  fc
    .tuple(range, letter)
    .map(([where, last]) => `UPDATE t SET v = substr(v, 1, length(v) - 1) || '${last}' WHERE ${where}`),
  range.map(where => `UPDATE OR IGNORE t SET id = id + 77 WHERE ${where}`),
  fc.constantFrom(
    'DELETE FROM t',
    'DELETE FROM t WHERE id % 3 = 0',
    'VACUUM',
    'PRAGMA incremental_vacuum',
    'DROP TABLE other; CREATE TABLE other (id INTEGER PRIMARY KEY, v)',
    'ALTER TABLE t RENAME TO x; ALTER TABLE other RENAME TO t; ALTER TABLE x RENAME TO other',
  ),
);

const history = fc.record({
  pageBytes: fc.constantFrom(512, 512, 4096, 65_536),
  autoVacuum: fc.constantFrom('NONE', 'FULL', 'INCREMENTAL'),
  batches: fc.array(fc.array(statement, { minLength: 1, maxLength: 4 }), { minLength: 4, maxLength: 12 }),
});

function open({ pageBytes, autoVacuum }: { pageBytes: number; autoVacuum: string }, suffix = '') {
  const db = new Database(':memory:');
  db.exec(`PRAGMA page_size = ${pageBytes}; PRAGMA auto_vacuum = ${autoVacuum};
    CREATE TABLE other (id INTEGER PRIMARY KEY, v) ${suffix}; CREATE TABLE t (id INTEGER PRIMARY KEY, v) ${suffix}`);
  return db;
}

const rowsOf = (db: Database.Database) =>
  new Map(db.prepare<[], [bigint, string]>('SELECT id, v FROM t ORDER BY id').raw().safeIntegers().all());

const onlyIn = (rows: Map<bigint, string>, others: Map<bigint, string>) =>
  [...rows].flatMap(([id, value]) => (others.get(id) === value ? [] : [id]));

test('exactly the changed rows are derived', async () => {
  const property = fc.property(history, async ({ batches, ...settings }) => {
    const db = open(settings);
    const follower = new Follower(db);
    let before = rowsOf(db);
    for (const batch of batches) {
      for (const sql of batch) db.exec(sql);
      const [changes, after] = [changedRows(await follower.update(), Number.POSITIVE_INFINITY), rowsOf(db)];
      expect(changes?.deleted).toEqual(onlyIn(before, after));
      expect([...(changes?.inserted.keys() ?? [])]).toEqual(onlyIn(after, before));
      before = after;
    }
    db.close();
  });
  await fc.assert(property, { numRuns: 100 });
});

test('the digest of a table without a rowid changes exactly when its rows do', async () => {
  const property = fc.property(history, async ({ batches, ...settings }) => {
    const db = open(settings, 'WITHOUT ROWID');
    const follower = new Follower(db);
    let before = { rows: '', digest: 0n };
    for (const batch of batches) {
      for (const sql of batch) db.exec(sql.replace(/CREATE TABLE.*/, '$& WITHOUT ROWID'));
      await follower.update();
      const after = { rows: [...rowsOf(db)].join(';'), digest: digestOf(follower.tree.rows()) };
      expect(after.digest === before.digest).toBe(after.rows === before.rows);
      before = after;
    }
    db.close();
  });
  await fc.assert(property, { numRuns: 40 });
});

test('one changed row costs one path of the tree, and too many changes are not listed', async () => {
  const db = open({ pageBytes: 512, autoVacuum: 'NONE' });
  db.exec(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 10000) INSERT INTO t SELECT i, 'a' FROM n",
  );
  const follower = new Follower(db);
  await follower.update();
  db.exec("UPDATE t SET v = 'b' WHERE id = 5000");
  expect(changedRows(await follower.update(), 1)?.deleted).toEqual([5000n]);
  expect(follower.pagesRead).toBe(3);
  db.exec('DELETE FROM t');
  expect(changedRows(await follower.update(), 9_999)).toBeNull();
  db.close();
});
