/**
 * The handshake between two nodes of a cluster. Each proves that it has the cluster secret with a MAC over
 * every byte of the hello and the challenge, so that neither can be altered or replayed. The dialer proves
 * first, so merely connecting reveals nothing derived from the secret. Pure.
 *
 * Afterwards both ends have one key per direction for the following frames. Confidentiality comes from TLS.
 */
import { createHmac } from 'node:crypto';
import { ObError } from '../base/errors.ts';
import type { NodeId } from '../base/scalars.ts';
import type { NodeChallenge, NodeHello } from '../codec/node-message.ts';
import { isSameSecret } from '../platform/same-secret.ts';

/** Protocol versions this side speaks. */
export const nodeVersionMin = 1;
export const nodeVersionMax = 1;

export type NodeEnd = 'dialer' | 'acceptor';

/** Keys of the frames after a handshake, one a direction. */
export interface NodeChannelKeys {
  readonly fromDialer: Uint8Array;
  readonly fromAcceptor: Uint8Array;
}

/** What a node says of itself. */
export interface NodeIdentity {
  readonly node: NodeId;
  readonly boot: string;
  readonly cluster: string | null;
  readonly address: string | null;
}

const hmac = (key: Uint8Array | string, message: Uint8Array | string): Buffer =>
  createHmac('sha256', key).update(message).digest();

/** The key that proofs are made with. */
export const nodeSecretKey = (secret: string): Uint8Array => hmac(secret, 'obstandby cluster secret');

/** One end's proof; the other end's cannot be made from it. */
export const nodeProof = (secretKey: Uint8Array, transcript: Uint8Array, end: NodeEnd): string =>
  hmac(hmac(secretKey, `obstandby proof of the ${end}`), transcript).toString('base64');

export function isNodeProof(
  secretKey: Uint8Array,
  transcript: Uint8Array,
  end: NodeEnd,
  proof: string,
): boolean {
  return isSameSecret(proof, nodeProof(secretKey, transcript, end));
}

export function nodeChannelKeys(secretKey: Uint8Array, transcript: Uint8Array): NodeChannelKeys {
  const session = hmac(hmac(secretKey, 'obstandby session'), transcript);
  return {
    fromDialer: hmac(session, 'obstandby frames from the dialer'),
    fromAcceptor: hmac(session, 'obstandby frames from the acceptor'),
  };
}

/** The version both ends speak, or undefined. */
export function agreedNodeVersion(offer: Pick<NodeHello, 'versionMin' | 'versionMax'>): number | undefined {
  const version = Math.min(offer.versionMax, nodeVersionMax);
  return version >= Math.max(offer.versionMin, nodeVersionMin) ? version : undefined;
}

/** Returns the acceptor's reason to refuse a hello from `address`, if any. */
export function helloRefusal(hello: NodeHello, self: NodeIdentity, address: string): ObError | undefined {
  if (agreedNodeVersion(hello) === undefined) {
    return new ObError('OBS_NODE_VERSION', {
      address,
      theirs: `${hello.versionMin} to ${hello.versionMax}`,
      ours: `${nodeVersionMin} to ${nodeVersionMax}`,
    });
  }
  return strangerRefusal(hello, hello.purpose, self, address) ?? otherId(hello.expects, self.node, address);
}

/** Returns the dialer's reason to refuse a challenge, if any. */
export function challengeRefusal(
  hello: NodeHello,
  challenge: NodeChallenge,
  address: string,
): ObError | undefined {
  if (challenge.version < hello.versionMin || challenge.version > hello.versionMax) {
    return new ObError('OBS_NODE_PROTOCOL', {
      address,
      what: 'a challenge with a version that was not offered',
    });
  }
  return (
    strangerRefusal(challenge, hello.purpose, hello, address) ??
    otherId(hello.expects, challenge.node, address)
  );
}

function strangerRefusal(
  theirs: Pick<NodeIdentity, 'node' | 'boot' | 'cluster'>,
  purpose: NodeHello['purpose'],
  ours: Pick<NodeIdentity, 'node' | 'boot' | 'cluster'>,
  address: string,
): ObError | undefined {
  if (theirs.node === ours.node) {
    if (theirs.boot === ours.boot) return new ObError('OBS_NODE_SELF', { address });
    return new ObError('OBS_NODE_DUPLICATE_ID', { address, node: theirs.node });
  }
  // A node that belongs to no cluster yet gets only single requests, such as those to join one.
  const undecided = theirs.cluster === null || ours.cluster === null;
  if (undecided ? purpose === 'call' : theirs.cluster === ours.cluster) return undefined;
  return new ObError('OBS_NODE_OTHER_CLUSTER', {
    address,
    theirs: theirs.cluster ?? '(none)',
    ours: ours.cluster ?? '(none)',
  });
}

const otherId = (expected: NodeId | null, actual: NodeId, address: string): ObError | undefined =>
  expected === null || expected === actual
    ? undefined
    : new ObError('OBS_NODE_OTHER_ID', { address, expected, actual });
