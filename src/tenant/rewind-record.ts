/**
 * The rewinds that led to a tenant's present state, in the hidden table `__obs_rewind`. A row commits with
 * its rewind, so a repeated command finds it also after a failover. Undoing the rewind removes the row.
 */
import { type Scn, scn } from '../base/scalars.ts';
import type { TenantEngine } from './engine.ts';
import { rewindRecordsMax } from './limits.ts';
import type { Connection } from './pages/connection.ts';

export interface RewindRecord {
  readonly untilScn: Scn;
  /** An SCN of the state that the rewind replaced. */
  readonly undoScn: Scn;
}

export function recordRewind(past: Connection, { untilScn, undoScn }: RewindRecord): void {
  past.exec('CREATE TABLE IF NOT EXISTS __obs_rewind (until_scn INTEGER PRIMARY KEY, undo_scn INTEGER)');
  past.prepare('REPLACE INTO __obs_rewind VALUES (?, ?)').run(untilScn, undoScn);
  past.exec(`DELETE FROM __obs_rewind WHERE undo_scn <=
    (SELECT undo_scn FROM __obs_rewind ORDER BY undo_scn DESC LIMIT 1 OFFSET ${rewindRecordsMax})`);
}

export async function findRewind(engine: TenantEngine, untilScn: Scn): Promise<RewindRecord | null> {
  const session = engine.openSession({ internal: true });
  const valueOf = async (sql: string): Promise<unknown> => {
    const result = await session.execute({ sql, parameters: [], rowsMax: 1 });
    return result.kind === 'rows' ? result.rows[0]?.[0] : undefined;
  };
  try {
    if ((await valueOf("SELECT 1 FROM sqlite_schema WHERE name = '__obs_rewind'")) === undefined) return null;
    const undoScn = await valueOf(`SELECT undo_scn FROM __obs_rewind WHERE until_scn = ${untilScn}`);
    return undoScn === undefined ? null : { untilScn, undoScn: scn(Number(undoScn)) };
  } finally {
    await session.close();
  }
}
