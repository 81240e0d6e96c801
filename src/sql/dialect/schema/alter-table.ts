/**
 * Runs ALTER TABLE and DROP INDEX, one change after the other in one transaction. Indexes, renames and a new
 * last column are changed in place. Other changes edit a draft of the table, and consecutive ones share a
 * rebuild.
 */
import { ObError } from '../../../base/errors.ts';
import { constraintNames, partsOf, storedTable } from '../../../base/stored-schema.ts';
import { refuseZeros } from '../../../builtins/values/value-functions.ts';
import { hasDay, valueType } from '../../../builtins/values/value-type.ts';
import type { Plan, SchemaQuery, TableShape } from '../../plan.ts';
import {
  type ColumnDefinition,
  columnDefinition,
  columnSql,
  isGenerated,
  isStoredAsDeclared,
} from './column-definition.ts';
import {
  actedColumns,
  collatedOf,
  lastGivenId,
  newSequenceSql,
  nextIdOption,
  stampedColumns,
  stampName,
  stampTriggers,
  tableConstraint,
  type TableDefinition,
  typesOf,
  withCollation,
} from './create-table.ts';
import { quoteName, quoteText, textOf } from '../print/fragment.ts';
import { addKeySql, checkKeys, dropKeySql, renameKeySql, uniqueKeyOn } from './indexes.ts';
import { mysqlName } from '../lex/portable-text.ts';
import { vacuumSql } from './maintenance.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import {
  addConstraint,
  addPrimaryKey,
  alterDefault,
  convertTexts,
  dropColumn,
  dropConstraint,
  dropPrimaryKey,
  modifyColumn,
  placeColumn,
} from './table-changes.ts';
import { draftOf, rebuildTable, sameName, zeroOf } from './table-rebuild.ts';
import { knownShape, type ShapeLookup } from '../bind/shape-lookup.ts';
import { existingShape, findKey, loadTableShape } from './table-shape.ts';
import { TokenCursor } from '../lex/token-cursor.ts';
import { arrangeTriggers, stampsOnActions } from './triggers.ts';
import { renameKeepingDependents } from './rename.ts';
import { retranslateDependents } from './views.ts';
import { constraintsSql } from './generated-names.ts';
import { Binder } from '../bind/binder.ts';
import { failingRow, rowChecksOf } from '../differences/row-checks.ts';
import { Printer } from '../print/printer.ts';
import { checkMembers, readsId, refuseReadingId } from './schema-warnings.ts';
import { clausesFor } from './table-expressions.ts';
import { isTableOption, tableOptions } from './table-options.ts';

/** Returns the table's shape, which must be loaded and exist. Throws TableNeeded, OBS_SQL_NO_SUCH_TABLE. */
export function shapeOrThrow(shapeOf: ShapeLookup, table: string): TableShape {
  const shape = knownShape(table, shapeOf);
  if (shape === null) throw new ObError('OBS_SQL_NO_SUCH_TABLE', { table });
  return shape;
}

/** Null for any other statement. ENGINE or FORCE alone is how MySQL's tools reclaim a table's free space. */
export function planAlterTable(
  statement: StatementText,
  shapeOf: ShapeLookup,
  checksForeignKeys: boolean,
): Plan | null {
  const cursor = new TokenCursor(statement);
  const dropsIndex = cursor.take('drop', 'index');
  if (dropsIndex) {
    cursor.take('if', 'exists');
    cursor.name();
  } else if (!cursor.take('alter', 'table')) return null;
  // DROP INDEX is the change of that name, followed by its table.
  const dropped = dropsIndex ? [[0, cursor.at] as const] : undefined;
  if (dropsIndex) cursor.expect('on');
  const table = cursor.qualifiedName().name;
  const changes = dropped ?? statement.list(cursor.at, cursor.end);
  if (changes.length === 1 && /^(enable|disable)$/.test(cursor.word())) return { kind: 'commit' };
  if (
    changes.length === 1 &&
    /^(engine|force)$/.test(cursor.word()) &&
    Object.keys(tableOptions(cursor)).length === 0 &&
    nextIdOption(cursor) === undefined
  ) {
    shapeOrThrow(shapeOf, table);
    return { kind: 'engine', class: 'ddl', sql: vacuumSql };
  }
  const apply = async (query: SchemaQuery): Promise<void> => {
    const shape = await existingShape(query, table);
    const printer = new Printer(
      new Binder(statement, { shapeOf: () => null, zone: statement.timeZone }),
      false,
    );
    const alteration = new Alteration(query, shape, checksForeignKeys, printer);
    if (changes.length === 1 && cursor.word() === 'algorithm' && cursor.has('copy')) alteration.copyRows();
    for (const [from, to] of changes) await alteration.change(new TokenCursor(statement, from, to));
    const altered = await alteration.finish();
    if (readsId(altered.sql, altered.columns) && !readsId(shape.sql, shape.columns))
      refuseReadingId(statement);
    if (statement.refusesDifferences) await checkRows(query, printer, shape, altered);
  };
  return { kind: 'alter', apply };
}

