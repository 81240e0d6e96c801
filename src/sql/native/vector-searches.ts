/**
 * Prepares the calls of `vector_top_k` for the worker, which puts a scan into each
 * (`tenant/worker/vector-indexes.ts`).
 */
import { sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { rowidMark, searchFunction, storedSearchError } from '../../builtins/vectors/search.ts';
import { followsTable } from './hidden-objects.ts';
import {
  type Edit,
  edited,
  isQuery,
  type Nodes,
  resultLists,
  splitAt,
  type TokenNode,
  tokenTree,
} from './token-tree.ts';

const maySearch = (sql: string): boolean => /vector_top_k/i.test(sql);

/** The scan depends on the index, which may change after the definition is stored. */
export function refuseStoredSearch(sql: string): void {
  if (!maySearch(sql)) return;
  const names = Array.from(sqliteTokens(sql), token => tokenName(sql, token));
  const isCalled = names.some((name, at) => name === searchFunction && names[at + 1] === '(');
  if (isCalled && /^(view|trigger)$/.test(names[1] ?? '')) throw storedSearchError();
}

/**
 * In libSQL, the rowid of the function's result is its `id`. The binding cannot set a rowid, so the text
 * reads `id` instead. A result column that contains a call keeps its name.
 */
export function withVectorSearches(sql: string): string {
  if (!maySearch(sql)) return sql;
  const tree = tokenTree(sql);
  return edited(sql, tree, editsIn(sql, tree));
}

function editsIn(sql: string, level: Nodes): Edit[] {
  return splitAt(level, /^(union|intersect|except)$/).flatMap(query => {
    const nodes = withoutGrouping(query);
    return nodes.flatMap((node, at) => {
      if (node.inside !== undefined && isQuery(node)) return editsIn(sql, node.inside);
      if (node.text !== '(' || tokenName(sql, nodes[at - 1]) !== searchFunction) return [];
      const [after, afterNext] = nodes.filter(({ start }) => start >= node.end);
      const alias =
        after?.text === 'as' ? afterNext : followsTable.test(after?.text ?? ';') ? nodes[at - 1] : after;
      const isAlone = nodes[at - 2]?.text === 'from' && !joins(query);
      const rowids = rowidsIn(sql, query, tokenName(sql, alias), isAlone);
      const start = node.start + 1;
      return [{ start, end: start, text: rowids.length > 0 ? rowidMark : '' }, ...rowids];
    });
  });
}

/** Adds the contents of every parenthesis that is no query after it. */
const withoutGrouping = (nodes: Nodes): TokenNode[] =>
  nodes.flatMap(node =>
    node.inside === undefined || isQuery(node) ? node : [node, ...withoutGrouping(node.inside)],
  );

function joins(query: Nodes): boolean {
  const [tables = []] = splitAt(
    splitAt(query, /^from$/).at(-1) ?? [],
    /^(where|group|window|order|limit|returning)$/,
  );
  return tables.some(({ text }) => text === ',' || text === 'join');
}

/** `isAlone`: a rowid without a table is meant too. */
function rowidsIn(sql: string, nodes: Nodes, alias: string, isAlone: boolean): Edit[] {
  const columns = resultLists(nodes).flat();
  return nodes.flatMap((node, at) => {
    if (node.inside !== undefined) {
      const inner = withoutGrouping(node.inside);
      const hidesAlias =
        isQuery(node) &&
        inner.some((each, index) => tokenName(sql, each) === alias && inner[index + 1]?.text !== '.');
      return hidesAlias ? [] : rowidsIn(sql, node.inside, alias, isAlone && !isQuery(node));
    }
    if (node.text === "'" || !/^(rowid|oid|_rowid_)$/.test(tokenName(sql, node))) return [];
    const before = nodes[at - 1]?.text;
    const isUnqualified =
      isAlone && before !== 'as' && !nodes.slice(at).some(({ text }) => text === 'select');
    const isMeant = before === '.' ? tokenName(sql, nodes[at - 2]) === alias : isUnqualified;
    if (!isMeant) return [];
    const { start, end } = node;
    const isColumn = columns.some(
      column => column.at(-1) === node && column.length === (before === '.' ? 3 : 1),
    );
    // The edit takes one more character, so that `edited` does not name the column after its text too.
    return isColumn
      ? { start, end: end + 1, text: `id AS rowid${sql.charAt(end)}` }
      : { start, end, text: 'id' };
  });
}
