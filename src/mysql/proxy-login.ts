/**
 * How a proxy logs in to a server. The proxy challenges its client itself. It then sends each server the
 * client's address, that challenge and the client's scramble, signed with the site's proxy key over the
 * server's own challenge. The server checks the scramble against the user's current password at every such
 * login.
 *
 * So the proxy never learns a password, the key alone logs nobody in, and a changed password stops a session
 * from moving.
 */
import { createHmac, timingSafeEqual } from 'node:crypto';
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { ByteReader } from './byte-reader.ts';
import type { PacketWriter } from './packet-writer.ts';
import { capability, greetingCollation } from './wire-constants.ts';

/** The authentication method that a proxy names. Its number is the version of `proxy-frames.ts` too. */
export const proxyPlugin = 'obstandby_proxy_1';

const anyClaim = z.object({
  /** The incarnation of the tenant; a probe that is signed with the site's key may ask for any. */
  identity: z.string(),
  signedWith: z.enum(['site-key', 'tenant-key']),
  /** Shows that the proxy holds an API token of this site. */
  tokenProof: z.string().max(64).optional(),
});

const sessionClaim = anyClaim.extend({
  /**
   * `primary`: the server must lead the primary. `site`: it must lead the tenant at its own site, in any
   * role. `replica`: it serves weak reads and nothing else.
   */
  purpose: z.enum(['primary', 'site', 'replica']),
  connectionId: z.uint32(),
  address: z.string().max(64),
  /** Whether the client uses TLS. */
  encrypted: z.boolean(),
  plugin: z.enum(['mysql_native_password', 'caching_sha2_password']),
  challenge: z.base64(),
  scramble: z.base64(),
  /** The client gave no password, and runs on the proxy's machine as root or as the proxy's own user. */
  isProxyOwner: z.boolean().optional(),
  /** After COM_CHANGE_USER, the challenge that identifies the client's connection. */
  firstChallenge: z.base64().optional(),
  /** The `_client_name` of the client's driver, if it sent one. */
  clientName: z.string().max(64).optional(),
  /** The client's collation, whose number may not fit the one byte of a login packet. */
  collation: z.int().min(0).max(0xffff).optional(),
  /** The name by which the client asked for the tenant; a standby may have another. */
  tenantName: z.string().optional(),
  /** Whether a logged-in session is moving or adding a link. */
  isOpen: z.boolean().optional(),
  /**
   * Asks only for the early check of the password (`sql/early-login.ts`), and opens no session. It is sent
   * only to a server that has reported `isWaking`, and has not answered that check in a probe.
   */
  isEarly: z.boolean().optional(),
  /** Whether each response should carry the SCN that the server has reached. */
  wantsScn: z.boolean(),
  /** The proxy can resolve a write of unknown outcome. */
  resolves: z.boolean().optional(),
});
const proxyClaim = z.union([sessionClaim, anyClaim.extend({ purpose: z.literal('probe') })]);

/** The early check of a password, as a probe carries it. `name` is `user@tenant`. */
export const earlyCheckSchema = sessionClaim
  .pick({ identity: true, address: true, encrypted: true, plugin: true, challenge: true, scramble: true })
  .extend({ name: z.string() });

export type EarlyCheck = z.infer<typeof earlyCheckSchema>;
export type SessionClaim = z.infer<typeof sessionClaim>;
export type ProxyClaim = z.infer<typeof proxyClaim>;
export type ClientClaim = Omit<SessionClaim, keyof z.infer<typeof anyClaim>>;
export type SessionPurpose = SessionClaim['purpose'];

/** `secret` is known to all servers of a site, and cannot be derived from the key. */
export const proxyKeyOf = (secret: string): string =>
  createHmac('sha256', secret).update('obstandby proxy key').digest('hex');

/** Valid for one tenant. A proxy gets it for a site that it knows only as that tenant's standby or source. */
export const tenantProxyKey = (siteKey: string, identity: string): string =>
  createHmac('sha256', siteKey).update('obstandby tenant key ').update(identity).digest('hex');

const signatureBytes = 32;
const signatureOf = (key: string, challenge: Uint8Array, claim: Uint8Array): Buffer =>
  createHmac('sha256', key).update('obstandby login ').update(challenge).update(claim).digest();

export function signClaim(key: string, challenge: Uint8Array, claim: ProxyClaim): Buffer {
  const json = Buffer.from(JSON.stringify(claim));
  return Buffer.concat([signatureOf(key, challenge, json), json]);
}

/** All proxies of a site share its key, so revoking a proxy's token is what takes its access away. */
export interface ProxyTokens {
  /** The hashes of the tokens that are valid now. */
  readonly hashes: () => readonly string[];
  readonly isRequired: () => boolean;
}

