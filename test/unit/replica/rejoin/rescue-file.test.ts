/** The file of `reinstate` gives back the lost rows and search results, or names what it lacks. */
import { copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import * as fc from 'fast-check';
import { load } from 'sqlite-vec';
import { afterAll, expect, test } from 'vitest';
import { scriptChunkBytes, scriptStatementBytesMax } from '../../../../src/replica/rejoin/limits.ts';
import { statementBytesMaxDefault } from '../../../../src/sql/limits.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { rescueOf } from '../../../support/rescue-files.ts';

const directory = temporaryDirectory();
let files = 0;
afterAll(endAll);

function withFile<Result>(path: string, use: (db: Database.Database) => Result): Result {
  const db = new Database(path);
  try {
    load(db);
    return use(db.exec('PRAGMA synchronous = OFF; PRAGMA foreign_keys = OFF'));
  } finally {
    db.close();
  }
}

const answers = (path: string, queries: readonly string[]): unknown[][] =>
  withFile(path, db => queries.map(query => db.prepare(query).raw().all()));

function lose(setUp: string, change: string, isExact = true) {
  const [before, after] = [join(directory, `${++files}.db`), join(directory, `${++files}.db`)];
  withFile(before, db => db.exec(setUp));
  copyFileSync(before, after);
  withFile(after, db => db.exec(change));
  const rescue = rescueOf(before, after, isExact);
  const apply = (newer = ''): void =>
    void withFile(before, db => db.exec(newer).exec(rescue.script.replaceAll(/^SET .*/gm, '')));
  return { ...rescue, before, after, apply, named: rescue.differences.map(({ name }) => name) };
}

/** A virtual table `s` that follows the table `doc`. Each function gets the expressions of a row's values. */
interface Follower {
  readonly using: string;
  readonly insert: (id: string, body: string) => string;
  readonly remove: ((id: string, body: string) => string) | null;
  readonly queries: readonly string[];
}

const words = ['green', 'tea', 'coffee', 'Größe', 'houses'];
const byId = (id: string): string => `DELETE FROM s WHERE rowid = ${id}`;
const byCommand = (id: string, body: string): string =>
  `INSERT INTO s (s, rowid, body) VALUES ('delete', ${id}, ${body})`;
const fullText = (using: string, remove: Follower['remove']): Follower => ({
  using,
  insert: (id, body) => `INSERT INTO s (rowid, body) VALUES (${id}, ${body})`,
  remove,
  queries: [...words, ...(/detail/.test(using) ? [] : ['"green tea"', '"tea green"'])].map(
    search =>
      `SELECT s.rowid, (SELECT body FROM doc WHERE doc.rowid = s.rowid) FROM s WHERE s MATCH '${search}'`,
  ),
});
const vectors = (type: string, value: (n: string) => string): Follower => ({
  using: `vec0(size integer partition key, e ${type}, score float, is_long boolean, title text, +body text, chunk_size=8)`,
  insert: (id, body) => {
    const n = `length(${body})`;
    return `INSERT INTO s VALUES (${id}, ${n} / 9, ${value(n)}, ${n} * 1.0, ${n} > 9, ${body}, ${body})`;
  },
  remove: byId,
  queries: [
    'SELECT *, (SELECT body FROM doc WHERE doc.rowid = s.rowid) FROM s ORDER BY rowid',
    `SELECT distance FROM s WHERE e MATCH ${value('5')} AND k = 3 AND score > 3`,
  ],
});
const followers: readonly Follower[] = [
  fullText('fts5(body)', byId),
  fullText('fts5(body, content = doc)', byCommand),
  fullText("fts5(body, content = '')", byCommand),
  fullText("fts5(body, content = '', columnsize = 0, tokenize = porter)", byCommand),
  fullText("fts5(body, content = '', contentless_delete = 1, tokenize = trigram)", byId),
  fullText("fts5(other, body, content = '', contentless_delete = 1, detail = none)", byId),
  fullText('fts4(body)', byId),
  fullText('fts4(body, content=doc)', byId),
  fullText('fts4(body, content="")', null),
  {
    using: 'fts4(body, languageid=lang)',
    insert: (id, body) => `INSERT INTO s (rowid, body, lang) VALUES (${id}, ${body}, length(${body}) % 2)`,
    remove: byId,
    queries: ['SELECT rowid, body, lang FROM s'],
  },
  {
    using: 'rtree(id, low, high, +body)',
    insert: (id, body) => `INSERT INTO s VALUES (${id}, 0.1, length(${body}) + 0.3, ${body})`,
    remove: byId,
    queries: ['SELECT *, (SELECT body FROM doc WHERE doc.rowid = s.id) FROM s WHERE high > 4 ORDER BY id'],
  },
  vectors('float[2]', n => `json_array(${n}, 1)`),
  vectors('int8[2]', n => `vec_int8(json_array(${n}, -1))`),
  vectors('bit[8]', n => `vec_bit(unhex(printf('%02x', ${n})))`),
];

const body = fc
  .array(fc.constantFrom(...words), { minLength: 1, maxLength: 3 })
  .map(list => `'${list.join(' ')}'`);
const steps = fc.array(fc.record({ slot: fc.nat(4), body: fc.option(body, { freq: 3 }) }), {
  minLength: 3,
  maxLength: 8,
});
const history = fc.record({
  key: fc.constantFrom('id INTEGER PRIMARY KEY, slot', 'slot TEXT PRIMARY KEY', 'slot'),
  hasTrigger: fc.record({ insert: fc.boolean(), update: fc.boolean(), delete: fc.boolean() }),
  isAudited: fc.boolean(),
  kept: steps,
  lost: steps,
});
type History = typeof history extends fc.Arbitrary<infer Drawn> ? Drawn : never;

/** The application keeps `s` up to date wherever no trigger does. */
function scriptsOf({ using, insert, remove }: Follower, { key, hasTrigger, isAudited, kept, lost }: History) {
  const audit = isAudited ? 'INSERT INTO journal VALUES (1);' : '';
  const trigger = (event: string, action: string): string =>
    `CREATE TRIGGER "${event}" ${event} ON doc BEGIN ${action}; ${audit} END`;
  const [added, removed] = [insert('new.rowid', 'new.body'), remove?.('old.rowid', 'old.body')];
  const schema = [
    `CREATE TABLE doc (${key}, body); CREATE TABLE journal (entry); CREATE VIRTUAL TABLE s USING ${using}`,
    hasTrigger.insert ? trigger('AFTER INSERT', added) : '',
    hasTrigger.update && removed
      ? `${trigger('BEFORE UPDATE', removed)}; ${trigger('AFTER UPDATE', added)}`
      : '',
    hasTrigger.delete && removed ? trigger('BEFORE DELETE', removed) : '',
  ];
  const bodies = new Map<number, string>();
  const sqlOf = ({ slot, body }: History['kept'][number]): string[] => {
    const [old, where] = [bodies.get(slot), `WHERE slot = '${slot}'`];
    const id = `(SELECT rowid FROM doc ${where})`;
    if (old === undefined ? body === null : remove === null) return [];
    const event = old === undefined ? 'insert' : body === null ? 'delete' : 'update';
    if (body === null) bodies.delete(slot);
    else bodies.set(slot, body);
    const write = {
      insert: `INSERT INTO doc (slot, body) VALUES ('${slot}', ${body})`,
      update: `UPDATE doc SET body = ${body} ${where}`,
      delete: `DELETE FROM doc ${where}`,
    }[event];
    return hasTrigger[event]
      ? [write]
      : [old && remove?.(id, old), write, body && insert(id, body)].map(sql => sql ?? '');
  };
  return [[...schema, ...kept.flatMap(sqlOf)].join(';\n'), lost.flatMap(sqlOf).join(';\n')] as const;
}

test.each(followers.map((follower, seed) => [follower.using, follower, seed] as const))(
  'whatever triggers touch %s, it is equal after the file, or named',
  async (using, follower, seed) => {
    const queries = [
      'SELECT slot, body FROM doc ORDER BY 1',
      'SELECT count(*) FROM journal',
      ...follower.queries,
    ];
    for (const drawn of await fc.sample(history, { seed, numRuns: 6 })) {
      const [setUp, change] = scriptsOf(follower, drawn);
      const { before, after, apply, named, script } = lose(setUp, change);
      const context = [setUp, '-- lost:', change, script].join('\n');
      // Only FTS4 does not tell which words a row without text has.
      expect(named, context).toEqual(using === 'fts4(body, content="")' && named.length > 0 ? ['s'] : []);
      apply();
      const compared = named.length > 0 ? queries.slice(0, 2) : queries;
      const [got, wanted] = [before, after].map(path => answers(path, compared));
      expect(got, context).toEqual(wanted);
    }
  },
);

test.each([
  ['a dropped table', 'CREATE TABLE t (v)', 'DROP TABLE t', ['t']],
  ['a renamed table', 'CREATE TABLE t (v); INSERT INTO t VALUES (1)', 'ALTER TABLE t RENAME TO u', ['u']],
  ['a dropped column', 'CREATE TABLE t (v, w)', 'ALTER TABLE t DROP w', ['t']],
  ['a lost user', 'CREATE TABLE __obs_user (v)', 'INSERT INTO __obs_user VALUES (1)', ['__obs_user']],
  ['a lost setting', 'CREATE TABLE t (v)', 'CREATE TABLE __obs_optimistic (v)', ['__obs_optimistic']],
  [
    'a row that the new primary would refuse',
    'CREATE TABLE t (v CHECK (v > 0)); CREATE TABLE u (v)',
    'PRAGMA ignore_check_constraints = ON; INSERT INTO t VALUES (0); INSERT INTO u VALUES (1)',
    ['t', 'u'],
  ],
  [
    'FTS4 without content or triggers',
    'CREATE VIRTUAL TABLE f USING fts4(v, content="")',
    "INSERT INTO f (docid, v) VALUES (1, 'tea')",
    ['f'],
  ],
])('%s is named in the result and in the heading', (_, setUp, change, names) => {
  const { named, script } = lose(setUp, change);
  expect([...new Set(named)]).toEqual(names);
  const [, heading] = script.slice(0, script.indexOf('\nSET ')).split('INCOMPLETE');
  for (const name of names) expect(heading).toContain(`--   ${name}: `);
});

test('a file without the state at the failover names the tables whose changes it comments out', () => {
  expect(lose('CREATE TABLE t (v); CREATE TABLE u (v)', 'INSERT INTO t VALUES (1)', false).named).toEqual([
    't',
  ]);
});

test('the outcomes of a proxy are no loss', () => {
  const { named, script } = lose('CREATE TABLE __obs_outcome (v)', 'INSERT INTO __obs_outcome VALUES (1)');
  expect([named, script.includes('INCOMPLETE')]).toEqual([[], false]);
});

test('the trial changes neither state, and leaves no file', () => {
  const { before, after } = lose('CREATE TABLE t (v)', 'ALTER TABLE t RENAME TO u; INSERT INTO u VALUES (1)');
  const bytes = readFileSync(after);
  rescueOf(before, after);
  expect(readFileSync(after).equals(bytes)).toBe(true);
  expect(answers(before, ['SELECT name FROM sqlite_schema'])).toEqual([[['t']]]);
  expect(readdirSync(directory).filter(name => !/\.(db|sql)$/.test(name))).toEqual([]);
});

test('triggers that fill their table go on firing, so the ids of newer rows are no obstacle', () => {
  const { before, apply } = lose(
    `CREATE TABLE doc (name TEXT PRIMARY KEY); CREATE VIRTUAL TABLE f USING fts5(name);
     CREATE VIRTUAL TABLE terms USING fts5vocab(f, row);
     CREATE TRIGGER g AFTER INSERT ON doc BEGIN INSERT INTO f (rowid, name) VALUES (new.rowid, new.name); END`,
    "INSERT INTO doc VALUES ('lost')",
  );
  apply("INSERT INTO doc VALUES ('newer')");
  expect(answers(before, ["SELECT doc.name FROM f('lost') JOIN doc ON doc.rowid = f.rowid"])).toEqual([
    [['lost']],
  ]);
});

test.each([
  ['taken', "INSERT INTO f (rowid, v) VALUES (2, 'newer')"],
  [
    'changed',
    "INSERT INTO f (f, rowid, v) VALUES ('delete', 1, 'old'); INSERT INTO f (rowid, v) VALUES (1, 'newer')",
  ],
])('the file fails if the new primary has %s a row of an index without content', (_, newer) => {
  const { apply } = lose(
    "CREATE VIRTUAL TABLE f USING fts5(v, content = ''); INSERT INTO f (rowid, v) VALUES (1, 'old')",
    "INSERT INTO f (f, rowid, v) VALUES ('delete', 1, 'old'); INSERT INTO f (rowid, v) VALUES (2, 'lost')",
  );
  expect(() => apply(newer)).toThrow(/of f has changed since the failover/);
});

test.each([
  [
    'an index of some rows only',
    'CREATE TABLE doc (id INTEGER PRIMARY KEY, v); CREATE VIRTUAL TABLE f USING fts5(v, content = doc)',
    "INSERT INTO doc VALUES (1, 'tea'), (2, 'tea'); INSERT INTO f (rowid, v) VALUES (2, 'tea')",
    "SELECT rowid FROM f('tea')",
  ],
  [
    'the ranking function and unindexed values of a new index',
    'CREATE TABLE t (v)',
    `CREATE VIRTUAL TABLE f USING fts5(a, b, c UNINDEXED, content = '', contentless_unindexed = 1);
     INSERT INTO f (f, rank) VALUES ('rank', 'bm25(1, 9)'); INSERT INTO f VALUES ('tea', 'x', 2.0), ('x', 'tea', 'A')`,
    "SELECT rowid, rank, quote(c) FROM f('tea') ORDER BY rank",
  ],
  [
    'values that sqlite-vec updates in place',
    "CREATE VIRTUAL TABLE v USING vec0(id text primary key, p text partition key, e float[1], b bit[8], m text, +a blob); INSERT INTO v VALUES ('k', 'p', '[1]', vec_bit(x'01'), 'a text of more than 12 bytes', x'00')",
    "DELETE FROM v; INSERT INTO v VALUES ('k', 'p', '[2]', vec_bit(x'01'), 'short', NULL)",
    'SELECT * FROM v',
  ],
  [
    'a value that spans several pieces of the file',
    'CREATE TABLE t (v)',
    `INSERT INTO t VALUES (replace(hex(zeroblob(${scriptChunkBytes})), '00', 'é;')), ('next')`,
    'SELECT length(v) FROM t',
  ],
])('it restores %s', (_, setUp, change, query) => {
  const { before, after, apply, named, script } = lose(setUp, change);
  expect(named, script.slice(0, 2000)).toEqual([]);
  apply();
  expect(answers(before, [query])).toEqual(answers(after, [query]));
});

test('the trial has the limit of a server on the size of a statement', () => {
  expect(scriptStatementBytesMax).toBe(statementBytesMaxDefault);
});
