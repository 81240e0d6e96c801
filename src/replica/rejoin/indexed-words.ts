/**
 * Compares a full-text index that has no text of its own in the databases `main` and `lost`, and writes the
 * statements that take it from one to the other. An FTS5 index lists each word with its row and position,
 * which is enough to make up a text that is indexed in the same way.
 */
import type Database from 'better-sqlite3';
import { must } from '../../base/assert.ts';
import { backquoted, doubleQuoted, singleQuoted } from '../../base/sqlite-script.ts';
import { type VirtualTable, virtualTableOf } from '../../base/virtual-table.ts';
import { columnsOf, type ComparedTable, hasSameRows } from './compared-tables.ts';
import { failIf, literal, type StoredValue, storedValueOf, textLiteral } from './report-text.ts';

type Side = 'main' | 'lost';
type Posting = readonly [term: string, row: bigint, place: string];

interface Word {
  readonly term: string;
  /** The column is null under `detail = none`, and the position unless `detail = full`. */
  readonly col: string | null;
  readonly offset: number | null;
}

const sides: readonly Side[] = ['main', 'lost'];

export const rebuildSql = ({ name }: ComparedTable): string =>
  `INSERT INTO ${backquoted(name)} (${backquoted(name)}) VALUES ('rebuild');`;

/** A savepoint makes full-text tables write the words that they hold in memory. */
export function flushIndexes(db: Database.Database): void {
  db.exec('SAVEPOINT flush; RELEASE flush');
}

export class IndexedWords {
  readonly #db: Database.Database;
  readonly #table: ComparedTable;
  readonly #definition: VirtualTable;
  readonly #target: string;
  readonly #encoding: string;
  readonly #prepared = new Map<string, Database.Statement>();
  /** Its shadow tables that have a row for each indexed row: the sizes, and the unindexed values. */
  readonly #perRow: readonly ComparedTable[];

