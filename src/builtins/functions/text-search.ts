/** Converts MATCH … AGAINST text to an FTS5 query. Like InnoDB, it ignores short words and stopwords. */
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

/** '' for a phrase without an indexed word. */
function phrase(text: string): string {
  const words = text.match(wordPattern) ?? [];
  const first = words.findIndex(isIndexed);
  return first < 0 ? '' : `"${words.slice(first).join(' ')}"`;
}

/** Reads terms up to a closing parenthesis. '' matches nothing. */
function group(terms: Iterator<RegExpExecArray, undefined>, isBoolean: boolean): string {
  const [required, optional, excluded]: [string[], string[], string[]] = [[], [], []];
  for (let next = terms.next().value; next !== undefined; next = terms.next().value) {
    const [whole, operator = '', quoted, word = '', star, opens, closes] = next;
    if (closes !== undefined && isBoolean) break;
    if (/"\s*@\d+$/.test(whole) && isBoolean)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'a distance in a full-text search' });
    let term = phrase(quoted ?? word);
    if (isBoolean && star === '*') term = `"${word}"*`;
    if (isBoolean && opens !== undefined) term = group(terms, true);
    const kind = isBoolean ? operator.at(-1) : '';
    if (term !== '') (kind === '+' ? required : kind === '-' ? excluded : optional).push(term);
  }
  if (required.length + optional.length === 0) return '';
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
