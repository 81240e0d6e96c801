/**
 * Tenant lookup by name for the server's listeners. The MySQL front-end sees all tenants, including `sys`;
 * remote sites see only user tenants. If another server leads the tenant, or it has no replica here, the
 * error says where to find it.
 */
import type { LeaderReport } from '../api/status/tenant-state.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { ObError } from '../base/errors.ts';
import { type NodeId, roleEpoch, sysTenantId, type TenantId, tenantId, wallMicros } from '../base/scalars.ts';
import { awaitsTenants } from '../cluster/topology.ts';
import { wakeWaitMsMax } from '../mysql/limits.ts';
import { noReplica, type ReplicaReport } from '../mysql/proxy-frames.ts';
import type { NodeEndpoints, TenantHost } from '../replica/host.ts';
import { tenantJson, withoutReplica } from '../replica/status/tenant-json.ts';
import type { SysTenant } from '../replica/sys-tenant.ts';
import { logInfo, tenantInfo } from '../replica/status/replica-state.ts';
import type { TenantReplica } from '../replica/tenant-replica.ts';
import { intactSince } from '../role/intact-since.ts';
import { isUnfinished, type RoleRow } from '../role/row.ts';
import type { TenantAccess, TenantDirectory, TenantInterest } from '../sql/directory.ts';
import { verifierFor } from '../sql/users.ts';
import type { PeerDirectory } from '../standby/network/peer-tenant.ts';
import { remoteSysEngine } from '../sys/remote-engine.ts';
import { inheritedRule } from './inherited-binding.ts';
import type { TenantComponents } from './wiring/tenants.ts';

type Parts = Pick<TenantComponents, 'host' | 'registry' | 'replicas' | 'control' | 'local' | 'columnstores'> &
  Partial<Pick<TenantComponents, 'site'>>;

export function sqlDirectory(parts: Parts): TenantDirectory {
  const { host, registry, replicas, columnstores } = parts;
  const demand = parts.site?.demand;
  const accesses = new WeakMap<object, TenantAccess>();
  const accessOf = (
    key: object,
    id: TenantId,
    replica: TenantReplica,
    more: Pick<TenantAccess, 'info' | 'writable'>,
    history: () => History,
  ): TenantAccess => {
    const known = accesses.get(key);
    if (known !== undefined) return known;
    const access: TenantAccess = {
      id,
      name: replica.tenant.name,
      get engine() {
        return replica.engine;
      },
      // During a failover of the site, a statement at a standby waits for its promotion.
      admit: () => replica.admit()?.then(() => demand?.wait(access.name)?.then(() => replica.admit())),
      pace: () => (replica.tenant.name === 'sys' ? undefined : host.pressure.pace(replica.urgency)),
      inheritedWholeDoubles() {
        const { topology } = parts.control.node;
        return topology === null ? null : inheritedRule(topology);
      },
      lacksLease: () => lacksLease(host, replica),
      status: interest => replicaStatus(host, replica, more.writable(), history(), interest),
      entryScn: () => (replica.hasEngine ? replica.engine.state().readableScn : 0),
      ...(columnstores && { queryColumnstore: columnstores.query.bind(columnstores, replica.tenant.name) }),
      ...more,
    };
    accesses.set(key, access);
    return access;
  };
  const away = awaySysAccess(parts);
  return {
    async wake(name, isOpenSession = false) {
      // The queue of wakes paces the logins of dormant tenants, and refuses none.
      const replica = registry.replica(name);
      const isQueued = replica?.dormant !== undefined || replica?.wake?.outcome === null;
      if (name !== 'sys' && !isOpenSession && !isQueued) await host.load.admit('logins');
      await registry.whenAwake(name);
    },
    noteVisit: name => registry.find(name)?.noteVisit(),
    onChange: listener => registry.watchStatus(listener),
    awaitsTenants: () => awaitsTenants(parts.control.node.topology),
    failoverMs: () => host.siteLease.failoverMs,
    isChangingRole(name) {
      const view = registry.find(name)?.leadership?.role.view();
      const isRunning = view !== undefined && view.running !== null && isUnfinished(view.row);
      return isRunning || demand?.mayBeQueued(name) === true;
    },
    waking(name) {
      const replica = registry.replica(name);
      if (replica?.wake?.isUnderWay !== true) return undefined;
      return {
        identity: replica.file.tenant.incarnation,
        logins: replica.wake.logins,
        waitMsMax: wakeWaitMsMax,
      };
    },
    find(name, interest = 'use') {
      if (name === 'sys') {
        const { sys } = replicas;
        if (sys === null) return away;
        return accessOf(
          sys,
          sysTenantId,
          sys.replica,
          {
            info: () => sysInfo(sys),
            writable: () => sys.replica.leads,
          },
          () => ({ epoch: 1 }),
        );
      }
      if (interest === 'use') registry.want(name, 'client');
      const userTenant = registry.find(name);
      if (userTenant !== undefined) {
        if (interest === 'use') demand?.ask(name);
        return accessOf(
          userTenant,
          userTenant.record.id,
          userTenant.replica,
          {
            info: () => tenantInfo(host, userTenant),
            writable: () => userTenant.leadership?.local.writable ?? false,
          },
          () => historyOf(userTenant.leadership?.role.view().row),
        );
      }
      // Before a login, errors reveal nothing about files or damage.
      if (registry.absence(name) !== undefined)
        throw new ObError('OBS_SERVER_TENANT_CLOSED', { tenant: name });
      const [node] = nodesFor(parts, name);
      if (node !== undefined) throw elsewhere(parts, name, node);
      return undefined;
    },
  };
}

