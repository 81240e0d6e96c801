/**
 * Gives a leader's database a past state as ordinary redo, so that its history does not fork.
 *
 * The path of a rewind:
 * 1. The leader restores the past state into a temporary file, takes the writer, and copies the tables that
 *    do not go back into that file. `tenant/hidden-tables.ts` says which those are.
 * 2. It adds a record of the rewind, by which a repeated command recognises it, and raises the id counters
 *    (`tenant/worker/id-counters.ts`).
 * 3. It writes the pages that differ as a staged commit (`tenant/pages/staged-commit.ts`), so readers and a
 *    recovery see either the old state or the new one.
 */
import type { LogAppender } from '../../base/log-access.ts';
import type { Scn } from '../../base/scalars.ts';
import type { Rewound } from '../engine.ts';
import type { OperationName, WorkerOperations } from '../worker-messages.ts';
import type { SessionHost } from './engine-session.ts';
import { ask } from './gated-requests.ts';
import { UndoneAnswer } from './pending-answer.ts';

/** The caller holds the writer, and nothing is in flight. */
export async function writePastState(
  host: SessionHost,
  log: LogAppender,
  path: string,
  untilScn: Scn,
): Promise<Rewound> {
  const term = host.term();
  const step = <Name extends OperationName>(kind: Name, request: WorkerOperations[Name]['request']) => {
    host.beginCall(false);
    host.refuseWrites();
    return ask(host, kind, request, term).catch((error: unknown) => {
      throw error instanceof UndoneAnswer ? error.reason : error;
    });
  };
  host.refuseWrites();
  // An idle tenant's last commit may predate the archive's retention window, so the undo gets its own entry.
  const { scn: undoScn } = log.append({ kind: 'keep-alive', body: [] });
  const { lostCounters } = await step('preparePast', { path, record: { untilScn, undoScn } });
  await step('writePast', { path });
  return { undoScn, lostCounters };
}
