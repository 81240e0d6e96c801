/**
 * The sys tenant on a server that has no replica of it. Operators can log in as root@sys there too, because
 * admin statements are routed to where they must run. Reads of the sys tenant's database are forwarded to its
 * leader; nothing is written from here.
 */
import { ObError } from '../base/errors.ts';
import { sysRowsMax } from '../base/limits.ts';
import { lsn, scn } from '../base/scalars.ts';
import { type RequestOf, toRoot } from '../rpc/call-table.ts';
import type { LeaderCalls } from '../rpc/leader-calls.ts';
import type {
  EngineSession,
  EngineState,
  StatementRequest,
  StatementResult,
  TenantEngine,
} from '../tenant/engine.ts';
import { sysCalls } from './calls.ts';

export interface RemoteSysOptions {
  readonly leaders: LeaderCalls;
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

function awaySession({ leaders, elsewhere }: RemoteSysOptions, internal: boolean): EngineSession {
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
      return sysCalls.ask(toRoot(leaders, 'the sys tenant'), 'sys.read', asked);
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
export async function serveSysRead(
  engine: TenantEngine,
  { sql, parameters, rowsMax, internal }: RequestOf<typeof sysCalls, 'sys.read'>,
): Promise<StatementResult> {
  const session = engine.openSession({ internal });
  try {
    const { readOnly } = await session.describe(sql);
    if (!readOnly) throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'the statement is not read-only' });
    return await session.execute({ sql, parameters, rowsMax });
  } finally {
    await session.close();
  }
}
