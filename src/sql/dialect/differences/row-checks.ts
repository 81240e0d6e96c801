/**
 * SQLite computes a table's checks, generated columns and keys with its own functions. Unless they are exact
 * for all values, a write computes them again with the server's, and is refused over a row for which the
 * results differ. So a table takes every row that it stores as MySQL does, whichever release created it.
 */
import { collated, padsBytes } from '../../../base/collations.ts';
import { partsOf, storedTable } from '../../../base/stored-schema.ts';
import { refusingFunction } from '../../../builtins/values/refusal-function.ts';
import type { TableKey, TableShape } from '../../plan.ts';
import { outputsOfTable } from '../bind/scope.ts';
import { childrenOf, type Value } from '../bind/typed-tree.ts';
import { server } from '../operations/operation.ts';
import { typedColumns } from '../print/column-values.ts';
import { asTruth, settled } from '../print/conversions.ts';
import { called, type Fragment, joined, quoteName, quoteText, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import { collatedColumns, indexName } from '../schema/indexes.ts';
import { collatedIndexSuffix, prefixIndexSuffix } from '../schema/shadow-tables.ts';
import {
  bindStored,
  expressionOfPart,
  isAlwaysExact,
  isDeclared,
  weightsOfExpression,
} from '../schema/table-expressions.ts';
import { inParentheses } from '../session/show-create.ts';
import { isOff } from '../writes/fired-triggers.ts';
import { convertedValue, destinationOf } from '../writes/stored-values.ts';
import { isUsuallyExact } from './portable-calls.ts';
import { refusal, remedies } from './refusal.ts';

interface RowCheck {
  /** What is checked, whatever the table's name. */
  readonly subject: string;
  readonly what: string;
  readonly remedy: string;
  /** The lower-case names of the columns that decide the result. */
  readonly reads: readonly string[];
  /** True if only unusual values fail the check, so that a write may run where it cannot be made. */
  readonly isUsuallyExact: boolean;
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
    checks.push({
      subject: inParentheses(stored),
      what: `SQLite's functions compute ${subject} of '${shape.name}', and may give another result`,
      remedy: remedies.stored,
      reads,
      isUsuallyExact: isUsuallyExact(value),
      holds({ binder: { options } }, ignores) {
        const exact = bindStored(stored, outputs, options);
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
  return checksOperands ? server('checked_condition', holds) : holds;
};

const equalsColumn =
  (shape: TableShape, name: string): Comparison =>
  (printer, value, ignores) => {
    const destination = destinationOf(printer, shape, name, ignores);
    const [column, kind] = [quoteName(name), destination.typed?.type.kind];
    const exact = convertedValue(printer, value, destination);
    // The spacing of a document and the order of its keys are only its spelling.
    return sql`${kind === 'json' ? server('json', column) : column} COLLATE BINARY IS ${exact}`;
  };

const hasIndex = ({ attached }: TableShape, index: string): boolean =>
  attached.some(({ name }) => name === index);

const partTexts = ({ attached }: TableShape, { index }: TableKey): string[] =>
  partsOf(attached.find(({ name }) => name === index)?.sql ?? '').parts.map(({ text }) => text);

/** Earlier releases stored keys that take two values for different where MySQL does not. */
function earlierKeyChecks(shape: TableShape): RowCheck[] {
  const [table, collations] = [quoteName(shape.name), collatedColumns(shape)];
  const check = (what: string, remedy: string, reads: readonly string[], holds: string): RowCheck => ({
    subject: 'an earlier key',
    what,
    remedy,
    reads: reads.map(name => name.toLowerCase()),
    isUsuallyExact: true,
    holds: () => [holds],
  });
  const primary = partsOf(shape.sql).parts.find(({ words }) => words[0] === 'PRIMARY');
  const prefixes = hasIndex(shape, indexName(shape.name, 'PRIMARY') + prefixIndexSuffix)
    ? []
    : partsOf(primary?.text ?? '').parts.map(({ declaration }) => declaration.prefix);
  const checks = shape.primaryKey.flatMap((name, at) =>
    prefixes[at] === undefined
      ? []
      : check(
          `the primary key of '${shape.name}' compares more than its prefix`,
          remedies.rebuild(shape.name),
          [name],
          `length(${quoteName(name)}) < ${prefixes[at]}`,
        ),
  );
  for (const key of shape.keys.filter(({ unique }) => unique)) {
    for (const name of key.columns.flatMap(column => column.name ?? [])) {
      const { column, pads } = typedColumns(shape).get(name.toLowerCase()) ?? {};
      if (pads === false && padsBytes(column?.collation ?? '') && /char|text/.test(column?.mysqlType ?? ''))
        checks.push(
          check(
            `the key '${key.name}' of '${shape.name}' heeds trailing spaces`,
            remedies.rebuild(shape.name),
            [name],
            `ifnull(${quoteName(name)} NOT LIKE '% ', 1)`,
          ),
        );
    }
    const parts = partTexts(shape, key).map(part => {
      const stored = expressionOfPart(part);
      const weights = stored && weightsOfExpression(stored, collations);
      return weights ? `${collated('key', weights)}(${stored})` : part.replace(/ DESC$/, '');
    });
    const isDeclaredKey = shape.columns.every(({ mysqlType }) => mysqlType !== undefined);
    if (!isDeclaredKey || !parts.some(part => part.startsWith('obs_'))) continue;
    if (hasIndex(shape, key.index + collatedIndexSuffix)) continue;
    const others = `SELECT ${parts.join(', ')} FROM ${table} AS other WHERE other.rowid <> ${table}.rowid`;
    checks.push(
      check(
        `the key '${key.name}' of '${shape.name}' takes this duplicate for another value`,
        'drop the key and add it again',
        shape.columns.flatMap(({ name }) => (parts.join().includes(name) ? name : [])),
        `((${parts.join(', ')}) IN (${others})) IS NOT TRUE`,
      ),
    );
  }
  return checks;
}

const checksByShape = new WeakMap<TableShape, readonly RowCheck[]>();

/** `assigned`: the columns of an UPDATE. Without them, every check of the table. */
export function rowChecksOf(shape: TableShape | null, assigned?: readonly string[]): readonly RowCheck[] {
  if (shape === null || shape.view || !shape.sql.includes('/*mysql ')) return [];
  const checks = checksByShape.get(shape) ?? [...expressionChecks(shape), ...earlierKeyChecks(shape)];
  checksByShape.set(shape, checks);
  return checks.filter(({ reads }) => assigned?.some(name => reads.includes(name.toLowerCase())) ?? true);
}

export const refusing = (what: string, remedy: string): string =>
  `${refusingFunction}(${quoteText(what)}, ${quoteText(remedy)})`;

/** An expression that fails for a row that one of the checks refuses. */
export const failingRow = (printer: Printer, checks: readonly RowCheck[], ignores = false): Fragment =>
  sql`CASE${checks.map(check => sql` WHEN NOT (${check.holds(printer, ignores)}) THEN ${refusing(check.what, check.remedy)}`)} END`;

/** For a write that cannot check its rows, as in a trigger. Throws OBS_SQL_DIFFERENCE_REFUSED. */
export function refuseUnchecked(checks: readonly RowCheck[]): void {
  const doubtful = checks.find(check => !check.isUsuallyExact);
  if (doubtful !== undefined)
    throw refusal(`${doubtful.what} in a trigger or with RETURNING or IGNORE`, doubtful.remedy);
}

interface CheckedWrite {
  readonly assigned?: readonly string[];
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
  { assigned, ignores, returning = [], reported = [] }: CheckedWrite,
): Fragment {
  const { statement, options } = printer.binder;
  const checks = statement.refusesDifferences ? rowChecksOf(shape, assigned) : [];
  const canCheck = returning.length === 0 && options.triggerTable === undefined;
  // IGNORE skips a row that SQLite's result rejects.
  if (!canCheck || ignores) refuseUnchecked(checks);
  if (!canCheck) return returning;
  const columns =
    checks.length === 0
      ? reported
      : [...reported, sql`${failingRow(printer, checks, ignores)} AS ${refusingFunction}`];
  return columns.length === 0 ? [] : sql` RETURNING ${joined(columns, ', ')}`;
}
