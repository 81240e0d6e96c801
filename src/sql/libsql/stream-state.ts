/** The PRAGMAs and SQLite counters that a libSQL stream carries between sessions, by way of the client. */
import { z } from 'zod';
import { decodeJson } from '../../mysql/proxy-login.ts';
import type { Session } from '../session.ts';

const pragmaName = /^(pragma\.\w+|foreign_key_checks)$/;

const streamState = z.object({
  pragmas: z.array(z.tuple([z.string().regex(pragmaName), z.int()])),
  rowid: z.string().regex(/^-?\d{1,19}$/),
  changes: z.int(),
  total: z.int(),
});

export function saveStreamState({ settings, inTransaction, parts: { state } }: Session): string {
  // `defer_foreign_keys` ends with the transaction, which no other session can continue.
  const pragmas = settings
    .assignments()
    .filter(({ name }) => pragmaName.test(name) && !(inTransaction && name === 'pragma.defer_foreign_keys'))
    .map(({ name, value }) => [name, value]);
  return JSON.stringify({
    pragmas,
    // 0 and -1 stand for values that are not known.
    rowid: String(state.doubtsRowid ? 0 : state.lastInsertId),
    changes: state.lastChanges ?? -1,
    total: state.totalChanges,
  });
}

/** Checks privileges as the PRAGMAs themselves would. Throws OBS_SQL_MALFORMED_PACKET. */
export async function restoreStreamState({ parts: { state, assign } }: Session, text: string): Promise<void> {
  const { pragmas, rowid, changes, total } = decodeJson(streamState, Buffer.from(text), 'stream state');
  for (const [name, value] of pragmas) await assign({ scope: 'session', name, value });
  state.lastInsertId = BigInt(rowid);
  state.lastChanges = changes < 0 ? null : changes;
  state.totalChanges = total;
}
