/** Passes a paired site's request about cold tenants on to the server that must answer it. */
import { z } from 'zod';
import { ObError } from '../../base/errors.ts';
import { lsn, scn, sysTenantId, wallMicros } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { toLeader, toRoot } from '../../rpc/call-table.ts';
import { opsCalls } from '../calls.ts';
import { coolingRequest, handoverRequest } from '../role-change/cold-roles.ts';
import { sitePollPageOf } from './site-poll.ts';

const whole = z.int().min(0);
const text = z.string().max(128);
const siteRequest = z.discriminatedUnion('kind', [
  // A site poll, under its released wire name.
  z.object({ kind: z.literal('beat'), after: whole }),
  z.object({
    kind: z.literal('cool'),
    name: text,
    incarnation: text,
    epoch: whole,
    end: z.object({ lsn: whole.transform(lsn), scn: whole.transform(scn), checksum: whole }),
    token: z.string().max(64).nullable(),
    archived: z
      .object({
        location: z.string().max(2048),
        lastBackupTime: whole.transform(wallMicros).nullable(),
        restorableFromScn: whole.transform(scn).nullable(),
        purgeableFromScn: whole.transform(scn).nullish(),
      })
      .optional(),
    owes: z.object({ archive: z.literal(true) }).optional(),
  }),
  coolingRequest,
  handoverRequest,
]);

/** `isPaired` tells whether the credential of `site` still holds. Throws OBS_PEER_BAD_REQUEST. */
export async function serveColdSite(
  node: ClusterNode,
  site: string,
  isPaired: boolean,
  body: unknown,
): Promise<unknown> {
  const request = siteRequest.safeParse(body).data;
  if (request === undefined || !isPaired)
    throw new ObError('OBS_PEER_BAD_REQUEST', {
      what: 'the request about cold tenants is malformed, or its credential was revoked',
    });
  const root = toRoot(node.leaders);
  if (request.kind === 'beat')
    return sitePollPageOf(await opsCalls.ask(root, 'cold.changes', [request.after, site]), site);
  if (request.kind === 'hand-over') return opsCalls.ask(root, 'cold.give', [site, request]);
  const id = await node.tenantId(request.name);
  if (id === sysTenantId) return false;
  const leader = toLeader(node.leaders, id);
  if (request.kind === 'cool-primary') return opsCalls.ask(leader, 'cold.primary', [site, request.name]);
  return opsCalls.ask(leader, 'cold.standby', [site, request]);
}
