/**
 * Runs a script on the state at the failover, and compares the result with the lost state. Its statements
 * pass a client's guard, and run on a tenant's kind of connection.
 *
 * Must never change either file: the script's transaction is rolled back, and the lost state is attached only
 * after the script has run, because SQLite looks there for a table that `main` lacks.
 */
import type Database from 'better-sqlite3';
import type { Difference } from '../../api/site/rejoin-types.ts';
import { messageOf, ObError } from '../../base/errors.ts';
import { backquoted, firstToken } from '../../base/sqlite-script.ts';
import { fullTextSuffix, virtualTableOf } from '../../base/virtual-table.ts';
import { tablesLinkedByRowid } from '../../tenant/rowid-links.ts';
import { guardStatement } from '../../tenant/statement-guard.ts';
import { SqlConnection } from '../../tenant/worker/sql-connection.ts';
import {
  columnsOf,
  type ComparedTable,
  hasOtherShadows,
  hasSameRows,
  isInternal,
  schemaOf,
  tablesOf,
} from './compared-tables.ts';
import { scriptStatementBytesMax } from './limits.ts';
import { failIf, literal, type StoredValue, storedValueOf, textLiteral } from './report-text.ts';
import { isIndex, type Report, type ReportOrder } from './row-report.ts';
import { isSameDefinition } from './schema-changes.ts';
import type { ScriptFile } from './script-file.ts';
import { flushIndexes, rebuildSql, IndexedWords } from './indexed-words.ts';

/** They record the responses and ids that the old primary gave out, and have none of the user's data. */
const bookkeeping: ReadonlySet<string> = new Set(['__obs_request', '__obs_outcome', '__obs_counter']);

export const isBookkeeping = ({ name }: ComparedTable): boolean => bookkeeping.has(name);

export class ScriptTrial {
  readonly #connection: SqlConnection;
  readonly #db: Database.Database;
  readonly #after: string;
  readonly #script: ScriptFile;
  readonly #report: Report;
  /** Those of the lost state. */
  #tables: readonly ComparedTable[] = [];

  constructor({ before, after }: ReportOrder, script: ScriptFile, report: Report) {
    // The page size matters only for an empty file.
    this.#connection = SqlConnection.openWriter(before, 4096);
    this.#db = this.#connection.connection;
    this.#after = after;
    this.#script = script;
    this.#report = report;
  }

