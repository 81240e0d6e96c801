/** Serves the calls about cold tenants that the servers of a site make to each other. */
import type { Cooler } from '../../replica/cold/cooler.ts';
import type { CoolingSweep } from '../../replica/cold/cooling-sweep.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import { opsCalls } from '../calls.ts';
import type { ColdRoles } from '../role-change/cold-roles.ts';
import type { ColdKeeper } from './keeper.ts';
import type { Vouching } from './vouching.ts';

interface Parts {
  readonly calls: NodeCalls;
  readonly registry: TenantRegistry;
  readonly cooler: Cooler;
  readonly sweep: CoolingSweep;
  readonly vouching: Vouching;
  /** Refreshes this server's copy of the records. */
  readonly poll: () => Promise<void>;
  /** These two throw unless this server leads the root service. */
  readonly table: () => ColdTable;
  readonly leading: () => { readonly roles: ColdRoles | null; readonly keeper: ColdKeeper | null };
}

export function serveColdCalls({
  calls,
  registry,
  cooler,
  sweep,
  vouching,
  poll,
  table,
  leading,
}: Parts): void {
  opsCalls.serve(calls, {
    'cold.changes': ([after, peer]) => table().changes(after, peer),
    'cold.propose': intent => table().propose(intent),
    'cold.confirm': entry => table().confirm([entry]),
    'cold.release': entry => table().release([entry]),
    'cold.give': ([site, request]) => leading().roles?.give(site, request),
    'cold.site': ([site, request]) => leading().keeper?.askSite(site, request),
    'cold.replica': request => cooler.serveReplica(request),
    'cold.standby': ([site, request]) => cooler.serveStandby(site, request),
    'cold.primary': ([site, name]) => cooler.coolForHandover(site, name),
    'cold.visits': () => sweep.visits(),
    'cold.vouch': periods => vouching.vouch(periods),
    'cold.poll': poll,
    'cold.fence': ([id, claim]) => {
      // The tenant may still be waking and miss this call. The root service repeats it until the role row
      // shows the fence.
      registry.want(id, 'owed');
      const sign = { ...claim, address: null, certainty: 'claimed', openings: [] } as const;
      registry.replica(id)?.userTenant?.role.epochSeen(sign);
    },
  });
}
