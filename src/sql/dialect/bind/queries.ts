/** Binds queries, and infers the name and type of each result column. */
import { ObError } from '../../../base/errors.ts';
import { resultColumnsMax } from '../../limits.ts';
import type * as syntax from '../parse/tree.ts';
import type { Expression, Limit, Name } from '../parse/tree.ts';
import { quoteName } from '../print/fragment.ts';
import type { Binder } from './binder.ts';
import { commonQueries, ungroupedColumn, unselectedColumn } from './grouping.ts';
import { columnValue, lower, type Scope, sourceOf, unknownOutputs } from './scope.ts';
import { bindTables, fieldsOf, renamed, type Tables } from './tables.ts';
import {
  contains,
  isAggregate,
  isCall,
  isUntyped,
  type Output,
  type Outputs,
  type Query,
  type QueryBody,
  type Select,
  type SelectItem,
  type Value,
  type With,
  wordOf,
} from './typed-tree.ts';
import { commonType, isExact, isNumeric, orNull, unknown } from './types.ts';
import { notSupported } from '../lex/statement-text.ts';

/** Receives the outputs of a compound's first member, which the others may read if the query is recursive. */
type Anchor = (outputs: Outputs) => void;

/** What is taken from a query: a statement's rows, the set of its values, or whether it has a row. */
export type QueryUse = 'result' | 'members' | 'existence';

export function bindWith(
  binder: Binder,
  common: syntax.With | null,
  outer: Scope,
): { with: With | null; scope: Scope } {
  if (common === null) return { with: null, scope: outer };
  const commonTables = new Map<string, Outputs>();
  const scope: Scope = { outer, sources: [], commonTables };
  const tables = common.tables.map(table => {
    const define: Anchor = outputs =>
      void commonTables.set(lower(table.name), renamed(outputs, table.columns));
    const query = binder.nested(() => bindQuery(binder, table.query, scope, { anchor: define }));
    define(query.body.outputs);
    commonQueries.set(commonTables.get(lower(table.name)) ?? query.body.outputs, query.body);
    return { ...table, query };
  });
  return { with: { recursive: common.recursive, tables }, scope };
}

export function bindQuery(
  binder: Binder,
  query: syntax.Query,
  outer: Scope,
  { anchor, use }: { readonly anchor?: Anchor; readonly use?: QueryUse | undefined } = {},
): Query {
  binder.reads = true;
  const common = bindWith(binder, query.with, outer);
  const limit = bindLimit(binder, query.limit, common.scope);
  if (query.body.kind === 'select') {
    const isSet =
      use === 'members' ? limit === null : use === 'existence' && (limit?.offset ?? null) === null;
    const select = bindSelect(binder, query.body, query.order, common.scope, {
      isSet,
      isResult: use === 'result',
    });
    return { with: common.with, ...select, limit };
  }
  const body = bindBody(binder, query.body, common.scope, anchor);
  const source = sourceOf(null, body.outputs);
  const values = fieldsOf(source).map(field => columnValue(field));
  const scope = { outer: common.scope, sources: [source] };
  const order = query.order.map(({ value, direction }) => ({
    value: itemAt(repeatedItem(value, query.body) ?? value, values) ?? binder.value(value, scope),
    direction,
  }));
  return { with: common.with, body, order, limit };
}

export const bindLimit = (
  binder: Binder,
  limit: Limit<Expression> | null,
  scope: Scope,
): Limit<Value> | null =>
  limit && { count: binder.value(limit.count, scope), offset: binder.optional(limit.offset, scope) };

function bindBody(binder: Binder, body: syntax.QueryBody, outer: Scope, anchor?: Anchor): QueryBody {
  switch (body.kind) {
    case 'select':
      return bindSelect(binder, body, [], outer).body;
    case 'nested': {
      const query = binder.nested(() => bindQuery(binder, body.query, outer));
      return { kind: 'nested', query, outputs: query.body.outputs };
    }
    case 'values': {
      const rows = body.rows.map(row => row.map(value => binder.value(value, outer)));
      const outputs = rows.map(row => ({
        isComplete: true,
        list: row.map(({ type }, at) => ({ name: `column${at + 1}`, type })),
      }));
      return { kind: 'values', rows, outputs: commonOutputs(outputs) };
    }
    case 'compound':
      return bindCompound(binder, body, outer, anchor);
  }
}

