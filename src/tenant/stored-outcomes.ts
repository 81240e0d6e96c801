/**
 * The outcomes of a proxy's writes. The proxy gives each write a slot, which is a row of the hidden table
 * `__obs_outcome`, and a sequence number. The write stores that number and its results in its own
 * transaction, and is rolled back unless the number is above the slot's.
 *
 * As in `request-slots.ts`, resolving a request is a write: it raises the slot's number, so an original that
 * arrives later is refused, and it passes through the log, so a deposed leader cannot answer.
 *
 * Unlike the client library, a proxy chooses its slots, so that a first write needs no commit of its own. A
 * missing row therefore proves nothing by itself. Slot 0 has the highest number that was ever evicted, and
 * stands for every missing row.
 *
 * Returned rows and warnings show users' data, so they expire. The outcome itself stays known.
 */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { EngineSession, OutcomeId, StatementResult } from './engine.ts';
import { outcomeBytesMax, outcomeRowsMs, outcomeSlotsMax, requestSlotIdleMs } from './limits.ts';
import { isSqliteError } from './sqlite-errors.ts';
import { bindable, resultBytes } from './worker/cells.ts';
import type { SqlConnection } from './worker/sql-connection.ts';

/** Without row ids, an insert leaves SQLite's last row id alone. NULL `results` mean `not committed`. */
const createTable = `CREATE TABLE IF NOT EXISTS __obs_outcome (slot INTEGER PRIMARY KEY, sequence INTEGER NOT NULL,
  used_ms INTEGER NOT NULL, results TEXT) WITHOUT ROWID`;
const findTable = "SELECT 1 FROM sqlite_schema WHERE name = '__obs_outcome'";
const update =
  'UPDATE __obs_outcome SET sequence = ?, used_ms = ?, results = ? WHERE slot = ? AND sequence < ?';
const replace = 'REPLACE INTO __obs_outcome (sequence, used_ms, results, slot) VALUES (?, ?, ?, ?)';
const readSlot =
  'SELECT sequence, results, slot FROM __obs_outcome WHERE slot IN (0, ?) ORDER BY slot DESC LIMIT 1';
const isEvicted = `slot > 0 AND (used_ms < ? OR slot IN (SELECT slot FROM __obs_outcome WHERE slot > 0
  ORDER BY used_ms DESC, slot LIMIT -1 OFFSET ${outcomeSlotsMax - 1}))`;
const noteEvicted = `REPLACE INTO __obs_outcome (slot, sequence, used_ms) SELECT 0, max(sequence), 0
  FROM __obs_outcome WHERE slot = 0 OR (${isEvicted}) HAVING max(slot) > 0`;
const evict = `DELETE FROM __obs_outcome WHERE ${isEvicted}`;

/** Stored in place of results that exceed `outcomeBytesMax`, or have expired. */
const tooLarge = 'too large';
/** Stored for a statement that failed and may have kept some changes, as INSERT OR FAIL does. */
const partial = 'partial';

/** JSON escapes the quotes in a value, so only the results' own fields can match. */
const dataMarks = ['"rows":[[', '"warnings":[{'];
const showsData = `(${dataMarks.map(mark => `instr(results, '${mark}')`).join(' OR ')})`;
const findRows = `SELECT 1 FROM __obs_outcome WHERE ${showsData} LIMIT 1`;
/** A clock that was set back must not keep them either. */
const expireRows = `UPDATE __obs_outcome SET results = '${tooLarge}'
  WHERE abs(unixepoch('subsec') * 1000 - used_ms) >= ${outcomeRowsMs} AND ${showsData}`;

export function hasOutcomeRows({ connection }: SqlConnection): boolean {
  try {
    return connection.prepare(findRows).get() !== undefined;
  } catch (error) {
    // Most tenants lack the table, and damage is reported by the statements that need the page.
    if (isSqliteError(error)) return false;
    throw error;
  }
}

/** Call in an internal session. Returns false if rows are left that have not expired yet. */
export async function expireOutcomeRows(session: EngineSession): Promise<boolean> {
  const run = async (sql: string): Promise<readonly Cell[]> =>
    firstRowOf(await session.execute({ sql, parameters: [], rowsMax: 1 }));
  if ((await run(findTable)).length === 0) return true;
  await run(expireRows);
  return (await run(findRows)).length === 0;
}

/** Runs a write in the writer's open transaction, and stores its outcome if it has changed anything. */
export function runAndStore(
  writer: SqlConnection,
  id: OutcomeId,
  write: () => StatementResult,
): StatementResult {
  const before = writer.totalChanges;
  let result: StatementResult;
  try {
    result = write();
  } catch (error) {
    if (isSqliteError(error, 'SQLITE_CONSTRAINT') && writer.inTransaction && writer.totalChanges !== before)
      store(writer, id, partial);
    throw error;
  }
  if (writer.totalChanges !== before) storeOutcome(writer, id, [result]);
  return result;
}

