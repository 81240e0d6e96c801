/**
 * Names the value and the key of a duplicate, and the constraint of a foreign key failure, as MySQL does.
 * SQLite reports neither, so a variant of the failed statement runs again and passes them to a function. That
 * run is always rolled back.
 */
import { ObError } from '../../base/errors.ts';
import { backquoted, doubleQuoted, type SqliteToken, sqliteTokens } from '../../base/sqlite-script.ts';
import { constraintNames, partsOf, storedTable, unquoted } from '../../base/stored-schema.ts';
import { entryText } from '../../builtins/values/duplicate-entries.ts';
import type { Connection } from '../pages/connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';

/** A failed INSERT, UPDATE or DELETE. */
interface Write {
  readonly verb: string;
  readonly table: string;
  /** The statement without its RETURNING clause. */
  readonly sql: string;
  /** The tokens outside parentheses, starting at the command keyword. */
  readonly tokens: readonly SqliteToken[];
}

function parseWrite(sql: string): Write | undefined {
  let depth = 0;
  const outer: SqliteToken[] = [];
  for (const token of sqliteTokens(sql)) {
    depth += Number(token.text === '(') - Number(token.text === ')');
    if (depth === 0 && (token.text === 'returning' || token.text === ';')) break;
    if (depth === 0 && (outer.length > 0 || /^(insert|replace|update|delete)$/.test(token.text)))
      outer.push(token);
  }
  const [verb] = outer;
  const named = outer.slice(1).filter(({ text }) => !/^(or|ignore|replace|abort|into|from)$/.test(text));
  const name = named[named[1]?.text === '.' ? 2 : 0];
  if (verb === undefined || name === undefined) return undefined;
  const table = unquoted(sql.slice(name.start, name.end));
  return { verb: verb.text, table, sql: sql.slice(0, outer.at(-1)?.end), tokens: outer };
}

const seenFunction = '__obs_seen';
const withSeenFunction = new WeakSet<Connection>();
let seen = new Map<number, unknown>();

/** Records a value under a number. A negative number ends the statement. */
const seeing = (at: number, value = 'NULL'): string => `${seenFunction}(${at}, ${value})`;

/** Runs the first variant that compiles, and returns the last value that it recorded under each number. */
function probe(
  connection: Connection,
  bound: readonly unknown[],
  variants: readonly string[],
): ReadonlyMap<number, unknown> {
  if (!withSeenFunction.has(connection))
    connection.function(seenFunction, { safeIntegers: true }, (at: unknown, value: unknown) => {
      seen.set(Number(at), value);
      if (Number(at) < 0) throw new Error('the row was found');
      return value;
    });
  withSeenFunction.add(connection);
  seen = new Map();
  const isNested = connection.inTransaction;
  for (const sql of variants) {
    connection.exec(isNested ? 'SAVEPOINT __obs_probe' : 'BEGIN');
    try {
      connection.prepare(sql).run(bound);
    } catch {
      // It fails as the original did, or at the row that was wanted.
    } finally {
      if (connection.inTransaction)
        connection.exec(isNested ? 'ROLLBACK TO __obs_probe; RELEASE __obs_probe' : 'ROLLBACK');
    }
    if (seen.size > 0) break;
  }
  return seen;
}

const column = (connection: Connection, sql: string, ...values: string[]): string[] =>
  connection.prepare(sql).pluck(true).all(values) as string[];

/** SQLite reports the name that a check had before its table was renamed. */
function renamedCheckError(
  connection: Connection,
  message: string,
  write: Write | undefined,
): ObError | undefined {
  const stored = message.slice(message.indexOf(': ') + 2);
  const [table = '', sql = ''] = ['name', 'sql'].flatMap(field =>
    column(
      connection,
      `SELECT ${field} FROM sqlite_schema WHERE type = 'table' AND lower(name) = lower(?)`,
      write?.table ?? '',
    ),
  );
  const constraint = constraintNames(table, partsOf(sql).parts).get(stored) ?? stored;
  return constraint === stored ? undefined : new ObError('OBS_SQL_CHECK', { constraint });
}

interface UniqueKey {
  readonly table: string;
  readonly index: string;
  /** An entry is null for an expression. */
  readonly columns: readonly (string | null)[];
}

/** The hidden indexes of a key add a suffix to its name. */
const visibleIndex = (index: string): string => index.replace(/\$(collated|unique prefix)$/, '');

/** `about`: `t.a, t.b` or `index 'name'`, from SQLite's message. */
function violatedKey(connection: Connection, about: string, target: string): UniqueKey {
  const named = /^index '(.*)'$/s.exec(about)?.[1]?.replaceAll("''", "'");
  const isTarget = about.toLowerCase().startsWith(`${target.toLowerCase()}.`);
  const [table = ''] =
    named === undefined
      ? [about.slice(0, isTarget ? target.length : about.indexOf('.'))]
      : column(connection, 'SELECT tbl_name FROM sqlite_schema WHERE name = ?', named);
  const indexes = column(
    connection,
    `SELECT name FROM pragma_index_list(?) WHERE "unique" AND origin <> 'pk'`,
    table,
  );
  for (const index of indexes) {
    const columns = column(connection, 'SELECT name FROM pragma_index_info(?)', index);
    if (
      named === undefined
        ? columns.map(name => `${table}.${name}`).join(', ') === about
        : index === visibleIndex(named)
    )
      return { table, index: index.startsWith('sqlite_autoindex_') ? (columns[0] ?? '') : index, columns };
  }
  return {
    table,
    index: 'PRIMARY',
    columns: column(connection, 'SELECT name FROM pragma_table_info(?) WHERE pk ORDER BY pk', table),
  };
}

