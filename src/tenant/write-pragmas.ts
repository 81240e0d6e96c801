/**
 * The per-connection PRAGMAs that change what a write does. Sessions share the writer, so each statement
 * carries its session's values as bits, and the worker turns them off again afterwards.
 */

/** By bit number. All are off by default. */
export const writePragmas = [
  'defer_foreign_keys',
  'ignore_check_constraints',
  'legacy_alter_table',
  'recursive_triggers',
] as const;

export const deferForeignKeysBit = 1;

/** The statements that take a connection from one set of bits to another. */
export const pragmaChanges = (from: number, to: number): string =>
  writePragmas
    .map((name, bit) => (((from ^ to) >> bit) & 1 ? `PRAGMA ${name} = ${(to >> bit) & 1};` : ''))
    .join('');
