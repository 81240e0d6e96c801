/**
 * The list of all state that a session keeps between commands. COM_RESET_CONNECTION resets each item. A proxy
 * saves and restores each one, to move the session or to read on a replica. COM_CHANGE_USER needs no list,
 * because it creates a new session.
 *
 * A new setting should be a session variable, which `assignments` covers. Other new state needs an item here.
 */
import type { ByteReader } from '../mysql/byte-reader.ts';
import { assignmentsOf } from './isolation.ts';
import type { Assignment } from './plan.ts';
import type { PreparedStatements } from './prepared-statements.ts';
import type { SessionLocks } from './session-locks.ts';
import type { SessionSnapshot } from './session-snapshot.ts';
import type { SessionState } from './session-state.ts';
import type { SessionTransaction } from './session-transaction.ts';
import type { StatementTranslator } from './statement-translator.ts';

export interface SessionParts {
  readonly state: SessionState;
  readonly locks: SessionLocks;
  readonly translator: StatementTranslator;
  readonly prepared: PreparedStatements;
  multiStatements: boolean;
  readonly transaction: () => SessionTransaction;
  /** Rolls back, and replaces the transaction object with all that it holds. */
  readonly replaceTransaction: () => Promise<void>;
  readonly assign: (assignment: Assignment) => Promise<void>;
}

interface Item {
  reset(parts: SessionParts): void;
}

interface SnapshotItem<Value> extends Item {
  /** Returns a value that changes whenever the saved state does. */
  version(parts: SessionParts): number | boolean;
  save(parts: SessionParts): Value;
  restore(parts: SessionParts, value: Value): Promise<void> | void;
}

interface CounterItem extends Item {
  /** Returns the offset after the value. */
  save(parts: SessionParts, to: Buffer, at: number): number;
  restore(parts: SessionParts, from: ByteReader): void;
}

/** As in MySQL. */
const survivesReset = (): void => {};
const endsWithTransaction = (): void => {};

/** Items that change rarely, in the order in which they are restored. */
export const snapshotItems: {
  readonly [Name in keyof SessionSnapshot]-?: SnapshotItem<SessionSnapshot[Name]>;
} = {
  /** Session and user variables, including character sets, dialect, PRAGMAs and next-transaction settings. */
  assignments: {
    version: ({ state }) => state.settings.version,
    save: ({ state }) => state.settings.assignments(),
    async restore({ state, assign }, assignments) {
      // They name the session's dialect and isolation level, whatever the tenant's defaults are by now.
      state.settings = state.settings.cleared();
      for (const assignment of assignments) await assign(assignment);
    },
    reset({ state, translator }) {
      state.settings = state.settings.cleared();
      translator.resetDialect();
    },
  },
  /** The current database, and the names that mean the tenant's. */
  names: {
    version: ({ state }) => state.version,
    save: ({ state }) => state.databases.save(),
    restore: ({ state }, names) => state.databases.restore(names),
    reset: survivesReset,
  },
  warnings: {
    version: ({ state }) => state.version,
    save: ({ state }) => state.warnings,
    restore: ({ state }, warnings) => void (state.warnings = warnings),
    reset: ({ state }) => state.clearWarnings(),
  },
  /** No other open transaction can move: the proxy reports its loss. No transaction reads on a replica. */
  deferred: {
    version: ({ transaction }) => transaction().isMovable,
    save: ({ transaction }) => transaction().isMovable,
    restore: ({ transaction }, isOpen) => (isOpen ? transaction().resume() : undefined),
    reset: endsWithTransaction,
  },
  /** Locks cannot move, so the next server reports their loss. Their holder reads on the leader. */
  holdsLocks: {
    version: ({ locks }) => locks.holdsAny,
    save: ({ locks }) => locks.holdsAny,
    restore: ({ locks }, holdsAny) => locks.restore(holdsAny === true),
    reset: ({ locks }) => locks.releaseAll(),
  },
  hasSeenOk: {
    version: ({ state }) => state.hasSeenOk,
    save: ({ state }) => state.hasSeenOk,
    restore: ({ state }, hasSeenOk) => void (state.hasSeenOk = hasSeenOk === true),
    reset: survivesReset,
  },
};

