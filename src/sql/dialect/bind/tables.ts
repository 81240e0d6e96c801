/** Binds table references: stored, system and derived tables, common table expressions and joins. */
import { allWeights, isSingleByte, usualCollation } from '../../../base/collations.ts';
import { ObError } from '../../../base/errors.ts';
import { joinedTablesMax, viewsReadMax } from '../../limits.ts';
import { pastLimit, statementLimits } from '../../statement-size.ts';
import { listsSchema, visibleRowsOf } from '../../native/hidden-objects.ts';
import type { TableShape } from '../../plan.ts';
import { call } from '../parse/expressions.ts';
import { tableReferences } from '../lex/table-references.ts';
import { notSupported, type StatementText } from '../lex/statement-text.ts';
import type * as syntax from '../parse/tree.ts';
import type { Name } from '../parse/tree.ts';
import { type Fragment, nameSql, quoteName } from '../print/fragment.ts';
import { literalCollation } from '../print/collations.ts';
import { metadataTable } from '../session/information-schema.ts';
import type { MetadataTable } from '../session/metadata-table.ts';
import type { Binder } from './binder.ts';
import { bindQuery } from './queries.ts';
import { emptyScope, lower, outputsOfTable, type Scope, sourceOf, unknownOutputs } from './scope.ts';
import { knownShape } from './shape-lookup.ts';
import type { Field, From, Outputs, Source } from './typed-tree.ts';
import { viewQueryOf } from './view-queries.ts';

export interface Tables {
  readonly from: From;
  readonly sources: readonly Source[];
  /** The columns of `*`, in MySQL's order. */
  readonly fields: readonly Field[];
  readonly merged: readonly Field[];
}

export const fieldsOf = (source: Source): Field[] => source.outputs.list.map(output => ({ source, output }));

/** `beside`: the tables to the left, which the arguments of a table-valued function may read. */
export function bindTables(
  binder: Binder,
  from: syntax.From,
  outer: Scope,
  beside: readonly Source[] = [],
): Tables {
  if (from.kind === 'join') return binder.nested(() => bindJoin(binder, from, outer));
  const bound =
    from.kind === 'table'
      ? bindTable(binder, from, { outer, sources: beside })
      : bindDerived(binder, from, outer);
  binder.sources.push(bound.source);
  return { from: bound, sources: [bound.source], fields: fieldsOf(bound.source), merged: [] };
}

/** The outputs under the names of a column list, if there is one. */
export function renamed(outputs: Outputs, names: readonly Name[]): Outputs {
  if (names.length === 0) return outputs;
  if (!outputs.isComplete) return unknownOutputs;
  return {
    isComplete: true,
    list: outputs.list.map((output, at) => ({ ...output, name: names[at]?.text ?? output.name })),
  };
}

type Single = Exclude<From, { kind: 'join' }>;

function bindDerived(binder: Binder, from: Extract<syntax.From, { kind: 'derived' }>, outer: Scope): Single {
  const query = binder.nested(() => bindQuery(binder, from.query, outer));
  const source = sourceOf(from.alias, renamed(query.body.outputs, from.columns));
  return { kind: 'derived', source, query, isRenamed: from.columns.length > 0 };
}

function commonTable(scope: Scope | null, name: string): Outputs | undefined {
  return scope === null ? undefined : (scope.commonTables?.get(name) ?? commonTable(scope.outer, name));
}

function bindTable(binder: Binder, table: syntax.TableName, scope: Scope): Single {
  const { name, alias, database } = table;
  const args = table.args?.map(arg => binder.value(arg, scope)) ?? null;
  const bound = (sql: Fragment, source: Source, as = alias): Single => ({
    kind: 'table',
    source,
    sql,
    args,
    suffix: `${as === null ? '' : ` AS ${nameSql(as)}`}${table.hint}`,
  });
  const common = database === null ? commonTable(scope, lower(name)) : undefined;
  if (common !== undefined) return bound([nameSql(name)], sourceOf(alias ?? name, common));
  const system = systemTable(binder, table);
  if (system !== undefined)
    return bound(
      system.sql,
      sourceOf(alias ?? name, system.outputs),
      alias ?? { kind: 'quoted', text: name.text },
    );
  const view = bindView(binder, table);
  if (view !== undefined) return view;
  const source = storedSource(binder, table);
  // A common table expression of the statement must not hide a view's table.
  const place = binder.isInView && args === null ? 'main.' : '';
  if ((args !== null && args.length > 0) || !listsSchema(lower(name)))
    return bound([place, nameSql(name)], source);
  const isFirst = scope.sources.length === 0;
  const rows = visibleRowsOf(lower(name), nameSql(alias ?? name), binder.statement.text, isFirst);
  return { kind: 'table', source, sql: [rows], args: null, suffix: '' };
}

/** A view as a derived table. A trigger would keep its query after the view was replaced, so it names it. */
function bindView(binder: Binder, table: syntax.TableName): Single | undefined {
  const view =
    binder.options.triggerTable === undefined ? viewQueryOf(storedShape(binder, table)) : undefined;
  if (view === undefined) return undefined;
  if (++binder.viewsRead > viewsReadMax) throw notSupported(`more than ${viewsReadMax} views in a statement`);
  const { isInView, collation } = binder;
  binder.isInView = true;
  binder.collation = literalCollation(view.collation ?? (collation && usualCollation));
  const derived = bindDerived(
    binder,
    { kind: 'derived', ...view, alias: table.alias ?? table.name },
    emptyScope,
  );
  binder.isInView = isInView;
  binder.collation = collation;
  return derived;
}

