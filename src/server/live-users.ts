/** Gives a restore the newest users of its origin, whose leader is asked if this site has that tenant. */
import type { ServerOperations } from '../api/operations.ts';
import { isSurvivable } from '../base/errors.ts';
import { momentText } from '../base/moment.ts';
import { type Scn, scn, type TenantId } from '../base/scalars.ts';
import type { ClusterNode } from '../cluster/cluster-node.ts';
import { opsCalls } from '../ops/calls.ts';
import type { WhileAwake } from '../ops/while-awake.ts';
import { sleep } from '../platform/clock.ts';
import type { PlanEdit, RestoreCourse, RestoredOrigin } from '../replica/creation/restored-state.ts';
import type { TenantHost } from '../replica/host.ts';
import { toLeader } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { readUserRows } from '../sql/users.ts';
import { type LiveUsers, NewestUsers } from './newest-users.ts';

/** Long enough for an election, or for the restart of a server. */
const originWaitMs = 20_000;
const originRetryMs = 500;

interface LiveUsersOptions {
  readonly host: TenantHost;
  readonly calls: NodeCalls;
  readonly control: () => { readonly node: ClusterNode; readonly operations: ServerOperations };
  readonly whileAwake: WhileAwake;
}

export function planNewestUsers(options: LiveUsersOptions): PlanEdit {
  const [newest, liveUsers] = [new NewestUsers(options.host), connectLiveUsers(options)];
  return async (origin, course) => newest.editFor(origin, await liveUsers(origin, course), course);
}

/** Serves the call, and returns the function that makes it. */
function connectLiveUsers({
  host: { clock },
  calls,
  control,
  whileAwake,
}: LiveUsersOptions): (origin: RestoredOrigin, course: RestoreCourse) => Promise<LiveUsers | null> {
  opsCalls.serve(calls, {
    'tenant.users': id =>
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
  });
  const ask = async (tenantId: TenantId, name: string, endScn: Scn): Promise<LiveUsers | null> => {
    const { node, operations } = control();
    // A cold tenant stays cold if the archive has all its log.
    const { cold, log } = await operations.tenant(name);
    if (cold && log.endScn <= endScn) return null;
    const live = await opsCalls.ask(toLeader(node.leaders, tenantId, name), 'tenant.users', tenantId);
    const users = live.users.map(row =>
      row.map(cell => (typeof cell === 'object' ? Buffer.from(cell.hex, 'hex') : cell)),
    );
    return users.length === 0 ? null : { scn: scn(live.scn), users };
  };
  return async ({ incarnation, endScn }, { signal, warn }) => {
    const giveUpAt = clock.now() + originWaitMs;
    for (; ; await sleep(clock, originRetryMs)) {
      signal.throwIfAborted();
      const tenants = (await control().node.freshTopology())?.tenants ?? [];
      const tenant = tenants.find(each => each.incarnation === incarnation && each.status === 'NORMAL');
      if (tenant === undefined) return null;
      try {
        return await ask(tenant.tenantId, tenant.name, endScn);
      } catch (error) {
        if (!isSurvivable(error)) throw error;
        const mayPass = error.kind === 'unavailable' || error.kind === 'not-leader';
        if (mayPass && clock.now() < giveUpAt) continue;
        // A tenant is often restored because it cannot be read, so this must not refuse the restore.
        warn(
          `tenant ${tenant.name} cannot be read, so passwords and tokens that it revoked after ${momentText(endScn)} still open the copy: ${error.message}`,
        );
        return null;
      }
    }
  };
}
