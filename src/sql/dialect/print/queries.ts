/** Prints queries. An outer query converts results where SQLite's syntax has no place for the conversion. */
import { manyRowsFunction } from '../../../builtins/values/value-functions.ts';
import { resultValues, roundsItems } from '../bind/queries.ts';
import {
  type ColumnValue,
  constantOf,
  contains,
  type From,
  isAggregate,
  type Outputs,
  type Query,
  type QueryBody,
  type Select,
  type SelectItem,
  type Value,
  type With,
} from '../bind/typed-tree.ts';
import { isNumeric } from '../bind/types.ts';
import type { Limit, SortKey } from '../parse/tree.ts';
import { withCollation } from './collations.ts';
import { storingAs } from './column-values.ts';
import { asNormalJson, asType, settled } from './conversions.ts';
import {
  bare,
  type Fragment,
  infix,
  joined,
  listed,
  nameSql,
  quoteName,
  rank,
  sql,
  textOf,
} from './fragment.ts';
import { storedAverage } from './decimals.ts';
import { groupKey, needsGroupKey, needsSortKey, sortKeys } from './keys.ts';
import type { Printer } from './printer.ts';
import { printCondition } from './filters.ts';

/** Who reads a result. An expression, and INSERT too, needs no names for its columns. */
export type Reader = 'client' | 'view' | 'compound' | 'table' | 'expression';

/** Nothing if there is no content. */
export const clause = (keyword: string, content: Fragment | null): Fragment =>
  content === null || content.length === 0 ? [] : [` ${keyword} `, bare(content)];

export function printWith(printer: Printer, common: With | null): Fragment {
  if (common === null) return [];
  const tables = common.tables.map(({ name, columns, hint, query }) => {
    const names = columns.length === 0 ? '' : `(${columns.map(nameSql).join(', ')})`;
    const { body } = query;
    const [head, rows] = [`${nameSql(name)}${names} AS `, printQuery(printer, query, 'table')];
    const isDistinct = body.kind === 'compound' && body.isRecursive && body.operators.at(-1) === 'UNION';
    if (!isDistinct || printer.isPortable || !hasGroupKeys(printer, body.outputs))
      return sql`${head}${hint}(${rows})`;
    // SQLite's UNION ends the recursion, but keeps texts that only MySQL's collation takes for equal.
    const all = sql`WITH RECURSIVE ${head}(${rows}) SELECT * FROM ${nameSql(name)}`;
    return sql`${head}${hint}(${firstOfEachKey(printer, all, body.outputs)})`;
  });
  return sql`WITH ${common.recursive ? 'RECURSIVE ' : ''}${joined(tables, ', ')} `;
}

/** 18446744073709551615 is MySQL's idiom for all remaining rows. */
export function printLimit(printer: Printer, limit: Limit<Value> | null): Fragment {
  if (limit === null) return [];
  const count =
    limit.count.kind === 'number' && Number(limit.count.text) >= 2 ** 63
      ? ['-1']
      : printer.value(limit.count);
  return limit.offset === null
    ? sql` LIMIT ${bare(count)}`
    : sql` LIMIT ${bare(printer.value(limit.offset))}, ${bare(count)}`;
}

export function printQuery(printer: Printer, query: Query, reader: Reader): Fragment {
  const { body, order } = query;
  const rows =
    body.kind === 'select'
      ? printSelect(printer, body, order, reader)
      : printSorted(printer, body, order, reader);
  // SQLite counts a whole table at once unless it pushes down an outer condition, which a LIMIT prevents.
  const isTotal = reader === 'table' && body.kind === 'select' && body.isGrouped && body.group.length === 0;
  return [
    printWith(printer, query.with),
    rows,
    isTotal && query.limit === null ? ' LIMIT 1' : printLimit(printer, query.limit),
  ];
}

/** This name is not a system name, which clients may not use, and no client's table has it. */
const queriedRows = quoteName('rows of the query');

/** The columns of a result as `reading` names them. */
export const columnsOf = ({ list }: Outputs): ColumnValue[] =>
  list.map(({ type, origin }, at) => ({
    kind: 'column',
    type,
    sql: `c${at}`,
    isStored: origin !== undefined && !origin.shape.view,
  }));

