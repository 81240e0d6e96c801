/**
 * Has a client's password checked while its tenant is still waking (`sql/early-login.ts`), so that the client
 * gets its response before its login times out. The session's own login at the leader goes on meanwhile.
 */
import type { Member } from '../client/routing.ts';
import { encodeOk } from '../mysql/answers.ts';
import { earlyLoginMs, loginTimeoutMs } from '../mysql/limits.ts';
import { within } from '../platform/clock.ts';
import { probedUserLengthMax } from './limits.ts';
import type { RoutedSession } from './routed-session.ts';
import { isSuccess, ServerLink } from './server-link.ts';
import type { WatchOptions } from './tenant-watch.ts';

export interface EarlyLogin {
  /** The OK packet for the client. */
  readonly packet: Buffer;
  readonly statementBytesMax: number;
}

/** Asks each waking replica once. Resolves with undefined when `opening` settles first. */
export async function earlyLogin(
  options: WatchOptions,
  session: RoutedSession,
  opening: Promise<unknown>,
): Promise<EarlyLogin | undefined> {
  const settled = Promise.allSettled([opening]);
  const asked = new Set<string>();
  while ((await within(options.clock, earlyLoginMs, settled)) === undefined) {
    const member = session.watch.waking(session.login.target).find(({ key }) => !asked.has(key));
    if (member === undefined) continue;
    asked.add(member.key);
    const result = await Promise.race([ask(options, session, member), settled]);
    if (result !== undefined) return Array.isArray(result) ? undefined : result;
  }
  return undefined;
}

async function ask(
  options: WatchOptions,
  session: RoutedSession,
  member: Member,
): Promise<EarlyLogin | undefined> {
  const { user, client } = session.login;
  if (user.length > probedUserLengthMax) return undefined;
  const { address, encrypted, plugin, challenge, scramble } = client;
  const [name, { identity }] = [`${user}@${member.tenant}`, member];
  const checked = await session.watch
    .probeOf(member)
    ?.checkLogin({ name, identity, address, encrypted, plugin, challenge, scramble });
  if (checked === undefined) return askOnOwnLink(options, session, member);
  const { status, statementBytesMax } = checked;
  if (status === null) return undefined;
  encodeOk(options.writer.start(0), { changes: 0, lastInsertId: 0, info: '', status, warnings: 0 });
  return { packet: Buffer.from(options.writer.take()), statementBytesMax };
}

/** For a server whose probe has failed. */
async function askOnOwnLink(
  options: WatchOptions,
  { login: { user, capabilities, collation, client } }: RoutedSession,
  member: Member,
): Promise<EarlyLogin | undefined> {
  const response: Buffer[] = [];
  const link = new ServerLink(member, {
    frame: (_link, _frame, body) => response.push(body),
    body: (_link, bytes) => response.push(bytes),
    closed: () => {},
  });
  const login = { name: `${user}@${member.tenant}`, schema: null, capabilities, collation };
  const claim = { ...client, purpose: 'site', wantsScn: false, isEarly: true } as const;
  const outcome = await within(options.clock, loginTimeoutMs, link.open(options, login, claim));
  link.close('the check has ended');
  if (outcome === undefined || !isSuccess(outcome)) return undefined;
  return { packet: Buffer.concat(response), statementBytesMax: link.statementBytesMax };
}

/** Whether two OK packets of logins have the same status flags. The client escapes its strings by them. */
export const haveSameStatus = (one: Buffer, other: Buffer): boolean =>
  one.readUInt16LE(statusOffset) === other.readUInt16LE(statusOffset);

/** After the header, the type, and two counts of zero. */
const statusOffset = 7;
