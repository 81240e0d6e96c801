/**
 * The sys store's methods as RPCs between cluster nodes: a method name and JSON parameters, encrypted with
 * the cluster key because some carry credentials. One table lists the allowed methods and which of them may
 * be retried.
 */
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import type { TenantId } from '../base/scalars.ts';
import type { RoleStore } from '../role/ports.ts';
import { decryptJson, encryptJson } from '../rpc/encrypted-json.ts';
import type { SecretBox } from '../rpc/secret-box.ts';
import type { SysStore } from './sys-store.ts';

interface SysCall<Parameters extends unknown[], Value> {
  readonly run: (store: SysStore, ...parameters: Parameters) => Promise<Value>;
  /** The call is idempotent, so it may be resent after a lost response. */
  readonly repeatable: boolean;
}

const repeatable = <Parameters extends unknown[], Value>(
  run: (store: SysStore, ...parameters: Parameters) => Promise<Value>,
): SysCall<Parameters, Value> => ({ run, repeatable: true });

const rolesOf = (store: SysStore, id: TenantId): RoleStore => store.roleStore(id, () => {});

type Of<Method extends keyof SysStore> = Parameters<SysStore[Method]>;
type OfRole<Method extends keyof RoleStore> = [id: TenantId, ...Parameters<RoleStore[Method]>];

const calls = {
  tenants: repeatable((store, ...of: Of<'tenants'>) => store.tenants(...of)),
  addTenant: repeatable((store, ...of: Of<'addTenant'>) => store.addTenant(...of)),
  updateTenant: repeatable((store, ...of: Of<'updateTenant'>) => store.updateTenant(...of)),
  removeTenant: repeatable((store, ...of: Of<'removeTenant'>) => store.removeTenant(...of)),
  insertRole: repeatable((store, ...of: Of<'insertRole'>) => store.insertRole(...of)),
  role: repeatable((store, ...of: Of<'role'>) => store.role(...of)),
  roleSummaries: repeatable((store, ...of: Of<'roleSummaries'>) => store.roleSummaries(...of)),
  // Until 0.10: `leads` is the last parameter, because 0.8.0 has two unused flags before it.
  unitState: repeatable((store, id: TenantId, ...flags: boolean[]) => store.startState(id, flags.at(-1))),
  // A repeat of a successful call is refused, with the row that the first call stored.
  compareAndSet: repeatable((store, ...[id, ...of]: OfRole<'compareAndSet'>) =>
    rolesOf(store, id).compareAndSet(...of),
  ),
  writeJournal: repeatable((store, ...[id, ...of]: OfRole<'writeJournal'>) =>
    rolesOf(store, id).writeJournal(...of),
  ),
  readJournal: repeatable((store, ...[id, ...of]: OfRole<'readJournal'>) =>
    rolesOf(store, id).readJournal(...of),
  ),
  latestRoleJournals: repeatable((store, id: TenantId) => store.latestRoleJournals(id)),
  setRestoreSource: repeatable((store, ...of: Of<'setRestoreSource'>) => store.setRestoreSource(...of)),
  setSourceEnd: repeatable((store, ...of: Of<'setSourceEnd'>) => store.setSourceEnd(...of)),
  setArchiveDest: repeatable((store, ...of: Of<'setArchiveDest'>) => store.setArchiveDest(...of)),
  setArchiveFork: repeatable((store, ...of: Of<'setArchiveFork'>) => store.setArchiveFork(...of)),
  archiveId: repeatable((store, ...of: Of<'archiveId'>) => store.archiveId(...of)),
  archiveIds: repeatable((store, ...of: Of<'archiveIds'>) => store.archiveIds(...of)),
  offerArchiveId: repeatable((store, ...of: Of<'offerArchiveId'>) => store.offerArchiveId(...of)),
  archiveUsers: repeatable((store, ...of: Of<'archiveUsers'>) => store.archiveUsers(...of)),
  storeFailure: repeatable((store, ...of: Of<'storeFailure'>) => store.storeFailure(...of)),
  addStoreFailure: repeatable((store, ...of: Of<'addStoreFailure'>) => store.addStoreFailure(...of)),
  clearStoreFailure: repeatable((store, ...of: Of<'clearStoreFailure'>) => store.clearStoreFailure(...of)),
  followers: repeatable((store, ...of: Of<'followers'>) => store.followers(...of)),
  rememberFollower: repeatable((store, ...of: Of<'rememberFollower'>) => store.rememberFollower(...of)),
  forgetFollower: repeatable((store, ...of: Of<'forgetFollower'>) => store.forgetFollower(...of)),
  archivePromises: repeatable((store: SysStore) => store.archivePromises()),
  addEvent: { run: (store: SysStore, ...of: Of<'addEvent'>) => store.addEvent(...of), repeatable: false },
  events: repeatable((store, ...of: Of<'events'>) => store.events(...of)),
  apiTokens: repeatable((store: SysStore) => store.apiTokens()),
  addApiToken: repeatable((store, ...of: Of<'addApiToken'>) => store.addApiToken(...of)),
  removeApiToken: repeatable((store, ...of: Of<'removeApiToken'>) => store.removeApiToken(...of)),
  addHistory: repeatable((store, ...of: Of<'addHistory'>) => store.addHistory(...of)),
  history: repeatable((store, ...of: Of<'history'>) => store.history(...of)),
  degrades: repeatable((store, ...of: Of<'degrades'>) => store.degrades(...of)),
  pastFailovers: repeatable((store, ...of: Of<'pastFailovers'>) => store.pastFailovers(...of)),
} as const;

