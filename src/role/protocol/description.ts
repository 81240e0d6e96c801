/** Builds the description sent to other sites. Always rereads the role row and the current log end. */
import type { SiteDescription } from './control-ops.ts';
import { primaryOf } from '../fencing/primary-search.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { decidedOrder, fenceOf } from '../row.ts';
import { load } from '../transition.ts';

export function* describe(context: RoleContext): Procedure<SiteDescription> {
  const { end } = yield* call('local', 'observe');
  const row = yield* load(context);
  const fence = fenceOf(row);
  return {
    incarnation: row.incarnation,
    site: row.site,
    role: row.role,
    // A restarted primary waits for a standby in a failover (Z3).
    switchoverStatus: decidedOrder(row) === undefined ? row.switchoverStatus : 'PREPARE FLASHBACK',
    epoch: row.epoch,
    end,
    sealed: row.sealed,
    openings: row.openings,
    opened: row.opening === null ? null : { epoch: row.opening.epoch },
    undoing: row.operation?.kind === 'undo' ? row.operation.id : null,
    primary: primaryOf(context, row),
    fencedBy: fence === null ? null : { epoch: fence.by.epoch },
  };
}
