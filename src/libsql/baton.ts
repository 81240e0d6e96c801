/**
 * Encodes batons. A baton carries what its stream needs to continue outside a transaction, so it stays useful
 * after a pause, after a restart and at another proxy. The signature ties it to its token. The token's holder
 * could forge one, so its content is untrusted.
 */
import { createHmac } from 'node:crypto';
import { z } from 'zod';
import { ObError } from '../base/errors.ts';
import { isSameSecret } from '../platform/same-secret.ts';
import { batonLengthMax } from './limits.ts';
import { parseBody } from './requests.ts';
import type { Login } from './session-pool.ts';

const savedStream = z.object({
  id: z.string(),
  /** The session's state, which only the server reads. */
  state: z.string().optional(),
  texts: z.array(z.tuple([z.int32(), z.string()])),
  /** The stream cannot continue in another session unless its client rolls back. */
  needsSession: z.boolean(),
});
export type SavedStream = z.output<typeof savedStream>;

const signed = (content: string, { key }: Login): string =>
  `${content}.${createHmac('sha256', key).update(content).digest('base64url')}`;

/** The `nonce` makes each baton of a stream different. */
export const encodeBaton = (saved: SavedStream, nonce: string, login: Login): string =>
  signed(Buffer.from(JSON.stringify({ ...saved, nonce })).toString('base64url'), login);

/** Throws OBS_LIBSQL_STREAM_EXPIRED, OBS_LIBSQL_REQUEST. */
export function decodeBaton(baton: string, login: Login): SavedStream {
  const [content = ''] = baton.slice(0, batonLengthMax).split('.', 1);
  if (!isSameSecret(baton, signed(content, login))) throw new ObError('OBS_LIBSQL_STREAM_EXPIRED');
  return parseBody(savedStream, Buffer.from(content, 'base64url'));
}