/** Checks the existing rows against the table's new expressions. Throws OBS_SQL_DIFFERENCE_REFUSED. */
async function checkRows(
  query: SchemaQuery,
  printer: Printer,
  before: TableShape,
  after: TableShape,
): Promise<void> {
  const known = new Set(rowChecksOf(before).map(({ subject }) => subject));
  const added = rowChecksOf(after).filter(({ subject }) => !known.has(subject));
  if (added.length === 0) return;

  await query(`SELECT count(${textOf(failingRow(printer, added))}) FROM ${quoteName(after.name)}`);
}

class Alteration {
  readonly #query: SchemaQuery;
  readonly #checksForeignKeys: boolean;
  readonly #printer: Printer;
  #shape: TableShape;
  /** The edits that are waiting for a rebuild. */
  #pending: TableDefinition | null = null;
  readonly #dropped = new Set<string>();
  readonly #droppedFromKeys = new Set<string>();
  readonly #original: TableShape;
  /** The table's schema before its first rebuild. */
  #rebuiltFrom: TableShape | null = null;

  constructor(query: SchemaQuery, shape: TableShape, checksForeignKeys: boolean, printer: Printer) {
    this.#query = query;
    this.#shape = shape;
    this.#original = shape;
    this.#checksForeignKeys = checksForeignKeys;
    this.#printer = printer;
  }

