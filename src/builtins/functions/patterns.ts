/** MySQL's regular expression functions. A match has a time limit, as a pattern can backtrack for years. */
import { type Context, createContext, Script } from 'node:vm';
import { ObError } from '../../base/errors.ts';
import { patternMatchMsMax } from '../limits.ts';
import { asText, type ClientFunctions, strict, type Value, wrongValue } from './arguments.ts';

const posixClasses = new Map([
  ['alnum', '\\p{L}\\p{Nd}'],
  ['alpha', '\\p{L}'],
  ['blank', '\\t\\p{Zs}'],
  ['digit', '\\p{Nd}'],
  ['lower', '\\p{Ll}'],
  ['punct', '\\p{P}'],
  ['space', '\\s'],
  ['upper', '\\p{Lu}'],
  ['xdigit', '\\da-fA-F'],
]);

/** A query matches every row against the same pattern. */
let last = { key: '', ascii: /(?:)/, unicode: /(?:)/ };

function compile(name: string, pattern: Value, flags: string, text: Value): RegExp {
  const key = `${flags}/${asText(pattern)}`;
  if (last.key !== key) {
    const ascii = expressionOf(name, pattern, flags);
    last = { key, ascii, unicode: new RegExp(withUnicodeClasses(ascii.source), ascii.flags) };
  }
  return /\P{ASCII}/u.test(asText(text)) ? last.unicode : last.ascii;
}

const letters = '\\p{L}\\p{M}\\p{Nd}\\p{Pc}';
const boundary = `(?<=[${letters}])(?![${letters}])|(?<![${letters}])(?=[${letters}])`;
const unicodeMembers: Readonly<Record<string, string>> = {
  '\\w': letters,
  '\\d': '\\p{Nd}',
  '\\D': '\\P{Nd}',
};
const unicodeClasses: Readonly<Record<string, string>> = {
  ...unicodeMembers,
  '\\w': `[${letters}]`,
  '\\W': `[^${letters}]`,
  '\\b': `(?:${boundary})`,
  '\\B': `(?!${boundary})`,
};

/** JavaScript's word and digit classes match only ASCII, whereas MySQL's match all scripts. */
const withUnicodeClasses = (source: string): string =>
  source.replaceAll(
    /\[(?:\\.|[^\\\]])*\]|\\./gs,
    found => unicodeClasses[found] ?? found.replaceAll(/\\./gs, member => unicodeMembers[member] ?? member),
  );

const lineEnds = String.raw`\n-\r\x85\u2028\u2029`;

/** MySQL's `$` also matches before a last line break. */
const textEnd = String.raw`(?=(?:\r\n|[${lineEnds}])?$)`;

/** Rewrites the part of a pattern that means something else in JavaScript. Null if it has no equivalent. */
function rewritten(part: string, flags: string): string | null {
  if (part.startsWith('[')) return /&&|[^[^]--[^\]]/.test(part) ? null : part;
  if (part === '$') return flags.includes('m') ? part : textEnd;
  if (part === '.') return flags.includes('s') ? part : `[^${lineEnds}]`;
  if (part === '\\v') return `[${lineEnds}]`;
  return !part.startsWith('\\') && flags.includes('i') ? '(?:ss|ß)' : part;
}

function expressionOf(name: string, pattern: Value, flags: string): RegExp {
  const source = asText(pattern)
    .replaceAll(/\[:(\w+):\]/g, (whole, kind: string) => posixClasses.get(kind) ?? whole)
    // MySQL lets any punctuation be escaped.
    .replaceAll(/\\([!-/:-@[-`{-~ ])/g, (_, mark: string) => `\\x${mark.charCodeAt(0).toString(16)}`)
    .replaceAll(/\[(?:\\.|[^\\\]])*\]|\\p\{.*?\}|\\.|[$.ß]|ss(?![*+?{])/gis, part => {
      const same = rewritten(part, flags);
      if (same === null) throw wrongValue(name, 'pattern', pattern);
      return same;
    });
  // In JavaScript, a reference to a group that took no part matches the empty text.
  if (source === '' || (/\\[1-9]/.test(source) && /\||\)[*?{]/.test(asText(pattern))))
    throw wrongValue(name, 'pattern', pattern);
  try {
    return new RegExp(source, `u${flags}`);
  } catch {
    throw wrongValue(name, 'pattern', pattern);
  }
}

/** Of `c` and `i`, the last one holds. */
function flagsOf(matchType: Value): string {
  const given = asText(matchType);
  if (!/^[cimn]*$/.test(given)) throw wrongValue('regexp_like', 'match type', matchType);
  const ignoresCase = given.lastIndexOf('i') > given.lastIndexOf('c');
  return `${ignoresCase ? 'i' : ''}${given.includes('m') ? 'm' : ''}${given.includes('n') ? 's' : ''}`;
}

const runMatch = new Script('match()');
let context: Context | undefined;

const quickStepsMax = 1e7;

/**
 * Unless a group repeats, each quantifier multiplies the steps by at most the text's length, and each
 * alternative doubles them.
 */
function isQuick({ source }: RegExp, text: string): boolean {
  const count = (pattern: RegExp): number => source.replaceAll(textEnd, '$').match(pattern)?.length ?? 0;
  const steps = source.length * (text.length + 1) ** (1 + count(/[*+{]|\\\d/g)) * 2 ** count(/[|?]/g);
  return steps < quickStepsMax && !/\)[*+{]/.test(source);
}

/** Only a script can be given a timeout, which costs far more than most matches. */
function limited<Result>(expression: RegExp, text: Value, match: () => Result): Result {
  if (isQuick(expression, asText(text))) return match();
  context ??= createContext();
  context['match'] = match;
  try {
    return runMatch.runInContext(context, { timeout: patternMatchMsMax }) as Result;
  } catch (error) {
    throw new ObError('OBS_SQL_PATTERN_LIMIT', {}, error);
  }
}

export const patternFunctions: ClientFunctions = {
  regexp_like: strict((text, pattern, matchType = '') => {
    const expression = compile('regexp_like', pattern, flagsOf(matchType), text);
    return BigInt(limited(expression, text, () => expression.test(asText(text))));
  }, 3),
  regexp_substr: strict((text, pattern, matchType = '') => {
    const expression = compile('regexp_substr', pattern, flagsOf(matchType), text);
    return limited(expression, text, () => expression.exec(asText(text))?.[0] ?? null);
  }, 3),
  regexp_replace: strict((text, pattern, replacement, matchType = '') => {
    const expression = compile('regexp_replace', pattern, `g${flagsOf(matchType)}`, text);
    const template = asText(replacement).replaceAll(/\\(.)|\$0/gs, (_, escaped?: string) =>
      escaped === undefined ? '$&' : escaped.replace('$', '$$$$'),
    );
    const groups = expression.source.match(/\((?!\?)|\(\?<\w/g)?.length ?? 0;
    const references = asText(replacement)
      .replaceAll(/\\./gs, '')
      .matchAll(/\$(\d?)/g);
    const isValid = [...references].every(([, group]) => group !== '' && Number(group) <= groups);
    return limited(expression, text, () => {
      if (!isValid && asText(text).search(expression) >= 0)
        throw wrongValue('regexp_replace', 'replacement', replacement);
      return asText(text).replaceAll(expression, template);
    });
  }, 4),
};
