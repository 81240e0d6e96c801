/** Keywords known to the rewriter, grouped by how it treats them. */

export const selectModifiers = new Set([
  'all',
  'distinct',
  'distinctrow',
  'high_priority',
  'straight_join',
  'sql_small_result',
  'sql_big_result',
  'sql_buffer_result',
  'sql_no_cache',
  'sql_cache',
  'sql_calc_found_rows',
]);
/** words that start a clause behind FROM */
const laterClauses = [
  'where',
  'group',
  'having',
  'order',
  'limit',
  'union',
  'except',
  'intersect',
  'for',
  'window',
];
export const selectListEnds = new Set([...laterClauses, 'from', 'into', 'lock']);
export const tableIntroducers = new Set([
  'from',
  'join',
  'straight_join',
  'into',
  'update',
  'table',
  'references',
]);
export const fromClauseEnds = new Set([...laterClauses, 'set', 'values', 'select']);
/** identifiers in MySQL, keywords in SQLite that it does not take as names */
export const quotedWords = new Set(['transaction', 'autoincrement', 'deferrable', 'notnull']);
export const notSupportedWords: Readonly<Record<string, string>> = {
  regexp: 'REGEXP',
  rlike: 'RLIKE',
  xor: 'XOR',
  rollup: 'WITH ROLLUP',
  outfile: 'INTO OUTFILE',
  dumpfile: 'INTO DUMPFILE',
};
/** calls whose first word is a unit, or a column of another row */
export const namingCalls = new Set(['timestampadd', 'timestampdiff', 'values']);
export const introducedLiterals = new Set(['date', 'time', 'timestamp']);

/** words behind a table that are no alias of it */
export const tableAliasBreakers = new Set([
  ...laterClauses,
  'join',
  'inner',
  'left',
  'right',
  'full',
  'cross',
  'natural',
  'straight_join',
  'on',
  'using',
  'lock',
  'use',
  'force',
  'ignore',
  'partition',
  'procedure',
  'into',
]);

const noFunctions = new Set([
  'in',
  'and',
  'or',
  'not',
  'on',
  'where',
  'when',
  'then',
  'else',
  'as',
  'from',
  'join',
  'select',
  'exists',
  'any',
  'some',
  'all',
  'using',
  'values',
  'value',
  'into',
  'over',
  'between',
  'like',
  'is',
  'by',
  'having',
  'limit',
  'offset',
  'union',
  'except',
  'intersect',
  'distinct',
  'div',
  'mod',
  'case',
  'key',
  'index',
  'table',
  'set',
  'update',
  'with',
  'partition',
  'returning',
  'check',
  'references',
  'default',
  'binary',
]);
export const isNoFunction = (word: string): boolean => noFunctions.has(word);
