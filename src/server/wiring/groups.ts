/** Connects tenant groups to the root service, to the other servers and to archives. */
import { openForRestore } from '../../archive/salvage.ts';
import { parseStoreLocation } from '../../archive/store/location.ts';
import type { Scn } from '../../base/scalars.ts';
import type { NodeId } from '../../base/scalars.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import { GroupControl } from '../../ops/group/group-control.ts';
import { GroupClock } from '../../replica/group/group-clock.ts';
import { MemberProgress } from '../../replica/group/member-progress.ts';
import type { GroupServices, TenantHost } from '../../replica/host.ts';
import { openHostStore } from '../../replica/sites/host-store.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';
import type { ArchivedEpoch } from '../../role/group/cut.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { GroupTable } from '../../sys/group-table.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { ClusterComponents } from './cluster.ts';
import type { Service, StepDown } from './services.ts';

export interface GroupComponentsOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly cluster: ClusterComponents;
  readonly calls: NodeCalls;
  /** The servers that this one can have connections with. */
  readonly servers: () => readonly { readonly nodeId: NodeId }[];
}

export class GroupComponents implements GroupServices, Service {
  readonly clock: GroupClock;
  readonly progress: MemberProgress;
  readonly #options: GroupComponentsOptions;
  #control: GroupControl | null = null;

  constructor(options: GroupComponentsOptions) {
    const { host, cluster, calls, servers } = options;
    const { node } = cluster;
    this.#options = options;
    const others = (): NodeId[] => servers().flatMap(({ nodeId }) => (nodeId === host.self ? [] : nodeId));
    this.clock = new GroupClock({ clock: host.clock, calls, others, onFatal: host.onFatal });
    const idOf = (name: string) => node.tenantNamed(name)?.tenantId;
    const hasTopology = (): boolean => node.topology !== null;
    this.progress = new MemberProgress({ ...options, leaders: node.leaders, idOf, hasTopology });
  }

  lead({ engine }: RootTerm): StepDown {
    const { host, cluster } = this.#options;
    const table = new GroupTable(new SysSession(engine));
    const control = new GroupControl({
      ...host,
      table,
      operations: cluster.operations,
      hasNetworkSource: async id =>
        ((await host.store.startState(id)).restoreSource?.service ?? null) !== null,
      inspectArchive: (location, until) => inspectArchive(host, location, until),
    });
    this.#control = control;
    return () => {
      this.#control = null;
      control.stop();
      return table.close();
    };
  }

  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the root service. */
  control(): GroupControl {
    if (this.#control !== null) return this.#control;
    throw notRootLeader(this.#options.host.self, this.#options.cluster.node.leaders);
  }
}

async function inspectArchive(
  host: TenantHost,
  location: string,
  until: Scn | null,
): Promise<ArchivedEpoch[]> {
  const { tenant: name } = parseStoreLocation(location, host.variables);
  const store = await openHostStore(host, location, 'read');
  try {
    const identity = name === null ? {} : { name };
    const { reader } = await openForRestore({ store, clock: host.clock, identity }, until);
    return await reader.archivedEpochs();
  } finally {
    await store.close();
  }
}
