/** Fixed limits of the functions in `builtins`. */

/** Warnings that the functions of one statement may raise; later ones are dropped. */
export const statementWarningsMax = 64;
/** Time for one match of a regular expression. */
export const patternMatchMsMax = 1_000;
/** Nesting of a JSON document that a function inspects, as in MySQL. */
export const jsonDepthMax = 100;
