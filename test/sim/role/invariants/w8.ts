/**
 * W8: an archive never stops a forced failover. The epoch is claimed there, or the row says that the claim is
 * still owed.
 */
import { archiveToFence } from '../../../../src/role/fencing/late-fence.ts';
import type { RoleInvariant } from './invariant.ts';

export const w8: RoleInvariant = {
  id: 'W8',
  check(world) {
    for (const [token, { command, site }] of world.commands) {
      if (command.kind !== 'activate' || !(command.force || command.overrides?.includes('archive') === true))
        continue;
      const outcome = world.replies.get(token);
      if (outcome?.kind === 'failed' && outcome.error.code.includes('ARCHIVE'))
        return `the forced failover of ${site.name} failed with ${outcome.error.code}`;
    }
    for (const { name, row, archiveName } of world.sites) {
      if (archiveName === null || row.opening?.kind !== 'activate' || row.fenced !== null) continue;
      if (world.chain.head().epoch < row.opening.epoch && archiveToFence(row) === null)
        return `${name} opened epoch ${row.opening.epoch} without fencing the archive or recording that`;
    }
    return null;
  },
  atRest(world) {
    const { epoch } = world.chain.head();
    const owing = world.sites.find(({ row }) => (archiveToFence(row)?.epoch ?? 0) > epoch);
    return owing === undefined ? null : `${owing.name} has not fenced the archive, which is usable again`;
  },
};