function bindCompound(
  binder: Binder,
  compound: Extract<syntax.QueryBody, { kind: 'compound' }>,
  outer: Scope,
  anchor?: Anchor,
): QueryBody {
  let anchored = unknownOutputs;
  const known = binder.sources.length;
  const members = compound.members.map((member, at) => {
    const bound = bindBody(binder, member, outer);
    if (at > 0 || anchor === undefined) return bound;
    anchored = {
      ...bound.outputs,
      list: bound.outputs.list.map(({ name, type }) => ({ name, type: orNull(commonType([type])) })),
    };
    anchor(anchored);
    return bound;
  });
  // As in MySQL, the recursive members do not count for a column's type.
  const isRecursive =
    anchor !== undefined &&
    binder.sources.slice(known).some(({ outputs }) => outputs.list[0]?.type === anchored.list[0]?.type);
  const gainsDigits = ({ type }: Output, at: number): boolean => {
    const first = anchored.list[at]?.type ?? unknown;
    return isExact(first) && (type.kind === 'double' || type.scale > first.scale);
  };
  if (isRecursive && members.some(member => member.outputs.list.some(gainsDigits)))
    binder.statement.differs(
      'a recursive query does not round its later rows',
      'CAST the later rows to the type of the first',
    );
  const outputs = isRecursive ? anchored : commonOutputs(members.map(member => member.outputs));
  return { kind: 'compound', members, operators: compound.operators, isRecursive, outputs };
}

function commonOutputs(members: readonly Outputs[]): Outputs {
  const [first = unknownOutputs] = members;
  const isAligned = members.every(({ list, isComplete }) => isComplete && list.length === first.list.length);
  const typeAt = (at: number) =>
    isAligned ? commonType(members.map(({ list }) => list[at]?.type ?? unknown)) : unknown;
  const mayBeNumber = (at: number): boolean =>
    members.some(
      ({ list: { [at]: output } }) => output?.isUntyped === true || isNumeric(output?.type ?? unknown),
    );
  return {
    isComplete: first.isComplete,
    list: first.list.map(({ name }, at) => ({ name, type: typeAt(at), isUntyped: mayBeNumber(at) })),
  };
}

/** The select item that a sort key or a group means by its position. */
function itemAt(key: Expression, values: readonly Value[]): Value | undefined {
  const value = key.kind === 'number' && /^\d+$/.test(key.text) ? values[Number(key.text) - 1] : undefined;
  return value && key.kind === 'number'
    ? { kind: 'item', sql: key.text, value, type: value.type }
    : undefined;
}

const withoutPositions = (expression: Expression): string =>
  JSON.stringify(expression, (key, value: unknown) =>
    /^(start|end|spaced|at|written)$/.test(key) ? undefined : value,
  );

/** SQLite sorts a compound by an expression that its first member selects. Returns that item's position. */
function repeatedItem(key: Expression, body: syntax.QueryBody): Expression | undefined {
  const [first] = body.kind === 'compound' ? body.members : [];
  if (key.kind !== 'call' || first?.kind !== 'select') return undefined;
  const wanted = withoutPositions(key);
  const at = first.items.findIndex(item => item.kind === 'star' || withoutPositions(item.value) === wanted);
  return first.items[at]?.kind === 'value' ? { kind: 'number', text: String(at + 1) } : undefined;
}

type Visible = Pick<Tables, 'fields' | 'merged'>;

function bindStar(table: Name | null, { fields: all, merged }: Visible, scope: Scope): SelectItem[] {
  const sources = scope.sources.filter(
    ({ name }) => table === null || (name !== null && lower(name) === lower(table)),
  );
  const isComplete = sources.length > 0 && sources.every(({ outputs }) => outputs.isComplete);
  const fields = !isComplete ? [] : table === null ? all : sources.flatMap(fieldsOf);
  if (!isComplete || table !== null || merged.length === 0)
    return [{ kind: 'star', table, values: fields.map(field => columnValue(field)), isComplete }];
  // SQLite would leave a join's common columns in place. In its FULL JOIN they take either side's value.
  const common = new Set(
    sources.every(source => source.isOptional) ? merged.map(({ output }) => output.name) : [],
  );
  return fields.map(field => {
    const { name } = field.output;
    return {
      kind: 'value',
      value: columnValue(field, common.has(name) ? quoteName(name) : undefined),
      alias: null,
      name,
    };
  });
}

