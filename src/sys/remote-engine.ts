/**
 * The sys tenant on a server that has no replica of it. Operators can log in as root@sys there too, because
 * admin statements are routed to where they must run. Reads of the sys tenant's database are forwarded to its
 * leader; nothing is written from here.
 */
import { z } from 'zod';
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import { rootCallMs, sysRowsMax } from '../base/limits.ts';
import { lsn, scn, sysTenantId } from '../base/scalars.ts';
import { decryptJson, encryptJson } from '../rpc/encrypted-json.ts';
import type { LeaderCalls } from '../rpc/leader-calls.ts';
import { parseBody } from '../rpc/node-body.ts';
import type { SecretBox } from '../rpc/secret-box.ts';
import type {
  EngineSession,
  EngineState,
  StatementRequest,
  StatementResult,
  TenantEngine,
} from '../tenant/engine.ts';

export const sysReadOp = 'sys.read';

const context = 'sys read';
const envelope = z.object({ sealed: z.base64() });
const question = z.object({
  sql: z.string(),
  parameters: z.array(z.unknown()),
  rowsMax: z.int().min(1).max(sysRowsMax),
  internal: z.boolean(),
});

export interface RemoteSysOptions {
  readonly leaders: LeaderCalls;
  readonly box: SecretBox;
  /** The error for clients that need more than reads. */
  readonly elsewhere: () => ObError;
}

const state: EngineState = {
  mode: 'follower',
  pageBytes: 0,
  databasePages: 0,
  appliedLsn: lsn(0),
  readableScn: scn(0),
  wholeScn: scn(0),
  checkpointLsn: lsn(0),
  walBytes: 0,
  sessions: 0,
  isSuspended: false,
  mayHaveFamilies: true,
};

/** Returns an engine without local data. */
export function remoteSysEngine(options: RemoteSysOptions): TenantEngine {
  const refuse = (): Promise<never> => Promise.reject(options.elsewhere());
  return {
    state: () => state,
    leads: false,
    modeChanges: 0,
    busyMs: 0,
    damage: null,
    openSession: ({ internal = false } = {}) => awaySession(options, internal),
    apply: refuse,
    promote: refuse,
    drainWrites: refuse,
    keepAwake: () => () => {},
    resumeWrites: () => {},
    leadershipEnded: () => {},
    demote: refuse,
    rewindTo: refuse,
    checkpoint: refuse,
    deferCheckpoints: () => () => {},
    snapshot: refuse,
    checkPages: refuse,
    close: () => Promise.resolve(),
  };
}

function awaySession({ leaders, box, elsewhere }: RemoteSysOptions, internal: boolean): EngineSession {
  const refuse = (): Promise<never> => Promise.reject(elsewhere());
  let isOpen = false;
  const end = async (): Promise<void> => {
    isOpen = false;
  };
  return {
    get inTransaction() {
      return isOpen;
    },
    owesNotice: false,
    takeNotice: () => undefined,
    async execute({ sql, parameters, rowsMax }: StatementRequest): Promise<StatementResult> {
      const asked = { sql, parameters, rowsMax: Math.min(rowsMax, sysRowsMax), internal };
      const call = { findMs: rootCallMs, timeoutMs: rootCallMs, repeatable: true };
      const answer = await leaders.ask(sysTenantId, 'the sys tenant', sysReadOp, seal(box, asked), call);
      return open(box, answer) as StatementResult;
    },
    executeWhole: () => Promise.resolve(undefined),
    describe: refuse,
    async begin(kind): Promise<void> {
      if (kind !== 'read') throw elsewhere();
      isOpen = true;
    },
    commit: end,
    rollback: end,
    setForeignKeys: () => Promise.resolve(),
    interrupt: () => {},
    close: () => Promise.resolve(),
  };
}

/** Serves such a read at the sys tenant's leader. Throws OBS_NODE_BAD_REQUEST for anything but a query. */
export async function serveSysRead(engine: TenantEngine, box: SecretBox, body: unknown): Promise<object> {
  const { sql, parameters, rowsMax, internal } = parseBody(question, open(box, body));
  const session = engine.openSession({ internal });
  try {
    const { readOnly } = await session.describe(sql);
    if (!readOnly) throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'the statement is not read-only' });
    return seal(box, await session.execute({ sql, parameters: parameters as Cell[], rowsMax }));
  } finally {
    await session.close();
  }
}

const seal = (box: SecretBox, value: unknown): object => ({
  sealed: encryptJson(box, context, value, cellsAsText),
});

function open(box: SecretBox, body: unknown): unknown {
  const { sealed } = parseBody(envelope, body);
  return decryptJson(box, context, sealed, textAsCells);
}

/** JSON has neither bytes nor large integers. */
function cellsAsText(_key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return { $integer: String(value) };
  return value instanceof Uint8Array ? { $bytes: Buffer.from(value).toString('base64') } : value;
}

function textAsCells(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if ('$bytes' in value && typeof value.$bytes === 'string')
    return new Uint8Array(Buffer.from(value.$bytes, 'base64'));
  return '$integer' in value && typeof value.$integer === 'string' ? BigInt(value.$integer) : value;
}
