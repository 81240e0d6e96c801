/** The request to an inviting site's peer port, over TLS with the key that the invitation pins. */
import type { z } from 'zod';
import { isLocalHost } from '../../base/address.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import { expiredError, type Invitation, invitedUser } from '../../ops/site/pairing/invitation-text.ts';
import type { Redemption } from '../../ops/site/pairing/invitations.ts';
import { invitationCallMs } from '../../ops/site/limits.ts';
import { nodeClock } from '../../platform/clock.ts';
import { type ClientTls, type Net, nodeNet } from '../../platform/net.ts';
import { nodeRandom } from '../../platform/random.ts';
import { connectLeader } from '../../standby/network/leader-connect.ts';
import { parseSiteAddress } from '../../standby/site-address.ts';

export const redeemOp = 'redeem-invitation';

export interface Invited {
  readonly net?: Net;
  /** The settings for a site that asks for a client certificate. */
  readonly tls?: ClientTls | null | undefined;
  /** The invited site's peer addresses. The login is refused if the inviting site could not use them. */
  readonly advertise?: string | null;
}

/** Throws OBS_INVITATION_*, OBS_PEER_*, and for a server OBS_CLUSTER_*. */
export async function callInviter<Shape extends z.ZodType>(
  invitation: Invitation,
  request: Redemption,
  shape: Shape,
  { net = nodeNet, tls, advertise = null }: Invited = {},
): Promise<z.output<Shape>> {
  const { invitee, addresses, secret, pin } = invitation;
  const connection = await connectLeader({
    net,
    clock: nodeClock,
    random: nodeRandom,
    addresses: parseSiteAddress(addresses) ?? [],
    tls: { ...tls, pins: [pin] },
    cluster: invitee,
    site: invitee,
    advertise,
    localTenant: 'sys',
    tenant: 'sys',
    credential: { kind: 'password', user: invitedUser(invitation), password: secret },
    incarnation: null,
    knownEpoch: roleEpoch(0),
  }).catch((error: unknown) => {
    throw isSurvivable(error) ? loginError(invitation, error) : error;
  });
  try {
    const response = shape.safeParse(await connection.control(redeemOp, request, invitationCallMs));
    if (response.success) return response.data;
    throw new ObError('OBS_PEER_PROTOCOL', {
      address: addresses,
      what: 'a malformed response to an invitation',
    });
  } finally {
    connection.close();
  }
}

function loginError(invitation: Invitation, error: ObError): ObError {
  const { id, site, addresses: address, expireTime } = invitation;
  // The site forgets an invitation some days after its expiry.
  if (error.code === 'OBS_PEER_ACCESS_DENIED')
    return expireTime < nodeClock.wall()
      ? expiredError(invitation)
      : new ObError('OBS_INVITATION_UNKNOWN', { id });
  if (!isSilence(error) && error.code !== 'OBS_PEER_TLS') return error;
  if (parseSiteAddress(address)?.every(({ host }) => isLocalHost(host)) !== true)
    return new ObError('OBS_INVITATION_UNREACHABLE', { site, address, why: error.message }, error);
  const next = 'create another invitation. If the site is on this machine, start it instead';
  return new ObError('OBS_INVITATION_LOCAL_ADDRESS', { site, address, keys: 'peer.host', next }, error);
}
