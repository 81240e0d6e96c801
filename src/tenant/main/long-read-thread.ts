/** Runs reads on tenants' files, one at a time, in a thread of a process that may be killed at any time. */
import { parentPort } from 'node:worker_threads';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { bindable } from '../worker/cells.ts';
import type { LongReadAnswer, LongReadOrder } from './long-reads.ts';
import { SqlConnection } from '../worker/sql-connection.ts';
import { statementError } from '../sqlite-errors.ts';
import { guardStatement } from '../statement-guard.ts';
import { errorMessage } from '../worker-messages.ts';

const port = must(parentPort, 'this file runs in a thread');

port.on('message', (order: LongReadOrder) => port.postMessage(answerTo(order)));

function answerTo({ path, sql, parameters, rowsMax, plannedFor }: LongReadOrder): LongReadAnswer {
  let connection: SqlConnection | undefined;
  try {
    connection = SqlConnection.openReader(path);
    // The schema is checked in the snapshot that the statement reads.
    connection.beginRead();
    const statement = connection.statement(sql, guardStatement(sql, { internal: false }), plannedFor);
    return { kind: 'answer', result: statement.run(bindable(parameters), rowsMax) };
  } catch (error) {
    const known = statementError(error, sql);
    if (!(known instanceof ObError)) throw error;
    return { kind: 'failure', error: errorMessage(known) };
  } finally {
    // The file must not stay open, because its tenant may be closed or dropped at any time.
    connection?.close();
  }
}
