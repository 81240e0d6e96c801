/**
 * Authenticates a client against the tenant's users, directly or through a proxy. Drives `login-core.ts`.
 * Never reveals why a login was rejected, except to tell a local client that the user has no password.
 */

import { isLoopback } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import { parseLoginName } from '../mysql/handshake.ts';
import type { PacketChannel } from '../mysql/packet-channel.ts';
import type { EarlyCheck, SessionClaim } from '../mysql/proxy-login.ts';
import { doubleHash, scrambleProves } from '../mysql/scrambles.ts';
import {
  accessDenied,
  type HandshakeOptions,
  isEmptyScramble,
  type LoginAttempt,
  mustBePrivate,
} from '../mysql/server-handshake.ts';
import type { Clock } from '../platform/clock.ts';
import type { SocketEnds } from '../platform/socket-owner.ts';
import { accountFor, accountOf } from './accounts.ts';
import type { TenantAccess, TenantDirectory } from './directory.ts';
import { earlyStatus } from './early-login.ts';
import { judgeLogin, type LoginProof } from './login-core.ts';
import { redeemOperatorLogin } from './operator-logins.ts';
import type { PrivilegeSet } from './privileges.ts';
import { proxiedAccess } from './proxy-connection.ts';
import { readAccounts, rootUser, type StoredUser } from './users.ts';

/** The two ways in which a local client shows that it could read the data directory anyway. */
export interface DirectoryOwner {
  /** True if the client's process runs as the directory's owner or as root. False if that is unknown. */
  isPeer(ends: SocketEnds): Promise<boolean>;
  /** A secret kept in the directory. */
  readonly token: string;
}

export interface LoginOptions extends HandshakeOptions {
  /** Identifies who may log in as a user that has no password. Null allows no one. */
  readonly owner: DirectoryOwner | null;
  readonly directory: TenantDirectory;
  readonly clock: Clock;
  /** When set, a login naming another cluster is refused. */
  readonly clusterName: string | null;
}

export interface LoggedIn {
  readonly tenant: TenantAccess;
  readonly user: string;
  /** The key of the user's account that matches the host. */
  readonly account: string;
  readonly host: string;
  readonly privileges: PrivilegeSet;
  readonly passwordHash: Uint8Array;
}

/** Throws the error to send to the client. */
export async function authenticate(
  options: LoginOptions,
  channel: PacketChannel,
  attempt: LoginAttempt,
): Promise<LoggedIn> {
  const name = parseLoginName(attempt.name);
  const { directory } = options;
  const isInDoubt = (): boolean => name.tenant !== 'sys' && directory.awaitsTenants?.() === true;
  // The last tenant may arrive between the lookup and the refusal.
  const wasInDoubt = isInDoubt();
  await directory.wake?.(name.tenant);
  const tenant = tenantOf(options, name);
  const proof = directProof(channel, attempt);
  const check = async (): Promise<LoggedIn | undefined> => {
    const user = accountFor(await lookUp(options, tenant, name.user), name.user, proof.address);
    const verdict = judgeLogin(user, proof);
    if (tenant === undefined || user === undefined) return undefined;
    const allowed =
      verdict === 'allowed' ||
      (user.name === rootUser && redeemOperatorLogin(tenant.engine, proof, options.clock)) ||
      (verdict === 'owner-only' &&
        (await isOwner(options, channel, proof, { tenant, user, mayBeOwner: true })));
    return allowed ? loggedIn(tenant, user, proof) : undefined;
  };
  const entered = (await check()) ?? ((await hasJustOpened(tenant)) ? await check() : undefined);
  if (entered === undefined)
    throw wasInDoubt || isInDoubt()
      ? new ObError('OBS_SQL_LOGIN_UNDECIDED')
      : accessDenied(attempt, proof.address);
  directory.noteVisit?.(name.tenant);
  return entered;
}

/** Waits for a new leader that is still applying its log, which may have the user. */
async function hasJustOpened(tenant: TenantAccess | undefined): Promise<boolean> {
  const status = tenant?.status('watch');
  const opening = status?.leads && status.primary ? tenant?.admit() : undefined;
  // Why it cannot open is not told to a client that has not logged in.
  await Promise.allSettled([opening]);
  return opening !== undefined;
}

const directProof = (channel: PacketChannel, attempt: LoginAttempt): LoginProof => ({
  ...attempt,
  address: channel.remoteAddress,
  encrypted: channel.encrypted,
});

const loggedIn = (tenant: TenantAccess, user: StoredUser, { address }: LoginProof): LoggedIn => ({
  tenant,
  user: accountOf(user.name).name,
  account: user.name,
  host: address,
  privileges: user.privileges,
  passwordHash: user.sha2Hash,
});

