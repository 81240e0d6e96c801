/**
 * Exactly-once writes. A client allocates a slot, a row of the hidden table `__obs_request`, and numbers the
 * writes that it sends through it, one at a time. A write runs only if its number is above the slot's, and
 * stores its number and result in its own transaction.
 *
 * A client that lost a response resolves the request. That is a write too: it raises the slot's number, so an
 * original that arrives later is refused, and it passes through the log, so a deposed leader cannot answer.
 * Clocks decide only which slots are evicted; an evicted slot refuses writes and resolves as `expired`, never
 * as `not committed`.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import { bindable } from './worker/cells.ts';
import type { EngineSession, RequestId, StatementResult } from './engine.ts';
import { requestSlotIdleMs, requestSlotsMax } from './limits.ts';
import type { SqlConnection } from './worker/sql-connection.ts';
import { isSqliteError } from './sqlite-errors.ts';

const createTable = `CREATE TABLE IF NOT EXISTS __obs_request (slot INTEGER PRIMARY KEY, nonce INTEGER NOT NULL,
  sequence INTEGER NOT NULL DEFAULT 0, changes INTEGER, insert_id INTEGER, used_ms INTEGER NOT NULL)`;
const readSequence = 'SELECT sequence FROM __obs_request WHERE slot = ? AND nonce = ?';
/** A worker has only the system clock. A step back must not make a slot look old enough to evict. */
const storeResult =
  'UPDATE __obs_request SET sequence = ?, changes = ?, insert_id = ?, used_ms = max(used_ms, ?) WHERE slot = ?';

/** Runs and records a write inside a transaction in the worker, which is rolled back if recording fails. */
export function runOnce(writer: SqlConnection, id: RequestId, write: () => StatementResult): StatementResult {
  const last = lastSequence(writer, id);
  if (last === undefined) throw new ObError('OBS_REQUEST_SLOT_EXPIRED');
  if (last >= id.sequence) throw new ObError('OBS_REQUEST_DECIDED');
  const result = write();
  const changes = result.kind === 'done' ? result.changes + (id.earlierChanges ?? 0) : 0;
  const values = [id.sequence, changes, insertIdOf(result, id), Date.now(), id.slot];
  try {
    writer.statement(storeResult, 'write').run(bindable(values), 0);
  } catch (error) {
    if (writer.inTransaction) writer.exec('ROLLBACK');
    throw error;
  }
  return result;
}

function lastSequence(writer: SqlConnection, { slot, nonce }: RequestId): number | undefined {
  try {
    const found = writer.statement(readSequence, 'read').run(bindable([slot, nonce]), 1);
    return found.kind === 'rows' ? (found.rows[0]?.[0] as number | undefined) : undefined;
  } catch (error) {
    // A failover has lost the first allocation.
    if (isSqliteError(error) && error.message.startsWith('no such table')) return undefined;
    throw error;
  }
}

/** Returns the insert id for the client: the first id that the statement generated. */
function insertIdOf(result: StatementResult, { generatedIds }: RequestId): number | bigint {
  if (result.kind !== 'done') return 0;
  if (result.remembered) return result.lastInsertRowid;
  if (generatedIds === undefined || result.changes === 0) return 0;
  return BigInt(result.lastInsertRowid) - BigInt(Math.max(0, Math.min(result.changes, generatedIds) - 1));
}

async function firstRow(
  session: EngineSession,
  sql: string,
  ...parameters: Cell[]
): Promise<readonly Cell[]> {
  const result = await session.execute({ sql, parameters, rowsMax: 1 });
  return result.kind === 'rows' ? (result.rows[0] ?? []) : [];
}

/**
 * In a write transaction of an internal session. Returns the slot's number. The highest slot is never
 * evicted, so a number is used again only after a failover has lost it; the nonce then tells the two apart.
 */
export async function allocateSlot(session: EngineSession, nonce: number, nowMs: number): Promise<number> {
  await firstRow(session, createTable);
  const insert = 'INSERT INTO __obs_request (nonce, used_ms) VALUES (?, ?) RETURNING slot';
  const [slot = null] = await firstRow(session, insert, nonce, nowMs);
  const evict = `DELETE FROM __obs_request WHERE slot < ? AND (used_ms < ? OR slot IN (SELECT slot FROM __obs_request
    WHERE slot < ? ORDER BY used_ms LIMIT max(0, (SELECT count(*) FROM __obs_request) - ${requestSlotsMax})))`;
  await firstRow(session, evict, slot, nowMs - requestSlotIdleMs, slot);
  return Number(slot);
}

/** In a write transaction of an internal session. Returns the outcome, the changed rows and the insert id. */
export async function resolveRequest(
  session: EngineSession,
  { slot, nonce, sequence }: RequestId,
  nowMs: number,
): Promise<readonly ['committed' | 'not committed' | 'expired', Cell, Cell]> {
  await firstRow(session, createTable);
  const fence = `UPDATE __obs_request SET changes = CASE WHEN sequence >= ? THEN changes END, sequence = max(sequence, ?),
    used_ms = max(used_ms + 1, ?) WHERE slot = ? AND nonce = ? RETURNING sequence, changes, insert_id`;
  const [last, changes = null, insertId = null] = await firstRow(
    session,
    fence,
    sequence,
    sequence,
    nowMs,
    slot,
    nonce,
  );
  if (last === sequence) return changes === null ? ['not committed', 0, 0] : ['committed', changes, insertId];
  if (last !== undefined) return ['expired', 0, 0];
  // Unless the slot was evicted, this history never had it, nor any of its writes.
  const wasEvicted =
    'SELECT ? < max(slot) AND NOT EXISTS (SELECT 1 FROM __obs_request WHERE slot = ?) FROM __obs_request';
  const [isExpired] = await firstRow(session, wasEvicted, slot, slot);
  return [isExpired === 1 ? 'expired' : 'not committed', 0, 0];
}