const lacksLease = ({ siteLease }: TenantHost, { tenant }: TenantReplica): boolean =>
  tenant.id !== sysTenantId && !siteLease.isHeld;

type History = Pick<ReplicaReport, 'epoch' | 'intactSince'>;

/** Only a leader has the role row. */
const historyOf = (row: RoleRow | undefined): History =>
  row === undefined ? { epoch: 0 } : { epoch: row.epoch, intactSince: intactSince(row) };

function replicaStatus(
  host: TenantHost,
  replica: TenantReplica,
  writable: boolean,
  history: History,
  interest: TenantInterest = 'use',
): ReturnType<TenantAccess['status']> {
  const { accessMode, isActive, leader, proposalId } = replica.log.state();
  const address = endpointsOf(host, leader)?.sql ?? null;
  if (!replica.hasEngine) return noReplica(address);
  return {
    identity: replica.tenant.incarnation,
    leads: isActive && replica.log.holdsLease() && replica.leadership?.outdated === null,
    primary: accessMode === 'APPEND',
    // Without the lease it would acknowledge nothing, so a proxy holds the request instead.
    writable: writable && !lacksLease(host, replica),
    ...history,
    term: proposalId,
    scn: interest === 'use' ? replica.scns.probe() : replica.scns.readable,
    leader: address,
  };
}

/** Gives access to the sys tenant on a server without its replica, by forwarding to its leader. */
function awaySysAccess(parts: Parts): TenantAccess {
  const { control, host } = parts;
  const { leaders } = control.node;
  const refusal = (): ObError => elsewhere(parts, 'sys', leaders.leaderOf(sysTenantId));
  const engine = remoteSysEngine({ leaders, elsewhere: refusal });
  return {
    id: sysTenantId,
    name: 'sys',
    engine,
    info: () => awaySysInfo(`sys-${host.siteId}`),
    status: () => noReplica(endpointsOf(host, leaders.leaderOf(sysTenantId))?.sql ?? null),
    writable: () => false,
    admit: () => Promise.reject(refusal()),
  };
}