/** Authenticates the client of a proxy whose signature was verified. */
export async function authenticateProxied(
  options: LoginOptions,
  channel: PacketChannel,
  proxy: LoginAttempt,
  claim: SessionClaim,
): Promise<LoggedIn> {
  const attempt = proxiedAttempt(options, channel, proxy, claim);
  const name = parseLoginName(attempt.name);
  await options.directory.wake?.(name.tenant, claim.isOpen);
  const found = options.directory.find(name.tenant);
  if (found?.status().identity !== claim.identity)
    throw new ObError('OBS_SERVER_TENANT_CLOSED', { tenant: name.tenant });
  const tenant = proxiedAccess(found, claim.purpose);
  // A replica that is behind must not decide on a new user or password for the leader.
  await tenant.admit();
  const user = accountFor(await readAccounts(tenant.engine, name.user), name.user, claim.address);
  const verdict = judgeLogin(user, attempt);
  if (user === undefined || verdict === 'denied') throw accessDenied(attempt, claim.address);
  if (verdict === 'owner-only') {
    if (isSysRoot(tenant, user)) throw new ObError('OBS_PROXY_SYS_NO_PASSWORD');
    // The proxy's process may be root or own the data directory while its client is neither.
    const mayBeOwner = claim.isProxyOwner === true;
    if (!(await isOwner(options, channel, attempt, { tenant, user, mayBeOwner })))
      throw accessDenied(attempt, claim.address);
  }
  options.directory.noteVisit?.(name.tenant);
  return loggedIn(tenant, user, attempt);
}

/** The attempt of a proxy's client. Throws OBS_SQL_TLS_REQUIRED. */
function proxiedAttempt(
  options: LoginOptions,
  channel: PacketChannel,
  proxy: LoginAttempt,
  claim: Omit<EarlyCheck, 'name'>,
): LoginAttempt & LoginProof {
  // A proxy on this machine must not turn another machine's plain text into loopback traffic.
  mustBePrivate(options, claim.address, claim.encrypted || channel.encrypted);
  const challenge = { plugin: claim.plugin, bytes: Buffer.from(claim.challenge, 'base64') };
  const encrypted = claim.encrypted && (channel.encrypted || isLoopback(channel.remoteAddress));
  const scramble = Buffer.from(claim.scramble, 'base64');
  return { ...proxy, challenge, scramble, address: claim.address, encrypted };
}

/** The tenant of a direct login, if it is waking. `earlyStatus` is undefined if the login must wait. */
export function wakingFor(
  options: LoginOptions,
  channel: PacketChannel,
  attempt: LoginAttempt,
): { readonly earlyStatus: number | undefined; readonly waitMsMax: number } | undefined {
  const name = parseLoginName(attempt.name);
  const waking = namesOtherCluster(options, name) ? undefined : options.directory.waking?.(name.tenant);
  if (waking === undefined) return undefined;
  const proof = directProof(channel, attempt);
  return { earlyStatus: earlyStatus(waking.logins, name.user, proof), waitMsMax: waking.waitMsMax };
}

/** A proxy's early check. Throws OBS_SERVER_TENANT_CLOSED if the login must wait for the tenant. */
export function proxiedEarlyStatus(
  options: LoginOptions,
  channel: PacketChannel,
  proxy: LoginAttempt,
  claim: Omit<EarlyCheck, 'name'>,
): number {
  const attempt = proxiedAttempt(options, channel, proxy, claim);
  const { tenant, user } = parseLoginName(attempt.name);
  const waking = options.directory.waking?.(tenant);
  const status = earlyStatus(waking?.identity === claim.identity ? waking.logins : undefined, user, attempt);
  if (status === undefined) throw new ObError('OBS_SERVER_TENANT_CLOSED', { tenant });
  return status;
}

const isSysRoot = (tenant: TenantAccess, user: StoredUser): boolean =>
  tenant.name === 'sys' && user.name === rootUser;

interface OpenAccount {
  readonly tenant: TenantAccess;
  readonly user: StoredUser;
  /** False if the process at the other end of the channel acts for another user of the machine. */
  readonly mayBeOwner: boolean;
}

/**
 * Decides a login to an account without a password. Throws OBS_SQL_NO_PASSWORD or OBS_SQL_SYS_NO_PASSWORD
 * for another user of this machine who gives none.
 */
async function isOwner(
  { owner }: LoginOptions,
  channel: PacketChannel,
  { challenge: { plugin, bytes }, scramble, address }: LoginProof,
  { tenant, user, mayBeOwner }: OpenAccount,
): Promise<boolean> {
  if (!isLoopback(address) || !isLoopback(channel.remoteAddress)) return false;
  if (!isEmptyScramble(scramble))
    return owner !== null && scrambleProves(plugin, bytes, scramble, doubleHash(plugin, owner.token));
  if (mayBeOwner && owner !== null && (await owner.isPeer(channel.ends))) return true;
  if (isSysRoot(tenant, user)) throw new ObError('OBS_SQL_SYS_NO_PASSWORD');
  throw new ObError('OBS_SQL_NO_PASSWORD', { user: accountOf(user.name).name, tenant: tenant.name });
}

type LoginName = ReturnType<typeof parseLoginName>;

const namesOtherCluster = ({ clusterName }: LoginOptions, { cluster }: LoginName): boolean =>
  clusterName !== null && cluster !== null && cluster !== clusterName;

const tenantOf = (options: LoginOptions, name: LoginName): TenantAccess | undefined =>
  namesOtherCluster(options, name) ? undefined : options.directory.find(name.tenant);

/** An unknown tenant also costs a lookup (a dummy one in sys), so that timing does not reveal its absence. */
async function lookUp(
  { directory }: LoginOptions,
  tenant: TenantAccess | undefined,
  user: string,
): Promise<readonly StoredUser[]> {
  if (tenant !== undefined) return readAccounts(tenant.engine, user);
  const sys = directory.find('sys');
  if (sys !== undefined) await readAccounts(sys.engine, user);
  return [];
}
