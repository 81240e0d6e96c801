/** Connects the moves of tenants between pairs to the site's state, its catalogue and the network. */
import { createHmac } from 'node:crypto';
import { z } from 'zod';
import { isObError } from '../../base/errors.ts';
import { opsCalls } from '../../ops/calls.ts';
import type { SiteCatalogue } from '../../ops/catalogue/site-catalogue.ts';
import { type MoveAccess, Moves } from '../../ops/move/moves.ts';
import type { MovePorts } from '../../ops/move/ports.ts';
import { isSiteUser } from '../../ops/site/pairing/credential.ts';
import { siteCallMs } from '../../ops/site/limits.ts';
import type { PairedSiteClient } from '../../ops/site/pairing/paired-site-client.ts';
import type { Route } from '../../rpc/call-table.ts';
import { callInviter } from '../joining/invitation-call.ts';
import { siteOps } from './paired-site.ts';
import type { SiteComponentsOptions } from './site.ts';

interface SiteParts extends Pick<MovePorts, 'siteStore' | 'pin' | 'disconnect'> {
  readonly catalogue: SiteCatalogue;
  readonly client: PairedSiteClient;
}

export function leadMoves(
  { host, secretKey }: SiteComponentsOptions,
  { client, ...parts }: SiteParts,
): Moves {
  return new Moves({
    ...parts.catalogue.ports,
    ...parts,
    siteName: host.clusterName,
    advertise: () => host.advertise(),
    ask: (route, body) => client.ask(route, { op: siteOps.move, body, timeoutMs: siteCallMs }),
    redeem: (invitation, offer) => {
      // Derived from the cluster's key, so that a repeated command gets the same credential.
      const claim = createHmac('sha256', secretKey).update(`obstandby claim ${invitation.id}`).digest('hex');
      const request = { kind: 'tenant', claim, pin: parts.pin(), offer } as const;
      return callInviter(invitation, request, z.unknown(), {
        tls: host.peerTls,
        advertise: host.advertise(),
      });
    },
  });
}

/** Null unless `user` is the credential of a move. */
export async function moveAccessOf(root: Route<'root'>, user: string): Promise<MoveAccess | null> {
  if (!isSiteUser(user)) return null;
  try {
    return await opsCalls.ask(root, 'move.access', { user });
  } catch (error) {
    // Until 0.10: a root service of 0.8 refuses the call, and has no moves.
    if (isObError(error) && isObError(error.cause, 'OBS_NODE_BAD_REQUEST')) return null;
    throw error;
  }
}
