/**
 * The state that a proxy carries from one server of a session to the next, and its encoding. Servers of
 * different versions exchange it: add only optional fields.
 */
import { z } from 'zod';
import type { Cell } from '../base/cell.ts';
import { decodeJson } from '../mysql/proxy-login.ts';
import type { SavedDatabaseNames } from './database-names.ts';
import type { Assignment } from './plan.ts';
import type { Warning } from './session-state.ts';

/** `session-items.ts` saves and restores each field. */
export interface SessionSnapshot {
  readonly assignments: readonly Assignment[];
  readonly names: SavedDatabaseNames;
  readonly warnings: readonly Warning[];
  /** A transaction is open that has no snapshot and has not written. */
  readonly deferred: boolean;
  /** True if the session holds named locks or the table lock. The locks themselves cannot move. */
  readonly holdsLocks?: boolean | undefined;
  readonly hasSeenOk?: boolean | undefined;
}

/** JSON has no big integers, infinities or bytes, so a value is a text after a letter for its type. */
function encodeCell(value: Cell): string | null {
  if (value === null) return null;
  if (value instanceof Uint8Array) return `x${Buffer.from(value).toString('base64')}`;
  return `${typeof value === 'string' ? 's' : typeof value === 'bigint' ? 'i' : 'n'}${value}`;
}

function decodeCell(encoded: string | null): Cell {
  if (encoded === null) return null;
  const text = encoded.slice(1);
  if (encoded.startsWith('x')) return new Uint8Array(Buffer.from(text, 'base64'));
  return encoded.startsWith('s') ? text : encoded.startsWith('i') ? BigInt(text) : Number(text);
}

const name = z.string().nullable();
const snapshotSchema = z.object({
  assignments: z.array(
    z.object({
      scope: z.enum(['session', 'user', 'transaction']),
      name: z.string(),
      value: name.transform(decodeCell),
    }),
  ),
  names: z.object({
    current: name,
    currentIsOwn: z.boolean(),
    tenant: z.string(),
    login: name,
    chosen: name,
    created: name,
    wasRefused: z.boolean(),
  }),
  warnings: z.array(
    z.object({ level: z.enum(['Error', 'Warning', 'Note']), number: z.number(), message: z.string() }),
  ),
  deferred: z.boolean(),
  holdsLocks: z.boolean().optional(),
  hasSeenOk: z.boolean().optional(),
});

export function encodeSnapshot(snapshot: SessionSnapshot): Buffer {
  const assignments = snapshot.assignments.map(each => ({ ...each, value: encodeCell(each.value) }));
  // Until 0.10: a server of 0.8.0 requires `locksTables`, although `holdsLocks` tells it of that lock.
  return Buffer.from(JSON.stringify({ ...snapshot, assignments, locksTables: false }));
}

/** Throws OBS_SQL_MALFORMED_PACKET. */
export const decodeSnapshot = (bytes: Buffer): SessionSnapshot =>
  decodeJson(snapshotSchema, bytes, 'session state');