  async change(cursor: TokenCursor): Promise<void> {
    const verb = cursor.takeOne(
      'add',
      'drop',
      'rename',
      'modify',
      'change',
      'alter',
      'auto_increment',
      'convert',
    );
    if (verb === 'add') await this.#add(cursor);
    else if (verb === 'drop') await this.#drop(cursor);
    else if (verb === 'rename') await this.#rename(cursor);
    else if (verb === 'modify' || verb === 'change') await this.#modify(cursor, verb);
    else if (verb === 'auto_increment') await this.#nextId(lastGivenId(cursor));
    else if (verb === 'alter') {
      if (/^(index|check|constraint)$/.test(cursor.word()))
        throw notSupported(`ALTER TABLE … ALTER ${cursor.word().toUpperCase()}`);
      cursor.take('column');
      if (cursor.word(1) === 'to') throw new ObError('OBS_SQL_LIBSQL_ALTER');
      alterDefault(this.#draft, cursor);
    } else await this.#options(cursor, verb === 'convert');
    cursor.expectEnd();
  }

  /** Rebuilds what is pending, and checks the foreign keys that a rebuild may have broken. */
  async finish(): Promise<TableShape> {
    await this.#rebuild();
    if (stampsOnActions(this.#shape))
      await this.#inPlace(shape =>
        stampsAnew(
          shape,
          shape.columns.map(({ name }) => name),
        ),
      );
    await arrangeTriggers(this.#query, this.#shape.name);
    await this.#refuseLostKeys();
    await retranslateDependents(this.#query, this.#shape.name);
    if (this.#rebuiltFrom === null) return this.#shape;
    const { name, foreignKeys } = this.#shape;
    if (!this.#checksForeignKeys) return this.#shape;
    const known = this.#rebuiltFrom.foreignKeys.map(key => JSON.stringify(key));
    for (const [id, key] of foreignKeys.entries()) {
      if (known.includes(JSON.stringify(key))) continue;
      if ((await loadTableShape(this.#query, key.table)) === null)
        throw new ObError('OBS_SQL_NO_REFERENCED_TABLE', { table: key.table });
      if (await this.#isViolated(name, id))
        throw new ObError('OBS_SQL_FOREIGN_KEY', {
          constraint: ` (${mysqlName(name)}, CONSTRAINT ${mysqlName(storedTable(name, this.#shape.sql).foreignKeys.at(-1 - id)?.name ?? '')})`,
        });
    }
    return this.#shape;
  }

  /** SQLite rejects every write to a table whose foreign key has no unique key in the parent. */
  async #refuseLostKeys(): Promise<void> {
    const kept = uniqueKeys(this.#shape);
    const lost = [...uniqueKeys(this.#original)].filter(([columns]) => !kept.has(columns));
    for (const child of lost.length === 0 ? [] : [this.#shape.name, ...this.#shape.referencedBy]) {
      for (const { table, to } of (await existingShape(this.#query, child)).foreignKeys) {
        const wanted = columnSet(to.length === 0 ? this.#shape.primaryKey : to);
        const index = to.length === 0 ? 'PRIMARY' : lost.find(([columns]) => columns === wanted)?.[1];
        if (sameName(table, this.#shape.name) && !kept.has(wanted))
          throw new ObError('OBS_SQL_KEY_REFERENCED', { index: index ?? lost[0]?.[1] ?? '', child });
      }
    }
  }

  async #isViolated(table: string, id: number): Promise<boolean> {
    const found = await this.#query('SELECT 1 FROM pragma_foreign_key_check(?) WHERE fkid = ? LIMIT 1', [
      table,
      id,
    ]);
    return found.rows.length > 0;
  }

  /** Asks for a rebuild, which stores the table in the form of a new one. */
  copyRows(): void {
    this.#pending ??= draftOf(this.#shape);
  }

  get #draft(): TableDefinition {
    this.#pending ??= draftOf(this.#shape);
    return this.#pending;
  }

  async #rebuild(): Promise<void> {
    if (this.#pending === null) return;
    if (this.#pending.columns.length === 0) throw new ObError('OBS_SQL_LAST_COLUMN');
    await rebuildTable(this.#query, this.#shape, this.#pending, this.#dropped, this.#printer);
    this.#rebuiltFrom ??= this.#shape;
    this.#pending = null;
    this.#dropped.clear();
    this.#shape = await existingShape(this.#query, this.#shape.name);
  }

  /** Runs statements on the table as the earlier changes have left it. */
  async #inPlace(statements: (shape: TableShape) => readonly string[]): Promise<void> {
    await this.#rebuild();
    for (const sql of statements(this.#shape)) await this.#query(sql);
    this.#shape = await existingShape(this.#query, this.#shape.name);
  }

  async #options(cursor: TokenCursor, converts: boolean): Promise<void> {
    if (converts) cursor.expect('to');
    if (!isTableOption(cursor.word())) throw cursor.error();
    const given = tableOptions(cursor);
    if (converts) {
      // In a tenant without a collation, a table that is utf8mb4 already keeps its own.
      const { collation = 'utf8mb4_bin' } =
        this.#pending?.options ?? storedTable(this.#shape.name, this.#shape.sql);
      const target = given.collation ?? (collation.startsWith('utf8mb4_') ? undefined : 'utf8mb4_0900_ai_ci');
      if (target !== undefined) convertTexts(this.#draft, target);
    } else if (Object.keys(given).length > 0) this.#draft.options = { ...this.#draft.options, ...given };
    const last = nextIdOption(cursor);
    if (last !== undefined) await this.#nextId(last);
    cursor.at = cursor.end;
  }

  #nextId(last: string): Promise<void> {
    return this.#inPlace(({ name }) => [
      `UPDATE sqlite_sequence SET seq = max((SELECT ifnull(max(_rowid_), 0) FROM ${quoteName(name)}), ${last}) WHERE name = ${quoteText(name)}`,
      newSequenceSql(name, last),
    ]);
  }

  async #add(cursor: TokenCursor): Promise<void> {
    if (cursor.word() === 'partition') throw notSupported('ALTER TABLE … ADD PARTITION');
    const item = tableConstraint(cursor);
    if (item !== null && item.kind !== 'constraint')
      checkKeys(
        cursor.statement,
        [item.key],
        this.#pending === null ? this.#shape.columns : typesOf(this.#pending.columns),
      );
    if (item?.kind === 'key') return this.#inPlace(shape => addKeySql(shape, item.key));
    if (item?.kind === 'primary') return addPrimaryKey(this.#draft, item.key);
    if (item !== null) return addConstraint(this.#draft, item.constraint);
    cursor.take('column');
    const ifNotExists = cursor.take('if', 'not', 'exists');
    if (cursor.symbol() !== '(') return this.#addColumn(cursor, ifNotExists);
    for (const part of cursor.parts(...cursor.brackets())) await this.#addColumn(part, ifNotExists);
  }

  async #addColumn(cursor: TokenCursor, ifNotExists: boolean): Promise<void> {
    const column = columnBeforePosition(cursor);
    // A view may be stored with its `*`, which must not gain the column.
    await retranslateDependents(this.#query, this.#shape.name);
    const { columns } = this.#pending ?? this.#shape;
    if (ifNotExists && columns.some(({ name }) => sameName(name, column.name))) {
      cursor.at = cursor.end;
      return;
    }
    if (cursor.word() === 'after' && sameName(columns.at(-1)?.name ?? null, cursor.peek(1)?.text ?? ''))
      cursor.at += 2;
    checkMembers(
      cursor.statement,
      withCollation(column, storedTable(this.#shape.name, this.#shape.sql).collation),
    );
    if (column.unique) checkKeys(cursor.statement, [uniqueKeyOn([column.name])], typesOf([column]));
    const { kind } = valueType(column.declared.type ?? '');
    const fillsZeros = hasDay(kind) && column.notNull && column.defaultSql === null && !isGenerated(column);
    if (
      fillsZeros &&
      (await this.#query(`SELECT 1 FROM ${quoteName(this.#shape.name)} LIMIT 1`)).rows.length > 0
    )
      refuseZeros('0000-00-00', cursor.statement.refusedZeros, kind, column.name);
    if (this.#droppedFromKeys.has(column.name.toLowerCase()))
      cursor.statement.differs('a column that is dropped and added leaves its keys', 'use two statements');
    const needsRebuild =
      column.autoIncrement ||
      column.primaryKey ||
      !isStoredAsDeclared(column) ||
      column.clauses.some(clause => clause.endsWith(' STORED'));
    if (needsRebuild || !cursor.done || this.#pending !== null)
      placeColumn(this.#draft, column, cursor, columns.length);
    else await this.#inPlace(shape => appendColumn(shape, column));
  }

  async #modify(cursor: TokenCursor, verb: 'modify' | 'change'): Promise<void> {
    cursor.take('column');
    if (verb === 'change') {
      const from = cursor.name();
      const to = cursor.peek()?.text ?? '';
      if (from !== to) await this.#renameColumn(from, to);
    }
    modifyColumn(this.#draft, columnBeforePosition(cursor), cursor);
  }

  async #drop(cursor: TokenCursor): Promise<void> {
    const kind = cursor.takeOne('index', 'key', 'primary', 'foreign', 'check', 'constraint', 'partition');
    if (kind === 'partition') throw notSupported('ALTER TABLE … DROP PARTITION');
    if (kind === 'primary' || kind === 'foreign') cursor.expect('key');
    if (kind === 'primary') return dropPrimaryKey(this.#draft);
    if (kind === undefined) cursor.take('column');
    const ifExists = cursor.take('if', 'exists');
    const name = cursor.name();
    if (kind === 'index' || kind === 'key') return this.#dropKey(name, ifExists);
    if (kind !== undefined) return dropConstraint(this.#draft, kind, this.#currentName(name));
    cursor.takeOne('restrict', 'cascade');
    if (ifExists && !(this.#pending ?? this.#shape).columns.some(column => sameName(column.name, name)))
      return;
    await this.#refuseReferenced(name);
    const { columns, primaryKey, keys, foreignKeys, sql } = this.#shape;
    if (keys.some(key => key.columns.some(part => sameName(part.name, name))))
      this.#droppedFromKeys.add(name.toLowerCase());
    const isBound =
      [...primaryKey, ...foreignKeys.flatMap(key => key.from)].some(other => sameName(other, name)) ||
      keys.some(
        key =>
          key.columns.some(part => sameName(part.name, name)) &&
          (key.columns.length > 1 || key.index.startsWith('sqlite_')),
      ) ||
      storedTable(this.#shape.name, sql).checks.length > 0;
    if (
      this.#pending === null &&
      !isBound &&
      columns.length > 1 &&
      columns.some(column => sameName(column.name, name))
    )
      return this.#inPlace(shape => removeColumn(shape, name));
    dropColumn(this.#draft, name);
    this.#dropped.add(name.toLowerCase());
  }

  /**
   * A stored table may have kept its generated names through a rename, so a migration may use the name from
   * before it.
   */
  #currentName(name: string): string {
    if ([...this.#draft.constraints, ...this.#draft.keys].some(other => sameName(other.name, name)))
      return name;
    return constraintNames(this.#shape.name, partsOf(this.#shape.sql).parts).get(name) ?? name;
  }

  /** A key may have replaced that of a foreign key, so a migration may drop one that is gone by now. */
  #mayBeReplaced(key: string): boolean {
    const { name, sql, foreignKeys } = this.#original;
    return (
      foreignKeys.some(({ from }) => sameName(from[0] ?? null, key)) ||
      storedTable(name, sql).foreignKeys.some(other => sameName(other.name, key))
    );
  }

  /** SQLite would drop the column, and then reject every write to the table that references it. */
  async #refuseReferenced(column: string): Promise<void> {
    for (const child of this.#shape.referencedBy) {
      const { rows } = await this.#query(
        'SELECT 1 FROM pragma_foreign_key_list(?) WHERE lower("table") = lower(?) AND lower("to") = lower(?)',
        [child, this.#shape.name, column],
      );
      if (rows.length > 0) throw new ObError('OBS_SQL_NEEDED_BY_FOREIGN_KEY', { name: column });
    }
  }

  async #dropKey(name: string, ifExists: boolean): Promise<void> {
    if (sameName(name, 'primary')) return dropPrimaryKey(this.#draft);
    await this.#rebuild();
    const key = findKey(this.#shape, name);
    if (key === undefined && (ifExists || this.#mayBeReplaced(name))) return;
    if (key?.index.startsWith('sqlite_autoindex_') === true)
      return dropConstraint(this.#draft, 'constraint', name);
    await this.#inPlace(shape => dropKeySql(shape, name));
  }

  #renameColumn(from: string, to: string): Promise<void> {
    return this.#inPlace(({ name, columns }) => {
      if (!columns.some(column => sameName(column.name, from)))
        throw new ObError('OBS_SQL_NO_SUCH_COLUMN', { column: from });
      if (!sameName(from, to) && columns.some(column => sameName(column.name, to)))
        throw new ObError('OBS_SQL_COLUMN_EXISTS', { column: to });
      return [`ALTER TABLE ${quoteName(name)} RENAME COLUMN ${quoteName(from)} TO ${quoteName(to)}`];
    });
  }

  async #renameTable(name: string): Promise<void> {
    await this.#rebuild();
    await renameKeepingDependents(this.#query, this.#shape.name, name);
    this.#shape = await existingShape(this.#query, name);
  }

  #rename(cursor: TokenCursor): Promise<void> {
    const kind = cursor.takeOne('column', 'index', 'key');
    if (kind === undefined) {
      cursor.takeOne('to', 'as');
      return this.#renameTable(cursor.qualifiedName().name);
    }
    const from = cursor.name();
    cursor.expect('to');
    const to = cursor.name();
    if (kind === 'column') return this.#renameColumn(from, to);
    return this.#inPlace(shape => renameKeySql(shape, from, to));
  }
}

const columnSet = (names: readonly (string | null)[]): string =>
  JSON.stringify(names.map(name => name?.toLowerCase() ?? '').toSorted());

/** The names of a table's unique keys, by their `columnSet`. */
const uniqueKeys = ({ primaryKey, keys }: TableShape): ReadonlyMap<string, string> =>
  new Map([
    ...keys
      .filter(key => key.unique)
      .map(key => [columnSet(key.columns.map(({ name }) => name)), key.name] as const),
    ...(primaryKey.length === 0 ? [] : [[columnSet(primaryKey), 'PRIMARY'] as const]),
  ]);

/** Reads a column, and leaves the cursor at its FIRST or AFTER. */
function columnBeforePosition(cursor: TokenCursor): ColumnDefinition {
  const end = cursor.statement.find(cursor.at + 1, cursor.end, 'first', 'after');
  const column = columnDefinition(new TokenCursor(cursor.statement, cursor.at, end));
  cursor.at = end;
  return column;
}

/**
 * Recreates the ON UPDATE triggers for these columns. The triggers name every column, and SQLite cannot drop
 * a column that a trigger names.
 */
function stampsAnew(
  shape: TableShape,
  columns: readonly string[],
  added: readonly ColumnDefinition[] = [],
): readonly string[] {
  const name = stampName(shape.name);
  const triggers = shape.attached.filter(item => item.kind === 'trigger' && item.name.startsWith(name));
  const stamp = triggers.find(item => item.name === name);
  const before = stamp === undefined ? [] : stampedColumns(stamp.sql);
  const stamped = [...before.filter(column => columns.includes(column)), ...added.map(column => column.name)];
  const acted = actedColumns(shape);
  const others = columns.filter(column => !stamped.includes(column) && !acted.includes(column.toLowerCase()));
  const typeOf = (column: string): string | undefined =>
    added.find(other => other.name === column)?.declared.type ??
    shape.columns.find(other => other.name === column)?.mysqlType;
  return [
    ...triggers.map(item => `DROP TRIGGER ${quoteName(item.name)}`),
    ...(stamped.length === 0 ? [] : stampTriggers(shape.name, stamped, others, typeOf)),
  ];
}

function appendColumn(shape: TableShape, written: ColumnDefinition): readonly string[] {
  const stored = storedTable(shape.name, shape.sql);
  const collated = withCollation(written, stored.collation);
  const typed = clausesFor([collated], shape.columns);
  const checks = constraintsSql(
    shape.name,
    written.checks.map(check => ({ ...check, sql: typed(check.sql) })),
    stored.checks.map(({ name }) => name),
  );
  const column = {
    ...collated,
    clauses: [...written.clauses.map(each => typed(each, written.name)), ...checks],
  };
  const mustFill = column.notNull && column.defaultSql === null && !isGenerated(column);
  const filled = mustFill
    ? { ...column, defaultSql: zeroOf(column), declared: { ...column.declared, noDefault: true } }
    : column;
  const names = [...shape.columns.map(({ name }) => name), column.name];
  return [
    `ALTER TABLE ${quoteName(shape.name)} ADD COLUMN ${columnSql(filled, false, false)}`,
    ...(column.unique
      ? addKeySql(shape, uniqueKeyOn([column.name]), { collations: collatedOf([column]) })
      : []),
    ...stampsAnew(shape, names, column.declared.onUpdate === undefined ? [] : [column]),
  ];
}

function removeColumn(shape: TableShape, column: string): readonly string[] {
  const kept = shape.columns.map(({ name }) => name).filter(name => !sameName(name, column));
  return [
    ...shape.keys
      .filter(key => key.columns.some(part => sameName(part.name, column)))
      .flatMap(key => dropKeySql(shape, key.name)),
    ...stampsAnew(shape, kept),
    `ALTER TABLE ${quoteName(shape.name)} DROP COLUMN ${quoteName(column)}`,
  ];
}
