/** Errors of connections between sites: handshake, frames, authentication. */
import type { CatalogueRow } from '../error-kind.ts';

export const peerErrors = {
  OBS_PEER_ERROR: {
    kind: 'unavailable',
    message: 'the remote site returned {code}: {message}',
    hint: 'Upgrade this server: it does not recognise that error code.',
  },
  OBS_PEER_UNREACHABLE: {
    kind: 'unavailable',
    message: 'cannot connect to {address}: {why}',
    hint: 'Check that the remote server is running, that the address is its peer port, and the network between the sites.',
  },
  OBS_PEER_CLOSED: {
    kind: 'unavailable',
    message: 'the connection with {address} was closed: {why}',
    hint: 'The server reconnects automatically. If this keeps happening, check the log of the remote server.',
  },
  OBS_PEER_TIMEOUT: {
    kind: 'unavailable',
    message: '{address} did not respond to {what} within {timeoutMs} ms',
    hint: 'Check the load on that server and the network between the sites.',
  },
  OBS_PEER_TLS: {
    kind: 'unavailable',
    message: '{address} is reachable, but the TLS connection failed: {why}',
    hint: 'If the certificate has expired, renew it under the same file name. Otherwise compare peer.tlsCertFile and peer.tlsCaFile at both sites. A site that lost its data needs a new invitation.',
  },
  OBS_PEER_BROKE_OFF: {
    kind: 'unavailable',
    message: '{address} is reachable, but the exchange was interrupted: {why}',
    hint: "Check the log of the remote server. If the sites verify each other's certificates, check that both are valid.",
  },
  OBS_PEER_PROTOCOL: {
    kind: 'corrupt',
    message: '{address} violated the peer protocol: {what}',
    hint: 'Check that the address is the peer port of an obstandby server and that no proxy alters the traffic.',
  },
  OBS_PEER_VERSION: {
    message: 'incompatible peer protocol: the remote side supports versions {theirs}, this side {ours}',
    hint: 'Upgrade the older server.',
  },
  OBS_PEER_ACCESS_DENIED: {
    message: 'access denied for user {user} of tenant {tenant} at {address}',
    hint: 'Check USER and PASSWORD of the log restore source against the users of the source tenant.',
    mysql: { number: 1045, sqlState: '28000' },
  },
  OBS_PEER_NO_SUCH_TENANT: {
    message: 'there is no tenant {tenant} at {address}',
    hint: 'Check the tenant name after @ in USER. If the tenant was dropped, this standby no longer has a source.',
  },
  OBS_PEER_NOT_READY: {
    kind: 'unavailable',
    message: 'tenant {tenant} is not open at the remote site yet: {why}',
    hint: 'Wait until its creation or recovery has finished.',
  },
  OBS_PEER_NOT_LEADER: {
    kind: 'not-leader',
    message: '{address} is not the leader of tenant {tenant}; its leader is at {leader}',
    hint: 'Connect to the leader. List all nodes of that cluster in SERVICE so that a new leader can be found.',
  },
  OBS_PEER_INCARNATION: {
    kind: 'diverged',
    message: 'remote tenant {tenant} has incarnation {theirs}, expected {ours}',
    hint: 'It is a different tenant with the same name. Correct the log restore source.',
  },
  OBS_PEER_ADDRESS_LOCAL: {
    message: 'site {site} advertises the address {told}, which no other machine can connect to',
    hint: 'On that server, set peer.host to an address that the other sites can connect to, or set peer.advertise to the address they use, and restart it.',
  },
  OBS_PEER_BUSY: {
    kind: 'unavailable',
    message: 'the server is busy: {what} exceeds the limit of {limit}',
    hint: 'Try again later, or close unused connections.',
  },
  OBS_PEER_BAD_REQUEST: {
    retry: ['slowly'],
    message: 'the request is not valid: {what}',
    hint: 'Upgrade both sites to the same version.',
  },
  OBS_PEER_FAILED: {
    kind: 'unavailable',
    message: 'the request failed at the remote site: {why}',
    hint: 'Check the log of the remote server.',
  },
  OBS_PEER_NOT_PRIVILEGED: {
    message: "user {user} of tenant {tenant} may replicate but lacks the privilege for '{op}'",
    hint: 'Grant SUPER to the user in LOG_RESTORE_SOURCE, or run SWITCHOVER TO STANDBY on the primary and then SWITCHOVER TO PRIMARY on the standby.',
    mysql: { number: 1227, sqlState: '42000' },
  },
} as const satisfies Record<string, CatalogueRow>;
