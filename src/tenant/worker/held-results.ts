/**
 * The large results that wait in a worker for their clients. Rows leave in batches, and for the MySQL port as
 * finished packets, so that the server's main thread never sees their values.
 *
 * A read may have run on the writer, which must not wait for a client. So it is read to its end and held
 * whole, within limits. A larger one runs again as a cursor, of which only the first rows are held.
 *
 * Batches do not pass the reply gate. The answer that names the result has, and all rows have its snapshot.
 */
import { randomUUID } from 'node:crypto';
import type { Cell } from '../../base/cell.ts';
import { toLocal } from '../../builtins/values/time-zones.ts';
import { characterSet } from '../../mysql/character-sets.ts';
import { PacketWriter } from '../../mysql/packet-writer.ts';
import { beginResultSet } from '../../mysql/result-set.ts';
import type { PacketBatch, PacketFormat, RowBatch, RowsResult } from '../engine.ts';
import { heldResultBytesMax, heldResultsBytesMax, streamBatchBytes, streamFromBytes } from '../limits.ts';
import type { Statement } from '../worker-messages.ts';
import { rowBytes } from './cells.ts';
import { numericSamples } from './row-cursor.ts';
import { undoneTransaction } from './runner-errors.ts';

type Rows = RowBatch['rows'];

/** What follows the held rows of a cursor. */
export interface CursorRest {
  readonly samples: Rows;
  readonly next: () => RowBatch;
}

/** The size of the results of all tenants of this worker. */
let heldBytes = 0;
const writer = new PacketWriter();

/** The size limit for a read whose result may be held. */
export function resultRoom({ bytesMax }: Statement): number | undefined {
  return bytesMax && Math.max(bytesMax, Math.min(heldResultBytesMax, heldResultsBytesMax - heldBytes));
}

/** Returns the end of the rows from `from` on that first reach that size. */
function batchEnd(rows: Rows, from: number, bytesMin: number): number {
  let end = from;
  for (let bytes = 0; bytes < bytesMin && end < rows.length; end++) bytes += rowBytes(rows[end] as Cell[]);
  return end;
}

class HeldResult {
  readonly #cursor: CursorRest | undefined;
  #rows: Rows;
  #bytes: number;
  #sent = 0;
  #encodeRows: ((rows: Rows) => void) | undefined;

  constructor(rows: Rows, cursor: CursorRest | undefined) {
    this.#rows = rows;
    this.#cursor = cursor;
    this.#bytes = rows.reduce((bytes, row) => bytes + rowBytes(row), 0);
    heldBytes += this.#bytes;
  }

  next(): RowBatch {
    if (this.#rows.length === 0 && this.#cursor !== undefined) return this.#cursor.next();
    const rows = this.#rows.slice(this.#sent, batchEnd(this.#rows, this.#sent, streamBatchBytes));
    this.#sent += rows.length;
    const isSent = this.#sent === this.#rows.length;
    if (isSent) this.release();
    return { rows, isLast: isSent && this.#cursor === undefined, warnings: [] };
  }

  nextPackets(format: PacketFormat): PacketBatch {
    writer.start(format.sequence);
    this.#encodeRows ??= this.#encodeColumns(format);
    const { rows, isLast, warnings } = this.next();
    this.#encodeRows(rows);
    return { bytes: writer.take(), sequence: writer.sequence, count: rows.length, isLast, warnings };
  }

  release(): void {
    heldBytes -= this.#bytes;
    this.#bytes = 0;
    this.#rows = [];
    this.#sent = 0;
  }

  /** The types must not depend on whether there was room to hold the whole result. */
  #encodeColumns({
    columns,
    protocol,
    timeZone,
    characterSetName,
    frame,
  }: PacketFormat): (rows: Rows) => void {
    const first = this.#rows.slice(0, batchEnd(this.#rows, 0, streamFromBytes));
    const rows = first.concat(this.#cursor?.samples ?? numericSamples(this.#rows, first));
    return beginResultSet(writer, { columns, rows }, protocol, {
      ...frame,
      characterSet: characterSetName === undefined ? undefined : characterSet(characterSetName),
      localTime: timeZone === undefined ? undefined : utc => toLocal(utc, timeZone),
    });
  }
}

/** The held results of one tenant. */
export class HeldResults {
  readonly #results = new Map<string, HeldResult>();

  get isEmpty(): boolean {
    return this.#results.size === 0;
  }

  /** Returns the answer that stands for the result. Its id means nothing to a later worker. */
  hold({ columns, rows, warnings = [] }: Omit<RowsResult, 'kind'>, cursor?: CursorRest): RowsResult {
    const heldAs = randomUUID();
    this.#results.set(heldAs, new HeldResult(rows, cursor));
    return { kind: 'rows', columns, rows: [], warnings, heldAs };
  }

  next(heldAs: string, format: PacketFormat | undefined): RowBatch | PacketBatch {
    const result = this.#results.get(heldAs);
    if (result === undefined) throw undoneTransaction();
    return format === undefined ? result.next() : result.nextPackets(format);
  }

  release(heldAs: string): void {
    this.#results.get(heldAs)?.release();
    this.#results.delete(heldAs);
  }

  clear(): void {
    for (const heldAs of this.#results.keys()) this.release(heldAs);
  }
}
