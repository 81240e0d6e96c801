/** Runs reads on tenants' files, one at a time, in a thread of a process that may be killed at any time. */
import { parentPort } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { DatabaseFiles } from '../pages/database-files.ts';
import { framePosition } from '../pages/wal-format.ts';
import { WalIndexHeader } from '../pages/wal-index-header.ts';
import { bindable } from '../worker/cells.ts';
import type { LongReadAnswer, LongReadOrder, SeenWal } from './long-reads.ts';
import { SqlConnection } from '../worker/sql-connection.ts';
import { markFault } from '../worker/statement-faults.ts';
import { statementError } from '../sqlite-errors.ts';
import { guardStatement } from '../statement-guard.ts';
import { errorMessage } from '../worker-messages.ts';
import { endOfError } from '../worker-start.ts';

const port = must(parentPort, 'this file runs in a thread');

port.on('message', (order: LongReadOrder) => port.postMessage(answerTo(order)));

function answerTo(order: LongReadOrder): LongReadAnswer {
  const { path, sql, rowsMax, plannedFor, internal = false } = order;
  let connection: SqlConnection | undefined;
  let files: DatabaseFiles | undefined;
  try {
    connection = SqlConnection.openReader(path);
    files = order.isServed === true ? DatabaseFiles.open(path) : undefined;
    // The schema is checked in the snapshot that the statement reads.
    const before = files && walEndOf(files);
    connection.beginRead();
    const after = files && walEndOf(files);
    const seen = before?.change === after?.change ? after : undefined;
    const kind = guardStatement(sql, { internal });
    const statement = connection.statement(sql, kind, plannedFor);
    if (order.describes === true && kind !== 'unknown') {
      const { readOnly } = statement;
      const description = {
        parameterCount: statement.parameterCount(),
        columns: statement.columns(),
        readOnly,
      };
      return { kind: 'answer', result: { kind: 'rows', columns: [], rows: [] }, description, seen };
    }
    if (!statement.readOnly || (kind !== 'read' && kind !== 'with'))
      throw new ObError('OBS_TENANT_READ_TRANSACTION');
    const bound = bindable(order.parameters);
    const bytesMax = order.bytesMax === undefined || statement.mayRunLong(bound) ? undefined : order.bytesMax;
    return { kind: 'answer', result: statement.run(bound, rowsMax, bytesMax), seen };
  } catch (error) {
    const known = statementError(error, sql);
    if (known instanceof ObError) return { kind: 'failure', error: errorMessage(known) };
    const { cause, why } = endOfError(markFault(error));
    if (cause === 'fatal') throw error;
    // No state outlives a read, so this process can continue.
    return { kind: 'fault', loss: { cause, why } };
  } finally {
    // The files must not stay open, because their tenant may be closed or dropped at any time.
    connection?.close();
    files?.close();
  }
}

/** `change` counts the commits. Returns undefined if the worker is writing the header just now. */
function walEndOf(files: DatabaseFiles): (SeenWal & { readonly change: number }) | undefined {
  const header = new WalIndexHeader(files);
  try {
    header.read();
  } catch (error) {
    if (isObError(error, 'OBS_TENANT_WAL_INDEX')) return undefined;
    throw error;
  }
  return {
    change: header.change,
    walSalt: header.salt1,
    walBytes: framePosition(header.maxFrame + 1, files.frameBytes),
    isCopied: header.backfilled >= header.maxFrame,
  };
}
