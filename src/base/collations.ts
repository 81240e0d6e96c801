/**
 * Names the case-insensitive collations and their SQL functions. The binding cannot register a collation with
 * SQLite, so such a column is `NOCASE` there, and statements and indexes compare a function's sort key
 * instead. These names are stored in schemas.
 */
import { replaceTokens, type SqliteToken } from './sqlite-script.ts';

export const allWeights = ['general', 'uca400', 'uca520', 'uca900', 'uca900as'] as const;
/** The table of character weights that a collation uses. */
export type Weights = (typeof allWeights)[number];

/**
 * The collations of single-byte character sets that give each character one weight, with MySQL's ids. Only a
 * connection has these weights, so no schema stores them.
 */
export const singleByteCollations = {
  cp1250_bin: 66,
  cp1250_croatian_ci: 44,
  cp1250_general_ci: 26,
  cp1250_polish_ci: 99,
  cp1251_bin: 50,
  cp1251_bulgarian_ci: 14,
  cp1251_general_ci: 51,
  cp1251_general_cs: 52,
  cp1251_ukrainian_ci: 23,
  cp1257_bin: 58,
  cp1257_general_ci: 59,
  cp1257_lithuanian_ci: 29,
  cp866_bin: 68,
  cp866_general_ci: 36,
  koi8r_bin: 74,
  koi8r_general_ci: 7,
  latin1_bin: 47,
  latin1_danish_ci: 15,
  latin1_general_ci: 48,
  latin1_general_cs: 49,
  latin1_german1_ci: 5,
  latin1_spanish_ci: 94,
  latin1_swedish_ci: 8,
  latin2_bin: 77,
  latin2_croatian_ci: 27,
  latin2_general_ci: 9,
  latin2_hungarian_ci: 21,
} as const;
export type SingleByteWeights = keyof typeof singleByteCollations;

export const isSingleByte = (name: string): name is SingleByteWeights =>
  Object.hasOwn(singleByteCollations, name);

/** The collations that SHOW COLLATION lists, with MySQL's ids. */
export const listedCollations: readonly (readonly [name: string, id: number, pads: boolean])[] = [
  ['utf8mb4_bin', 46, true],
  ['utf8mb4_general_ci', 45, true],
  ['utf8mb4_unicode_ci', 224, true],
  ['utf8mb4_unicode_520_ci', 246, true],
  ['utf8mb4_0900_ai_ci', 255, false],
  ['utf8mb4_0900_as_ci', 305, false],
];

/** MySQL's default. */
export const usualCollation = 'utf8mb4_0900_ai_ci';

/** A tenant can be created with one of these. */
export const tenantCollations: readonly string[] = listedCollations.map(([name]) => name);

const exactWeights: ReadonlyMap<string, Weights> = new Map([
  ['general_ci', 'general'],
  ['unicode_ci', 'uca400'],
  ['unicode_520_ci', 'uca520'],
  ['0900_ai_ci', 'uca900'],
  ['0900_as_ci', 'uca900as'],
]);

/** What MySQL's name of a collation says about it. */
interface CollationTraits {
  readonly characterSet: string;
  /** Undefined for a name that is no collation's. `bytes`: `binary` and `_bin`. */
  readonly compares: 'bytes' | 'with case' | 'without case' | undefined;
  /**
   * Those of a collation that ignores case. An unknown one is accent-sensitive unless its name says
   * otherwise, so that it merges few values.
   */
  readonly weights: Weights | undefined;
  /** True if a column compares otherwise than in MySQL, as in the collation of a language. */
  readonly isApproximate: boolean;
  /** True if it compares bytes and ignores trailing spaces, as all `_bin` before those of 9.0.0 do. */
  readonly padsBytes: boolean;
}

export function describeCollation(given: string): CollationTraits {
  const name = given.toLowerCase();
  const exact = exactWeights.get(name.replace(/^(utf\w+?|ucs2|ascii)_/, ''));
  const [ignoresCase, heedsCase] = [name.endsWith('_ci'), /_(cs|cs_ks)$/.test(name)];
  const ofBytes = name === 'binary' || name.endsWith('_bin') ? 'bytes' : undefined;
  return {
    characterSet: name.split('_', 1)[0] ?? name,
    compares: ignoresCase ? 'without case' : heedsCase ? 'with case' : ofBytes,
    weights: ignoresCase ? (exact ?? (name.endsWith('_ai_ci') ? 'uca900' : 'uca900as')) : undefined,
    isApproximate: heedsCase || (ignoresCase && exact === undefined),
    padsBytes: name.endsWith('_bin') && !name.endsWith('_0900_bin'),
  };
}

/**
 * `key(text)` sorts as the text does. `tag(text)` does too, and `untag` gives the text back, for MIN and MAX.
 * `like` has the arguments of SQLite's. The keys of a pattern's matches lie between `from(pattern, escape)`
 * and `below(pattern, escape)`.
 */
export type CollatedOperation = 'key' | 'tag' | 'untag' | 'like' | 'from' | 'below';

/** The `single_byte` functions take the name of the collation before their other arguments. */
export const collated = (operation: CollatedOperation, weights: Weights | 'single_byte'): string =>
  `obs_mysql_${operation}_${weights}`;

const functionName = `obs_mysql_(?:key|tag|untag|like)_(?:${allWeights.join('|')})`;
const wholeName = new RegExp(`^${functionName}$`);

/** Whether a schema may call this function. Other programs lack it, so `withoutCollated` removes it. */
export const isCollated = (name: string): boolean => wholeName.test(name);

/**
 * A trigger calls these to learn about its write. Without them it runs in UTC, and takes an orphan for a
 * cascade.
 */
const removableName = `${functionName}|obs_mysql_(?:local|utc|checked_condition)`;
const removable = new RegExp(`^(?:${removableName})$`);
const removedCall = new RegExp(String.raw`/\*(${removableName})\*/(?:like|ifnull)?\(`, 'y');

const substituteFor = (name: string): string =>
  name.includes('_like_') ? 'like' : name.endsWith('_condition') ? 'ifnull' : '';

/** Comments out these functions' names. Texts then compare by `NOCASE`, merging fewer values. */
export const withoutCollated = (sql: string): string =>
  replaceTokens(sql, ({ text, end }) =>
    sql[end] === '(' && removable.test(text) ? `/*${text}*/${substituteFor(text)}` : undefined,
  );

/** The function whose name `withoutCollated` has put into this comment. */
function removedName(sql: string, token: SqliteToken | undefined): string | undefined {
  if (token?.text !== '--') return undefined;
  removedCall.lastIndex = token.start;
  return removedCall.exec(sql)?.[1];
}

/** Undoes `withoutCollated`. */
export const withCollated = (sql: string): string =>
  replaceTokens(sql, (token, at, tokens) => {
    const isSubstitute = token.text !== '(' && removedName(sql, tokens[at - 1]) !== undefined;
    return isSubstitute ? '' : removedName(sql, token);
  });
