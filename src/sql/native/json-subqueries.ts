/**
 * Makes a JSON function nest the JSON of a subquery, as libSQL and SQLite up to 3.53 do. SQLite marks a text
 * that a JSON function has made, and since 3.54 a scalar subquery removes that mark. The rewritten text sets
 * it again, and means the same in every version.
 */
import { ObError } from '../../base/errors.ts';
import { sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import {
  callsIn,
  type Edit,
  edited,
  isQuery,
  type Nodes,
  resultLists,
  splitAlias,
  splitAt,
  type TokenNode,
  tokenTree,
} from './token-tree.ts';

/** Whether the values of an expression, other than NULL, have the mark. A plain NULL fits any of them. */
type Mark = 'always' | 'sometimes' | 'never' | 'null';

/** JSONB needs no mark. */
const makesJson =
  /^json(_(array|object|group_array|group_object|insert|array_insert|replace|set|patch|remove|quote))?$/;
const embedsValues = /^jsonb?_(array|object|group_array|group_object|insert|array_insert|replace|set|quote)$/;

/** The other arguments are labels, paths, and the document that is edited. */
function isEmbedded(name: string, position: number): boolean {
  if (name.endsWith('object')) return position % 2 === 1;
  return /(insert|replace|set)$/.test(name) ? position > 0 && position % 2 === 0 : true;
}

/** Throws OBS_SQL_NOT_SUPPORTED. */
export function withNestedJson(sql: string): string {
  if (!/jsonb?_/i.test(sql) || !/\([\s(]*(select|with|values|--|\/\*)/i.test(sql)) return sql;
  const tree = tokenTree(sql);
  const marks = new MarkRestorer(sql);
  for (const { name, args } of callsIn(tree, embedsValues))
    for (const value of args.filter((_, position) => isEmbedded(name.text, position)))
      marks.restore(value, false);
  return marks.edits.length === 0 ? sql : edited(sql, tree, marks.edits);
}

function merged(marks: readonly Mark[]): Mark {
  const [first = 'null', ...others] = new Set(marks.filter(mark => mark !== 'null'));
  return others.length === 0 ? first : 'sometimes';
}

class MarkRestorer {
  readonly edits: Edit[] = [];
  readonly #sql: string;

  constructor(sql: string) {
    this.#sql = sql;
  }

  /**
   * Edits the subqueries whose value can become that of `given`. `isCompared`: a function also looks at the
   * value on its way.
   */
  restore(given: Nodes, isCompared: boolean): Mark {
    const [whole = []] = splitAt(given, /^order$/);
    const bare = whole.slice(whole.findIndex(({ text }) => !/^(distinct|all|\+)$/.test(text)));
    const nodes = bare.at(-2)?.text === 'collate' ? bare.slice(0, -2) : bare;
    const [first, second, third] = nodes;
    if (first === undefined) return 'never';
    if (second === undefined) {
      if (first.inside === undefined) return first.text === 'null' ? 'null' : 'never';
      return isQuery(first) ? this.#subquery(first, isCompared) : this.restore(first.inside, isCompared);
    }
    const results = caseResults(nodes);
    if (results !== undefined) return this.#any(results, isCompared);
    const isCall =
      /^(filter|over)$/.test(third?.text ?? 'over') && nodes.every(({ text }) => /^[\w"(]/.test(text));
    if (isCall && second.inside !== undefined) return this.#call(first.text, second.inside, isCompared);
    return markOfOperators(nodes);
  }

  #any(values: readonly Nodes[], isCompared: boolean): Mark {
    return merged(values.map(value => this.restore(value, isCompared)));
  }

  #call(name: string, list: Nodes, isCompared: boolean): Mark {
    if (makesJson.test(name)) return 'always';
    if (name === 'json_extract') return 'sometimes';
    const args = splitAt(list, /^,$/);
    if (/^(coalesce|ifnull|likely|unlikely)$/.test(name)) return this.#any(args, isCompared);
    if (name === 'iif' || name === 'if')
      return this.#any(
        args.filter((_, at) => at % 2 === 1 || at === args.length - 1),
        isCompared,
      );
    if (name === 'nullif') return this.#any(args.slice(0, 1), true);
    if (!/^(min|max|cast)$/.test(name)) return 'never';
    const mark = this.#any(name === 'cast' ? splitAt(list, /^as$/).slice(0, 1) : args, true);
    return mark === 'always' ? 'sometimes' : mark;
  }

  #subquery(query: TokenNode, isCompared: boolean): Mark {
    const nodes = query.inside ?? [];
    const rows = splitAt(nodes, /^values$/)
      .slice(1)
      .map(([row]) => row?.inside ?? []);
    const columns = [...resultLists(nodes).map(([column = []]) => column), ...rows].map(splitAlias);
    const mark = this.#any(
      columns.map(({ value }) => value),
      isCompared,
    );
    if (mark === 'always') this.#wrap([query], 'json(', ')');
    if (mark !== 'sometimes') return mark;
    // Sorting by the value removes the mark in every version.
    const [unordered = [], order] = splitAt(nodes, /^order$/);
    const alias = columns[0]?.alias;
    if (order !== undefined && (this.#names(order, alias) || hasPosition(order) || columns.length > 1))
      return 'never';
    const [, group = []] = splitAt(unordered, /^group$/);
    if (
      hasPosition(group) ||
      this.#names(
        unordered.filter(({ start }) => start > (alias?.start ?? 0)),
        alias,
      )
    )
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: 'a subquery in a JSON function that refers to its own result, which may be JSON; write json((SELECT …)) for JSON, or ->> for a plain value',
      });
    // Only the value shows whether it has the mark. As JSON text, it needs none to leave the subquery.
    for (const { value } of columns) this.#wrap(value, 'nullif(json_quote(', "), 'null')");
    if (isCompared) this.#wrap([query], 'json_extract(', ", '$')");
    else this.#wrap([query], 'json(', ')');
    return isCompared ? 'sometimes' : 'always';
  }

  /** Whether `alias` occurs in `nodes` without a table before it. */
  #names(nodes: Nodes, alias: TokenNode | undefined): boolean {
    if (alias === undefined) return false;
    const text = this.#sql.slice(nodes[0]?.start ?? 0, nodes.at(-1)?.end ?? 0);
    const tokens = [...sqliteTokens(text)];
    const name = tokenName(this.#sql, alias);
    return tokens.some(
      (token, at) => token.text !== "'" && tokenName(text, token) === name && tokens[at - 1]?.text !== '.',
    );
  }

  /** Inner expressions are wrapped first. */
  #wrap(nodes: Nodes, before: string, after: string): void {
    const [start = 0, end = 0] = [nodes[0]?.start, nodes.at(-1)?.end];
    const space = /[\s(,]/.test(this.#sql.charAt(start - 1)) ? '' : ' ';
    this.edits.unshift({ start, end: start, text: space + before });
    this.edits.push({ start: end, end, text: after });
  }
}