const countItem = (name: 'rowCount' | 'foundRows'): CounterItem => ({
  save: ({ state }, to, at) => to.writeDoubleLE(state[name], at),
  restore: ({ state }, from) => void (state[name] = from.double(name)),
  reset: ({ state }) => void (state[name] = 0),
});

/** Items that every response to a proxy carries. Their order and sizes are part of the protocol. */
export const counterItems: Readonly<Record<string, CounterItem>> = {
  lastInsertId: {
    save: ({ state }, to, at) => to.writeBigInt64LE(BigInt.asIntN(64, BigInt(state.lastInsertId)), at),
    restore: ({ state }, from) => void (state.lastInsertId = from.i64('last insert id')),
    reset({ state }) {
      state.lastInsertId = 0;
      state.doubtsRowid = false;
    },
  },
  rowCount: countItem('rowCount'),
  foundRows: countItem('foundRows'),
  /** The proxy keeps the statements and their long data, and defines each one at the server that runs it. */
  prepared: {
    save: ({ prepared }, to, at) => to.writeUInt32LE(prepared.lastId, at),
    restore: ({ prepared }, from) => void (prepared.lastId = from.u32('statement id')),
    reset: ({ prepared }) => prepared.clear(),
  },
  /** The option that COM_SET_OPTION sets. */
  multiStatements: {
    save: (parts, to, at) => to.writeUInt8(Number(parts.multiStatements), at),
    restore: (parts, from) => void (parts.multiStatements = from.u8('option') === 1),
    reset: survivesReset,
  },
};

const snapshotList = Object.entries(snapshotItems) as [keyof SessionSnapshot, SnapshotItem<unknown>][];
const counterList = Object.values(counterItems);

export async function resetSession(parts: SessionParts): Promise<void> {
  await parts.replaceTransaction();
  // This count does not move: the counters have a fixed size, and a snapshot after every write would cost too
  // much.
  parts.state.totalChanges = 0;
  parts.state.lastChanges = undefined;
  for (const item of [...Object.values(snapshotItems), ...counterList]) item.reset(parts);
  await useSessionDefaults(parts);
}

/** They are session variables from here on, so that they move with the session. */
export async function useSessionDefaults({ state, assign }: SessionParts): Promise<void> {
  for (const assignment of assignmentsOf(state.settings.tenantDefaults)) await assign(assignment);
}

/** Updates `versions`, and returns whether the snapshot has changed since the last call with them. */
export function noteChanges(parts: SessionParts, versions: (number | boolean)[]): boolean {
  let [hasChanged, index] = [false, 0];
  for (const [, item] of snapshotList) {
    const version = item.version(parts);
    hasChanged ||= version !== versions[index];
    versions[index++] = version;
  }
  return hasChanged;
}

export const saveSnapshot = (parts: SessionParts): SessionSnapshot =>
  Object.fromEntries(
    snapshotList.map(([name, item]) => [name, item.save(parts)]),
  ) as unknown as SessionSnapshot;

export async function restoreSnapshot(parts: SessionParts, snapshot: SessionSnapshot): Promise<void> {
  await parts.replaceTransaction();
  for (const [name, item] of snapshotList) await item.restore(parts, snapshot[name]);
}

export function saveCounters(parts: SessionParts, to: Buffer): void {
  let at = 0;
  for (const item of counterList) at = item.save(parts, to, at);
}

export function restoreCounters(parts: SessionParts, from: ByteReader): void {
  for (const item of counterList) item.restore(parts, from);
  // Only this count moves. Unless it shows a write, the last statement may have been of another kind.
  const { rowCount } = parts.state;
  parts.state.lastChanges = rowCount > 0 ? rowCount : null;
}
