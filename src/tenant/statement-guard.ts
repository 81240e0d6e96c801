/**
 * Decides which client statements reach SQLite and how each is run. The binding offers no authorizer, so the
 * leading keywords decide, before the text is prepared: some PRAGMAs take effect during preparation, even
 * under EXPLAIN.
 *
 * Must never allow a statement that changes how the database is journalled or checkpointed (ATTACH, VACUUM
 * INTO, journal PRAGMAs), creates per-connection state (TEMP objects, per-connection PRAGMAs), or ends a
 * shared transaction (BEGIN, COMMIT). It fails closed: unknown keywords are rejected, with SQLite's own
 * message for a typo.
 */
import { isCollated } from '../base/collations.ts';
import { ObError } from '../base/errors.ts';
import { firstToken, sqliteTokens, tokenName } from '../base/sqlite-script.ts';
import { autoVacuumSql } from './auto-vacuum.ts';
import { functionPrefix } from '../builtins/functions/definition.ts';
import { rememberingFunction } from './remembered-id.ts';

export type StatementKind =
  /** The statement changes nothing. */
  | 'read'
  /** A WITH statement may read or write; preparing it shows which. */
  | 'with'
  /** The statement changes rows. */
  | 'write'
  /** The statement changes the schema, or invalidates caches that depend on it. */
  | 'schema'
  /** VACUUM runs alone, outside transactions. */
  | 'alone'
  /** SAVEPOINT, RELEASE and ROLLBACK TO run inside a transaction. */
  | 'savepoint'
  /** The text is not a SQLite statement; preparing it gives the syntax error. */
  | 'unknown';

/** Names that start with this belong to the system. */
const hiddenPrefix = '__obs_';

/** PRAGMAs that are read-only even with an argument. */
const tellingPragmas = new Set([
  'table_info',
  'table_xinfo',
  'table_list',
  'index_list',
  'index_info',
  'index_xinfo',
  'foreign_key_list',
  'foreign_key_check',
  'integrity_check',
  'quick_check',
]);

/** PRAGMAs that are read-only without an argument, but set a value with one. */
const bareTellingPragmas = new Set([
  'application_id',
  'auto_vacuum',
  'collation_list',
  'compile_options',
  'data_version',
  'encoding',
  'freelist_count',
  'function_list',
  'journal_mode',
  'max_page_count',
  'module_list',
  'page_count',
  'page_size',
  'pragma_list',
  'schema_version',
  'synchronous',
  'user_version',
]);

/** PRAGMAs that change only the database file. They are replicated like any other write. */
const writingPragmas = new Set(['user_version', 'application_id', 'incremental_vacuum']);

/** Names that have side effects inside a SELECT. Reading the table `pragma_optimize` writes and commits. */
const actingNames = /load_extension|pragma_optimize/i;

/**
 * Returns the next token as a name, or '' at the end. `kind` is `'` for a string, `"` for a quoted name, and
 * otherwise the name.
 */
type NextToken = () => { readonly kind: string; readonly name: string };

function tokensOf(sql: string): NextToken {
  const tokens = sqliteTokens(sql);
  return () => {
    const token = tokens.next().value;
    return { kind: token?.text ?? '', name: tokenName(sql, token) };
  };
}

const forbid = (what: string, instead: string): never => {
  throw new ObError('OBS_SQL_FORBIDDEN', { what, instead });
};

/**
 * Returns how to run a statement, or throws OBS_SQL_FORBIDDEN or OBS_SQL_HIDDEN_TABLE. `internal` statements
 * differ only in that they may name hidden tables and enable auto_vacuum.
 */
export function guardStatement(sql: string, options: { internal: boolean }): StatementKind {
  if (options.internal && sql === autoVacuumSql) return 'alone';
  const next = tokensOf(sql);
  const first = next().kind;
  if (!options.internal)
    refuseHiddenNames(sql, first === 'update' || first === 'insert' || first === 'replace');
  if (actingNames.test(sql)) refuseActingNames(sql);
  if (first !== 'explain') return kindOf(first, next, sql);
  let explained = next().kind;
  if (explained === 'query') {
    next();
    explained = next().kind;
  }
  const inner = kindOf(explained, next, sql);
  return inner === 'unknown' ? 'unknown' : 'read';
}

/** True if the statement is first tried as a read. The session calls this before anything is prepared. */
export function startsAsRead(sql: string): boolean {
  // This runs for every statement, so the first letter identifies UPDATE, INSERT, DELETE and REPLACE.
  if ('UIDRuidr'.includes(sql.charAt(0))) return false;
  if (sql.startsWith('SELECT ') || sql.startsWith('select ')) return true;
  return readingWords.has(firstWord(sql));
}

const readingWords = new Set(['SELECT', 'VALUES', 'WITH', 'EXPLAIN', 'PRAGMA']);

