/** An invitation's text: the site's addresses, its TLS pin, a secret, and a checksum against typos. */
import { crc32 } from 'node:zlib';
import { z } from 'zod';
import { invitationKinds } from '../../../api/site/invitation-types.ts';
import { ObError } from '../../../base/errors.ts';

const prefix = 'obinv_';
export const hexDigits = (count: number): z.ZodString => z.string().regex(new RegExp(`^[0-9a-f]{${count}}$`));
const name = z.string().regex(/^[\w.-]{1,64}$/);

/** The text has the values in this order. */
const schema = z.object({
  kind: z.enum(invitationKinds),
  id: hexDigits(16),
  secret: z.base64url(),
  pin: hexDigits(32),
  /** The inviting site's name and peer addresses. */
  site: name,
  addresses: z.string().regex(/^[\w.:;%[\]-]+$/),
  invitee: name,
  /** Microseconds since 1970; the inviting site's record decides. */
  expireTime: z.coerce.number().int().min(0),
});
const fields = schema.keyof().options;

export type Invitation = Readonly<z.output<typeof schema>>;

const checksumOf = (text: string): string => crc32(text).toString(16).padStart(8, '0');

export function invitationText(invitation: Invitation): string {
  const body = Buffer.from(fields.map(field => invitation[field]).join(' ')).toString('base64url');
  return prefix + body + checksumOf(body);
}

export const isInvitation = (text: string): boolean => text.startsWith(prefix);

/** Ignores the line breaks that a terminal or a mail program adds. Throws OBS_INVITATION_MALFORMED. */
export function parseInvitation(given: string): Invitation {
  const text = given.replaceAll(/\s/g, '');
  const body = text.slice(prefix.length, -8);
  const values = Buffer.from(body, 'base64url').toString().split(' ');
  const { data } = schema.safeParse(Object.fromEntries(fields.map((field, at) => [field, values[at]])));
  if (data === undefined || text !== prefix + body + checksumOf(body))
    throw new ObError('OBS_INVITATION_MALFORMED');
  return data;
}

/** The invited side logs in to `sys` as this user, with the secret as its password. */
export const invitedUser = ({ id, pin }: Pick<Invitation, 'id' | 'pin'>): string => `invite:${id}:${pin}`;

export const isInvitedUser = (user: string): boolean => /^invite:[0-9a-f]{16}:[0-9a-f]{32}$/.test(user);

export const expiredError = (of: Pick<Invitation, 'kind' | 'invitee' | 'expireTime'>): ObError =>
  new ObError('OBS_INVITATION_EXPIRED', {
    kind: of.kind,
    invitee: of.invitee,
    at: new Date(of.expireTime / 1_000).toISOString(),
  });

export const refusedError = (why: string, next: string): ObError =>
  new ObError('OBS_INVITATION_REFUSED', { why, next });