/**
 * An INSERT exposes the conflicting row to an upsert. An UPDATE or an upsert computes a row's values just
 * before checking them.
 */
function valueProbes({ sql, tokens }: Write, columns: readonly string[]): readonly string[] {
  const set = tokens.findIndex(({ text }) => text === 'set');
  if (set < 0) {
    const values = [...columns.map((name, at) => seeing(at, `excluded.${doubleQuoted(name)}`)), seeing(-1)];
    const upsert = `ON CONFLICT DO UPDATE SET ${doubleQuoted(columns[0] ?? '')} = max(${values.join(', ')})`;
    return [`${sql} ${upsert}`, `${sql} WHERE true ${upsert}`];
  }
  const end = tokens.findIndex(({ text }, at) => at > set && /^(from|where|order|limit)$/.test(text));
  const list = sql.slice(tokens[set]?.end, tokens[end]?.start);
  const { parts } = partsOf(`(${list}\n)`);
  if (tokens[end]?.text === 'from' || parts.some(({ text }) => text.startsWith('('))) return [];
  // Of two assignments to a column, SQLite evaluates the last.
  const unchanged = columns.map((name, at) => `${doubleQuoted(name)} = ${seeing(at, doubleQuoted(name))}`);
  const changed = parts.map(({ tokens: [name = ''], text }) => {
    const at = columns.findIndex(other => other.toLowerCase() === unquoted(name).toLowerCase());
    return at < 0 ? text : `${name} = ${seeing(at, text.slice(text.indexOf('=', name.length) + 1))}`;
  });
  return [
    `${sql.slice(0, tokens[set]?.end)} ${[...unchanged, ...changed].join(', ')} ${sql.slice(tokens[end]?.start ?? sql.length)}`,
  ];
}

function duplicateError({ table, index }: Omit<UniqueKey, 'columns'>, values: readonly unknown[]): ObError {
  const name = index.toLowerCase().startsWith(`${table.toLowerCase()}$`)
    ? index.slice(table.length + 1)
    : index;
  return new ObError('OBS_SQL_DUPLICATE_KEY', {
    value: entryText(values),
    key: `${table}.${name === 'primary_key' ? 'PRIMARY' : name}`,
  });
}

function duplicateInNewIndex(connection: Connection, sql: string): ObError | undefined {
  const [, index, table] =
    /^CREATE UNIQUE INDEX (?:IF NOT EXISTS )?("(?:[^"]|"")+") ON ("(?:[^"]|"")+") \([^]*\)$/.exec(sql) ?? [];
  if (index === undefined) return undefined;
  const parts = partsOf(sql).parts.map(({ text }) => text.replace(/ DESC$/, ''));
  const values = parts.map(part => part.replace(/^obs_mysql_key_\w+/, ''));
  const query = `SELECT ${values.join()} FROM ${table} WHERE ${parts.map(part => `${part} NOT NULL`).join(' AND ')} GROUP BY ${parts.join()} HAVING count(*) > 1`;
  const row = connection.prepare(query).raw(true).safeIntegers(true).get() as unknown[] | undefined;
  return duplicateError({ table: unquoted(table), index: visibleIndex(unquoted(index)) }, row ?? []);
}

interface ForeignKey {
  readonly child: string;
  readonly createSql: string;
  readonly id: number;
  readonly parent: string;
  readonly onUpdate: string;
  readonly onDelete: string;
  /** JSON arrays of names. */
  readonly from: string;
  readonly to: string;
}

const foreignKeysSql = `SELECT t.name AS child, t.sql AS createSql, f.id, f."table" AS parent, f.on_update AS onUpdate, f.on_delete AS onDelete,
  json_group_array(f."from") AS "from", json_group_array(coalesce(f."to", (SELECT name FROM pragma_table_info(f."table") WHERE pk = f.seq + 1), '')) AS "to"
  FROM sqlite_schema AS t, pragma_foreign_key_list(t.name) AS f
  WHERE t.type = 'table' AND t.sql LIKE '%references%' AND (lower(t.name) = lower(:table) OR lower(f."table") = lower(:table)) GROUP BY t.name, f.id ORDER BY t.name, f.id DESC`;

const namesIn = (list: string): string[] => JSON.parse(list) as string[];

