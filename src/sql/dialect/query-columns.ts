/** The types of a query's result columns, for a view or a table that is defined by it. */
import type { ColumnScope } from './column-scope.ts';
import { compounds } from './name-origins.ts';
import type { TypedColumn } from './print/column-values.ts';
import { computedTypeText } from './expression-types.ts';
import { selectListEnds, selectModifiers } from './rewrite-words.ts';
import type { Rewriter } from './rewriter.ts';
import { expressionEnd, hasAlias, isPlainColumn } from './select-items.ts';
import type { TableShape } from '../plan.ts';

export interface QueryColumn {
  readonly name: string;
  /** MySQL's type; undefined where it is not known */
  readonly type: string | undefined;
  /** of a column that is selected as it is */
  readonly origin?: { readonly typed: TypedColumn; readonly shape: TableShape };
}

const selectWord = new Set(['select']);

function copied(scope: ColumnScope, name: string, typed: TypedColumn | undefined): QueryColumn {
  const shape = scope
    .tablesIn(0, scope.statement.tokens.length)
    .find(({ columns }) => typed && columns.includes(typed.column));
  if (typed === undefined || shape === undefined) return { name, type: undefined };
  return { name, type: typed.strict ? typed.typeText : undefined, origin: { typed, shape } };
}

function computedType(rewriter: Rewriter, from: number, to: number): string | undefined {
  const { statement } = rewriter;
  // A constant may be the placeholder that a dump writes for a view's column.
  if (to === from + 1 && !isPlainColumn(statement, from, to)) return undefined;
  if (statement.word(from) === 'null') return undefined;
  const scale = rewriter.scaleOf(from, to);
  if (scale > 0) return `decimal(65,${scale})`;
  const type = rewriter.typeOf(from, to);
  if (type?.kind === 'float') return 'double';
  return computedTypeText(type) ?? (rewriter.exactNumber(from, to) === null ? undefined : 'bigint');
}

/** Of the query [from, to). `*` gives every name that it may stand for. None for a compound query, whose members may differ. */
export function queryColumns(
  rewriter: Rewriter,
  scope: ColumnScope,
  from: number,
  to: number,
): readonly QueryColumn[] {
  const { statement } = rewriter;
  if (statement.symbol(from) === '(' && statement.partner(from) === to - 1)
    return queryColumns(rewriter, scope, from + 1, to - 1);
  let first = statement.find(from, to, selectWord) + 1;
  if (first > to || statement.tokens.slice(from, to).some(({ lower }) => compounds.has(lower))) return [];
  while (selectModifiers.has(statement.word(first))) first++;
  return statement.list(first, statement.find(first, to, selectListEnds)).flatMap(([start, end]) => {
    if (statement.symbol(end - 1) === '*')
      return scope.columnsUnderStar(start, end).map(typed => copied(scope, typed.column.name, typed));
    const isNamed = hasAlias(statement, start, end) || isPlainColumn(statement, start, end);
    const name = isNamed ? (statement.tokens[end - 1]?.text ?? '') : statement.source(start, end);
    const stop = expressionEnd(statement, start, end);
    const typed = scope.column(start, stop);
    return typed === undefined
      ? { name, type: computedType(rewriter, start, stop) }
      : copied(scope, name, typed);
  });
}
