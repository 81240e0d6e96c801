/** Fixed limits of the functions in `builtins`. */

export const statementWarningsMax = 64;
/** Characters of LPAD and RPAD. MySQL too gives NULL beyond its largest packet. */
export const paddedLengthMax = 67_108_864;
export const patternMatchMsMax = 1_000;
/** Nesting of a JSON document that a function inspects, as in MySQL. */
export const jsonDepthMax = 100;

/** Steps of one LIKE beyond a few passes over its text: about a second. A function cannot be interrupted. */
export const likeStepsMax = 1e8;

/** Characters of a pattern that is left to SQLite's LIKE. */
export const shortcutPatternMax = 64;

/** The longest sort key whose buffer a thread keeps. */
export const reusedKeyWeightsMax = 256;

/** Words and operators of one full-text query. */
export const searchTermsMax = 200;

/** As in libSQL. */
export const vectorDimensionsMax = 65_536;
/** Characters of the one text whose vector a thread remembers. */
export const parsedTextCachedMax = 262_144;