/** SQLite reads a table after FROM or as `x IN table`. Those words in a literal match too, which is safe. */
export const mayNameTable = (sql: string): boolean => /\bfrom\b|\bin\b(?!\s*\()/i.test(sql);

/** The text may call a function whose value depends on the time, on chance or on the connection. */
export const mayVary = (sql: string): boolean =>
  /\b(?:random|randomblob|changes|total_changes|last_insert_rowid)\s*\(|\bcurrent_(?:date|time)|'now'|(?:date|time|day|epoch)\s*\(\s*\)/i.test(
    sql,
  );

/** First word of a statement, upper case, or an empty text. */
export function firstWord(sql: string): string {
  const first = firstToken(sql) ?? '';
  return /^[\w$\u0080-\uffff]/.test(first) ? first.toUpperCase() : '';
}

function kindOf(first: string, next: NextToken, sql: string): StatementKind {
  switch (first) {
    case 'select':
    case 'values':
      return 'read';
    case 'with':
      return 'with';
    case 'insert':
    case 'replace':
      return 'write';
    case 'update':
    case 'delete':
      // It may create the table that keeps the old counters (`worker/id-counters.ts`).
      return writesCounters(sql) ? 'schema' : 'write';
    case 'create':
      return guardCreate(next, sql);
    case 'alter':
      refuseStoredFunctions(sql);
      return 'schema';
    case 'drop':
    case 'reindex':
    case 'analyze':
      return 'schema';
    case 'vacuum':
      for (const { text } of sqliteTokens(sql))
        if (text === 'into') forbid('VACUUM INTO', 'Take a backup to get a consistent copy.');
      return 'alone';
    case 'pragma':
      return guardPragma(next);
    case 'savepoint':
    case 'release':
      return 'savepoint';
    case 'rollback':
      return guardRollback(next);
    case 'begin':
    case 'commit':
    case 'end':
      return forbid(`${first.toUpperCase()} as a statement`, 'Use the transaction commands of the protocol.');
    case 'attach':
    case 'detach':
      return forbid(first.toUpperCase(), 'A tenant is one database; connect to the other tenant instead.');
    default:
      return 'unknown';
  }
}

/** The tokens that may come before the table of an UPDATE or DELETE. */
const beforeTarget = new Set('update delete or abort fail ignore replace rollback from main .'.split(' '));

function writesCounters(sql: string): boolean {
  if (!/sqlite_sequence/i.test(sql)) return false;
  for (const token of sqliteTokens(sql)) {
    const name = tokenName(sql, token);
    if (!beforeTarget.has(name)) return name === 'sqlite_sequence';
  }
  return false;
}

function guardCreate(next: NextToken, sql: string): StatementKind {
  const noTemporary = (): never =>
    forbid('a temporary object', 'Use an ordinary table and drop it afterwards.');
  let word = next().kind;
  if (word === 'temp' || word === 'temporary') return noTemporary();
  if (word === 'unique') word = next().kind;
  if (word === 'virtual') {
    // A module reads the tables that its arguments name, also inside strings.
    if (sql.toLowerCase().includes(hiddenPrefix)) {
      throw new ObError('OBS_SQL_HIDDEN_TABLE', { name: 'in a virtual table' });
    }
    word = next().kind;
  }
  if (word === 'table' || word === 'index') refuseStoredFunctions(sql, word === 'index');
  let object = next();
  if (object.kind === 'if') {
    next();
    next();
    object = next();
  }
  return object.name === 'temp' && next().kind === '.' ? noTemporary() : 'schema';
}

/** Other programs could not read a table or an index whose definition calls a function of this server. */
function refuseStoredFunctions(sql: string, isIndex = false): void {
  let depth = 0;
  for (const token of sqliteTokens(sql)) {
    depth += Number(token.text === '(') - Number(token.text === ')');
    // The query of CREATE TABLE … AS is not stored.
    if (token.text === 'select' && depth === 0) return;
    const name = token.text === "'" ? '' : tokenName(sql, token);
    if (name.startsWith(functionPrefix) && !(isIndex && isCollated(name))) {
      const what = `${name.slice(functionPrefix.length).toUpperCase()}() in the definition of a table or an index`;
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what });
    }
  }
}

function guardRollback(next: NextToken): StatementKind {
  let word = next().kind;
  if (word === 'transaction') word = next().kind;
  if (word === 'to') return 'savepoint';
  return forbid('ROLLBACK as a statement', 'Use the transaction commands of the protocol.');
}

function guardPragma(next: NextToken): StatementKind {
  let [pragma, after] = [next().name, next().kind];
  if (after === '.') [pragma, after] = [next().name, next().kind];
  const bare = after === '' || after === ';';
  if (tellingPragmas.has(pragma) || (bare && bareTellingPragmas.has(pragma))) return 'read';
  if (writingPragmas.has(pragma)) return 'write';
  if (pragma === 'optimize') return 'schema';
  return forbid(
    `PRAGMA ${/^\w{1,64}$/.test(pragma) ? pragma : ''}`.trim(),
    'Use SET for session settings. Storage settings are managed by the server.',
  );
}

/** `mayRemember`: the dialect may have written its function for LAST_INSERT_ID(value), never in quotes. */
function refuseHiddenNames(sql: string, mayRemember: boolean): void {
  if (!/__obs_/i.test(sql)) return;
  for (const token of sqliteTokens(sql)) {
    if (mayRemember && token.text === rememberingFunction) continue;
    const name = tokenName(sql, token);
    if (name.startsWith(hiddenPrefix)) throw new ObError('OBS_SQL_HIDDEN_TABLE', { name });
  }
}

function refuseActingNames(sql: string): void {
  for (const token of sqliteTokens(sql)) {
    const name = tokenName(sql, token);
    if (name === 'load_extension' && token.text !== "'")
      forbid('load_extension', 'Extensions cannot be loaded.');
    // Strings count too: SQLite takes one for a table's name, and so do the options of virtual tables.
    if (name === 'pragma_optimize') forbid('reading pragma_optimize', 'Use ANALYZE, which runs as a write.');
  }
}
