/**
 * Converts MATCH … AGAINST text to an FTS5 query. As in InnoDB, short words and stopwords match nothing. FTS5
 * has them in its index, so the rows of a prefix that may find one are tested again.
 */
import { ObError } from '../../base/errors.ts';
import { searchTermsMax } from '../limits.ts';
import { asText } from './arguments.ts';
import type { FunctionTable } from './definition.ts';

const stopwords = 'about are com for from how that the this und was what when where who will with www'.split(
  ' ',
);
const wordPattern = /[\p{L}\p{N}\p{M}_]+/gu;
/** Operators, and then a phrase, a run of words and punctuation, or a parenthesis. */
const termPattern =
  /([-+~<>][-+~<>\s]*)?(?:"([^"]*)"?(?:\s*@\d+)?|([^-+~<>\s"()*@%]+)(\s*\*)?|(\()|(\))|[*@%]|$)/gu;

const isLong = (word: string): boolean => Array.from(word).length >= 3;
const isIndexed = (word: string): boolean => isLong(word) && !stopwords.includes(word.toLowerCase());

/** Without case and accents. */
const folded = (text: string): string =>
  text
    .normalize('NFD')
    .replaceAll(/[\u0300-\u036f]/g, '')
    .normalize('NFC')
    .toLowerCase()
    .replaceAll('ς', 'σ');

const wordsOf = (text: string): readonly string[] => text.match(wordPattern) ?? [];

/** The folded words of each column. */
type Row = readonly (readonly string[])[];

interface Term {
  /** For FTS5; '' if the term matches nothing. */
  readonly query: string;
  /** True if the query may also find rows for which the term does not hold. */
  readonly isWide: boolean;
  readonly holds: (row: Row) => boolean;
}

const nothing: Term = { query: '', isWide: false, holds: () => false };

function phrase(given: readonly string[]): Term {
  const first = given.findIndex(isIndexed);
  if (first < 0) return nothing;
  const words = given.slice(first);
  const wanted = words.map(folded);
  return {
    query: `"${words.join(' ')}"`,
    isWide: false,
    holds: row =>
      row.some(column => column.some((_, start) => wanted.every((word, at) => column[start + at] === word))),
  };
}

function prefix(given: string): Term {
  const wanted = folded(given);
  return {
    query: `"${given}"*`,
    isWide: !isLong(wanted) || stopwords.some(word => word.startsWith(wanted)),
    holds: row => row.some(column => column.some(word => word.startsWith(wanted) && isIndexed(word))),
  };
}

/** The terms of a run such as `example.com`. InnoDB drops its short words, except the first. */
function run(text: string, hasStar: boolean): Term[] {
  const words = wordsOf(text).filter((word, at) => at === 0 || isLong(word));
  return words.map((word, at) => (hasStar && at === words.length - 1 ? prefix(word) : phrase([word])));
}

/** `isTested`: the rows are tested afterwards, so a wide term must not exclude any before. */
function combined(required: Term[], optional: Term[], excluded: Term[], isTested: boolean): Term {
  if (required.includes(nothing) || required.length + optional.length === 0) return nothing;
  const queries = (terms: readonly Term[]): string[] => terms.map(({ query }) => query);
  // Optional words raise the rank of a row that has the required ones.
  const any = `(${queries([...required.slice(0, 1), ...optional]).join(' OR ')})`;
  const wanted = `(${[...queries(required), ...(optional.length === 0 ? [] : [any])].join(' AND ')})`;
  const unwanted = queries(excluded.filter(({ isWide }) => !(isWide && isTested)));
  return {
    query: unwanted.length === 0 ? wanted : `(${wanted} NOT (${unwanted.join(' OR ')}))`,
    isWide: [...(required.length > 0 ? required : optional), ...excluded].some(({ isWide }) => isWide),
    holds: row =>
      (required.length > 0
        ? required.every(term => term.holds(row))
        : optional.some(term => term.holds(row))) && !excluded.some(term => term.holds(row)),
  };
}

/** Reads terms up to a closing parenthesis. Returns none if there are no words, as in `()`. */
function group(matches: Iterator<RegExpExecArray, undefined>, isBoolean: boolean, isTested: boolean): Term[] {
  const [required, optional, excluded]: [Term[], Term[], Term[]] = [[], [], []];
  let hasWords = false;
  for (let next = matches.next().value; next !== undefined; next = matches.next().value) {
    const [whole, operators = '', quoted, text = '', star, opens, closes] = next;
    if (closes !== undefined && isBoolean) break;
    if (/"\s*@\d+$/.test(whole) && isBoolean)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'a distance in a full-text search' });
    let terms = run(text, isBoolean && star !== undefined);
    if (quoted !== undefined && wordsOf(quoted).length > 0) terms = [phrase(wordsOf(quoted))];
    if (isBoolean && opens !== undefined) terms = group(matches, true, isTested);
    hasWords ||= terms.length > 0;
    const kind = isBoolean ? operators.trimEnd().at(-1) : '';
    if (kind === '+') required.push(...terms);
    // A word with `~` finds no row by itself.
    else if (kind !== '~')
      (kind === '-' ? excluded : optional).push(...terms.filter(term => term !== nothing));
  }
  return hasWords ? [combined(required, optional, excluded, isTested)] : [];
}

function parsed(text: string, isBoolean: boolean, isTested: boolean): Term {
  const matches: RegExpExecArray[] = [];
  let count = 0;
  for (const match of text.matchAll(termPattern)) {
    const [, , quoted, words = '', , opens, closes] = match;
    const size = (quoted ?? opens ?? closes) === undefined ? wordsOf(words).length : 1;
    if (size > 0) matches.push(match);
    count += size;
    if (count > searchTermsMax)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: `a full-text search for more than ${searchTermsMax} words`,
      });
  }
  return group(matches.values(), isBoolean, isTested)[0] ?? nothing;
}

/** The search that rows were last tested for. */
let tested = { text: '', term: nothing };

function testedTerm(text: string): Term {
  if (tested.text !== text) tested = { text, term: parsed(text, true, true) };
  return tested.term;
}

export const textSearchFunctions: FunctionTable = {
  // `mode`: 0 for natural language, 1 for boolean mode, and 2 if `text_matches` also tests the rows.
  text_query: { scalar: (text, mode) => parsed(asText(text ?? ''), mode !== 0n, mode === 2n).query || '""' },
  text_query_is_wide: { scalar: text => BigInt(testedTerm(asText(text ?? '')).isWide) },
  text_matches: {
    scalar: (text, ...columns) =>
      BigInt(
        testedTerm(asText(text ?? '')).holds(columns.map(column => wordsOf(folded(asText(column ?? ''))))),
      ),
  },
};