  /** Returns the error that a user would get, or null. */
  run(): string | null {
    this.#db.exec('PRAGMA foreign_keys = OFF; BEGIN');
    this.#indexKeylessTables();
    try {
      for (const sql of this.#script.statements())
        if (!/^(set|begin)$/.test(firstToken(sql) ?? '')) this.#execute(sql);
    } catch (error) {
      return messageOf(error);
    }
    this.#db.prepare('ATTACH ? AS lost').run(this.#after);
    this.#tables = tablesOf(this.#db, 'lost');
    return null;
  }

  /** The virtual tables that the script has left to their triggers, in vain. Call it after `run`. */
  missedByTriggers(): ComparedTable[] {
    const tables = this.#comparable();
    const hasSameLinks = (virtual: ComparedTable): boolean =>
      tablesLinkedByRowid(this.#db, virtual.name, virtual.sql).every(({ name, rowid }) =>
        tables.every(table => table.name !== name || this.#isSame({ ...table, keptRowid: rowid })),
      );
    return tables.filter(table => this.#isFilled(table) && !(this.#isSame(table) && hasSameLinks(table)));
  }

  /** Adds to the script what no row change has, and returns what still differs. Call it last. */
  complete(): Difference[] {
    const differences = this.#schemaDifferences();
    const add = (name: string, what: string, statements: Iterable<string>): void => {
      if (!this.#attempt(statements)) differences.push({ name, reason: `its ${what} cannot be set` });
    };
    for (const table of this.#comparable()) {
      if (virtualTableOf(table.sql)?.module === 'fts5')
        add(table.name, 'options', this.#searchSettings(table));
      if (this.#isFilled(table) || (isIndex(table) ? this.#repair(table) : this.#isSame(table))) continue;
      const reason = isIndex(table) ? 'its words cannot be restored from the index' : 'its rows differ';
      differences.push({ name: table.name, reason });
    }
    add('sqlite_sequence', 'counters', this.#counters());
    add('main', 'user_version and application_id', this.#headerFields());
    const internal = [...this.#tables, ...tablesOf(this.#db, 'main')].filter(isInternal);
    for (const [name, table] of new Map(internal.map(each => [each.name, each])))
      if (!isBookkeeping(table) && !this.#hasSameSetting(table))
        differences.push({
          name,
          reason: 'the file has no users, tokens, settings or records of migrations',
        });
    return differences;
  }

  [Symbol.dispose](): void {
    try {
      if (this.#db.inTransaction) this.#db.exec('ROLLBACK');
      this.#db.pragma('main.journal_mode = DELETE');
    } finally {
      this.#connection.close();
    }
  }

  #execute(sql: string): void {
    const bytes = Buffer.byteLength(sql);
    if (bytes >= scriptStatementBytesMax)
      throw new ObError('OBS_SQL_PACKET_TOO_LARGE', { bytes, max: scriptStatementBytesMax });
    const kind = guardStatement(sql, { internal: false });
    // A prepared statement keeps its memory until the event loop turns.
    if (kind !== 'schema') return this.#connection.exec(sql);
    this.#connection.statement(sql, kind).run([], 1);
    this.#connection.schemaMayHaveChanged();
  }

  /** Each change to such a table would otherwise read all of it. */
  #indexKeylessTables(): void {
    for (const [at, table] of this.#report.changed.entries()) {
      const columns = table.type === 'table' && !isInternal(table) ? columnsOf(this.#db, 'main', table) : [];
      if (columns.length === 0 || columns.some(({ pk }) => pk > 0) || !this.#report.edited.has(table.name))
        continue;
      const parts = columns.map(({ name }) => `${backquoted(name)} COLLATE BINARY`);
      this.#db.exec(`CREATE INDEX obstandby$trial_${at} ON ${backquoted(table.name)} (${parts.join()})`);
    }
  }

  /** Runs the statements, and adds them to the script if they all succeed and then `hasWorked`. */
  #attempt(statements: Iterable<string>, hasWorked: () => boolean = () => true): boolean {
    const { bytes } = this.#script;
    this.#db.exec('SAVEPOINT attempt');
    let isKept = false;
    try {
      for (const sql of statements) {
        this.#script.write(`${sql}\n`);
        this.#execute(sql);
      }
      isKept = hasWorked();
    } catch (error) {
      // An error that ends the transaction, such as a full disk, ends the trial.
      if (!this.#db.inTransaction) throw error;
    }
    if (!isKept) this.#script.truncate(bytes);
    this.#db.exec(`${isKept ? '' : 'ROLLBACK TO attempt; '}RELEASE attempt`);
    return isKept;
  }

  /** The user's tables that both states have. The server's own triggers keep a FULLTEXT key complete. */
  #comparable(): ComparedTable[] {
    const names = new Set(tablesOf(this.#db, 'main').map(({ name, type }) => `${type} ${name}`));
    return this.#tables
      .filter(
        table => table.type !== 'shadow' && !isInternal(table) && names.has(`${table.type} ${table.name}`),
      )
      .filter(table => !(table.name.endsWith(fullTextSuffix) && this.#isFilled(table)))
      .map(table => ({ ...table, keptRowid: this.#report.keptRowids.get(table.name) }));
  }

  #isFilled({ name }: ComparedTable): boolean {
    return this.#report.filled.has(name.toLowerCase());
  }

  #isSame(table: ComparedTable): boolean {
    if (table.type === 'table') return hasSameRows(this.#db, table, 'lost');
    if (!this.#hasOtherShadows(table)) return true;
    return isIndex(table)
      ? new IndexedWords(this.#db, table, this.#tables).isSame()
      : hasSameRows(this.#db, table, 'lost');
  }

  #hasOtherShadows(table: ComparedTable): boolean {
    flushIndexes(this.#db);
    return hasOtherShadows(this.#db, table, this.#tables, 'lost');
  }

  /** An internal table may be a setting by its mere existence. */
  #hasSameSetting(table: ComparedTable): boolean {
    const isIn = (schema: string): boolean => columnsOf(this.#db, schema, table).length > 0;
    return isIn('main') && isIn('lost') && hasSameRows(this.#db, table, 'lost');
  }

  /** A rebuild comes first, because it is also right for the rows that the new primary has changed. */
  #repair(table: ComparedTable): boolean {
    if (!this.#hasOtherShadows(table)) return true;
    const index = new IndexedWords(this.#db, table, this.#tables);
    const isSame = (): boolean => index.isSame();
    if (index.listsPositions && isSame()) return true;
    if (index.hasContent && this.#attempt([rebuildSql(table)], isSame)) return true;
    return index.listsPositions ? this.#attempt(index.statements(), isSame) : isSame();
  }

  #schemaDifferences(): Difference[] {
    const [applied, lost] = ['main', 'lost'].map(
      schema => new Map(schemaOf(this.#db, schema).map(each => [`${each.type} ${each.name}`, each])),
    );
    return [...new Map([...(applied ?? []), ...(lost ?? [])])].flatMap(([key, { type, name }]) => {
      const [old, now] = [applied?.get(key), lost?.get(key)];
      if (old === undefined) return { name, reason: `the file does not create this ${type}` };
      if (now === undefined)
        return isTrialIndex(name) ? [] : { name, reason: `the file does not drop this ${type}` };
      return isSameDefinition(old, now) ? [] : { name, reason: `the file does not redefine this ${type}` };
    });
  }

  /** The options that an FTS5 table stores, such as its ranking function. */
  #searchSettings({ name }: ComparedTable): string[] {
    const [table, config] = [backquoted(name), backquoted(`${name}_config`)];
    const encoding = String(this.#db.pragma('encoding', { simple: true }));
    return this.#rows<[string, StoredValue]>(
      `SELECT k, ${storedValueOf('v')} FROM (SELECT * FROM lost.${config} EXCEPT SELECT * FROM main.${config})
       WHERE k <> 'version'`,
    ).map(
      ([key, value]) =>
        `INSERT INTO ${table} (${table}, rank) VALUES (${textLiteral(key)}, ${literal(value, encoding)});`,
    );
  }

  /** The id of a lost row that was deleted again may be known outside the database. */
  *#counters(): Generator<string> {
    const hasCounters = (schema: string): boolean =>
      this.#rows(`SELECT 1 FROM ${schema}.sqlite_schema WHERE name = 'sqlite_sequence'`).length > 0;
    if (!['main', 'lost'].every(hasCounters)) return;
    const raised = this.#rows<[string, bigint]>(
      `SELECT name, seq FROM lost.sqlite_sequence AS l
       WHERE name IN (SELECT name FROM pragma_table_list WHERE schema = 'main' AND type = 'table')
       AND seq > ifnull((SELECT max(seq) FROM main.sqlite_sequence WHERE name = l.name), 0)`,
    );
    for (const [table, last] of raised) {
      const name = textLiteral(table);
      yield `UPDATE sqlite_sequence SET seq = ${last} WHERE name = ${name} AND seq < ${last};`;
      yield `INSERT INTO sqlite_sequence SELECT ${name}, ${last} WHERE ${name} NOT IN (SELECT name FROM sqlite_sequence);`;
    }
  }

  *#headerFields(): Generator<string> {
    for (const field of ['user_version', 'application_id']) {
      const [old, now] = ['main', 'lost'].map(schema =>
        Number(this.#db.pragma(`${schema}.${field}`, { simple: true })),
      );
      if (old === now) continue;
      const message = `${field} has changed since the failover; correct it in this script`;
      yield failIf(`(SELECT * FROM pragma_${field}) NOT IN (${old}, ${now})`, message);
      yield `PRAGMA ${field} = ${now};`;
    }
  }

  #rows<Row>(query: string): Row[] {
    return this.#db.prepare<[], Row>(query).raw().safeIntegers().all();
  }
}

const isTrialIndex = (name: string): boolean => name.startsWith('obstandby$trial_');