export type SysMethod = keyof typeof calls;

export const sysMethods = Object.keys(calls) as readonly SysMethod[];

type Run<Method extends SysMethod> = (typeof calls)[Method]['run'];
export type SysParameters<Method extends SysMethod> =
  Parameters<Run<Method>> extends [unknown, ...infer Rest] ? Rest : never;
export type SysValue<Method extends SysMethod> = Awaited<ReturnType<Run<Method>>>;

/** The calls that a recovery makes for one tenant, whose id is their first parameter. */
const tenantCalls: ReadonlySet<SysMethod> = new Set([
  'role',
  'unitState',
  'compareAndSet',
  'writeJournal',
  'readJournal',
  'setRestoreSource',
  'setSourceEnd',
  'followers',
  'rememberFollower',
]);

export const tenantOf = (method: SysMethod, [first]: readonly unknown[]): TenantId | undefined =>
  tenantCalls.has(method) ? (first as TenantId) : undefined;

export const isRepeatable = (method: SysMethod): boolean => calls[method].repeatable;

/** Runs a call on a store of this process. */
export function runSysCall<Method extends SysMethod>(
  store: SysStore,
  method: Method,
  parameters: SysParameters<Method>,
): Promise<SysValue<Method>> {
  const run = calls[method].run as unknown as (
    store: SysStore,
    ...parameters: readonly unknown[]
  ) => Promise<SysValue<Method>>;
  return run(store, ...(parameters as readonly unknown[]));
}

const envelope = z.object({ sealed: z.base64() });
const request = z.object({
  method: z.string().refine((name): name is SysMethod => Object.hasOwn(calls, name)),
  parameters: z.array(z.unknown()),
});

/** The body of a call. */
export const sealSysRequest = <Method extends SysMethod>(
  box: SecretBox,
  method: Method,
  parameters: SysParameters<Method>,
): object => seal(box, 'sys request', { method, parameters });

/** Decrypts the result of a call. */
export const openSysReply = (box: SecretBox, body: unknown): unknown => open(box, 'sys reply', body);

/** Serves one call; `body` is unchecked JSON. Throws OBS_NODE_BAD_REQUEST, and what the store throws. */
export async function serveSysCall(store: SysStore, box: SecretBox, body: unknown): Promise<object> {
  const asked = request.safeParse(open(box, 'sys request', body));
  if (!asked.success) throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'malformed sys store call' });
  const { method, parameters } = asked.data;
  const value = await runSysCall(store, method, parameters as never);
  return seal(box, 'sys reply', value ?? null);
}

const seal = (box: SecretBox, context: string, value: unknown): object => ({
  sealed: encryptJson(box, context, value, bytesAsText),
});

function open(box: SecretBox, context: string, body: unknown): unknown {
  const sealed = envelope.safeParse(body);
  if (!sealed.success)
    throw new ObError('OBS_NODE_BAD_REQUEST', { what: 'the encrypted payload is missing' });
  return decryptJson(box, context, sealed.data.sealed, textAsBytes);
}

/** Keys of credentials are bytes; JSON has none. */
const bytesAsText = (_key: string, value: unknown): unknown =>
  value instanceof Uint8Array ? { $bytes: Buffer.from(value).toString('base64') } : value;

const textAsBytes = (_key: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null && '$bytes' in value && typeof value.$bytes === 'string'
    ? new Uint8Array(Buffer.from(value.$bytes, 'base64'))
    : value;