/** A query that selects `items` from the `width` columns of another. */
export function reading(rows: Fragment, width: number, items: Fragment): Fragment {
  const names = Array.from({ length: width }, (_, at) => `c${at}`).join(', ');
  return sql`WITH ${queriedRows}(${names}) AS (${rows}) SELECT ${items} FROM ${queriedRows}`;
}

/** The values under the names of the outputs. */
const renaming = (values: readonly Fragment[], { list }: Outputs): Fragment =>
  joined(
    values.map((value, at) => sql`${bare(value)} AS ${quoteName(nameOfColumn(list[at]?.name ?? ''))}`),
    ', ',
  );

/** A statement cannot contain NUL. */
const nameOfColumn = (name: string): string => name.replaceAll('\0', '\\0');

/** The rows with converted values; `rows` itself if `values` convert nothing. */
export function converted(rows: Fragment, outputs: Outputs, values: readonly Fragment[]): Fragment {
  const isSame =
    !outputs.isComplete || values.every((value, at) => value.length === 1 && value[0] === `c${at}`);
  return isSame ? rows : reading(rows, values.length, renaming(values, outputs));
}

/** The rows without duplicates, for texts whose collation SQLite lacks. */
function withoutDuplicates(printer: Printer, rows: Fragment, outputs: Outputs): Fragment {
  const [columns, items] = [columnsOf(outputs), storedItems(printer, outputs)];
  return sql`SELECT * FROM (${reading(rows, columns.length, items)} GROUP BY ${listed(columns.map(column => groupKey(printer, column)))})`;
}

/** EXCEPT or INTERSECT, for texts whose collation SQLite lacks. min() takes each row from the left side. */
function keyedDifference(
  printer: Printer,
  left: Fragment,
  operator: string,
  right: Fragment,
  outputs: Outputs,
): Fragment {
  const [columns, items] = [columnsOf(outputs), storedItems(printer, outputs)];
  const both = sql`SELECT *, 0 FROM (${left}) UNION ALL SELECT *, 1 FROM (${right})`;
  const [keys, side] = [listed(columns.map(column => groupKey(printer, column))), `c${columns.length}`];
  const kept = `min(${side}) = 0 AND sum(${side}) ${operator === 'EXCEPT' ? '=' : '>'} 0`;
  return sql`SELECT * FROM (${reading(both, columns.length + 1, items)} GROUP BY ${keys} HAVING ${kept})`;
}

const hasGroupKeys = (printer: Printer, { list, isComplete }: Outputs): boolean =>
  isComplete && list.some(output => needsGroupKey(printer, output));

/** A scalar subquery must return at most one row (error 1242). SQLite would use the first row. */
export function printScalarQuery(printer: Printer, query: Query): Fragment {
  const { body, limit } = query;
  const rows = printQuery(printer, query, 'expression');
  const hasOneRow =
    body.kind === 'select' && (body.from === null || (body.isGrouped && body.group.length === 0));
  const isOneValue = body.outputs.isComplete && body.outputs.list.length === 1;
  const isOfTrigger = printer.binder.options.triggerTable !== undefined;
  if (hasOneRow || !isOneValue || constantOf(limit?.count) === 1 || (printer.isPortable && !isOfTrigger))
    return sql`(${rows})`;
  const failure = printer.isPortable
    ? "RAISE(ABORT, 'Subquery returns more than 1 row')"
    : `${manyRowsFunction}()`;
  // The value passes through as a column, so it keeps its affinity.
  return sql`(SELECT c0 FROM (${reading(rows, 1, ['c0, count(*) OVER () AS n'])}) WHERE n = 1 OR ${failure})`;
}

/** SQLite sorts a compound query by its result columns only. */
function printSorted(
  printer: Printer,
  body: QueryBody,
  order: readonly SortKey<Value>[],
  reader: Reader,
): Fragment {
  const rows = printBody(printer, body, reader === 'view' ? reader : 'compound');
  const isPlain = ({ value }: SortKey<Value>): boolean =>
    value.kind !== 'call' && !needsSortKey(printer, value);
  const isRecursive = body.kind === 'compound' && body.isRecursive;
  const isSortable = order.length === 0 || isRecursive || (body.kind !== 'values' && order.every(isPlain));
  return [isSortable ? rows : sql`SELECT * FROM (${rows})`, clause('ORDER BY', sortKeys(printer, order))];
}

