/**
 * Enables auto-vacuum for a new tenant, so that each commit releases free pages. SQLite accepts the setting
 * only for a file with no pages, but every replica creates its own first page when it opens. The leader
 * therefore rewrites the still empty database with the setting. This is an ordinary commit, so it reaches
 * followers, standbys and restores. The setting is stored only in that page.
 */
import type { TenantEngine } from './engine.ts';

/** For internal sessions only; the writer runs it together with a VACUUM. */
export const autoVacuumSql = 'PRAGMA auto_vacuum = FULL';

/** Resolves when the setting is committed. The call is idempotent. */
export async function turnOnAutoVacuum(engine: TenantEngine): Promise<void> {
  const session = engine.openSession({ internal: true });
  try {
    await session.execute({ sql: autoVacuumSql, parameters: [], rowsMax: 0 });
  } finally {
    await session.close();
  }
}
