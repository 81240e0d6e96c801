/**
 * Gives a leader's database a past state as ordinary redo, so that its history does not fork. Only pages that differ are
 * written. Those that the database does not use now go first, in entries that no reader can notice. One last entry changes
 * all others, so readers and a recovery see either the old state or the new one.
 */
import { ObError } from '../../base/errors.ts';
import { entryBodyBytesMax } from '../../base/limits.ts';
import type { LogAppender } from '../../base/log-access.ts';
import type { Scn } from '../../base/scalars.ts';
import { rewindPageBytesMax, rewindSliceBytes } from '../limits.ts';
import type { OperationName, StorageState, WorkerOperations } from '../worker-messages.ts';
import type { SessionHost } from './engine-session.ts';
import { ask } from './gated-requests.ts';
import { UndoneAnswer } from './pending-answer.ts';

/** The caller holds the writer, and nothing is in flight. Returns an SCN of the state that was replaced. */
export async function writePastState(
  host: SessionHost,
  log: LogAppender,
  { pageBytes, databasePages }: StorageState,
  path: string,
): Promise<Scn> {
  const term = host.term();
  const step = <Name extends OperationName>(kind: Name, request: WorkerOperations[Name]['request']) => {
    host.beginCall(false);
    host.refuseWrites();
    return ask(host, kind, request, term).catch((error: unknown) => {
      throw error instanceof UndoneAnswer ? error.reason : error;
    });
  };
  const used = await step('preparePast', { path });
  const pastPages = used.past.length - 1;
  const slicePages = rewindSliceBytes / pageBytes;
  const unused: number[] = [];
  const inUse: number[] = [];
  // The header of the entry needs less than a page.
  let entryBytes = pageBytes;
  let freed = 0;
  for (let first = 1; first <= pastPages; first += slicePages) {
    const pages = Array.from({ length: Math.min(slicePages, pastPages - first + 1) }, (_, at) => first + at);
    for (const [at, bytes] of (await step('comparePast', { path, pages })).entries()) {
      const pgno = first + at;
      if (bytes === 0) continue;
      // A page that becomes free may keep its content, as after a DELETE. That is only worth it if there are many.
      if (used.past[pgno] === 0 && pgno <= databasePages && ++freed > slicePages) continue;
      if (used.now[pgno] === 1) {
        inUse.push(pgno);
        entryBytes += bytes;
      } else unused.push(pgno);
    }
    if (entryBytes > entryBodyBytesMax || inUse.length * pageBytes > rewindPageBytesMax)
      throw new ObError('OBS_REWIND_TOO_LARGE', { tenant: host.tenant });
  }
  for (let at = 0; at < unused.length; at += slicePages) {
    const pages = unused.slice(at, at + slicePages);
    const size = Math.max(databasePages, pages.at(-1) ?? 0);
    await step('writePast', { path, pages, databasePages: size, transactions: 0 });
  }
  host.refuseWrites();
  // The last commit of an idle tenant may be older than the archive's retention, so the undo gets an entry of its own.
  const { scn } = log.append({ kind: 'keep-alive', body: [] });
  await step('writePast', { path, pages: inUse, databasePages: pastPages, transactions: 1 });
  return scn;
}
