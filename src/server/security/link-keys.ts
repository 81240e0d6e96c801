/**
 * A link carries the proxy key that the remote site has issued for one tenant. Routes need only a read token,
 * so the key is published encrypted under the proxy key of the site that holds the link.
 */
import { createHash } from 'node:crypto';
import { isObError } from '../../base/errors.ts';
import { nodeRandom } from '../../platform/random.ts';
import { SecretBox } from '../../rpc/secret-box.ts';

const boxOf = (siteKey: string): SecretBox =>
  new SecretBox(createHash('sha256').update('obstandby link keys ').update(siteKey).digest(), nodeRandom);

export const sealLinkKey = (siteKey: string, identity: string, key: string): string =>
  Buffer.from(boxOf(siteKey).seal(key, identity)).toString('base64');

/** Null if it was sealed by another site or for another tenant. */
export function openLinkKey(siteKey: string, identity: string, sealed: string): string | null {
  try {
    return boxOf(siteKey).open(Buffer.from(sealed, 'base64'), identity);
  } catch (error) {
    if (isObError(error, 'OBS_SERVER_SECRET_KEY')) return null;
    throw error;
  }
}
