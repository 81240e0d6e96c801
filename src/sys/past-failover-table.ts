/**
 * The role rows that held a failover's loss certificate, as they were when a later failover, a rewind or a
 * drop replaced them. Triggers write the table, so it is also complete under a leader that does not know it.
 */
import { failoverShownMs } from '../base/limits.ts';
import type { RoleRow } from '../role/row.ts';
import type { SysSession } from './sys-session.ts';

export interface PastFailoverRow {
  readonly id: number;
  readonly row: RoleRow;
}

/** A page must fit one message. */
const pageRowsMax = 50;

/** A cold tenant's decided order stands for its certificate, until the tenant wakes. */
const ofFailover = (row: 'old' | 'new', inOrder: string, otherwise: string): string =>
  `iif(${row}.row ->> '$.order.isDecided', ${row}.row ->> '$.order.${inOrder}', ${row}.row ->> '$.${otherwise}')`;
const epochOf = (row: 'old' | 'new'): string => ofFailover(row, 'epoch', 'certificate.newEpoch');
const time = `coalesce(${ofFailover('old', 'time', 'failoverTime')}, old.row ->> '$.certificate.lastContact')`;

const keepOld = `BEGIN
  DELETE FROM __obs_past_failover WHERE time < ${time} - ${failoverShownMs * 1_000};
  INSERT INTO __obs_past_failover (time, row) SELECT ${time}, old.row WHERE ${time} IS NOT NULL; END`;

export const pastFailoverSchema: readonly string[] = [
  `CREATE TABLE IF NOT EXISTS __obs_past_failover (
    id INTEGER PRIMARY KEY AUTOINCREMENT, time INTEGER NOT NULL, row TEXT NOT NULL)`,
  'CREATE INDEX IF NOT EXISTS __obs_past_failover_time ON __obs_past_failover (time)',
  `CREATE TRIGGER IF NOT EXISTS __obs_failover_replaced AFTER UPDATE ON __obs_role
    WHEN old.row ->> '$.certificate.newEpoch' = ${epochOf('old')} AND ${epochOf('old')} IS NOT ${epochOf('new')}
    ${keepOld}`,
  `CREATE TRIGGER IF NOT EXISTS __obs_failover_removed AFTER DELETE ON __obs_role ${keepOld}`,
];

/** The next rows in the order of their ids. Empty at the end. */
export async function readPastFailovers(session: SysSession, afterId: number): Promise<PastFailoverRow[]> {
  const rows = await session.query(
    'SELECT id, row FROM __obs_past_failover WHERE id > ? ORDER BY id LIMIT ?',
    afterId,
    pageRowsMax,
  );
  return rows.map(({ id, row }) => ({ id: Number(id), row: JSON.parse(String(row)) as RoleRow }));
}
