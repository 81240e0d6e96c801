/**
 * The shared secret that authenticates the servers of a cluster: a file that is the same on every server and
 * readable only by the server's user. The secret is never logged or sent; keys are derived from it.
 */
import { hkdfSync } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { ObError } from '../base/errors.ts';
import { decodeTextFile, whyUnreadable } from '../base/text-file.ts';
import type { Random } from '../platform/random.ts';
import { tlsSecretPrefix } from '../rpc/cluster-tls.ts';
import { SecretBox } from '../rpc/secret-box.ts';
import { clusterSecretBytesMax, clusterSecretBytesMin } from './limits.ts';

const drawnBytes = 36;

/** A new secret, as one line of text. */
export const drawClusterSecret = (random: Random): string =>
  tlsSecretPrefix + Buffer.from(random.bytes(drawnBytes)).toString('base64');

/** Throws OBS_CLUSTER_SECRET_FILE. */
export function readClusterSecret(path: string): string {
  const wrong = (why: string, cause?: unknown): ObError =>
    new ObError('OBS_CLUSTER_SECRET_FILE', { path, why }, cause);
  let secret: string;
  try {
    const stats = statSync(path);
    if (!stats.isFile()) throw wrong('it is not a regular file');
    const mode = stats.mode & 0o777;
    if ((mode & 0o077) !== 0)
      throw wrong(`it is accessible to other users (mode 0${mode.toString(8)}, expected 0600)`);
    if (stats.size > clusterSecretBytesMax) throw wrong(`it is longer than ${clusterSecretBytesMax} bytes`);
    secret = decodeTextFile(readFileSync(path)).trim();
  } catch (error) {
    if (error instanceof ObError) throw error;
    throw wrong(whyUnreadable(error), error);
  }
  if (Buffer.byteLength(secret) < clusterSecretBytesMin)
    throw wrong(`it is shorter than ${clusterSecretBytesMin} bytes`);
  return secret;
}

/** Returns the cipher for the key of the sys tenant's credentials, which is sent to a joining server. */
export function joinBox(secret: string, clusterId: string, random: Random): SecretBox {
  const key = hkdfSync('sha256', secret, clusterId, 'obstandby join', 32);
  return new SecretBox(new Uint8Array(key), random);
}
