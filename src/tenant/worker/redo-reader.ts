/**
 * Extracts redo from the log: verifies chunks of committed groups and yields the redo records they complete,
 * in order. Other entry kinds change no page and are skipped. Bytes that fail verification are rejected with
 * OBS_TENANT_REDO_CORRUPT. A chunk is consumed only after its records have been used. If that fails, the same
 * position must be read again and later chunks are rejected, because skipped redo would be missing
 * permanently (D2).
 */
import { ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition } from '../../base/log-access.ts';
import type { Lsn } from '../../base/scalars.ts';
import { isProblem } from '../../codec/clog.ts';
import { EntryAssembler } from '../../codec/entry-assembler.ts';
import { type DecodedRedo, decodeRedo } from '../../codec/redo.ts';

export class RedoReader {
  readonly #path: string;
  readonly #assembler: EntryAssembler;

  /** `appliedLsn`: entries that end at or before it are in the database already. */
  constructor(path: string, start: LogPosition, appliedLsn: Lsn = start.lsn) {
    this.#path = path;
    this.#assembler = new EntryAssembler(start, appliedLsn);
  }

  get position(): LogPosition {
    return this.#assembler.position;
  }

  /** Where a new reader must start: before a record that is not complete. */
  get resume(): LogPosition {
    return this.#assembler.resume;
  }

  /** The records that were used end here. The log after it has changed no page. */
  get wholeEnd(): LogPosition {
    return this.#assembler.wholeEnd;
  }

  /**
   * `use` gets the records that the chunk completes, and their ends. The chunk must start at `position`,
   * which moves when `use` returns.
   */
  take(chunk: LogChunk, use: (records: readonly DecodedRedo[], endLsns: readonly Lsn[]) => void): void {
    const applied = this.#assembler.position.lsn;
    if (chunk.start.lsn !== applied) {
      throw new ObError('OBS_TENANT_APPLY_ORDER', { start: chunk.start.lsn, applied });
    }
    const putBack = this.#assembler.mark();
    try {
      use(...this.#decode(chunk.bytes));
    } catch (error) {
      putBack();
      throw error;
    }
  }

  #decode(bytes: Uint8Array): [DecodedRedo[], Lsn[]] {
    const entries = this.#assembler.push(bytes);
    if (isProblem(entries)) throw this.#corrupt(entries.lsn, entries.what);
    const records: DecodedRedo[] = [];
    const endLsns: Lsn[] = [];
    for (const entry of entries) {
      if (entry.kind !== 'redo') continue;
      const record = decodeRedo(entry.body);
      if (record.kind === 'problem') throw this.#corrupt(entry.endLsn, record.problem);
      records.push(record);
      endLsns.push(entry.endLsn);
    }
    return [records, endLsns];
  }

  #corrupt(lsn: Lsn, what: string): ObError {
    const detail = `at LSN ${lsn}: ${what}`;
    return new ObError('OBS_TENANT_REDO_CORRUPT', { path: this.#path, detail });
  }
}
