/**
 * Translates INSERT and REPLACE. The table's schema determines what a value means (DEFAULT in any column; 0
 * or a parameter in an AUTO_INCREMENT column), what an omitted column gets, and whether there is an insert id
 * to report.
 */
import { ObError } from '../../../base/errors.ts';
import { nullErrorFunction } from '../../../builtins/values/value-functions.ts';
import type { Privilege, TableShape } from '../../plan.ts';
import { bindQuery, resultValues } from '../bind/queries.ts';
import { lower, type Scope } from '../bind/scope.ts';
import { storedSource } from '../bind/tables.ts';
import { isCall } from '../bind/typed-tree.ts';
import { unknown } from '../bind/types.ts';
import { notSupported } from '../lex/statement-text.ts';
import type { Insert, Query, WrittenValue } from '../parse/tree.ts';
import { omittedValue, typedColumns } from '../print/column-values.ts';
import {
  called,
  type Fragment,
  joined,
  listed,
  quoteName,
  quoteText,
  sql,
  textOf,
} from '../print/fragment.ts';
import { isArithmetic } from '../print/decimals.ts';
import type { Printer } from '../print/printer.ts';
import { columnsOf, printQuery, reading } from '../print/queries.ts';
import { raising } from '../print/type-checks.ts';
import { countingReplaced } from './affected-rows.ts';
import { checkingLateParents } from '../differences/foreign-keys.ts';
import { checkingRows } from '../differences/row-checks.ts';
import { contextFor, refuseLateKeys } from './fired-triggers.ts';
import {
  areGiven,
  firstUsedId,
  type GeneratedId,
  generatedId,
  markSuppliedId,
  mayBeMixed,
} from './generated-ids.ts';
import {
  computedDefault,
  convertedValue,
  defaultOf,
  type Destination,
  destinationOf,
  isZero,
  orZero,
  rowIdKey,
  writtenValue,
} from './stored-values.ts';
import { upsertClauses, warningOfDuplicates } from './upsert.ts';
import { returningClause, tableSql, type Write } from './write.ts';

interface Target {
  readonly printer: Printer;
  readonly insert: Insert;
  readonly shape: TableShape | null;
  /** The target columns, in the order of a row's values. */
  readonly destinations: readonly Destination[];
  /** The columns that the statement omits and that SQLite would not fill as MySQL does. */
  readonly omitted: readonly { readonly name: string; readonly value: string }[];
}

/**
 * SQLite takes no value for a generated column, where MySQL allows DEFAULT. MariaDB's dumps contain the
 * computed values, so under a dump's sql_mode any value is dropped and computed again. Throws
 * OBS_SQL_GENERATED_VALUE.
 */
function withoutGeneratedValues(
  { binder: { statement } }: Printer,
  insert: Insert,
  shape: TableShape | null,
): Insert {
  const { source } = insert;
  if (source.kind !== 'rows' || shape?.columns.some(column => column.generated) !== true) return insert;
  const columns = insert.columns?.map(name => typedColumns(shape).get(lower(name))?.column) ?? shape.columns;
  // A row may leave out the generated columns.
  if (source.rows.some(row => row.length !== columns.length)) return insert;
  const isDump = statement.noAutoValueOnZero && statement.parameterCount === 0;
  const isKept = (value: WrittenValue, at: number): boolean => {
    const column = columns[at];
    if (column?.generated !== true) return true;
    if (value.kind === 'default' || isDump) return false;
    throw new ObError('OBS_SQL_GENERATED_VALUE', { column: column.name, table: shape.name });
  };
  const names = insert.columns?.filter((_, at) => columns[at]?.generated !== true) ?? [];
  return {
    ...insert,
    columns: names.length === 0 ? null : names,
    source: { kind: 'rows', rows: source.rows.map(row => row.filter(isKept)) },
  };
}

function targetOf(printer: Printer, insert: Insert, shape: TableShape | null): Target {
  const ignores = insert.resolution === 'IGNORE';
  const stored = shape?.columns.filter(({ generated }) => !generated) ?? [];
  const destination = (name: string): Destination => destinationOf(printer, shape, name, ignores);
  const destinations = (insert.columns?.map(({ text }) => text) ?? stored.map(({ name }) => name)).map(
    destination,
  );
  const given = new Set(destinations.map(({ column }) => column));
  // SQLite reports an unknown column, which says more than the missing one would.
  const missing = shape === null || given.has(undefined) ? [] : stored.filter(column => !given.has(column));
  const omitted = missing.flatMap(({ name, defaultSql }) => {
    const fills = printer.binder.options.isLenient === true && defaultSql === null;
    const filled = destinationOf(printer, shape, name, ignores || fills);
    if (fills && filled.zero !== undefined) printer.warn('OBS_SQL_NO_DEFAULT', { column: name });
    const value = implicitValue(printer, shape, filled);
    return value === undefined ? [] : [{ name, value }];
  });
  return { printer, insert, shape, destinations, omitted };
}

