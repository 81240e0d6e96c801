/** The JSON form of a peer route, with keys in base64. The sys tenant stores it encrypted. */
import { z } from 'zod';
import type { NetAddress } from '../base/address.ts';
import type { PeerCredential } from '../standby/network/handshake.ts';

const bytes = z.base64().transform(text => new Uint8Array(Buffer.from(text, 'base64')));

const schema = z.object({
  addresses: z.array(z.object({ host: z.string(), port: z.int() })),
  tenant: z.string(),
  credential: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('password'), user: z.string(), password: z.string() }),
    z.object({
      kind: z.literal('keys'),
      user: z.string(),
      salt: bytes,
      iterations: z.int(),
      clientKey: bytes,
      serverKey: bytes,
    }),
  ]),
});

export function routeToJson(route: PeerRoute): object {
  const { credential } = route;
  if (credential.kind === 'password') return route;
  const text = (value: Uint8Array): string => Buffer.from(value).toString('base64');
  return {
    ...route,
    credential: {
      ...credential,
      salt: text(credential.salt),
      clientKey: text(credential.clientKey),
      serverKey: text(credential.serverKey),
    },
  };
}

export const routeFromJson = (value: unknown): PeerRoute => schema.parse(value);

/** Parses a standby's route, and the one from before its keys changed. */
export function followerRoutes(value: unknown): {
  readonly route: PeerRoute;
  readonly former: PeerRoute | null;
} {
  const { former } = z.object({ former: schema.optional() }).parse(value);
  return { route: schema.parse(value), former: former ?? null };
}

export const isSameLogin = (one: PeerRoute, two: PeerRoute): boolean =>
  JSON.stringify(routeToJson(one)) === JSON.stringify(routeToJson({ ...two, addresses: one.addresses }));

/** How to reach one tenant at one site. */
export interface PeerRoute {
  readonly addresses: readonly NetAddress[];
  /** The tenant's name at that site. */
  readonly tenant: string;
  readonly credential: PeerCredential;
}
