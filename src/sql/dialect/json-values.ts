/**
 * Rewrites what reads or builds JSON. SQLite has no JSON type and no booleans: its json_extract returns a string without its quotes,
 * and it would put TRUE into a document as 1, and the document of a JSON column as a string.
 */
import { functionPrefix } from '../../builtins/functions/definition.ts';
import { callAt } from './expression-types.ts';
import { type Fragment, joined, sql, textOf } from './print/fragment.ts';
import { functionRewrites } from './functions.ts';
import type { Rewriter } from './rewriter.ts';

const always = (): boolean => true;
const afterKey = (position: number): boolean => position % 2 === 1;
const afterPath = (position: number): boolean => position > 0 && position % 2 === 0;

/** By function: whether the argument at a position is a value. */
const valuePositions: ReadonlyMap<string, (position: number) => boolean> = new Map([
  ['json_array', always],
  ['json_arrayagg', always],
  ['json_object', afterKey],
  ['json_objectagg', afterKey],
  ['json_set', afterPath],
  ['json_insert', afterPath],
  ['json_replace', afterPath],
  ['json_array_append', afterPath],
]);

/** wildcards and `last`, which SQLite's paths lack */
const isExtendedPath = (path: Fragment): boolean => /^'.*(\*|\[\s*last)/s.test(textOf(path));

export function extracted(document: Fragment, paths: readonly Fragment[]): Fragment {
  const [path = []] = paths;
  if (paths.length === 1 && !isExtendedPath(path)) return sql`(${document} -> ${path})`;
  return sql`json(${functionPrefix}json_extract(${document}, ${joined(paths, ', ')}))`;
}

/** JSON text without its quotes, as `->>` gives it. */
export const unquoted = (json: Fragment): Fragment => sql`${functionPrefix}json_scalar(${json})`;

/** JSON_EXTRACT as JSON text; null for any other expression. */
export function documentCast(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const call = callAt(rewriter.statement, from, to);
  const [document, ...paths] = call?.args ?? [];
  if (call === null || document === undefined || paths.length === 0 || rewriter.scope === null) return null;
  if (call.name === 'json_extract')
    return extracted(
      documentArgument(rewriter, ...document),
      paths.map(path => rewriter.argument(...path)),
    );
  if (call.name !== 'coalesce' && call.name !== 'ifnull') return null;
  const cast = call.args.map(range => documentCast(rewriter, ...range));
  if (cast.every(value => value === null)) return null;
  return sql`coalesce(${joined(
    call.args.map((range, at) => cast[at] ?? rewriter.argument(...range)),
    ', ',
  )})`;
}

export const documentArgument = (rewriter: Rewriter, from: number, to: number): Fragment =>
  documentCast(rewriter, from, to) ?? rewriter.argument(from, to);

export const isExtraction = (rewriter: Rewriter, from: number, to: number): boolean =>
  callAt(rewriter.statement, from, to)?.name === 'json_extract';

/** Computed JSON in MySQL's spelling; null for any other expression. A column has that spelling already. */
export function jsonText(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const isJson = rewriter.typeOf(from, to)?.kind === 'json' || isExtraction(rewriter, from, to);
  if (!isJson || rewriter.isPortable) return documentCast(rewriter, from, to);
  if (rewriter.scope?.column(from, to) !== undefined) return null;
  return sql`${functionPrefix}json(${documentArgument(rewriter, from, to)})`;
}

/** The argument [from, to) marked as JSON; null if SQLite reads it as MySQL does. */
function markedAsJson(rewriter: Rewriter, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  const word = statement.word(from);
  if (to === from + 1 && (word === 'true' || word === 'false')) return [`json('${word}')`];
  const [document, ...paths] = isExtraction(rewriter, from, to) ? statement.list(from + 2, to - 1) : [];
  if (document !== undefined && paths.length === 1)
    return extracted(
      documentArgument(rewriter, ...document),
      paths.map(path => rewriter.argument(...path)),
    );
  return rewriter.typeOf(from, to)?.kind === 'json' ? sql`json(${rewriter.argument(from, to)})` : null;
}

export const valueAsJson = (rewriter: Rewriter, from: number, to: number): Fragment =>
  sql`json_quote(${markedAsJson(rewriter, from, to) ?? rewriter.argument(from, to)})`;

function rewriteReading(rewriter: Rewriter, name: string, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  if (rewriter.isPortable) return null;
  if (name === 'json_unquote') {
    const isJson = isExtraction(rewriter, from, to) || rewriter.typeOf(from, to)?.kind === 'json';
    return isJson ? sql`CAST(${unquoted(documentArgument(rewriter, from, to))} AS TEXT)` : null;
  }
  if (name !== 'json_extract') return null;
  // JSON's null is not NULL.
  const isTested =
    statement.word(to + 1) === 'is' && [to + 2, to + 3].some(at => statement.word(at) === 'null');
  const isExtended = statement
    .list(from, to)
    .some(([at]) => at > from && isExtendedPath([`'${statement.tokens[at]?.text}`]));
  return isTested || isExtended ? documentCast(rewriter, from - 2, to + 1) : null;
}

/** Null for any other function, and where SQLite's gives MySQL's result. */
export function rewriteJsonCall(rewriter: Rewriter, name: string, from: number, to: number): Fragment | null {
  const { statement } = rewriter;
  const isValue = valuePositions.get(name);
  if (isValue === undefined) return rewriteReading(rewriter, name, from, to);
  const ranges = statement.list(from, to);
  // SQLite would create the missing parents of a path.
  const mayLackParent = ranges.some(
    ([at], position) => afterKey(position) && !/^\$\.\w+$/.test(statement.tokens[at]?.text ?? ''),
  );
  const edits =
    name === 'json_array_append' ||
    (/^json_(set|insert)$/.test(name) && mayLackParent && !rewriter.isPortable);
  const values = ranges.map((range, position) => {
    if (!isValue(position))
      return position === 0 ? documentArgument(rewriter, ...range) : rewriter.argument(...range);
    return edits
      ? valueAsJson(rewriter, ...range)
      : (markedAsJson(rewriter, ...range) ?? rewriter.argument(...range));
  });
  if (edits && values.length >= 3) return sql`json(${functionPrefix}${name}(${joined(values, ', ')}))`;
  const call = functionRewrites.get(name)?.(values) ?? sql`${name}(${joined(values, ', ')})`;
  // Of no rows, an aggregate is NULL.
  const isAggregate = name.endsWith('agg') && statement.word(to + 1) !== 'over';
  return isAggregate ? sql`json(nullif(${call}, '${name === 'json_arrayagg' ? '[]' : '{}'}'))` : call;
}
