/**
 * Login between sites: mutual SCRAM-SHA-256. The transcript covers every byte of the hello and the challenge,
 * so neither can be altered. Pure: the callers derive and look up the keys.
 *
 * An unknown user and a wrong password get the same response and cost the same work. After login both sides
 * have the frame keys and the client's ClientKey, which lets the server log in to the client's site later.
 */
import { timingSafeEqual } from 'node:crypto';
import { ObError } from '../../base/errors.ts';
import { handshakeNonceBytes } from '../../codec/handshake-transcript.ts';
import type { Challenge, Hello } from '../../codec/peer-message.ts';
import {
  clientProof,
  isServerSignature,
  recoverClientKey,
  type ScramKeys,
  type ScramVerifier,
  scramIterationsMax,
  scramIterationsMin,
  scramKeyBytes,
  serverSignature,
  sessionKey,
} from '../../codec/scram.ts';
import { ownMachineAddress } from '../site-address.ts';

/** Protocol versions this side speaks. */
export const peerVersionMin = 2;
export const peerVersionMax = 2;

const saltBytesMax = 64;

/** A login credential: a password, or the keys that a server learned from a remote site's login. */
export type PeerCredential =
  | { readonly kind: 'password'; readonly user: string; readonly password: string }
  | ({ readonly kind: 'keys'; readonly user: string } & ScramKeys);

/** The frame keys after a login, one for each direction. */
export interface ChannelKeys {
  readonly fromClient: Uint8Array;
  readonly fromServer: Uint8Array;
}

/** Returns the highest version that both sides support, or an error if there is none. */
export function agreeVersion(hello: Pick<Hello, 'versionMin' | 'versionMax'>): number | ObError {
  const version = Math.min(hello.versionMax, peerVersionMax);
  if (version >= Math.max(hello.versionMin, peerVersionMin)) return version;
  return new ObError('OBS_PEER_VERSION', {
    theirs: `${hello.versionMin} to ${hello.versionMax}`,
    ours: `${peerVersionMin} to ${peerVersionMax}`,
  });
}

/**
 * Returns an error if the remote site advertises an address that this machine cannot use. Both ends check
 * this at login, because roles change and a restarted primary queries its former standbys.
 */
export function addressRefusal(
  peer: { readonly site: string; readonly address: string | null },
  connection: { readonly sameMachine: boolean },
): ObError | undefined {
  const told = connection.sameMachine ? undefined : ownMachineAddress(peer.address);
  return told === undefined ? undefined : new ObError('OBS_PEER_ADDRESS_LOCAL', { site: peer.site, told });
}

/**
 * Returns an error if a login that is meant for another site has reached the caller's own, which has taken
 * over the address. That site is then unreachable. A standby beside its source has another name, and passes.
 */
export function ownSiteRefusal(hello: Hello, reached: string, address: string): ObError | undefined {
  if (hello.site !== reached || (hello.localTenant !== hello.tenant && hello.isRemote !== true))
    return undefined;
  const why = 'that address leads back to this site';
  return new ObError('OBS_PEER_UNREACHABLE', { address, why, isOwnSite: true });
}

/** Validates a challenge before any key is derived, so that a server cannot demand weak or endless work. */
export function challengeProblem(hello: Hello, challenge: Challenge): string | undefined {
  const salt = Buffer.from(challenge.salt, 'base64');
  if (challenge.version < hello.versionMin || challenge.version > hello.versionMax)
    return 'the protocol version was not offered';
  if (!challenge.nonce.startsWith(hello.nonce)) return 'the nonce does not match the hello';
  if (challenge.nonce.length < hello.nonce.length + handshakeNonceBytes)
    return 'the server nonce is too short';
  if (salt.length === 0 || salt.length > saltBytesMax) return 'the salt has an invalid length';
  if (challenge.iterations < scramIterationsMin || challenge.iterations > scramIterationsMax) {
    return `${challenge.iterations} iterations is out of range`;
  }
  return undefined;
}

/** True when stored keys belong to the password that this challenge is about. */
export const keysFitChallenge = (keys: ScramKeys, challenge: Challenge): boolean => {
  const salt = Buffer.from(challenge.salt, 'base64');
  return (
    keys.iterations === challenge.iterations &&
    keys.salt.length === salt.length &&
    timingSafeEqual(keys.salt, salt)
  );
};

const channelKeys = (clientKey: Uint8Array, transcript: Uint8Array): ChannelKeys => ({
  fromClient: sessionKey(clientKey, transcript, 'frames from the client'),
  fromServer: sessionKey(clientKey, transcript, 'frames from the server'),
});

/** The client's side: its proof, the keys of the channel, and the check of the server's answer. */
export function answerChallenge(
  keys: ScramKeys,
  transcript: Uint8Array,
): { proof: string; channelKeys: ChannelKeys; isServer: (signature: string) => boolean } {
  return {
    proof: clientProof(keys.clientKey, transcript).toString('base64'),
    channelKeys: channelKeys(keys.clientKey, transcript),
    isServer: signature => isServerSignature(keys.serverKey, transcript, Buffer.from(signature, 'base64')),
  };
}

/** The server's side: undefined when the proof is wrong. */
export function acceptProof(
  verifier: ScramVerifier,
  proof: string,
  transcript: Uint8Array,
): { signature: string; channelKeys: ChannelKeys; keys: ScramKeys } | undefined {
  const clientKey = recoverClientKey(verifier, Buffer.from(proof, 'base64'), transcript);
  if (clientKey === undefined) return undefined;
  return {
    signature: serverSignature(verifier.serverKey, transcript).toString('base64'),
    channelKeys: channelKeys(clientKey, transcript),
    keys: { salt: verifier.salt, iterations: verifier.iterations, clientKey, serverKey: verifier.serverKey },
  };
}

/** Returns a verifier that no password matches. It is stable per name, so unknown users seem to exist. */
export function decoyVerifier(
  secret: Uint8Array,
  tenant: string,
  user: string,
  iterations: number,
): ScramVerifier {
  const about = Buffer.from(JSON.stringify([tenant, user]));
  return {
    salt: sessionKey(secret, about, 'decoy salt').subarray(0, 16),
    iterations,
    storedKey: sessionKey(secret, about, 'decoy key').subarray(0, scramKeyBytes),
    serverKey: sessionKey(secret, about, 'decoy server key').subarray(0, scramKeyBytes),
  };
}
