/**
 * SQLite computes a table's checks, generated columns and keys with its own functions. Unless they are exact
 * for all values, a write computes them again with the server's, and is refused over a row for which the
 * results differ. So a table takes every row that it stores as MySQL does, whichever release created it.
 */
import { allWeights, collated, usualCollation } from '../../../base/collations.ts';
import { partsOf, storedTable } from '../../../base/stored-schema.ts';
import { refusingFunction } from '../../../builtins/values/refusal-function.ts';
import type { TableKey, TableShape } from '../../plan.ts';
import { fieldOf, outputsOfTable, sourceOf } from '../bind/scope.ts';
import { unknown } from '../bind/types.ts';
import { differenceOf } from '../schema/collation-warnings.ts';
import { childrenOf, isCall, type Value } from '../bind/typed-tree.ts';
import { server } from '../operations/operation.ts';
import { isDeclaredTable, typedColumns } from '../print/column-values.ts';
import { asTruth, normalJson, settled } from '../print/conversions.ts';
import { called, type Fragment, joined, quoteName, quoteText, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { collatedColumns, indexName } from '../schema/indexes.ts';
import { collatedIndexSuffix, prefixIndexSuffix } from '../schema/shadow-tables.ts';
import {
  bindStored,
  expressionOfPart,
  isAlwaysExact,
  isDeclared,
  retranslated,
  weightsOfExpression,
} from '../schema/table-expressions.ts';
import { inParentheses } from '../session/show-create.ts';
import { isOff } from '../writes/fired-triggers.ts';
import { convertedValue, destinationOf } from '../writes/stored-values.ts';
import { literalCollation } from '../print/collations.ts';
import { refusal, remedies } from './refusal.ts';

interface RowCheck {
  /** What is checked, whatever the table's name. */
  readonly subject: string;
  readonly what: string;
  readonly remedy: string;
  /** The lower-case names of the columns that decide the result. */
  readonly reads: readonly string[];
  /** True if SQLite may store a row that differs. Otherwise it can only reject one that MySQL takes. */
  readonly mayStore: boolean;
  /** True if SQLite's result may reject a row, which IGNORE would then skip. */
  readonly mayReject: boolean;
  /** The condition that the row is stored as in MySQL. */
  holds(session: Printer, ignores: boolean): Fragment;
}

/** A generated column stands for those that it reads, too. */
function columnsIn(value: Value, generated: ReadonlyMap<string, readonly string[]>): string[] {
  if (value.kind !== 'column') return childrenOf(value).flatMap(child => columnsIn(child, generated));
  const name = value.field?.output.name.toLowerCase() ?? '';
  return [name, ...(generated.get(name) ?? [])];
}

type Comparison = (printer: Printer, value: Value, ignores: boolean) => Fragment;

/** Texts that are equal for SQLite are equal in every collation of MySQL that a column can have. */
const listsTexts = (value: Value): boolean =>
  isCall(value, '=', 'in') &&
  value.args.every(({ kind, type }, at) => kind === (at === 0 ? 'column' : 'string') && type.kind === 'text');

function expressionChecks(shape: TableShape): RowCheck[] {
  const [outputs, table] = [outputsOfTable(shape), storedTable(shape.name, shape.sql)];
  const generated = new Map<string, readonly string[]>();
  const checks: RowCheck[] = [];
  const add = (subject: string, stored: string, compare: Comparison, column?: string): void => {
    const value = bindStored(stored, outputs)?.value;
    if (value === undefined) return;
    const reads = columnsIn(value, generated);
    const typed = typedColumns(shape).get(column?.toLowerCase() ?? '');
    if (column !== undefined) generated.set(column.toLowerCase(), reads);
    const isConverted =
      typed !== undefined && (typed.type.kind !== 'integer' || value.type.kind !== 'integer');
    if (!isDeclared(value) || typed?.strict === false || (isAlwaysExact(value) && !isConverted)) return;
    const isExact =
      isAlwaysExact(value, true) &&
      (typed === undefined || (typed.type.kind === 'decimal' && value.type.kind === 'decimal')) &&
      retranslated(stored, outputs, typed) === stored;
    checks.push({
      subject: inParentheses(stored),
      what: `SQLite's functions compute ${subject} of '${shape.name}', and may give another result`,
      remedy: remedies.stored,
      reads,
      mayStore: !isExact && (compare !== isSatisfied || !listsTexts(value)),
      mayReject:
        !isExact &&
        (column === undefined ||
          shape.keys.some(key => key.unique && key.columns.some(({ name }) => name === column))),
      holds({ binder: { options } }, ignores) {
        // A table does not record the collation of the connection that created it.
        const exact = bindStored(stored, outputs, {
          ...options,
          collation: literalCollation(usualCollation),
        });
        return exact === undefined ? ['1'] : compare(exact.printer, exact.value, ignores);
      },
    });
  };
  for (const [name, { generated: stored }] of Object.entries(table.columns))
    if (stored !== undefined) add(`the column '${name}'`, stored, equalsColumn(shape, name), name);
  for (const check of table.checks) add(`the check '${check.name}'`, check.sql, isSatisfied);
  for (const key of shape.keys.filter(({ unique }) => unique)) {
    const hasWeights = hasIndex(shape, key.index + collatedIndexSuffix);
    for (const stored of partTexts(shape, key).flatMap(part => expressionOfPart(part) ?? []))
      add(`the key '${key.name}'`, stored, (printer, value) => {
        const weights = hasWeights ? weightsOfExpression(stored, collatedColumns(shape)) : undefined;
        const keyOf = (text: Fragment): Fragment => (weights ? called(collated('key', weights), text) : text);
        return sql`${keyOf([stored])} COLLATE BINARY IS ${keyOf(settled(printer, value))}`;
      });
  }
  return checks;
}

const isSatisfied: Comparison = (printer, value, ignores) => {
  const checksOperands = !ignores && printer.binder.options.isLenient !== true;
  const truth = printer.with({ isInCondition: true, checksOperands }, () => asTruth(printer, value));
  const holds = sql`(${truth}) IS NOT FALSE`;
  if (!checksOperands) return holds;
  if (printer.binder.options.triggerTable === undefined) return server('checked_condition', holds);
  return printer.checkable > 0 ? server('strict_condition', holds) : holds;
};

const equalsColumn =
  (shape: TableShape, name: string): Comparison =>
  (printer, value, ignores) => {
    const destination = destinationOf(printer, shape, name, ignores);
    const [column, kind] = [quoteName(name), destination.typed?.type.kind];
    const exact = convertedValue(printer, value, destination);
    // The spacing of a document and the order of its keys are only its spelling.
    return sql`${kind === 'json' ? normalJson([column]) : column} COLLATE BINARY IS ${exact}`;
  };

const hasIndex = ({ attached }: TableShape, index: string): boolean =>
  attached.some(({ name }) => name === index);

const partTexts = ({ attached }: TableShape, { index }: TableKey): string[] =>
  partsOf(attached.find(({ name }) => name === index)?.sql ?? '').parts.map(({ text }) => text);

const keyCheck = (what: string, remedy: string, reads: readonly string[], holds: string): RowCheck => ({
  subject: 'a key',
  what,
  remedy,
  reads: reads.map(name => name.toLowerCase()),
  mayStore: true,
  mayReject: false,
  // The rows of a dump are unique in MySQL.
  holds: ({ binder }) => [isOff(binder, 'unique_checks') ? '1' : holds],
});

/** Checks a primary key on a prefix that is stored without an index on that prefix. */
function prefixChecks(shape: TableShape): RowCheck[] {
  if (hasIndex(shape, indexName(shape.name, 'PRIMARY') + prefixIndexSuffix)) return [];
  const primary = partsOf(shape.sql).parts.find(({ words }) => words[0] === 'PRIMARY');
  const what = `the primary key of '${shape.name}' compares more than its prefix`;
  return partsOf(primary?.text ?? '').parts.flatMap(({ declaration: { prefix } }, at) => {
    const name = shape.primaryKey[at] ?? '';
    const holds = `length(${quoteName(name)}) < ${prefix}`;
    return prefix === undefined ? [] : keyCheck(what, remedies.rebuild(shape.name), [name], holds);
  });
}

/** A dump may bring a collation that the server lacks, and a key may be stored without its collation. */
function collationChecks(shape: TableShape, key: TableKey): RowCheck[] {
  const [table, texts] = [quoteName(shape.name), partTexts(shape, key)];
  const what = `the key '${key.name}' of '${shape.name}' does not find this duplicate`;
  const checks: RowCheck[] = [];
  const parts = key.columns.map(({ name }, at) => {
    if (name === null) {
      const stored = expressionOfPart(texts[at] ?? '');
      return {
        sql: stored ?? 'NULL',
        weights: stored && weightsOfExpression(stored, collatedColumns(shape)),
      };
    }
    const [column, { collation }] = [
      quoteName(name),
      fieldOf(sourceOf(null, outputsOfTable(shape)), name.toLowerCase())?.output.type ?? unknown,
    ];
    const weights = allWeights.find(each => each === collation?.name);
    const difference = weights && differenceOf(collation?.declared ?? '');
    if (difference !== undefined)
      checks.push(keyCheck(difference, remedies.convert, [name], `${column} IS NULL`));
    if (collation?.isStoredUnpadded === true) {
      // The key finds no duplicate that has other trailing spaces.
      const same = key.columns.map(
        part => `other.${quoteName(part.name ?? name)} = ${table}.${quoteName(part.name ?? name)}`,
      );
      const range = `other.${column} >= rtrim(${table}.${column}) AND other.${column} < rtrim(${table}.${column}) || '!'`;
      const others = `SELECT 1 FROM ${table} AS other WHERE ${range} AND ${same.with(at, `rtrim(other.${column}) = rtrim(${table}.${column})`).join(' AND ')} AND other.rowid <> ${table}.rowid`;
      const reads = key.columns.flatMap(part => part.name ?? []);
      checks.push(keyCheck(what, remedies.rebuild(shape.name), reads, `NOT EXISTS (${others})`));
    }
    const isText = /^\w*(char|text)\b/.test(typedColumns(shape).get(name.toLowerCase())?.typeText ?? '');
    return { sql: column, weights: isText ? weights : undefined };
  });
  const index = key.name === 'PRIMARY' ? indexName(shape.name, 'PRIMARY') : key.index;
  if (!isDeclaredTable(shape) || !parts.some(({ weights }) => weights)) return checks;
  if (
    shape.attached.some(
      ({ name }) => name.endsWith(collatedIndexSuffix) && (name.startsWith(index) || key.name === 'PRIMARY'),
    )
  )
    return checks;
  const list = parts
    .map(part => (part.weights ? `${collated('key', part.weights)}(${part.sql})` : part.sql))
    .join(', ');
  const others = `SELECT ${list} FROM ${table} AS other WHERE other.rowid <> ${table}.rowid`;
  const reads = shape.columns.flatMap(({ name }) =>
    list.toLowerCase().includes(name.toLowerCase()) ? name : [],
  );
  return [...checks, keyCheck(what, remedies.convert, reads, `((${list}) IN (${others})) IS NOT TRUE`)];
}

const allChecks = (shape: TableShape): RowCheck[] => [
  ...expressionChecks(shape),
  ...prefixChecks(shape),
  ...shape.keys.flatMap(key => (key.unique ? collationChecks(shape, key) : [])),
];

const checksByShape = new WeakMap<TableShape, readonly RowCheck[]>();

/** `assigned`: the columns of an UPDATE. Without them, every check of the table. */
export function rowChecksOf(shape: TableShape | null, assigned?: readonly string[]): readonly RowCheck[] {
  if (shape === null || shape.view || !shape.sql.includes('/*mysql ')) return [];
  const checks = checksByShape.get(shape) ?? allChecks(shape);
  checksByShape.set(shape, checks);
  return checks.filter(({ reads }) => assigned?.some(name => reads.includes(name.toLowerCase())) ?? true);
}

/** In a trigger it calls no function of the server, so that other programs can run that. */
export const refusing = (what: string, remedy: string, isInTrigger = false): string =>
  isInTrigger
    ? `RAISE(ABORT, ${quoteText(`${what}; ${remedy}`)})`
    : `${refusingFunction}(${quoteText(what)}, ${quoteText(remedy)})`;

/** An expression that fails for a row that one of the checks refuses. */
export function failingRow(printer: Printer, checks: readonly RowCheck[], ignores = false): Fragment {
  const isInTrigger = printer.binder.options.triggerTable !== undefined;
  return sql`CASE${checks.map(check => sql` WHEN NOT (${check.holds(printer, ignores)}) THEN ${refusing(check.what, check.remedy, isInTrigger)}`)} END`;
}

/** For a write that skips rows, or cannot check them, as in a trigger. Throws OBS_SQL_DIFFERENCE_REFUSED. */
function refuseUnchecked(checks: readonly RowCheck[], canCheck: boolean, ignores: boolean): void {
  const doubtful = checks.find(check => (check.mayStore && !canCheck) || (check.mayReject && ignores));
  if (doubtful !== undefined)
    throw refusal(`${doubtful.what} in a trigger or with RETURNING or IGNORE`, doubtful.remedy);
}

interface CheckedWrite {
  readonly assigned?: readonly string[];
  /** The columns that an INSERT does not leave NULL. */
  readonly filled?: readonly string[];
  readonly ignores: boolean;
  /** The client's RETURNING clause. */
  readonly returning?: Fragment;
  /** The server's own columns of RETURNING. */
  readonly reported?: readonly Fragment[];
}

/** The RETURNING clause of a write, if it needs one. Throws OBS_SQL_DIFFERENCE_REFUSED. */
export function checkingRows(
  printer: Printer,
  shape: TableShape | null,
  { assigned, filled = assigned, ignores, returning = [], reported = [] }: CheckedWrite,
): Fragment {
  const { statement, options } = printer.binder;
  const checks = statement.refusesDifferences ? rowChecksOf(shape, assigned) : [];
  const canCheck = returning.length === 0 && options.triggerTable === undefined;
  if (checks.length > 0) refuseUnchecked(rowChecksOf(shape, filled), canCheck, ignores);
  if (!canCheck) return returning;
  const columns =
    checks.length === 0
      ? reported
      : [...reported, sql`${failingRow(printer, checks, ignores)} AS ${refusingFunction}`];
  return columns.length === 0 ? [] : sql` RETURNING ${joined(columns, ', ')}`;
}