function printBody(printer: Printer, body: QueryBody, reader: Reader): Fragment {
  switch (body.kind) {
    case 'select':
      return printSelect(printer, body, [], reader);
    case 'nested':
      return sql`SELECT * FROM (${printQuery(printer, body.query, reader)})`;
    case 'values': {
      const row = (values: readonly Value[]) =>
        sql`(${listed(values.map((value, at) => asType(printer, value, body.outputs.list[at]?.type ?? value.type)))})`;
      return sql`VALUES ${joined(body.rows.map(row), ', ')}`;
    }
    case 'compound':
      return printCompound(printer, body, reader);
  }
}

function printCompound(
  printer: Printer,
  compound: Extract<QueryBody, { kind: 'compound' }>,
  reader: Reader,
): Fragment {
  const { members, operators, outputs, isRecursive } = compound;
  const printMember = (member: QueryBody): Fragment => {
    const rows = printBody(printer, member, reader);
    // A recursive member must name its table directly.
    const values = columnsOf(member.outputs).map((column, at) => {
      const type = outputs.list[at]?.type ?? column.type;
      if (isRecursive || (type.kind === 'timestamp' && column.type.scale === type.scale)) return [column.sql];
      const value = asType(printer, column, type);
      // MySQL collects the rows in a table, which rounds a DOUBLE to its scale.
      if (type.comparedScale === undefined) return value;
      printer.approximates();
      return printer.isPortable ? value : storingAs(value, `double(255,${type.comparedScale})`, column.sql);
    });
    const typed = converted(rows, member.outputs, values);
    return typed === rows && member.kind !== 'compound' ? rows : sql`SELECT * FROM (${typed})`;
  };
  const lastDistinct = operators.lastIndexOf('UNION');
  const isKeyed =
    !isRecursive && operators.some(operator => operator !== 'UNION ALL') && hasGroupKeys(printer, outputs);
  return members.map(printMember).reduce((left, right, at) => {
    const operator = operators[at - 1] ?? '';
    if (isKeyed && !operator.startsWith('UNION'))
      return keyedDifference(printer, left, operator, right, outputs);
    const both = [left, ` ${operator} `, right];
    return isKeyed && at - 1 === lastDistinct ? withoutDuplicates(printer, both, outputs) : both;
  });
}

/** A result value in its collation and MySQL's format. A TIMESTAMP stays in UTC until it is sent or read. */
function itemValue(printer: Printer, value: Value, reader: Reader, rounds: boolean): Fragment {
  const { type } = value;
  if ((value.kind === 'column' && type.unrounded !== true) || type.kind === 'timestamp')
    return printer.stored(value);
  if (type.kind === 'json') return asNormalJson(printer, value);
  const result = rounds ? settled(printer, value) : printer.value(value);
  // SQLite converts what is compared with a view's column only if that has a type.
  if (reader === 'view' && value.kind !== 'number' && isNumeric(type)) return sql`CAST(${result} AS NUMERIC)`;
  return withCollation(result, value);
}

export function printItems(
  printer: Printer,
  items: readonly SelectItem[],
  reader: Reader,
  rounds = true,
  keepsAverages = false,
): Fragment {
  const printItem = (item: SelectItem): Fragment => {
    if (item.kind === 'star') return [item.table === null ? '*' : `${nameSql(item.table)}.*`];
    const { value, alias, name } = item;
    const result = bare(
      (keepsAverages ? storedAverage(printer, value) : null) ?? itemValue(printer, value, reader, rounds),
    );
    if (alias !== null) return sql`${result} AS ${nameSql(alias)}`;
    // SQLite names a column as it was declared, and any other value by its text.
    const isNamed =
      value.kind === 'column'
        ? (value.field === undefined ||
            value.field.output.keepsName === true ||
            value.field.output.name === name) &&
          value.type.unrounded !== true
        : value.kind === 'number' && textOf(result) === name;
    return isNamed || reader === 'expression' ? result : sql`${result} AS ${quoteName(nameOfColumn(name))}`;
  };
  return joined(items.map(printItem), ', ');
}