/** The value for an omitted column, or undefined if SQLite's default is right. Throws OBS_SQL_NO_DEFAULT. */
function implicitValue(
  printer: Printer,
  shape: TableShape | null,
  destination: Destination,
): string | undefined {
  const { column, typed, zero } = destination;
  if (zero !== undefined && column?.defaultSql === null) return zero;
  if (shape === null || typed === undefined) return undefined;
  const computed = computedDefault(printer, destination);
  return computed === undefined ? omittedValue(shape, typed) : textOf(computed);
}

/**
 * For a NULL in a NOT NULL column, SQLite would generate a row id, REPLACE would store the default, and
 * IGNORE would skip the row.
 */
function notNull({ insert, shape }: Target, value: Fragment, destination: Destination): Fragment {
  const { typed } = destination;
  if (typed === undefined || shape === null || insert.resolution === 'IGNORE')
    return orZero(value, destination);
  const { name, autoIncrement, fillsKey, notNull: isRequired } = typed.column;
  const isFilledBySqlite =
    (insert.resolution === 'REPLACE' && isRequired) || (name === rowIdKey(shape) && !typed.portable);
  if (!isFilledBySqlite || autoIncrement || fillsKey === true) return value;
  return called(
    'IFNULL',
    value,
    typed.portable ? raising('NULL', name) : called(nullErrorFunction, quoteText(name)),
  );
}

/** 0 in an AUTO_INCREMENT column generates an id, as NULL does. */
const generatesForZero = ({ printer }: Target, { column }: Destination): boolean =>
  column?.autoIncrement === true && !printer.binder.statement.noAutoValueOnZero;

/** Some drivers bind every value as text, which a strict column has converted already. */
function zeroAsNull(target: Target, value: Fragment, destination: Destination): Fragment {
  if (!generatesForZero(target, destination)) return value;
  return destination.typed === undefined
    ? called('NULLIF', called('NULLIF', value, '0'), "'0'")
    : called('NULLIF', value, '0');
}

const unknownDestination: Destination = { name: '', column: undefined, typed: undefined, zero: undefined };

/** SQLite would call the column unknown. Throws OBS_SQL_NOT_SUPPORTED. */
function refuseOwnColumns(shape: TableShape, value: WrittenValue): void {
  if (value.kind === 'call' && !/^(default|values)$/.test(value.name))
    for (const arg of value.args) refuseOwnColumns(shape, arg);
  const [name, other] = value.kind === 'name' ? value.path : [];
  if (name !== undefined && other === undefined && typedColumns(shape).has(lower(name)))
    throw notSupported(`reading the column '${name.text}' in a value of INSERT; repeat its value instead`);
}

function rowValue(target: Target, written: WrittenValue, destination: Destination, scope: Scope): Fragment {
  if (generatesForZero(target, destination) && isZero(written)) return ['NULL'];
  if (
    written.kind === 'default' &&
    destination.column?.autoIncrement === true &&
    !generatesForZero(target, destination)
  )
    target.printer.binder.statement.differs(
      'DEFAULT generates an id under NO_AUTO_VALUE_ON_ZERO',
      'write NULL',
    );
  if (target.shape !== null) refuseOwnColumns(target.shape, written);
  const value = writtenValue(target.printer, written, destination, scope);
  if (written.kind === 'string' || written.kind === 'number' || written.kind === 'bytes') return value;
  const mayBeZero = written.kind !== 'null' && written.kind !== 'default';
  return notNull(target, mayBeZero ? zeroAsNull(target, value, destination) : value, destination);
}

const omittedValues = ({ omitted }: Target): string => omitted.map(({ value }) => `, ${value}`).join('');

function listedRows(
  target: Target,
  rows: readonly (readonly WrittenValue[])[],
  scope: Scope,
  reported: GeneratedId | undefined,
): Fragment {
  const { destinations, shape } = target;
  const end = `${omittedValues(target)})`;
  const defaultValue = (destination: Destination): Fragment => {
    const value = implicitValue(target.printer, shape, destination);
    return value === undefined ? orZero(defaultOf(destination.column), destination) : [value];
  };
  const row = (values: readonly WrittenValue[], index: number): Fragment => [
    '(',
    listed(
      values.length === 0
        ? destinations.map(defaultValue)
        : values.map((written, at) => {
            const destination = destinations[at] ?? unknownDestination;
            const value = rowValue(target, written, destination, scope);
            return reported === undefined ? value : markSuppliedId(reported, index, destination.name, value);
          }),
    ),
    end,
  ];
  return ['VALUES ', joined(rows.map(row), ', ')];
}