export function peerDirectory(parts: Parts): PeerDirectory {
  const { registry } = parts;
  return {
    want(name, { incarnation, mayWait }) {
      const replica = registry.replica(name);
      if (replica === undefined) return;
      const isForOther =
        incarnation !== null &&
        incarnation !== replica.file.tenant.incarnation &&
        incarnation !== parts.control.node.tenantNamed(name)?.incarnation;
      if (isForOther && replica.cold !== undefined)
        throw new ObError('OBS_PEER_INCARNATION', {
          tenant: name,
          theirs: '(hidden before login)',
          ours: incarnation,
        });
      if (isForOther && replica.userTenant?.isWaking === false) return;
      if (mayWait !== true) registry.want(name, 'peer');
      // The standby may be back although its site does not answer polls (Z13).
      else if (replica.cold && parts.host.cold().standing(replica.id)?.entry.owes?.standby)
        registry.want(name, 'owed');
    },
    find(name) {
      const userTenant = registry.find(name);
      if (userTenant !== undefined) {
        if (userTenant.leadership !== null)
          return parts.local.verifier.peerTenant(userTenant.replica, userTenant.leadership);
        if (userTenant.isWaking) throw waking(parts, name);
        if (userTenant.replica.leads) throw notReady(name, 'it is being opened');
        throw peersElsewhere(parts, name, userTenant.log.state().leader);
      }
      // This must not be reported as dropped, so that its standbys keep waiting.
      if (registry.findFailed(name) !== undefined) throw notReady(name, 'it failed to open');
      if (registry.absence(name) !== undefined) throw waking(parts, name);
      const [node] = nodesFor(parts, name);
      if (node !== undefined) throw peersElsewhere(parts, name, node);
      // Neither may a tenant be reported as dropped before this server has the topology.
      if (parts.control.node.topology === null) throw notReady(name, 'this server has only just started');
      return undefined;
    },
    async verifier(name, user) {
      const userTenant = registry.find(name);
      return userTenant === undefined ? undefined : verifierFor(userTenant.engine, user);
    },
  };
}

/**
 * Where to ask for a tenant that has no replica here: its leader if that is known. The last known leader may
 * be down, and this server is not notified of a new one. Any running server with a replica knows it.
 */
function nodesFor({ host, control }: Parts, name: string): readonly NodeId[] {
  const { topology, leaders } = control.node;
  const replicas = host.cluster?.replicasOf(name) ?? [];
  const tenant = control.node.tenantNamed(name);
  const leader = tenant === undefined ? null : leaders.leaderOf(tenantId(tenant.tenantId));
  const nodes = leader === null ? replicas : [leader, ...replicas];
  const up = new Set(
    topology?.servers.flatMap(({ nodeId, status }) => (status === 'ACTIVE' ? [nodeId] : [])),
  );
  return [...nodes.filter(node => up.has(node)), ...nodes.filter(node => !up.has(node))];
}

const elsewhere = ({ host }: Parts, name: string, node: NodeId | null): ObError =>
  new ObError('OBS_TENANT_NOT_LEADER', {
    tenant: name,
    leader: endpointsOf(host, node)?.sql ?? notKnown,
    node,
  });

const peersElsewhere = ({ host }: Parts, name: string, node: NodeId | null): ObError =>
  new ObError('OBS_PEER_NOT_LEADER', {
    tenant: name,
    address: 'this node',
    leader: endpointsOf(host, node)?.peer ?? notKnown,
  });

const notKnown = 'an address that is not known yet';

const endpointsOf = (host: TenantHost, node: NodeId | null): NodeEndpoints | null =>
  node === null ? null : (host.cluster?.endpointsOf(node) ?? null);

const notReady = (tenant: string, why: string): ObError => new ObError('OBS_PEER_NOT_READY', { tenant, why });

/**
 * Responds at once, since a login timeout makes a site look dead. `isWaking` makes the caller retry, and
 * `isBehind` makes it open fewer of its other tenants.
 */
const waking = ({ host }: Parts, tenant: string): ObError =>
  new ObError('OBS_PEER_NOT_READY', {
    tenant,
    why: 'it is being opened',
    isWaking: true,
    ...(host.pressure.sysCalls.repliesLate && { isBehind: true }),
  });

/** The sys tenant has no role that changes: it is primary in its cluster, for ever. */
function sysInfo({ replica }: SysTenant): TenantInfo {
  const state = replica.log.state();
  const { appliedLsn, checkpointLsn } = replica.engine.state();
  const readableScn = replica.scns.readable;
  const syncScn = replica.scns.end.scn;
  return {
    ...awaySysInfo(replica.tenant.incarnation),
    syncScn,
    replayableScn: syncScn,
    readableScn,
    log: logInfo(state),
    applied: { lsn: appliedLsn, checkpointLsn },
  };
}

/** What is known of it without a replica. */
function awaySysInfo(incarnation: string): TenantInfo {
  const report: LeaderReport = {
    ...withoutReplica,
    tenantId: sysTenantId,
    name: 'sys',
    incarnation,
    createTime: wallMicros(0),
    status: 'NORMAL',
    role: 'PRIMARY',
    roleEpoch: roleEpoch(1),
    writesRefused: null,
    settling: false,
    log: { ...withoutReplica.log, accessMode: 'APPEND' },
  };
  return tenantJson({ kind: 'leading', report, advice: null });
}
