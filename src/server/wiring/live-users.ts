/** Gives a restore the newest users of its origin, whose leader is asked if this site has that tenant. */
import type { ServerOperations } from '../../api/operations.ts';
import { isSurvivable } from '../../base/errors.ts';
import { rootOrderMs, routedFindMs } from '../../base/limits.ts';
import { scn } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { WhileAwake } from '../../ops/while-awake.ts';
import type { PlanEdit, RestoredOrigin } from '../../replica/creation/restored-state.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import { readUserRows } from '../../sql/users.ts';
import { type LiveUsers, NewestUsers } from '../newest-users.ts';
import { EncryptedCalls, toLeader } from './encrypted-calls.ts';

interface LiveUsersOptions {
  readonly host: TenantHost;
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  readonly control: () => { readonly node: ClusterNode; readonly operations: ServerOperations };
  readonly whileAwake: WhileAwake;
}

export function planNewestUsers(options: LiveUsersOptions): PlanEdit {
  const [newest, liveUsers] = [new NewestUsers(options.host), connectLiveUsers(options)];
  return async (origin, course) => newest.editFor(origin, await liveUsers(origin), course);
}

/** Serves the call, and returns the function that makes it. */
function connectLiveUsers({
  calls,
  box,
  control,
  whileAwake,
}: LiveUsersOptions): (origin: RestoredOrigin) => Promise<LiveUsers | null> {
  const encrypted = new EncryptedCalls(box);
  encrypted.serve(calls, 'tenant.users', id =>
    whileAwake(
      id,
      'serving',
      async ({ engine, role, replica }) => {
        if (role.view().row.role === 'PRIMARY') await replica.admit();
        const { readableScn } = engine.state();
        const users = (await readUserRows(engine)).map(row =>
          row.map(cell => {
            if (cell instanceof Uint8Array) return { hex: Buffer.from(cell).toString('hex') };
            return typeof cell === 'string' ? cell : Number(cell);
          }),
        );
        return { scn: readableScn, users };
      },
      'guest',
    ),
  );
  return async ({ incarnation, endScn }) => {
    const { node, operations } = control();
    const tenants = (await node.freshTopology())?.tenants ?? [];
    const tenant = tenants.find(each => each.incarnation === incarnation && each.status === 'NORMAL');
    if (tenant === undefined) return null;
    const { tenantId, name } = tenant;
    const send = toLeader(node, tenantId, { findMs: routedFindMs, timeoutMs: rootOrderMs }, name);
    try {
      // A cold tenant stays cold if the archive has all its log.
      const { cold, log } = await operations.tenant(name);
      if (cold && log.endScn <= endScn) return null;
      const live = await encrypted.ask(send, 'tenant.users', tenantId);
      const users = live.users.map(row =>
        row.map(cell => (typeof cell === 'object' ? Buffer.from(cell.hex, 'hex') : cell)),
      );
      return users.length === 0 ? null : { scn: scn(live.scn), users };
    } catch (error) {
      // A tenant is often restored because it cannot be read.
      if (!isSurvivable(error)) throw error;
      return null;
    }
  };
}
