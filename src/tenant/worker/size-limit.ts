/**
 * Enforces a tenant's size limit through SQLite's `max_page_count`, so that a statement fails before it has
 * filled the disk. A full tenant can still be read, reuse its free pages, and have its credentials and its
 * limit changed.
 */
import { statfsSync } from 'node:fs';
import { ObError } from '../../base/errors.ts';
import { bytesText } from '../../base/quantities.ts';
import { fullDiskBytes } from '../limits.ts';
import type { Connection } from '../pages/connection.ts';
import { firstWord } from '../statement-guard.ts';
import type { Statement } from '../worker-messages.ts';

const sqlitePagesMax = 0xff_ff_ff_fe;

export class SizeLimit {
  /** The limit of a tenant that has none of its own. 0 stands for no limit. */
  defaultBytes = 0;
  readonly #writer: Connection;
  #bytes: number | undefined;
  #enforced: number | undefined = 0;

  constructor(writer: Connection) {
    this.#writer = writer;
  }

  /** Call after a transaction that changed the schema, a VACUUM, or a change below the connection. */
  forget(): void {
    this.#bytes = undefined;
    // SQLite has raised the limit to the size that the database had then.
    if (this.#enforced !== 0) this.#enforced = undefined;
  }

  /** Call before each statement on the writer. */
  enforce({ sql, internal }: Statement): void {
    this.#bytes ??= this.#stored() ?? this.defaultBytes;
    let bytes = internal ? 0 : this.#bytes;
    // A full-text index or a trigger may need new pages to delete rows.
    if (bytes > 0 && firstWord(sql) === 'DELETE') bytes *= 2;
    if (bytes === this.#enforced) return;
    const pages = Math.ceil(bytes / Number(this.#writer.pragma('page_size', { simple: true })));
    this.#writer.pragma(`max_page_count = ${Math.min(pages || sqlitePagesMax, sqlitePagesMax)}`);
    this.#enforced = bytes;
  }

  /** SQLite reports the limit as a full disk. */
  explain(error: ObError): ObError {
    if (error.code !== 'OBS_SQL_DISK_FULL') return error;
    try {
      const bytes = this.#stored() ?? this.defaultBytes;
      const { bavail, bsize } = statfsSync(this.#writer.name);
      if (bytes === 0 || bavail * bsize < fullDiskBytes) return error;
      return new ObError('OBS_TENANT_SIZE_LIMIT', { ...error.details, limit: bytesText(bytes) });
    } catch {
      // The disk itself has failed.
      return error;
    }
  }

  #stored(): number | undefined {
    const valueOf = (sql: string) => this.#writer.prepare<[], number>(sql).pluck().get();
    return (
      valueOf("SELECT 1 FROM sqlite_schema WHERE name = '__obs_size_limit'") &&
      valueOf('SELECT bytes FROM __obs_size_limit')
    );
  }
}
