/** Fixed limits of the functions in `builtins`. */

export const statementWarningsMax = 64;
export const patternMatchMsMax = 1_000;
/** Nesting of a JSON document that a function inspects, as in MySQL. */
export const jsonDepthMax = 100;