function printSelect(
  printer: Printer,
  select: Select,
  order: readonly SortKey<Value>[],
  reader: Reader,
): Fragment {
  const { from, isGrouped, outputs } = select;
  const values = select.distinct ? resultValues(select.items).map(({ value }) => value) : [];
  const isKeyed =
    outputs.isComplete && values.some(value => value.kind !== 'string' && needsGroupKey(printer, value));
  const isRegrouped = isKeyed && !isGrouped && !values.some(hasWindow);
  // SQLite has no HAVING without groups.
  const [where, having] = [printCondition(printer, select.where), printCondition(printer, select.having)];
  const filter =
    isGrouped || having === null ? where : where === null ? having : infix(where, 'AND', having, rank.and);
  const windows = select.windows.map(
    ({ name, window }) => sql`${nameSql(name)} AS ${printer.window(window)}`,
  );
  // A constant would be taken for a position.
  const group = isRegrouped
    ? values.filter(value => value.kind === 'column' || value.kind === 'call' || value.kind === 'query')
    : select.group;
  // SQLite aggregates all rows only if a selected value does.
  const needsAggregate =
    isGrouped &&
    group.length === 0 &&
    outputs.isComplete &&
    !select.items.some(item => item.kind === 'value' && contains(item.value, isAggregate));
  const rows = [
    select.distinct && !isRegrouped ? 'SELECT DISTINCT ' : 'SELECT ',
    printItems(
      printer,
      select.items,
      reader,
      roundsItems(select) || (reader === 'table' ? isGrouped : reader !== 'expression'),
      reader === 'expression' && !select.distinct,
    ),
    needsAggregate ? ', count(*)' : '',
    clause('FROM', from && printFrom(printer, from)),
    clause('WHERE', filter),
    clause('GROUP BY', listed(group.map(value => groupKey(printer, value)))),
    clause('HAVING', isGrouped ? having : null),
    clause('WINDOW', joined(windows, ', ')),
    clause('ORDER BY', sortKeys(printer, order)),
  ];
  if (!needsAggregate) return isKeyed && !isRegrouped ? firstOfEachKey(printer, rows, outputs) : rows;
  return sql`SELECT * FROM (${reading(rows, outputs.list.length + 1, storedItems(printer, outputs))})`;
}

const storedItems = (printer: Printer, outputs: Outputs): Fragment =>
  renaming(
    columnsOf(outputs).map(column => printer.stored(column)),
    outputs,
  );

/** Keeps the first row of each key, in the order of the query. */
function firstOfEachKey(printer: Printer, rows: Fragment, outputs: Outputs): Fragment {
  const [columns, items] = [columnsOf(outputs), storedItems(printer, outputs)];
  const numbered = sql`${reading(rows, columns.length, ['*, row_number() OVER () AS "$at"'])}`;
  const firsts = sql`SELECT *, min("$at") FROM (${numbered}) GROUP BY ${listed(columns.map(column => groupKey(printer, column)))}`;
  return sql`SELECT ${items} FROM (${firsts}) ORDER BY "$at"`;
}

const hasWindow = (value: Value): boolean =>
  value.kind === 'call' && ((value.clauses?.over ?? null) !== null || value.args.some(hasWindow));

export function printFrom(printer: Printer, from: From): Fragment {
  switch (from.kind) {
    case 'table':
      return [
        from.sql,
        from.args === null ? '' : sql`(${listed(from.args.map(arg => printer.value(arg)))})`,
        from.suffix,
      ];
    case 'derived': {
      const { name, outputs } = from.source;
      const rows = printQuery(printer, from.query, 'table');
      const columns = columnsOf(outputs).map(column => [column.sql]);
      return sql`(${from.isRenamed ? reading(rows, columns.length, renaming(columns, outputs)) : rows})${name === null ? '' : ` AS ${nameSql(name)}`}`;
    }
    case 'join': {
      const { operator, using } = from;
      const right = printFrom(printer, from.right);
      return [
        printFrom(printer, from.left),
        operator === ',' ? ', ' : ` ${using === 'natural' ? 'NATURAL ' : ''}${operator} `,
        from.right.kind === 'join' ? sql`(${right})` : right,
        clause('ON', printCondition(printer, from.on)),
        using === 'natural' || using.length === 0 ? '' : ` USING (${using.map(nameSql).join(', ')})`,
      ];
    }
  }
}