function bindItem(binder: Binder, item: syntax.SelectItem, visible: Visible, scope: Scope): SelectItem[] {
  if (item.kind === 'star') {
    const items = bindStar(item.table, visible, scope);
    binder.options.onStar?.(item, items);
    return items;
  }
  const { value, alias, source } = item;
  const name =
    alias?.text ??
    (value.kind === 'name' ? value.path.at(-1)?.text : value.kind === 'string' ? value.text : source);
  return [{ kind: 'value', value: binder.value(value, scope), alias, name: name ?? source }];
}

/** Each level of `SELECT *, *` doubles the columns, so they are limited here. */
export function bindItems(
  binder: Binder,
  items: readonly syntax.SelectItem[],
  visible: Visible,
  scope: Scope,
): SelectItem[] {
  let columns = 0;
  return items.flatMap(item => {
    const bound = bindItem(binder, item, visible, scope);
    for (const each of bound) columns += each.kind === 'star' ? each.values.length : 1;
    if (columns > resultColumnsMax) throw notSupported(`more than ${resultColumnsMax} columns in a result`);
    return bound;
  });
}

/** The values of the result columns with their names, up to the first `*` whose columns are not known. */
export function resultValues(
  items: readonly SelectItem[],
): { readonly name: string; readonly value: Value }[] {
  const end = items.findIndex(item => item.kind === 'star' && !item.isComplete);
  return items.slice(0, end < 0 ? undefined : end).flatMap(item =>
    item.kind === 'value'
      ? [item]
      : item.values.map(value => ({
          name: value.kind === 'column' ? (value.field?.output.name ?? '') : '',
          value,
        })),
  );
}

/**
 * MySQL rounds a quotient to its scale when it stores rows in a temporary table. Otherwise the outer query
 * gets all the digits.
 */
export const roundsItems = ({ distinct, group }: Pick<Select, 'distinct' | 'group'>): boolean =>
  distinct || group.length > 0;

/** `mayBeEmpty`: an aggregate gives a row even if there is none to take the other columns from. */
function outputsOf(items: readonly SelectItem[], mayBeEmpty: boolean, rounds: boolean): Outputs {
  const readsRow = (value: Value): boolean =>
    value.kind === 'column' || (value.kind === 'call' && !isAggregate(value) && value.args.some(readsRow));
  const list = resultValues(items).map(
    ({ name, value }): Output => ({
      name,
      type: orNull(
        rounds && value.type.unrounded === true ? { ...value.type, unrounded: false } : value.type,
        mayBeEmpty && readsRow(value),
      ),
      origin: value.kind === 'column' ? value.field?.output.origin : undefined,
      isUntyped: isUntyped(value),
    }),
  );
  return { list, isComplete: items.every(item => item.kind === 'value' || item.isComplete) };
}

/** By lower-case name. Of two items with one name, the first counts. */
const namedItems = (items: readonly SelectItem[], needsAlias: boolean): Map<string, Value> =>
  new Map(
    items
      .toReversed()
      .flatMap(item =>
        item.kind === 'value' && (item.alias !== null || (!needsAlias && item.value.kind === 'column'))
          ? [[item.name.toLowerCase(), item.value] as const]
          : [],
      ),
  );

/** MySQL returns the rows of a search in natural language with the most relevant first. */
function byRelevance(condition: Value | null): Query['order'] {
  if (condition === null) return [];
  if (isCall(condition, 'and')) return condition.args.flatMap(byRelevance).slice(0, 1);
  return isCall(condition, 'match against') && wordOf(condition.args[1]) === 'natural'
    ? [{ value: condition, direction: ' DESC' }]
    : [];
}