function queriedRows(
  target: Target,
  syntax: Query,
  scope: Scope,
  reported: GeneratedId | undefined,
): Fragment {
  const { printer, destinations } = target;
  const query = bindQuery(printer.binder, syntax, scope);
  const checksOperands = !printer.isPortable && destinations.some(({ typed }) => typed !== undefined);
  const rows = printer.with({ checksOperands }, () => printQuery(printer, query, 'expression'));
  // An average keeps its digits in a group too.
  const items = query.body.kind === 'select' && !query.body.distinct ? resultValues(query.body.items) : [];
  const columns = columnsOf(query.body.outputs).map((column, at) => {
    const value = items[at]?.value;
    if (value === undefined) return column;
    if (isCall(value, 'avg')) return { ...column, type: value.type };
    // The scale of a zero depends on how it was computed.
    return isArithmetic(value) ? { ...column, type: { ...column.type, hasMixedScales: true } } : column;
  });
  const values = destinations.map((destination, at) => {
    const value = convertedValue(
      printer,
      columns[at] ?? { kind: 'column', type: unknown, sql: `c${at}`, isStored: false },
      destination,
    );
    const stored =
      destination.typed === undefined
        ? orZero(value, destination)
        : notNull(target, zeroAsNull(target, value, destination), destination);
    return reported === undefined ? stored : markSuppliedId(reported, 0, destination.name, stored);
  });
  const isUnchanged = target.omitted.length === 0 && values.every((value, at) => value[0] === `c${at}`);
  return isUnchanged ? rows : reading(rows, values.length, [listed(values), omittedValues(target)]);
}

/** Some FTS5 commands empty the index or remove rows from it. They use the column named after the table. */
const mayCommandFullText = ({ insert, shape }: Target): boolean =>
  shape?.fullText === true && insert.columns?.some(name => lower(name) === shape.name.toLowerCase()) === true;

/** `reportsIds`: the statement may call the function that reports an id to the session. */
export function translateInsert(printer: Printer, given: Insert, scope: Scope, reportsIds: boolean): Write {
  const source = storedSource(printer.binder, given.table);
  const { shape } = source;
  const insert = withoutGeneratedValues(printer, given, shape);
  const target = targetOf(printer, insert, shape);
  const { resolution, source: origin } = insert;
  const names = [...target.destinations, ...target.omitted].map(({ name }) => name);
  const id = generatedId(
    insert,
    shape,
    names,
    printer.binder.statement.noAutoValueOnZero,
    reportsIds && insert.returning.length === 0,
  );
  const ignores = resolution === 'IGNORE';
  if (resolution !== null || insert.onDuplicate.length > 0) refuseLateKeys(printer, shape, 'INSERT');
  const upsert = upsertClauses(printer, insert, source, scope, reportsIds ? id : undefined);
  const returning = returningClause(printer, insert.returning, source, scope);
  const hasTail = upsert.length + returning.length > 0;
  const onConflict = ignores && upsert.length === 0 ? warningOfDuplicates(printer, source) : upsert;

  const needs: Privilege[] = resolution === 'REPLACE' || mayCommandFullText(target) ? ['DELETE'] : [];
  if (insert.onDuplicate.length > 0 || insert.onConflict.some(({ assignments }) => assignments.length > 0))
    needs.push('UPDATE');
  const head = `${resolution === 'REPLACE' ? 'REPLACE' : resolution === null ? 'INSERT' : `INSERT OR ${resolution}`} INTO ${tableSql(insert.table)}`;
  const isOneRow = origin.kind === 'rows' && origin.rows.length === 1;
  const maySkipIds =
    !isOneRow && id !== undefined && (ignores ? !areGiven(id) : mayBeMixed(id)) && reportsIds && !hasTail;
  const reported = maySkipIds || id?.isReported === true ? id : undefined;
  const defaulted =
    shape?.columns.filter(each => each.autoIncrement || !/^null$/i.test(each.defaultSql ?? 'null')) ?? [];
  const lateParents = isOneRow || shape === null ? [] : checkingLateParents(printer, shape, insert);
  const tail = checkingRows(printer, shape, {
    filled: [...names, ...defaulted.map(({ name }) => name)],
    ignores,
    returning,
    reported: reported ? [firstUsedId(reported), ...lateParents] : lateParents,
  });
  const written = (rest: Fragment): Write => ({
    steps: [[head, rest, onConflict, tail, contextFor(printer, shape, insert.verb === 'replace')]],
    needs,
    ids: id?.sources,
  });

  const isAsDeclared = target.destinations.every(
    ({ typed, zero }) => typed === undefined && zero === undefined,
  );
  if (isOneRow && origin.rows[0]?.length === 0 && isAsDeclared && onConflict.length === 0)
    return written([' DEFAULT VALUES']);
  const columns = insert.columns === null ? ' ' : ` (${names.map(quoteName).join(', ')}) `;
  const rows =
    origin.kind === 'rows'
      ? listedRows(target, origin.rows, scope, reported)
      : queriedRows(target, origin.query, scope, reported);
  // SQLite would take the ON of an upsert for that of a join.
  if (hasTail || onConflict.length > 0)
    return written([columns, origin.kind === 'rows' ? rows : sql`SELECT * FROM (${rows}) WHERE true`]);
  // A `vec0` table replaces no row, and the count would strip a vector of its type.
  const isVec0 = target.destinations.some(({ vec0 }) => vec0 !== undefined);
  const countsTwice = insert.verb === 'replace' && shape !== null && !isVec0;
  return written([columns, countsTwice ? countingReplaced(printer, rows, shape, names, isOneRow) : rows]);
}
