/** The table's section of calls to the sys tenant: any method of its store, and queries of its database. */
import { z } from 'zod';
import { rootCallMs, sysCallMs, sysRowsMax } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import type { RoleStore } from '../role/ports.ts';
import { anything, atRoot, CallTable, trusted } from '../rpc/call-table.ts';
import type { Parameter, StatementResult } from '../tenant/engine.ts';
import type { SysStore, TenantStartState } from './sys-store.ts';

const roleMethods = ['compareAndSet', 'writeJournal', 'readJournal'] as const;
type RoleMethod = (typeof roleMethods)[number];

/** The store's methods under their wire names. Those of a `RoleStore` take the tenant's id first. */
export type SysMethods = Omit<SysStore, 'roleStore' | 'startState'> & {
  // Until 0.10: `leads` is the last parameter, because 0.8.0 has two unused flags before it.
  unitState(id: TenantId, ...flags: boolean[]): Promise<TenantStartState>;
} & {
  [Method in RoleMethod]: (
    id: TenantId,
    ...rest: Parameters<RoleStore[Method]>
  ) => ReturnType<RoleStore[Method]>;
};

/**
 * A call that is not `once` is idempotent, so it may be resent after a lost response. A `ranked` call is one
 * that a recovery makes for the tenant in its first parameter, and waits its turn by that tenant's urgency.
 */
export const sysMethods: Readonly<Record<keyof SysMethods, 'repeatable' | 'ranked' | 'once'>> = {
  tenants: 'repeatable',
  addTenant: 'repeatable',
  updateTenant: 'repeatable',
  removeTenant: 'repeatable',
  insertRole: 'repeatable',
  role: 'ranked',
  roleSummaries: 'repeatable',
  unitState: 'ranked',
  // A repeat of a successful call is refused, with the row that the first call stored.
  compareAndSet: 'ranked',
  writeJournal: 'ranked',
  readJournal: 'ranked',
  latestRoleJournals: 'repeatable',
  setRestoreSource: 'ranked',
  setSourceEnd: 'ranked',
  setArchiveDest: 'repeatable',
  setArchiveFork: 'repeatable',
  archiveId: 'repeatable',
  archiveIds: 'repeatable',
  offerArchiveId: 'repeatable',
  archiveUsers: 'repeatable',
  storeFailure: 'repeatable',
  addStoreFailure: 'repeatable',
  clearStoreFailure: 'repeatable',
  followers: 'ranked',
  rememberFollower: 'ranked',
  forgetFollower: 'repeatable',
  archivePromises: 'repeatable',
  addEvent: 'once',
  events: 'repeatable',
  apiTokens: 'repeatable',
  addApiToken: 'repeatable',
  removeApiToken: 'repeatable',
  addHistory: 'repeatable',
  history: 'repeatable',
  degrades: 'repeatable',
  pastFailovers: 'repeatable',
};

const storeCall = z.object({
  method: z.custom<keyof SysMethods>(name => typeof name === 'string' && Object.hasOwn(sysMethods, name)),
  parameters: z.array(z.unknown()),
});
const query = z.object({
  sql: z.string(),
  parameters: z.array(trusted<Parameter>()),
  rowsMax: z.int().min(1).max(sysRowsMax),
  internal: z.boolean(),
});

const storeLimits = { findMs: sysCallMs, timeoutMs: sysCallMs, repeatable: false, isRepeatedByCaller: true };
const readLimits = { findMs: rootCallMs, timeoutMs: rootCallMs, repeatable: true };

export const sysCalls = new CallTable({
  'sys.store': { ...atRoot(storeLimits, storeCall, anything), hasCells: true },
  'sys.read': { ...atRoot(readLimits, query, trusted<StatementResult>()), hasCells: true },
});

/** Runs a method on a store of this process. */
export function runSysCall(
  store: SysStore,
  method: keyof SysMethods,
  parameters: readonly unknown[],
): Promise<unknown> {
  const [id, ...rest] = parameters as [TenantId, ...unknown[]];
  if (method === 'unitState') return store.startState(id, rest.at(-1) as boolean | undefined);
  const isOfRole = roleMethods.some(name => name === method);
  const target = (isOfRole ? store.roleStore(id, () => {}) : store) as unknown as Record<
    typeof method,
    (...all: readonly unknown[]) => Promise<unknown>
  >;
  return target[method](...(isOfRole ? rest : parameters));
}