function storedShape(
  { statement, options: { shapeOf } }: Binder,
  table: syntax.TableName,
): TableShape | null {
  const { name, database } = table;
  if (database !== null && !isChecked(statement, table))
    throw new ObError('OBS_SQL_NO_SUCH_TABLE', { table: `${database.text}.${name.text}` });
  return shapeOf === undefined || table.args !== null ? null : knownShape(name.text, shapeOf);
}

/** Throws TableNeeded. */
export function storedSource(binder: Binder, table: syntax.TableName): Source {
  const [{ statement }, { name, alias }] = [binder, table];
  const shape = storedShape(binder, table);
  if (shape !== null && statement.refusesDifferences)
    statement.uses.push({ table: name.text, event: 'SELECT' });
  if (shape?.keys.some(key => key.columns.some(column => column.name === null)) === true)
    binder.indexedTables.add(shape);
  return sourceOf(alias ?? name, outputsOfTable(shape), shape);
}

const checkedTables = new WeakMap<StatementText, ReadonlySet<number>>();

/** A table's database is dropped, so `session/other-databases.ts` must have seen it. */
function isChecked(statement: StatementText, { at }: syntax.TableName): boolean {
  const checked = checkedTables.get(statement) ?? new Set(tableReferences(statement).map(({ from }) => from));
  checkedTables.set(statement, checked);
  return checked.has(at);
}

/** A table of `oceanbase`, `information_schema` or `mysql`. */
function systemTable(
  { options: { views, shapeOf }, isInView }: Binder,
  { database, name }: syntax.TableName,
): MetadataTable | undefined {
  const isAssumed = views?.kind === 'information_schema' && views.unqualified && !isInView;
  if (database === null)
    return isAssumed ? metadataTable('information_schema', name.text, shapeOf) : undefined;
  if (lower(database) === 'oceanbase')
    return { sql: [`oceanbase.${quoteName(name.text)}`], outputs: unknownOutputs };
  const table = metadataTable(database.text, name.text, shapeOf);
  if (table === undefined && lower(database) === 'information_schema')
    throw new ObError('OBS_SQL_NO_SUCH_TABLE', { table: `information_schema.${name.text}` });
  return table;
}

function bindJoin(binder: Binder, join: Extract<syntax.From, { kind: 'join' }>, outer: Scope): Tables {
  const { operator, using } = join;
  const left = bindTables(binder, join.left, outer);
  const right = bindTables(binder, join.right, outer, left.sources);
  if (operator === 'LEFT JOIN' || operator === 'FULL JOIN')
    for (const source of right.sources) source.isOptional = true;
  if (operator === 'RIGHT JOIN' || operator === 'FULL JOIN')
    for (const source of left.sources) source.isOptional = true;
  const sources = [...left.sources, ...right.sources];
  if (sources.length > joinedTablesMax) throw pastLimit(statementLimits.tables);
  const merged = [...left.merged, ...right.merged];
  const on = binder.optional(join.on, { outer, sources, merged });
  const from: From = { kind: 'join', operator, left: left.from, right: right.from, on, using };
  if (using !== 'natural' && using.length === 0)
    return { from, sources, merged, fields: [...left.fields, ...right.fields] };

  // The common columns come first, and belong to the side whose rows are all kept.
  const [kept, other] = operator === 'RIGHT JOIN' ? [right.fields, left.fields] : [left.fields, right.fields];
  const nameOf = ({ output }: Field): string => output.name.toLowerCase();
  const named = new Set(using === 'natural' ? other.map(nameOf) : using.map(lower));
  const names = new Set(kept.map(nameOf).filter(name => named.has(name)));
  const isCommon = (field: Field): boolean => names.has(nameOf(field));
  const fields = [...kept.filter(isCommon), ...[...kept, ...other].filter(field => !isCommon(field))];
  const tables = { from, sources, fields, merged: [...merged, ...other.filter(isCommon)] };
  const common = [...kept, ...other].filter(isCommon);
  if (common.length > 2 * names.size)
    binder.statement.differs('a join takes its common column from the first table that has it', 'use ON');
  const needsConversion = (field: Field): boolean =>
    allWeights.some(weights => weights === field.output.type.collation?.name) ||
    isSingleByte(field.output.type.collation?.name ?? '') ||
    common.some(each => nameOf(each) === nameOf(field) && each.output.type.kind !== field.output.type.kind);
  const isSpelledOut =
    common.some(needsConversion) &&
    operator !== 'FULL JOIN' &&
    sources.every(({ name, outputs }) => name !== null && outputs.isComplete) &&
    common.length === 2 * names.size &&
    (using === 'natural' || names.size === named.size);
  if (!isSpelledOut) return tables;
  // SQLite's USING would compare without the collation's weights, and without MySQL's conversions.
  const columnOf = ({ source, output }: Field): syntax.Expression => ({
    kind: 'name',
    path: [source.name?.text ?? '', output.name].map(text => ({ kind: 'quoted', text })),
  });
  const condition = [...names]
    .map(name => call('=', ...common.filter(field => nameOf(field) === name).map(columnOf)))
    .reduce((all, next) => call('and', all, next));
  return { ...tables, from: { ...from, on: binder.value(condition, { outer, sources }), using: [] } };
}