/** The text after "a foreign key constraint fails". The session replaces `main` with its database name. */
function constraintText({ child, createSql, id, parent, from, to, onDelete, onUpdate }: ForeignKey): string {
  const { name = '' } = storedTable(child, createSql).foreignKeys.at(-1 - id) ?? {};
  const list = (names: string): string => namesIn(names).map(backquoted).join(', ');
  const action = (event: string, what: string): string =>
    what === 'NO ACTION' ? '' : ` ON ${event} ${what}`;
  return ` (\`main\`.${backquoted(child)}, CONSTRAINT ${backquoted(name)} FOREIGN KEY (${list(from)}) REFERENCES ${backquoted(parent)} (${list(to)})${action('DELETE', onDelete)}${action('UPDATE', onUpdate)})`;
}

function foreignKeyError(
  connection: Connection,
  write: Write,
  run: (sql: string) => ReadonlyMap<number, unknown>,
): ObError | undefined {
  const { verb, table, sql } = write;
  const keys = connection.prepare(foreignKeysSql).all({ table }) as ForeignKey[];
  const isTarget = (name: string): boolean => name.toLowerCase() === table.toLowerCase();
  const own = (names: string): string[] =>
    namesIn(names).map(name => `${doubleQuoted(table)}.${doubleQuoted(name)}`);
  const exists = (other: string, its: string, ours: string): string =>
    `EXISTS (SELECT 1 FROM ${doubleQuoted(other)} AS __obs_other WHERE (${namesIn(its)
      .map(name => `__obs_other.${doubleQuoted(name)}`)
      .join()}) = (${own(ours).join()}))`;
  /** RETURNING sees each row before SQLite checks the foreign keys, at the end of the statement. */
  const first = (
    candidates: readonly ForeignKey[],
    fails: (key: ForeignKey) => string,
  ): ForeignKey | undefined => {
    if (candidates.length === 0) return undefined;
    const cases = candidates.map((key, at) => `WHEN ${fails(key)} THEN ${seeing(-1, String(at))}`);
    return candidates[Number(run(`CASE ${cases.join(' ')} END`).get(-1))];
  };
  const children = verb === 'delete' ? [] : keys.filter(key => isTarget(key.child));
  const orphaned = first(
    children,
    key => `${own(key.from).join(' NOT NULL AND ')} NOT NULL AND NOT ${exists(key.parent, key.to, key.from)}`,
  );
  if (orphaned !== undefined)
    return new ObError('OBS_SQL_FOREIGN_KEY', { constraint: constraintText(orphaned) });
  const parents = keys.filter(
    key =>
      isTarget(key.parent) && /^(NO ACTION|RESTRICT)$/.test(verb === 'update' ? key.onUpdate : key.onDelete),
  );
  const assigned = parents.filter(key =>
    namesIn(key.to).some(name => sql.toLowerCase().includes(name.toLowerCase())),
  );
  // RESTRICT fails before RETURNING runs.
  const referenced =
    verb === 'delete'
      ? (first(parents, key => exists(key.child, key.from, key.to)) ??
        parents.find(key => key.onDelete === 'RESTRICT'))
      : assigned[0];
  if (referenced === undefined || (verb === 'insert' && !/\bdo update\b/i.test(sql))) return undefined;
  return new ObError('OBS_SQL_FOREIGN_KEY_PARENT', { constraint: constraintText(referenced) });
}

/**
 * Returns the error with MySQL's details, or `error` itself. `mayRepeat` means that the statement is short
 * enough to rerun without interrupt checks.
 */
export function withViolatedKey(
  error: unknown,
  connection: Connection,
  sql: string,
  bound: readonly unknown[],
  mayRepeat: () => boolean,
): unknown {
  if (
    !isSqliteError(error, 'SQLITE_CONSTRAINT') ||
    !/^(UNIQUE|FOREIGN KEY|CHECK) constraint failed/.test(error.message)
  )
    return error;
  try {
    const write = parseWrite(sql);
    if (error.message.startsWith('CHECK'))
      return renamedCheckError(connection, error.message, write) ?? error;
    if (write === undefined) return duplicateInNewIndex(connection, sql) ?? error;
    const run = (variants: readonly string[]) => probe(connection, bound, mayRepeat() ? variants : []);
    if (error.message.startsWith('FOREIGN')) {
      const limit =
        write.verb === 'insert' || write.verb === 'replace'
          ? undefined
          : write.tokens.find(({ text }) => /^(order|limit)$/.test(text));
      const at = limit?.start ?? write.sql.length;
      return (
        foreignKeyError(connection, write, value =>
          run([`${write.sql.slice(0, at)} RETURNING ${value} ${write.sql.slice(at)}`]),
        ) ?? error
      );
    }
    const key = violatedKey(connection, error.message.slice(error.message.indexOf(': ') + 2), write.table);
    const columns = key.columns.filter(name => name !== null);
    const isKnown =
      key.table.toLowerCase() === write.table.toLowerCase() && columns.length === key.columns.length;
    const values = run(isKnown ? valueProbes(write, columns) : []);
    return duplicateError(
      key,
      key.columns.map((_, at) => values.get(at)),
    );
  } catch (failure) {
    if (!isSqliteError(failure)) throw failure;
    return error;
  }
}