export const tokenProofOf = (tokenHash: string, challenge: Uint8Array): string =>
  createHmac('sha256', tokenHash).update('obstandby token ').update(challenge).digest('base64');

/**
 * Returns the hash of the token that the proxy has presented, if any. Throws OBS_PROXY_TOKEN. A proof is
 * valid for one challenge, so timing the comparison gains nothing.
 */
export function verifyToken(
  { tokenProof }: ProxyClaim,
  challenge: Uint8Array,
  tokens: ProxyTokens,
): string | undefined {
  if (tokenProof === undefined) {
    if (tokens.isRequired()) throw new ObError('OBS_PROXY_TOKEN', { why: 'presents no token' });
    return undefined;
  }
  const presented = tokens.hashes().find(hash => tokenProofOf(hash, challenge) === tokenProof);
  if (presented === undefined) throw new ObError('OBS_PROXY_TOKEN', { why: 'has a token that was revoked' });
  return presented;
}

/** Throws OBS_PROXY_KEY, OBS_SQL_MALFORMED_PACKET. */
export function verifyClaim(siteKey: string, challenge: Uint8Array, signed: Buffer): ProxyClaim {
  const json = signed.subarray(signatureBytes);
  const claim = decodeJson(proxyClaim, json, 'proxy login');
  const key = claim.signedWith === 'site-key' ? siteKey : tenantProxyKey(siteKey, claim.identity);
  if (!timingSafeEqual(signed.subarray(0, signatureBytes), signatureOf(key, challenge, json)))
    throw new ObError('OBS_PROXY_KEY');
  return claim;
}

/** Throws OBS_SQL_MALFORMED_PACKET. */
export function decodeJson<Value>(schema: z.ZodType<Value>, bytes: Buffer, what: string): Value {
  try {
    return schema.parse(JSON.parse(bytes.toString()));
  } catch (error) {
    throw new ObError('OBS_SQL_MALFORMED_PACKET', { what }, error);
  }
}

export function decodeGreeting(payload: Buffer): { readonly challenge: Buffer; readonly offersTls: boolean } {
  const reader = new ByteReader(payload, 1);
  reader.nulTerminated('server version');
  reader.skip(4, 'connection id');
  const first = reader.bytes(8, 'challenge');
  reader.skip(1, 'filler');
  const offersTls = (reader.u16('capabilities') & capability.ssl) !== 0;
  reader.skip(1 + 2 + 2 + 1 + 10, 'greeting');
  return { challenge: Buffer.concat([first, reader.bytes(12, 'challenge')]), offersTls };
}

const loginCapabilities =
  capability.protocol41 | capability.connectWithDb | capability.pluginAuth | capability.pluginAuthLenencData;

const beginLogin = (
  writer: PacketWriter,
  capabilities: number,
  collation: number = greetingCollation,
): PacketWriter =>
  writer
    .begin()
    .u32(capabilities | loginCapabilities)
    .u32(0)
    // COM_CHANGE_USER has two bytes for it. Those beyond one byte are of utf8mb4, and the claim names them.
    .u8(collation > 0xff ? greetingCollation : collation)
    .zeros(23);

export function encodeSslRequest(writer: PacketWriter): void {
  beginLogin(writer, capability.ssl).end();
}

export interface ProxyLogin {
  readonly name: string;
  readonly schema: string | null;
  /** The client's capabilities, so that the server encodes responses as the client expects them. */
  readonly capabilities: number;
  /** The client's collation. */
  readonly collation?: number | undefined;
}

/** `proof` is a signed claim, or the scramble of another `plugin`. */
export function encodeProxyLogin(
  writer: PacketWriter,
  login: ProxyLogin,
  proof: Buffer,
  plugin = proxyPlugin,
): void {
  beginLogin(writer, login.capabilities, login.collation)
    .textNul(login.name)
    .lengthEncodedBytes(proof)
    .textNul(login.schema ?? '')
    .textNul(plugin)
    .end();
}

interface ProxyAccepted {
  readonly statementBytesMax: number;
  /** The server takes request ids. */
  readonly offersContinuity: boolean;
}

/** The signature was right. This is the server's last plain packet; frames follow. */
export function encodeProxyAccepted(writer: PacketWriter, accepted: ProxyAccepted): void {
  writer.begin().u8(0).u32(accepted.statementBytesMax).u8(Number(accepted.offersContinuity)).end();
}

/** Throws OBS_SQL_MALFORMED_PACKET. */
export const decodeProxyAccepted = (payload: Buffer): ProxyAccepted => ({
  statementBytesMax: new ByteReader(payload, 1).u32('statement limit'),
  offersContinuity: payload[5] === 1,
});