/**
 * Call in the writer's transaction, which any failure rolls back. Throws OBS_REQUEST_DECIDED. Returns true if
 * it has created the table.
 */
export const storeOutcome = (
  writer: SqlConnection,
  id: OutcomeId,
  results: readonly StatementResult[],
): boolean => store(writer, id, encodeResults(results));

function store(writer: SqlConnection, id: OutcomeId, results: string): boolean {
  writer.mayHaveOutcomeRows ||= dataMarks.some(mark => results.includes(mark));
  try {
    // A full tenant must still be able to delete rows.
    return writer.sizeLimit.lifted(() => !updateSlot(writer, id, results) && addSlot(writer, id, results));
  } catch (error) {
    if (writer.inTransaction) writer.exec('ROLLBACK');
    writer.forget();
    throw error;
  }
}

function updateSlot(writer: SqlConnection, { slot, sequence }: OutcomeId, results: string): boolean {
  try {
    const values = bindable([sequence, Date.now(), results, slot, sequence]);
    const result = writer.statement(update, 'write').run(values, 0);
    return result.kind === 'done' && result.changes === 1;
  } catch (error) {
    if (isSqliteError(error) && error.message.startsWith('no such table')) return false;
    throw error;
  }
}

function addSlot(writer: SqlConnection, { slot, sequence }: OutcomeId, results: string): boolean {
  const run = (sql: string, kind: 'read' | 'write' | 'schema', ...values: Cell[]): readonly Cell[] =>
    firstRowOf(writer.statement(sql, kind).run(bindable(values), 1));
  const isNew = run(findTable, 'read').length === 0;
  if (isNew) run(createTable, 'schema');
  const last = Number(run(readSlot, 'read', slot)[0] ?? 0);
  if (last >= sequence) throw new ObError('OBS_REQUEST_DECIDED', { last });
  const nowMs = Date.now();
  for (const sql of [noteEvicted, evict]) run(sql, 'write', nowMs - requestSlotIdleMs);
  run(replace, 'write', sequence, nowMs, results, slot);
  if (isNew) writer.schemaMayHaveChanged();
  return isNew;
}

type Resolution =
  | { readonly outcome: 'not committed' | 'unknown' | 'committed without results' }
  | { readonly outcome: 'committed'; readonly results: readonly StatementResult[] };

/** Call in a write transaction of an internal session. The outcome holds once that has committed. */
export async function resolveOutcome(
  session: EngineSession,
  { slot, sequence }: OutcomeId,
  nowMs: number,
): Promise<Resolution> {
  const run = async (sql: string, ...parameters: Cell[]): Promise<readonly Cell[]> =>
    firstRowOf(await session.execute({ sql, parameters, rowsMax: 1 }));
  await run(createTable);
  const [last = 0, results = null, found] = await run(readSlot, slot);
  if (Number(last) < sequence) {
    await run(replace, sequence, nowMs, null, slot);
    return { outcome: 'not committed' };
  }
  if (found !== slot || last !== sequence || results === partial) return { outcome: 'unknown' };
  // Only a change of the row passes through the log.
  await run('UPDATE __obs_outcome SET used_ms = max(used_ms + 1, ?) WHERE slot = ?', nowMs, slot);
  if (results === null) return { outcome: 'not committed' };
  if (results === tooLarge) return { outcome: 'committed without results' };
  return { outcome: 'committed', results: JSON.parse(String(results), revived) as StatementResult[] };
}

const firstRowOf = (result: StatementResult): readonly Cell[] =>
  (result.kind === 'rows' ? result.rows[0] : undefined) ?? [];

/** Other releases read this JSON, so a `StatementResult` may gain only optional fields. */
function encodeResults(results: readonly StatementResult[]): string {
  if (results.reduce((bytes, result) => bytes + resultBytes(result), 0) > outcomeBytesMax) return tooLarge;
  const isPlain = results.every(each => each.kind === 'done' && typeof each.lastInsertRowid === 'number');
  const text = isPlain ? JSON.stringify(results) : JSON.stringify(results, tagged);
  return Buffer.byteLength(text) > outcomeBytesMax ? tooLarge : text;
}

/** JSON has no big integers, bytes, infinities or negative zero. `this[key]` is the value before `toJSON`. */
function tagged(this: Record<string, unknown>, key: string, value: unknown): unknown {
  const original = this[key];
  if (original instanceof Uint8Array) return { $bytes: Buffer.from(original).toString('base64') };
  if (typeof value === 'bigint') return { $integer: String(value) };
  if (Object.is(value, -0)) return { $real: '-0' };
  return typeof value === 'number' && !Number.isFinite(value) ? { $real: String(value) } : value;
}

function revived(_key: string, value: unknown): unknown {
  const { $bytes, $integer, $real } = (value ?? {}) as Partial<Record<string, string>>;
  if ($bytes !== undefined) return new Uint8Array(Buffer.from($bytes, 'base64'));
  if ($integer !== undefined) return BigInt($integer);
  return $real === undefined ? value : Number($real);
}
