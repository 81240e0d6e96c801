/** MySQL's JSON functions that SQLite lacks or evaluates differently. All JSON is passed as text. */
import { ObError } from '../../base/errors.ts';
import {
  childrenOf,
  formatJson,
  type Json,
  membersOf,
  parseJson,
  parsePath,
  type PathStep,
  valuesAt,
} from '../values/json-document.ts';
import { jsonKey, jsonSortKey, orderedBytes } from '../values/json-order.ts';
import {
  asBytes,
  asText,
  type ClientFunction,
  type ClientFunctions,
  strict,
  type Value,
  wrongValue,
} from './arguments.ts';

const any = Number.POSITIVE_INFINITY;

function parse(name: string, text: Value, keepsZeros = false): Json {
  try {
    return parseJson(asText(text), keepsZeros);
  } catch (error) {
    const why = error instanceof RangeError ? error.message : 'it is not JSON';
    throw new ObError('OBS_SQL_JSON_ARGUMENT', { name, why });
  }
}

/** A JSON string without escapes. */
const plainString = /^"[ !#-[\]-\uffff]*"$/;

const isWildcard = (step: PathStep): boolean => typeof step === 'object';

function pathOf(name: string, text: Value, takesWildcards = false): PathStep[] {
  const path = parsePath(asText(text));
  if (path === null || (!takesWildcards && path.some(isWildcard))) throw wrongValue(name, 'JSON path', text);
  return path;
}

const find = (name: string, text: Value, path: Value): Json | undefined =>
  valuesAt(parse(name, text), pathOf(name, path))[0];

const depthOf = (value: Json): number =>
  1 + childrenOf(value).reduce((deepest, child) => Math.max(deepest, depthOf(child)), 0);

/** 1 equals 1.0. */
const equals = (a: Json, b: Json): boolean =>
  formatJson(a).replace(/\.0$/, '') === formatJson(b).replace(/\.0$/, '');

function contains(target: Json, candidate: Json): boolean {
  if (Array.isArray(target)) {
    const isIn = (wanted: Json) =>
      target.some(each => (Array.isArray(wanted) ? Array.isArray(each) : true) && contains(each, wanted));
    return [candidate].flat().every(isIn);
  }
  if (!(target instanceof Map && candidate instanceof Map)) return equals(target, candidate);
  return [...candidate].every(([key, value]) => target.has(key) && contains(target.get(key) ?? '', value));
}

function overlaps(a: Json, b: Json): boolean {
  if (a instanceof Map && b instanceof Map)
    return [...a].some(([key, value]) => equals(value, b.get(key) ?? ''));
  const elements = new Set([b].flat().map(formatJson));
  return [a].flat().some(element => elements.has(formatJson(element)));
}

/** The new value at a path, from the old one, if any; undefined leaves it as it is. */
type Edit = (old: Json | undefined, value: Json) => Json | undefined;

/** A path whose parent is missing changes nothing. */
function edited(document: Json, [next, ...rest]: readonly PathStep[], value: Json, edit: Edit): Json {
  if (next === undefined) return edit(document, value) ?? document;
  const [old] = valuesAt(document, [next]);
  const made =
    old === undefined ? (rest.length > 0 ? undefined : edit(old, value)) : edited(old, rest, value, edit);
  if (made === undefined) return document;
  if (typeof next === 'string') return document instanceof Map ? document.set(next, made) : document;
  if (old === undefined) return [...[document].flat(), made];
  return Array.isArray(document) ? document.with(Number(next), made) : made;
}

/** Builds a function that takes `(document, path, value, …)`. */
const editing = (name: string, edit: Edit): ClientFunction =>
  strict((text, first, value, ...others) => {
    if (others.length % 2 === 1) throw new ObError('OBS_SQL_FUNCTION_ARGUMENTS', { name });
    const pairs = [first, value, ...others];
    let document = parse(name, text, true);
    for (let at = 0; at < pairs.length; at += 2)
      document = edited(
        document,
        pathOf(name, pairs[at] ?? ''),
        parse(name, pairs[at + 1] ?? '', true),
        edit,
      );
    return formatJson(document);
  }, any);

const unquoting = (keepsZeros: boolean): ClientFunction =>
  strict(text => {
    if (typeof text === 'string' && plainString.test(text)) return text.slice(1, -1);
    const value = parse('json_unquote', text, keepsZeros);
    return typeof value === 'string' && value.startsWith('"')
      ? (JSON.parse(value) as string)
      : formatJson(value);
  });

export const jsonFunctions: ClientFunctions = {
  json_depth: strict(text => BigInt(depthOf(parse('json_depth', text)))),
  json_length: strict((text, path = '$') => {
    const value = find('json_length', text, path);
    return value === undefined ? null : BigInt(typeof value === 'string' ? 1 : childrenOf(value).length);
  }, 2),
  json_keys: strict((text, path = '$') => {
    const value = find('json_keys', text, path);
    return value instanceof Map ? formatJson(membersOf(value).map(([key]) => JSON.stringify(key))) : null;
  }, 2),
  json_contains: strict((text, candidate, path = '$') => {
    const value = find('json_contains', text, path);
    return value === undefined ? null : BigInt(contains(value, parse('json_contains', candidate)));
  }, 3),
  json_contains_path: strict((text, quantifier, first, ...others) => {
    const name = 'json_contains_path';
    const document = parse(name, text);
    const found = [first, ...others].map(path => valuesAt(document, pathOf(name, path, true)).length > 0);
    const how = asText(quantifier).toLowerCase();
    if (how !== 'one' && how !== 'all') throw wrongValue(name, "'one' or 'all'", quantifier);
    return BigInt(how === 'one' ? found.includes(true) : !found.includes(false));
  }, any),
  json_overlaps: strict((a, b) => BigInt(overlaps(parse('json_overlaps', a), parse('json_overlaps', b)))),
  json_array_append: editing('json_array_append', (old, value) => old && [...[old].flat(), value]),
};

export const jsonVersions: ClientFunctions = {
  json: strict(text => formatJson(parse('cast_as_json', text))),
  json_with_decimals: strict(text => formatJson(parse('cast_as_json', text, true))),
  json_extract: strict((text, first, ...others) => {
    const document = parse('json_extract', text, true);
    const paths = [first, ...others].map(path => pathOf('json_extract', path, true));
    const values = paths.flatMap(path => valuesAt(document, path));
    if (values[0] === undefined) return null;
    return formatJson(paths.length > 1 || paths.flat().some(isWildcard) ? values : values[0]);
  }, any),
  json_unquote: unquoting(false),
  json_unquote_with_decimals: unquoting(true),
  json_key: strict(text => jsonKey(parse('json comparison', text))),
  json_sort_key: strict(text => jsonSortKey(parse('json comparison', text))),
  // For MIN and MAX: bytes that sort as the document does and end with it, and the document again.
  json_tag: strict(text =>
    Buffer.concat([orderedBytes(parse('json comparison', text)), Buffer.of(0), asBytes(text)]),
  ),
  json_untag: strict(value => {
    const tagged = asBytes(value);
    return tagged.subarray(tagged.lastIndexOf(0) + 1).toString();
  }),
  json_replace: editing('json_replace', (old, value) => old && value),
  json_set: editing('json_set', (_, value) => value),
  json_insert: editing('json_insert', (old, value) => old ?? value),
  member_of: strict((value, array) =>
    BigInt(overlaps([parse('member of', value)], [parse('member of', array)].flat())),
  ),
};
