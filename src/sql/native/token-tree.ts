/** SQLite's tokens with their parentheses nested, which is enough to find calls, arguments and clauses. */
import { doubleQuoted, type SqliteToken, sqliteTokens } from '../../base/sqlite-script.ts';
import { sqliteNestingMax } from '../limits.ts';
import { pastLimit, statementLimits } from '../statement-size.ts';

/** A token, or a pair of parentheses. The text of a pair is `(`. */
export interface TokenNode extends SqliteToken {
  readonly inside?: Nodes;
}

export type Nodes = readonly TokenNode[];

/** Leaves out what an unclosed parenthesis holds, for SQLite to refuse. Throws OBS_SQL_NOT_SUPPORTED. */
export function tokenTree(sql: string): Nodes {
  const open: { start: number; outer: TokenNode[] }[] = [];
  const top: TokenNode[] = [];
  let nodes = top;
  for (const token of sqliteTokens(sql)) {
    const closed = token.text === ')' ? open.pop() : undefined;
    if (closed !== undefined) {
      closed.outer.push({ text: '(', start: closed.start, end: token.end, inside: nodes });
      nodes = closed.outer;
    } else if (token.text === '(') {
      if (open.push({ start: token.start, outer: nodes }) > sqliteNestingMax)
        throw pastLimit(statementLimits.sqliteNesting);
      nodes = [];
    } else nodes.push(token);
  }
  return top;
}

/** The runs of nodes between the separators. */
export function splitAt(nodes: Nodes, separator: RegExp): Nodes[] {
  const runs: TokenNode[][] = [[]];
  for (const node of nodes) {
    if (separator.test(node.text)) runs.push([]);
    else runs.at(-1)?.push(node);
  }
  return runs;
}

export const isQuery = ({ inside }: TokenNode): boolean =>
  /^(select|with|values)$/.test(inside?.[0]?.text ?? '');

export interface Call {
  readonly name: TokenNode;
  readonly list: TokenNode;
  readonly args: readonly Nodes[];
}

/** Every word that a parenthesis follows, at any depth, if `names` matches it. */
export function callsIn(nodes: Nodes, names: RegExp): Call[] {
  return nodes.flatMap((list, at) => {
    const name = nodes[at - 1];
    if (list.inside === undefined) return [];
    const inner = callsIn(list.inside, names);
    return name !== undefined && names.test(name.text)
      ? [{ name, list, args: splitAt(list.inside, /^,$/) }, ...inner]
      : inner;
  });
}

const afterResults = /^(from|where|group|having|window|order|limit|union|intersect|except|on|;)$/;

/** The result columns of each SELECT and RETURNING outside parentheses, with their aliases. */
export function resultLists(nodes: Nodes): (readonly Nodes[])[] {
  return splitAt(nodes, /^(select|returning)$/)
    .slice(1)
    .map(run => {
      const rest = /^(distinct|all)$/.test(run[0]?.text ?? '') ? run.slice(1) : run;
      // IS DISTINCT FROM is an operator.
      const end = rest.findIndex(
        ({ text }, at) => afterResults.test(text) && rest[at - 1]?.text !== 'distinct',
      );
      return splitAt(end < 0 ? rest : rest.slice(0, end), /^,$/);
    });
}

const beforeOperand = /^(and|or|not|is|like|glob|match|regexp|in|between|escape|collate|over|from)$/;

/** A result column's expression and its alias. */
export function splitAlias(column: Nodes): { readonly value: Nodes; readonly alias?: TokenNode } {
  const [before, alias] = [column.at(-2), column.at(-1)];
  if (before === undefined || alias === undefined) return { value: column };
  if (before.text === 'as') return { value: column.slice(0, -2), alias };
  const isName = /^[^\d!#-/:-@|~]/.test(alias.text) && !/^(end|null|isnull|notnull)$/.test(alias.text);
  const followsValue = /^[\w"'(?\u0080-\uffff]/.test(before.text) && !beforeOperand.test(before.text);
  const isString = alias.text === "'" && before.text === '(';
  return (isName && followsValue) || isString ? { value: column.slice(0, -1), alias } : { value: column };
}

export interface Edit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

/**
 * Applies edits that do not overlap. Those at one place keep their order. SQLite names a result column after
 * its text, so an edited column of the statement gets that text as its alias.
 */
export function edited(sql: string, tree: Nodes, edits: readonly Edit[]): string {
  const aliases = resultLists(tree)
    .flat()
    .flatMap(column => {
      const [start = 0, end = 0] = [column[0]?.start, column.at(-1)?.end];
      const isEdited = edits.some(edit => edit.start >= start && edit.end <= end);
      const needsAlias = isEdited && splitAlias(column).alias === undefined;
      return needsAlias ? { start: end, end, text: ` AS ${doubleQuoted(sql.slice(start, end))}` } : [];
    });
  let [text, from] = ['', 0];
  for (const edit of [...edits, ...aliases].toSorted((one, other) => one.start - other.start)) {
    text += sql.slice(from, edit.start) + edit.text;
    from = edit.end;
  }
  return text + sql.slice(from);
}
