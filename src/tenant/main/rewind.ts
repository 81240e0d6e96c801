/**
 * Gives a leader's database a past state as ordinary redo, so that its history does not fork. Only pages that
 * differ are written. Those that the database does not use now go first, in entries that no reader can
 * notice. One last entry changes all others, so readers and a recovery see either the old state or the new
 * one.
 *
 * The path of a rewind:
 * 1. The leader restores the past state into a temporary file, takes the writer, and copies the tables that
 *    do not go back into that file. `tenant/hidden-tables.ts` says which those are.
 * 2. It adds a record of the rewind, by which a repeated command recognises it, and raises the id counters
 *    (`tenant/worker/id-counters.ts`).
 * 3. It writes the pages that differ, as above.
 */
import { statfs } from 'node:fs/promises';
import { ObError } from '../../base/errors.ts';
import { entryBodyBytesMax } from '../../base/limits.ts';
import type { LogAppender } from '../../base/log-access.ts';
import type { Scn } from '../../base/scalars.ts';
import type { Rewound } from '../engine.ts';
import { rewindPageBytesMax, rewindSliceBytes } from '../limits.ts';
import { relocatePages } from '../pages/relocation.ts';
import type { OperationName, PageUse, StorageState, WorkerOperations } from '../worker-messages.ts';
import type { SessionHost } from './engine-session.ts';
import { ask } from './gated-requests.ts';
import { UndoneAnswer } from './pending-answer.ts';

interface Difference {
  readonly used: PageUse;
  /** The pages that differ, by whether the database uses them now. */
  readonly unused: readonly number[];
  readonly inUse: readonly number[];
  /** One entry can change all that are in use. */
  readonly fits: boolean;
}

/** The caller holds the writer, and nothing is in flight. */
export async function writePastState(
  host: SessionHost,
  log: LogAppender,
  { pageBytes, databasePages }: StorageState,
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
  const slicePages = rewindSliceBytes / pageBytes;
  const compare = async (): Promise<Difference> => {
    const used = await step('surveyPast', { path });
    const [unused, inUse]: [number[], number[]] = [[], []];
    // The header of the entry needs less than a page.
    let entryBytes = pageBytes;
    let freed = 0;
    for (let first = 1; first < used.past.length; first += slicePages) {
      const pages = Array.from(
        { length: Math.min(slicePages, used.past.length - first) },
        (_, at) => first + at,
      );
      for (const [at, bytes] of (await step('comparePast', { path, pages })).entries()) {
        const pgno = first + at;
        if (bytes === 0) continue;
        // A freed page may keep its content, as after a DELETE. That pays off only if there are many.
        if (used.past[pgno] === 0 && pgno <= databasePages && ++freed > slicePages) continue;
        (used.now[pgno] === 1 ? inUse : unused).push(pgno);
        if (used.now[pgno] === 1) entryBytes += bytes;
      }
    }
    const fits = entryBytes <= entryBodyBytesMax && inUse.length * pageBytes <= rewindPageBytesMax;
    return { used, unused, inUse, fits };
  };
  host.refuseWrites();
  // An idle tenant's last commit may predate the archive's retention window, so the undo gets its own entry.
  const { scn: undoScn } = log.append({ kind: 'keep-alive', body: [] });
  const { lostCounters } = await step('preparePast', { path, record: { untilScn, undoScn } });
  const first = await compare();
  await makeRoom(path, pageBytes, first).catch((error: Error) => {
    throw new ObError('OBS_REWIND_FILE', { path, why: error.message }, error);
  });
  const { used, unused, inUse, fits } = first.fits ? first : await compare();
  if (!fits) throw new ObError('OBS_REWIND_TOO_LARGE', { tenant: host.tenant });
  for (let at = 0; at < unused.length; at += slicePages) {
    const pages = unused.slice(at, at + slicePages);
    const size = Math.max(databasePages, pages.at(-1) ?? 0);
    await step('writePast', { path, pages, databasePages: size, transactions: 0 });
  }
  await step('writePast', { path, pages: inUse, databasePages: used.past.length - 1, transactions: 1 });
  return { undoScn, lostCounters };
}

/** Checks free disk space and, if the last entry would be too large, moves its pages to unused locations. */
async function makeRoom(
  path: string,
  pageBytes: number,
  { used, unused, inUse, fits }: Difference,
): Promise<void> {
  // A page may be written to the temporary file, the WAL, the log and the database file.
  const needed = 4 * (unused.length + inUse.length) * pageBytes;
  const { bavail, bsize } = await statfs(path);
  if (bavail * bsize < needed) throw new Error(`it needs ${needed} more bytes of disk space`);
  if (fits) return;
  const conflicts = new Uint8Array(used.past.length);
  for (const pgno of inUse) conflicts[pgno] = 1;
  await relocatePages(path, {
    pageBytes,
    roots: used.roots,
    mustMove: pgno => conflicts[pgno] === 1,
    mustAvoid: pgno => used.now[pgno] === 1,
  });
}