/** Whether a clause names the result column by its number. */
const hasPosition = (clause: Nodes): boolean =>
  clause.some(({ text }, at) => text === '1' && /^(by|,)$/.test(clause[at - 1]?.text ?? ''));

/** The results of a CASE that is the whole expression. */
function caseResults(nodes: Nodes): Nodes[] | undefined {
  const results: Nodes[] = [];
  let [depth, from] = [0, 0];
  for (const [at, { text }] of nodes.entries()) {
    if (text === 'case') depth += 1;
    if (depth === 0) return undefined;
    if (depth === 1 && /^(when|then|else|end)$/.test(text)) {
      if (/^(then|else)$/.test(nodes[from - 1]?.text ?? '')) results.push(nodes.slice(from, at));
      from = at + 1;
    }
    if (text === 'end') depth -= 1;
  }
  return results;
}

/** Of the operators, only `->` makes JSON. */
function markOfOperators(nodes: Nodes): Mark {
  const shape = nodes.map(({ text }) => (/^[^\w"'(?\u0080-\uffff]/.test(text) ? text : 'v')).join('');
  if (!/->-?v[v.]*$/.test(shape)) return 'never';
  return /^v(v|(\.v)*)(->-?v)+$/.test(shape) ? 'always' : 'sometimes';
}