  constructor(db: Database.Database, table: ComparedTable, tables: readonly ComparedTable[]) {
    this.#db = db;
    this.#table = table;
    this.#definition = must(virtualTableOf(table.sql), 'the definition of a full-text table');
    this.#target = backquoted(table.name);
    this.#encoding = String(db.pragma('encoding', { simple: true }));
    this.#perRow = tables.filter(
      ({ name, type }) =>
        type === 'shadow' && [`${table.name}_docsize`, `${table.name}_content`].includes(name),
    );
  }

  get hasContent(): boolean {
    return this.#definition.options.get('content') !== '';
  }

  /** FTS4 lists neither the rows nor the positions of a word, so its rows are found by searching. */
  get listsPositions(): boolean {
    return this.#definition.module === 'fts5';
  }

  isSame(): boolean {
    this.#listWords();
    if (this.listsPositions) return !this.#differingRows().some(() => true);
    const found = (side: Side): string =>
      `SELECT term, col, occurrences, iif(col = '*', (SELECT group_concat(docid) FROM ${side}.${this.#target}
         WHERE ${this.#target} MATCH '"' || term || '"'), NULL) FROM temp.obstandby$${side}_words`;
    const lacks = (one: Side, other: Side): boolean =>
      this.#db.prepare(`${found(one)} EXCEPT ${found(other)}`).get() !== undefined;
    return (
      this.#perRow.every(table => hasSameRows(this.#db, table, 'lost')) &&
      !lacks('main', 'lost') &&
      !lacks('lost', 'main')
    );
  }

  /** For FTS5. Each statement may run before the next is read. */
  *statements(): Generator<string> {
    const db = this.#db;
    this.#listWords();
    const rows = new Set(this.#differingRows());
    this.#keepWordsOf(rows);
    const columns = columnsOf(db, 'main', this.#table).map(({ name }) => name);
    const names = columns.map(backquoted).join(', ');
    for (const row of rows) {
      const [old, now] = sides.map(side => this.#rowIn(side, row, columns.slice(1)));
      yield* this.#guard(row, old?.terms);
      if (old !== undefined)
        yield this.#definition.options.get('contentless_delete') === '1'
          ? `DELETE FROM ${this.#target} WHERE rowid = ${row};`
          : `INSERT INTO ${this.#target} (${this.#target}, ${names}) VALUES ('delete', ${row}, ${old.values});`;
      if (now !== undefined) yield `INSERT INTO ${this.#target} (${names}) VALUES (${row}, ${now.values});`;
    }
  }

  #statement<Row>(sql: string): Database.Statement<unknown[], Row> {
    return this.#prepared.getOrInsertComputed(sql, () => this.#db.prepare(sql)) as Database.Statement<
      unknown[],
      Row
    >;
  }

  #shadow(suffix: string): string | undefined {
    const name = this.#table.name + suffix;
    return this.#perRow.some(each => each.name === name) ? backquoted(name) : undefined;
  }

  #listWords(): void {
    flushIndexes(this.#db);
    for (const side of sides) {
      const module = this.listsPositions
        ? `fts5vocab(${side}, ${this.#target}, instance)`
        : `fts4aux(${side}, ${this.#target})`;
      this.#db.exec(`DROP TABLE IF EXISTS temp.obstandby$${side}_words;
        CREATE VIRTUAL TABLE temp.obstandby$${side}_words USING ${module}`);
    }
  }

  /** It may repeat a row. Both lists are ordered by word and row, so one pass merges them. */
  *#differingRows(): Generator<bigint> {
    const postings = (side: Side): IterableIterator<Posting> =>
      this.#db
        .prepare<[], Posting>(
          `SELECT hex(term), doc, concat(col, ' ', offset) FROM temp.obstandby$${side}_words`,
        )
        .raw()
        .safeIntegers()
        .iterate();
    const [olds, news] = [postings('main'), postings('lost')];
    const next = (list: Iterator<Posting>): Posting | undefined => list.next().value as Posting | undefined;
    try {
      for (let [old, now] = [next(olds), next(news)]; old !== undefined || now !== undefined;) {
        const [hasOld, hasNew] = [!isBefore(now, old), !isBefore(old, now)];
        const posting = hasOld ? old : now;
        if (posting !== undefined && (hasOld !== hasNew || old?.[2] !== now?.[2])) yield posting[1];
        if (hasOld) old = next(olds);
        if (hasNew) now = next(news);
      }
    } finally {
      for (const list of [olds, news]) list.return?.();
    }
    for (const { name } of this.#perRow) {
      const select = (side: Side): string =>
        `SELECT ${name.endsWith('_docsize') ? 'id, sz' : '*'} FROM ${side}.${backquoted(name)}`;
      const onlyIn = (one: Side, other: Side): string =>
        `SELECT id FROM (${select(one)} EXCEPT ${select(other)})`;
      yield* this.#db
        .prepare<[], bigint>(`${onlyIn('main', 'lost')} UNION ALL ${onlyIn('lost', 'main')}`)
        .pluck()
        .safeIntegers()
        .iterate();
    }
  }

  /** The Porter stemmer shortens some stems again, such as that of "coffee". A final e prevents that. */
  #keepWordsOf(rows: ReadonlySet<bigint>): void {
    const tokenizer = singleQuoted(this.#definition.options.get('tokenize') ?? 'unicode61');
    this.#db.function('obstandby$is_wanted', { safeIntegers: true }, (row: bigint) => Number(rows.has(row)));
    const wordsIn = (side: Side): string =>
      `SELECT '${side}' AS side, doc, col, offset, term FROM temp.obstandby$${side}_words WHERE obstandby$is_wanted(doc)`;
    for (const name of ['words', 'stems', 'probe'])
      this.#db.exec(`DROP TABLE IF EXISTS temp.obstandby$${name}`);
    this.#db.exec(`CREATE TABLE temp.obstandby$words AS ${sides.map(wordsIn).join(' UNION ALL ')};
      CREATE INDEX temp.obstandby$words_by_row ON obstandby$words (side, doc, offset)`);
    if (!/\bporter\b/i.test(tokenizer)) return;
    this.#db.exec(`CREATE VIRTUAL TABLE temp.obstandby$probe USING fts5(term, tokenize = ${tokenizer});
      CREATE VIRTUAL TABLE temp.obstandby$stems USING fts5vocab(obstandby$probe, instance);
      INSERT INTO obstandby$probe SELECT DISTINCT term FROM obstandby$words;
      UPDATE obstandby$words SET term = term || 'e' WHERE term IN
        (SELECT p.term FROM obstandby$stems AS s JOIN obstandby$probe AS p ON p.rowid = s.doc WHERE s.term <> p.term)`);
  }

  /** The literals of a row that is indexed like this one, and its words. Undefined if it is absent. */
  #rowIn(
    side: Side,
    row: bigint,
    columns: readonly string[],
  ): { values: string; terms: string[] } | undefined {
    const valueIn = (suffix: string, expression: string): StoredValue | undefined => {
      const shadow = this.#shadow(suffix);
      if (shadow === undefined) return undefined;
      const query = `SELECT ${expression} FROM ${side}.${shadow} WHERE id = ?`;
      return this.#statement<StoredValue>(query).pluck().safeIntegers().get(row);
    };
    const words = this.#statement<Word>(
      'SELECT * FROM temp.obstandby$words WHERE side = ? AND doc = ? ORDER BY offset',
    ).all(side, row);
    const sizes = valueIn('_docsize', 'sz');
    if (words.length === 0 && sizes === undefined) return undefined;
    const counts = Buffer.isBuffer(sizes) ? varints(sizes) : undefined;
    let used = 0;
    const values = columns.map((column, at) => {
      if (/\sunindexed$/i.test(this.#definition.columns[at] ?? ''))
        return literal(valueIn('_content', storedValueOf(`c${at}`)) ?? null, this.#encoding);
      const terms = words.filter(({ col }) => (col ?? column) === column).map(({ term }) => term);
      // An index without positions lists a word once, but ranks by the number of words in each column.
      const length = terms.length === 0 ? 0 : (counts?.[at] ?? terms.length);
      const from = words[0]?.col === null ? used : 0;
      used += length;
      return textLiteral(
        this.#text(Array.from({ length }, (_, n) => terms[(from + n) % terms.length] ?? '')),
      );
    });
    return { values: values.join(', '), terms: [...new Set(words.map(({ term }) => term))] };
  }

  /** Each trigram repeats two characters of the one before it. */
  #text(terms: readonly string[]): string {
    if (!/^\W*trigram\b/i.test(this.#definition.options.get('tokenize') ?? '')) return terms.join(' ');
    return terms.map((term, at) => (at === 0 ? term : Array.from(term).at(-1))).join('');
  }

  /** FTS5 checks neither a new row's id nor a deleted row's words, and a wrong one corrupts the index. */
  *#guard(row: bigint, oldTerms: readonly string[] | undefined): Generator<string> {
    const conditions: string[] = [];
    const sizes = this.#shadow('_docsize');
    if (sizes !== undefined) {
      const stored = (id: string): string => `(SELECT hex(sz) FROM ${sizes} WHERE id = ${id})`;
      const old = this.#statement<string>(`SELECT quote(${stored('?')})`)
        .pluck()
        .get(row);
      conditions.push(`${stored(String(row))} IS NOT ${old}`);
    }
    if (oldTerms !== undefined && oldTerms.length > 0) {
      const search = textLiteral(oldTerms.map(doubleQuoted).join(' '));
      conditions.push(`NOT EXISTS (SELECT 1 FROM ${this.#target} (${search}) WHERE rowid = ${row})`);
    }
    const message = `row ${row} of ${this.#table.name} has changed since the failover; correct it in this script`;
    if (conditions.length > 0) yield failIf(conditions.join(' OR '), message);
  }
}

/** The end of a list comes last. */
const isBefore = (one: Posting | undefined, other: Posting | undefined): boolean =>
  one !== undefined && (other === undefined || (one[0] === other[0] ? one[1] < other[1] : one[0] < other[0]));

function varints(bytes: Buffer): number[] {
  const values: number[] = [];
  let value = 0;
  for (const byte of bytes) {
    value = value * 128 + (byte & 127);
    if (byte > 127) continue;
    values.push(value);
    value = 0;
  }
  return values;
}
