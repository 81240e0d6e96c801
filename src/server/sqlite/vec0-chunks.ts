/**
 * Edits the shadow tables of a `vec0` table in a closed file. sqlite-vec stores each column in chunks: blobs
 * with a fixed number of slots, of which a bitmap in `TABLE_chunks` marks the used ones.
 */
import type { Database } from 'better-sqlite3';
import { doubleQuoted } from '../../base/sqlite-script.ts';
import { virtualTableOf } from '../../base/virtual-table.ts';
import { schemaOf } from './closed-database.ts';

/** Runs the statement that `sqlOf` gives for each table of chunks, and the name of its blob. */
function editChunks(database: Database, name: string, sqlOf: (table: string, blob: string) => string): void {
  database.unsafeMode(true);
  for (const object of schemaOf(database)) {
    const suffix = object.name.startsWith(name) ? object.name.slice(name.length) : '';
    if (object.type === 'table' && /^_(vector_|metadata)chunks\d\d$/.test(suffix))
      database.exec(sqlOf(doubleQuoted(object.name), suffix.startsWith('_vector') ? 'vectors' : 'data'));
  }
  database.unsafeMode(false);
}

/**
 * A chunk is opened by its real rowid, but a dump has only an ordinary column of that name. After a chunk was
 * deleted, the loaded ones would have the numbers of others.
 */
export function renumberVec0Chunks(database: Database): void {
  for (const { name, sql } of schemaOf(database))
    if (virtualTableOf(sql)?.module === 'vec0')
      editChunks(
        database,
        name,
        table => `UPDATE ${table} SET _rowid_ = -rowid WHERE _rowid_ <> rowid;
          UPDATE ${table} SET _rowid_ = rowid WHERE _rowid_ <> rowid`,
      );
}

/** Old versions of sqlite-vec only mark a deleted row's slots as unused. */
export function clearUnusedSlots(database: Database, name: string): void {
  database.function('without_unused_slots', (blob: Buffer, used: Buffer | null) => {
    if (used === null) return blob.fill(0);
    // A column of booleans has a bit for each slot.
    if (blob.length === used.length) return blob.map((byte, at) => byte & (used[at] ?? 0));
    const slotBytes = blob.length / (8 * used.length);
    for (let slot = 0; slot < 8 * used.length; slot++)
      if ((((used[slot >> 3] ?? 0) >> (slot % 8)) & 1) === 0)
        blob.fill(0, slot * slotBytes, (slot + 1) * slotBytes);
    return blob;
  });
  editChunks(
    database,
    name,
    (table, blob) => `UPDATE ${table} SET ${blob} = without_unused_slots(${blob},
      (SELECT validity FROM ${doubleQuoted(`${name}_chunks`)} WHERE chunk_id = ${table}.rowid))`,
  );
}
