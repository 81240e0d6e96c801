/**
 * Encrypts values that servers of a cluster send each other, because they may contain credentials. A value is
 * serialised as JSON, encrypted under the shared key, and encoded as text for a request. `context` must be
 * the same at both ends. The receiver validates the decrypted value.
 */
import type { SecretBox } from './secret-box.ts';

/** `asText` encodes the values that JSON cannot represent. */
export const encryptJson = (
  box: SecretBox,
  context: string,
  value: unknown,
  asText?: (key: string, value: unknown) => unknown,
): string => Buffer.from(box.seal(JSON.stringify(value, asText), context)).toString('base64');

/** Throws OBS_SERVER_SECRET_KEY. */
export const decryptJson = (
  box: SecretBox,
  context: string,
  sealed: string,
  asValue?: (key: string, value: unknown) => unknown,
): unknown => JSON.parse(box.open(Buffer.from(sealed, 'base64'), context), asValue);
