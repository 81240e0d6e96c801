/** Converts MATCH … AGAINST text to an FTS5 query. As in InnoDB, short words and stopwords match nothing. */
import { ObError } from '../../base/errors.ts';
import { searchTermsMax } from '../limits.ts';
import { asText } from './arguments.ts';
import type { FunctionTable } from './definition.ts';

const stopwords = new Set(
  'about are com for from how that the this und was what when where who will with www'.split(' '),
);
const wordPattern = /[\p{L}\p{N}\p{M}_]+/gu;
const termPattern = /([-+~<>]*)(?:"([^"]*)"?(?:\s*@\d+)?|([\p{L}\p{N}\p{M}_]+)(\*?)|(\())|(\))/gu;

const isIndexed = (word: string): boolean =>
  Array.from(word).length >= 3 && !stopwords.has(word.toLowerCase());

/** The query of a term: '' if it matches nothing, and null if it has no words, as in `()`. */
type Term = string | null;

function phrase(text: string): Term {
  const words = text.match(wordPattern);
  if (words === null) return null;
  const first = words.findIndex(isIndexed);
  return first < 0 ? '' : `"${words.slice(first).join(' ')}"`;
}

/** Reads terms up to a closing parenthesis. */
function group(terms: Iterator<RegExpExecArray, undefined>, isBoolean: boolean): Term {
  const [required, optional, excluded]: [string[], string[], string[]] = [[], [], []];
  let hasWords = false;
  for (let next = terms.next().value; next !== undefined; next = terms.next().value) {
    const [whole, operator = '', quoted, word = '', star, opens, closes] = next;
    if (closes !== undefined && isBoolean) break;
    if (/"\s*@\d+$/.test(whole) && isBoolean)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'a distance in a full-text search' });
    let term = phrase(quoted ?? word);
    if (isBoolean && star === '*') term = `"${word}"*`;
    if (isBoolean && opens !== undefined) term = group(terms, true);
    if (term === null) continue;
    hasWords = true;
    const kind = isBoolean ? operator.at(-1) : '';
    if (kind === '+') required.push(term);
    else if (term !== '') (kind === '-' ? excluded : optional).push(term);
  }
  if (!hasWords) return null;
  if (required.includes('') || required.length + optional.length === 0) return '';
  // Optional words raise the rank of a row that has the required ones.
  const any = `(${[...required.slice(0, 1), ...optional].join(' OR ')})`;
  const wanted = `(${[...required, ...(optional.length === 0 ? [] : [any])].join(' AND ')})`;
  return excluded.length === 0 ? wanted : `(${wanted} NOT (${excluded.join(' OR ')}))`;
}

export const textSearchFunctions: FunctionTable = {
  text_query: {
    scalar: (text, isBoolean) => {
      const terms: RegExpExecArray[] = [];
      for (const term of asText(text ?? '').matchAll(termPattern))
        if (terms.push(term) > searchTermsMax)
          throw new ObError('OBS_SQL_NOT_SUPPORTED', {
            what: `a full-text search for more than ${searchTermsMax} words`,
          });
      return group(terms.values(), isBoolean === 1n) || '""';
    },
  },
};
