/**
 * Loads sqlite-vec, which has `vec0` tables and the `vec_` functions. Its binary is an optional dependency,
 * and does not exist for every system. Without it a server still replicates such tables.
 */
import { getLoadablePath } from 'sqlite-vec';

let isMissing = false;

/** Known once this thread has opened a connection. */
export const hasSqliteVec = (): boolean => !isMissing;

let path: string | undefined;

/** Call before the connection reads its schema, or SQLite does not recognize the shadow tables. */
export function loadSqliteVec(connection: { loadExtension(path: string): unknown }): void {
  try {
    path ??= getLoadablePath();
    connection.loadExtension(path);
    isMissing = false;
  } catch {
    isMissing = true;
  }
}
