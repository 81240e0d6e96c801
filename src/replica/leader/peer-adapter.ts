/** Adapts a tenant's leader to the log server, where remote sites pull log and request role changes. */
import { publicLocation } from '../../archive/store/location.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { controlTextLengthMax } from '../../base/limits.ts';
import { wroteHistory } from '../../role/fencing/fence.ts';
import { definitionOf } from '../../role/group/membership.ts';
import { protectionOf } from '../../role/protection/record.ts';
import type { PeerIdentity, PeerTenant } from '../../standby/network/peer-tenant.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import { forkPagesOp } from '../rejoin/fork-state.ts';
import { encryptedArchiveOf } from './encryption-guard.ts';
import { isOfOwnHistory, type TenantLeaderOptions } from './leader-services.ts';
import { neededLogOp } from './needed-log.ts';
import { archiveBefore } from './next-step.ts';
import { addressesOf } from './peer-link.ts';
import { protectionOp } from './protection-messages.ts';
import { StandbyConnections } from './standby-connections.ts';
import type { TenantLeader } from './tenant-leader.ts';

/** Any user who may replicate can send these requests. The others change roles, and need that privilege. */
const openOps: ReadonlySet<string> = new Set([
  'describe',
  'vouch',
  'confirm',
  'sibling-notice',
  'fence-notice',
  'report-suffix',
]);

export function peerAdapter(leader: TenantLeader, options: TenantLeaderOptions): PeerTenant {
  const { host, record, replica } = options;
  const { role } = leader;
  const { log } = replica;
  const { pageBytes } = replica.engine.state();
  const connections = new StandbyConnections(leader.protection);
  return {
    name: record.name,
    incarnation: record.incarnation,
    log,
    state: () => {
      const { row } = role.view();
      return {
        role: row.role,
        switchoverStatus: row.switchoverStatus,
        roleEpoch: row.epoch,
        staleMicros: leader.staleMicros(),
        closedScn: leader.closedScn(),
        pageBytes,
        blockBytes: log.blockBytes,
        sealed:
          row.sealed === null
            ? null
            : { ...row.sealed.position, epoch: row.sealed.epoch, operationId: row.sealed.operationId },
        // These fields are lazy, as only logins and descriptions read them. Every chunk reads the others.
        get group() {
          return row.group && definitionOf(row.group);
        },
        get archive() {
          return archivedTo(leader)?.slice(0, controlTextLengthMax) ?? null;
        },
      };
    },
    refusal: () => {
      const tenant = record.name;
      // A peer that logged in before this leadership ended must look for the next leader.
      if (leader.isClosed)
        return new ObError('OBS_PEER_NOT_READY', { tenant, why: 'its leader is changing' });
      return role.view().logRefused;
    },
    quiet: {
      revision: () => leader.quietRevision(),
      closedScn: () => leader.closedScn(),
      staleMicros: () => leader.staleMicros(),
      isAsynchronous: () => {
        const { row } = role.view();
        return row.group === undefined && protectionOf(row).mode === 'maximum-performance';
      },
    },
    // The engine may be reopened while this leadership lasts.
    openSnapshot: async () => replica.engine.snapshot(),
    acked: (peer, position) => connections.acked(peer, position),
    closedAt: (peer, position) => connections.closedAt(peer, position),
    control: async (op, body, peer) => {
      if (op === protectionOp) return connections.poll(peer, body);
      if (op === neededLogOp) return leader.neededLog.serve(peer.site, body);
      if (op === forkPagesOp) return options.forkState.serve(body, pageBytes);
      // A standby forwards the notice with its pull credential. Only a switchover may originate a notice.
      const isForwarded = op === 'heir-notice' && !wroteHistory(role.view().row);
      if (!openOps.has(op) && !isForwarded && !(await host.mayChangeRoles(replica.engine, peer.user))) {
        throw new ObError('OBS_PEER_NOT_PRIVILEGED', { user: peer.user, tenant: record.name, op });
      }
      // A primary refuses to be pulled from until it has the response to its restart check.
      return role.control(op, body).finally(() => leader.pull.noteCall());
    },
    epochSeen: (epoch, peer) =>
      role.epochSeen({
        epoch,
        site: peer.site,
        address: peer.address,
        certainty: 'opened',
        openings: [],
        isReport: true,
      }),
    peerSeen: (peer, credential) => rememberPeer(leader, options, peer, credential),
  };
}

async function rememberPeer(
  leader: TenantLeader,
  { host, record, replica }: TenantLeaderOptions,
  peer: PeerIdentity,
  credential: PeerRoute['credential'],
): Promise<void> {
  leader.sharedProbe.noteLogin();
  host.sightings.heard(peer.site, 'login');
  replica.urgency.ask('peer');
  host.siteNames.learn(peer.site, peer.cluster);
  if (peer.address === null) return;
  const { address, site, localTenant } = peer;
  leader.loginDeadlines.loggedIn(address);
  const route = { addresses: addressesOf(address), tenant: localTenant, credential };
  try {
    await host.store.rememberFollower(record.id, { address, site, route });
    leader.role.standbySeen({ site, address });
    leader.neededLog.noteLogin(site);
    // A primary that restarts at another address announces it by its restart check.
    const { pull } = leader;
    if (!pull.hasMoved(site, address) || !replica.hasEngine) return;
    const isTrusted =
      peer.user === leader.route?.credential.user || (await host.mayChangeRoles(replica.engine, peer.user));
    if (isTrusted && pull.hasMoved(site, address)) await pull.addSourceNodes(address);
  } catch (error) {
    if (!isObError(error)) {
      host.onFatal(error);
      return;
    }
    // The next login stores the site. Until then, this primary's restart check does not ask it.
    host.logger.warn(
      { tenant: record.name, site, code: error.code },
      'failed to record a downstream standby',
    );
    if (error.code === 'OBS_SERVER_FOLLOWERS_FULL') throw error;
  }
}

/**
 * Returns the primary's archive, or the previous primary's if none has been set since a role change. An
 * encrypted one is reported even while it is stopped, because a standby learns from it that it needs a key.
 */
function archivedTo(leader: TenantLeader): string | null {
  const { role, pull } = leader;
  const { dest } = leader.archive;
  const { row } = role.view();
  const encrypted = encryptedArchiveOf(leader, row);
  if (encrypted !== null) return encrypted;
  if (!isOfOwnHistory(row)) return pull.archive;
  if (dest === null) return archiveBefore(row, pull.archive);
  return dest.enabled ? publicLocation(dest.location) : null;
}
