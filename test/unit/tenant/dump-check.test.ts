/** A dump is refused if its rows would load to other rows or search results. */
import Database from 'better-sqlite3';
import { load } from 'sqlite-vec';
import { expect, onTestFinished, test } from 'vitest';
import { dumpMark, refuseLossyDump } from '../../../src/tenant/dump-check.ts';

function dumpOf(schema: string, isWhole = true): () => void {
  const db = new Database(':memory:');
  onTestFinished(() => void db.close());
  load(db);
  db.exec(schema);
  return () => refuseLossyDump(db, `${dumpMark('T', isWhole)}SELECT * FROM t`);
}

const docs = (key: string): string =>
  `CREATE TABLE doc (${key}, body TEXT); INSERT INTO doc (rowid, body) VALUES (2, 'two'), (3, 'three');`;
const [implicit, keyed] = [docs('name TEXT PRIMARY KEY'), docs('id INTEGER PRIMARY KEY')];
const indexed = "INSERT INTO t (t) VALUES ('rebuild')";
const vectors = "CREATE VIRTUAL TABLE t USING vec0(e float[1]); INSERT INTO t VALUES (2, '[2]'), (3, '[3]')";

test.each([
  [/without content/, "CREATE VIRTUAL TABLE t USING fts5(body, content = '')"],
  [/without content/, 'CREATE VIRTUAL TABLE t USING fts4(body, content="")'],
  [/languages/, 'CREATE VIRTUAL TABLE t USING fts4(body, languageid=lang)'],
  [/ranking/, "CREATE VIRTUAL TABLE t USING fts5(body); INSERT INTO t (t, rank) VALUES ('rank', 'bm25(2)')"],
  [/row ids of doc/, `${implicit} CREATE VIRTUAL TABLE t USING fts5(body, content = doc); ${indexed}`],
  [/row ids of doc/, `${implicit} CREATE VIRTUAL TABLE t USING fts4(content=doc); ${indexed}`],
  [
    /row ids of doc/,
    `${implicit} CREATE VIEW shown AS SELECT rowid AS id, body FROM doc;
     CREATE VIRTUAL TABLE t USING fts5(body, content = shown, content_rowid = id); ${indexed}`,
  ],
  [/row ids of doc/, `${implicit} ${vectors}`],
  [
    /row ids of doc/,
    `${implicit} CREATE VIRTUAL TABLE t USING rtree(id, a, b); INSERT INTO t VALUES (3, 0, 1)`,
  ],
  [
    /exactly the rows/,
    `${keyed} CREATE VIRTUAL TABLE t USING fts5(body, content = doc); INSERT INTO t (rowid, body) VALUES (2, 'two')`,
  ],
  [/column v/, "CREATE TABLE t (k TEXT, v); INSERT INTO t VALUES ('a', 1), ('b', 'one')"],
  [/column v/, 'CREATE TABLE t (v); INSERT INTO t VALUES (2.0)'],
  [/column v has an infinite/, "CREATE TABLE t (k TEXT, v REAL); INSERT INTO t VALUES ('é', -1e999)"],
  [/column v has text/, "CREATE TABLE t (v TEXT); INSERT INTO t VALUES ('a'), (CAST(x'ff41' AS TEXT))"],
  [/column v has text/, "CREATE TABLE t (v TEXT); INSERT INTO t VALUES (CAST(x'4193' AS TEXT))"],
  [/column v/, "CREATE TABLE t (v BLOB); INSERT INTO t VALUES ('text')"],
])('it is refused for %s: %s', (reason, schema) => {
  expect(dumpOf(schema)).toThrow(new RegExp(`${reason.source}.*tenant export`));
});

test.each([
  `${keyed} CREATE VIRTUAL TABLE t USING fts5(body, content = doc, content_rowid = id); ${indexed}`,
  `${keyed} CREATE VIRTUAL TABLE t USING fts4(content=doc); ${indexed}`,
  `${keyed} ${vectors}; CREATE TABLE log (v); INSERT INTO log (rowid) VALUES (2), (3), (4)`,
  `${implicit} INSERT INTO doc (rowid) VALUES (1); ${vectors}`,
  `${implicit} CREATE VIRTUAL TABLE t USING vec0(name text primary key, e float[1]);
   INSERT INTO t VALUES ('a', '[1]'), ('b', '[2]'), ('c', '[3]')`,
  `${implicit} CREATE VIRTUAL TABLE t USING fts5(name); INSERT INTO t (rowid) VALUES (2), (3);
   CREATE TRIGGER added AFTER INSERT ON doc BEGIN INSERT INTO t VALUES (new.name); END`,
  `${implicit} CREATE VIRTUAL TABLE t USING fts5(name); INSERT INTO t (rowid) VALUES (7), (8);
   CREATE TRIGGER added AFTER INSERT ON doc BEGIN INSERT INTO t VALUES (new.name); END;
   CREATE TABLE visit (at); INSERT INTO visit (rowid) VALUES (7), (8)`,
  "CREATE TABLE t (s TEXT, r REAL); INSERT INTO t VALUES ('größe \uFFFD', 1.7e308), ('9e999', NULL)",
  "PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (s TEXT); INSERT INTO t VALUES ('größe')",
  "CREATE TABLE t (n, s, b BLOB, r REAL); INSERT INTO t VALUES (1, 'a', x'00', 2), (1.5, NULL, NULL, 'text')",
])('it is allowed for %s', schema => {
  expect(dumpOf(schema)).not.toThrow();
});

test('rows are not filtered or sorted if a virtual table refers to their implicit row ids', () => {
  const rows = "CREATE TABLE t (name TEXT PRIMARY KEY); INSERT INTO t VALUES ('b'), ('a');";
  const linked = `${rows} CREATE VIRTUAL TABLE v USING vec0(e float[1]); INSERT INTO v VALUES (1, '[1]'), (2, '[2]')`;
  expect(dumpOf(linked)).not.toThrow();
  expect(dumpOf(linked, false)).toThrow(/v refers to its implicit row ids.*tenant export/);
  expect(dumpOf(rows, false)).not.toThrow();
});
