/**
 * What a read-only site gets of a tenant: its pages, its log, and the requests that only read. Everything
 * else that a peer can report or request ends here, before it reaches the tenant.
 *
 * Must never pass on an epoch, an acknowledgement, an address or a site id that a reader has sent (P6).
 */
import { ObError } from '../../base/errors.ts';
import type { PeerDescription } from '../../codec/peer-message.ts';
import type { PeerIdentity, PeerTenant } from './peer-tenant.ts';

/** A request that is not listed is refused, so a new one is closed to readers. */
const readerOps: ReadonlySet<string> = new Set([
  'describe',
  'needed-log',
  'fork-pages',
  // A user who may not change roles registers nothing, and gets the routes without proxy keys.
  'register-routes',
  // The root service has handlers of its own for a reader.
  'list-tenants',
  'catalogue.exchange',
  'introduce-site',
]);

const revoked = ({ user, tenant }: PeerIdentity): ObError =>
  new ObError('OBS_PEER_ACCESS_DENIED', { user, tenant, address: 'this site' });

/** A reader is known by its credential alone, so it cannot pose as a standby or displace another reader. */
export const readerIdentity = (peer: PeerIdentity): PeerIdentity => ({
  ...peer,
  site: peer.user,
  localTenant: peer.tenant,
  address: null,
});

/** `isRevoked` ends the access of a connection that logged in before the revocation. */
export const readerView = (tenant: PeerTenant, isRevoked: () => boolean): PeerTenant => ({
  name: tenant.name,
  incarnation: tenant.incarnation,
  get log() {
    return tenant.log;
  },
  ...(tenant.quiet && { quiet: tenant.quiet }),
  state: () => tenant.state(),
  refusal: peer => (isRevoked() ? revoked(peer) : tenant.refusal(peer)),
  openSnapshot: () => tenant.openSnapshot(),
  control: async (op, body, peer) => {
    if (isRevoked()) throw revoked(peer);
    if (!readerOps.has(op)) throw new ObError('OBS_SITE_READ_ONLY', { what: `send the request '${op}'` });
    // The standbys behind a reader hold no log here.
    return tenant.control(op, op === 'needed-log' ? {} : body, peer);
  },
  epochSeen: () => {},
  peerSeen: () => Promise.resolve(),
});

/**
 * A reader uses no archive. It joins no group either, because it sends no protection polls, and so would not
 * learn when a member leaves.
 */
export function readerDescription(description: PeerDescription): PeerDescription {
  const { group: _, ...rest } = description;
  return { ...rest, archive: null };
}
