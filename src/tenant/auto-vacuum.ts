/**
 * How a new tenant comes to give free pages back with each commit. SQLite takes the setting only for a file without pages, and
 * every replica has made its first page by itself when it opened. So the leader writes the still empty database anew with it: a
 * commit like others, by which followers, standbys and restores have it. It is stored nowhere but in that page.
 */
import type { TenantEngine } from './engine.ts';

/** For internal sessions only; the writer runs it together with a VACUUM. */
export const autoVacuumSql = 'PRAGMA auto_vacuum = FULL';

/** Resolves when it is committed. May be asked again. */
export async function turnOnAutoVacuum(engine: TenantEngine): Promise<void> {
  const session = engine.openSession({ internal: true });
  try {
    await session.execute({ sql: autoVacuumSql, parameters: [], rowsMax: 0 });
  } finally {
    await session.close();
  }
}