/** A subquery may hold an aggregate of the query around it. */
const mayAggregate = (value: Value): boolean =>
  value.kind === 'query' ||
  isAggregate(value) ||
  (value.kind === 'call' && (value.clauses?.over ?? null) !== null);

/** Throws if ONLY_FULL_GROUP_BY refuses the query. `isResult`: MySQL may ignore the order of any other. */
function checkGrouping(
  binder: Binder,
  body: Select,
  order: Query['order'],
  scope: Scope,
  isResult: boolean,
): void {
  const refuse = (
    code: `OBS_SQL_${'UNGROUPED_COLUMN' | 'UNAGGREGATED_COLUMN' | 'UNSELECTED_SORT_KEY'}`,
    column: string | undefined,
  ): void => {
    if (column !== undefined && /ONLY_FULL_GROUP_BY|\bANSI\b/.test(binder.sqlMode))
      throw new ObError(code, { column });
  };
  if (body.isGrouped)
    refuse(
      body.group.length > 0 ? 'OBS_SQL_UNGROUPED_COLUMN' : 'OBS_SQL_UNAGGREGATED_COLUMN',
      ungroupedColumn(body, order, scope),
    );
  if (body.distinct && isResult) refuse('OBS_SQL_UNSELECTED_SORT_KEY', unselectedColumn(body, order, scope));
}

/** `isSet`: neither the order of the rows nor their repetition matters. */
function bindSelect(
  binder: Binder,
  select: syntax.Select,
  keys: syntax.Query['order'],
  outer: Scope,
  { isSet = false, isResult = false } = {},
): Pick<Query, 'body' | 'order'> {
  const tables = select.from === null ? null : bindTables(binder, select.from, outer);
  const columns: Scope = { outer, sources: tables?.sources ?? [], merged: tables?.merged ?? [] };
  const items = bindItems(binder, select.items, tables ?? { fields: [], merged: [] }, columns);
  const scope: Scope = { ...columns, items: namedItems(items, true) };
  const values = keys.length + select.group.length === 0 ? [] : resultValues(items).map(({ value }) => value);
  const groupKeys = select.group.map(key => itemAt(key, values) ?? binder.value(key, scope));

  // HAVING prefers a select item to an ungrouped column. A sort key that is a bare name prefers the item.
  const hidingItems = select.having === null && keys.length === 0 ? undefined : namedItems(items, false);
  const order = keys.map(({ value: key, direction }): syntax.SortKey<Value> => {
    const value =
      itemAt(key, values) ?? binder.value(key, key.kind === 'name' ? { ...scope, hidingItems } : scope);
    return { value: isResult && value.kind === 'call' ? { ...value, isResultKey: true } : value, direction };
  });
  for (const [at, key] of select.group.entries())
    if (key.kind === 'name' && groupKeys[at]?.kind === 'column' && key.path.length === 1)
      hidingItems?.delete(key.path.map(lower).join());
  const having = binder.optional(select.having, { ...scope, hidingItems });

  const where = binder.optional(select.where, scope);
  // MySQL drops such a GROUP BY, so IN sees the values of all rows. Here a quotient keeps it, to be rounded.
  const dropsGroups =
    isSet &&
    having === null &&
    !items.some(item => item.kind === 'value' && item.value.type.unrounded === true) &&
    ![...items.filter(item => item.kind === 'value'), ...order].some(({ value }) =>
      contains(value, mayAggregate),
    );
  const group = dropsGroups ? [] : groupKeys;
  const isGrouped =
    group.length > 0 ||
    items.some(item => item.kind === 'value' && contains(item.value, isAggregate)) ||
    (having !== null && contains(having, isAggregate));
  const body: Select = {
    kind: 'select',
    outputs: outputsOf(
      items,
      isGrouped && group.length === 0,
      roundsItems({ distinct: select.distinct, group }),
    ),
    distinct: select.distinct,
    items,
    from: tables?.from ?? null,
    where,
    group,
    having,
    windows: select.windows.map(({ name, window }) => ({ name, window: binder.window(window, scope) })),
    isGrouped,
  };
  checkGrouping(binder, body, isSet ? [] : order, scope, isResult);
  return { body, order: order.length > 0 || isGrouped || select.distinct ? order : byRelevance(where) };
}
