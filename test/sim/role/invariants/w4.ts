/**
 * W4: a completed loss certificate counts exactly the acknowledged writes of the old epoch that the new
 * history lacks.
 */
import type { ModelSite } from '../site.ts';
import type { RoleInvariant } from './invariant.ts';

/**
 * An epoch that this site claimed and never opened has no writes: what its next failover loses is of the one
 * before.
 */
function lastWritten(site: ModelSite, epoch: number): number {
  const isOwn = site.row.openings.some(each => each.epoch === epoch && each.site === site.name);
  const isOpened = site.log.some(each => each.kind === 'role' && each.entry.epoch === epoch);
  return isOwn && !isOpened ? lastWritten(site, epoch - 1) : epoch;
}

export const w4: RoleInvariant = {
  id: 'W4',
  check(world) {
    for (const site of world.sites) {
      const { certificate, opening } = site.row;
      if (certificate === null || opening === null) continue;
      if (opening.epoch === certificate.newEpoch && certificate.cutLsn !== opening.cut.lsn)
        return `${site.name}: cut ${certificate.cutLsn} is not the opening's`;
      if (certificate.lostTransactions === null) continue;
      const kept = new Set(
        site.log.slice(0, certificate.cutLsn).map(entry => (entry.kind === 'write' ? entry.id : null)),
      );
      // What was written under a later epoch, the site may have lost again or not: that failover did not lose
      // it.
      const lost = world.acknowledged.filter(
        ({ site: writer, epoch, id }) =>
          writer !== site.name &&
          epoch >= lastWritten(site, certificate.oldEpoch) &&
          epoch <= certificate.newEpoch &&
          !kept.has(id),
      );
      if (lost.length !== certificate.lostTransactions) {
        return `${site.name}: certificate says ${certificate.lostTransactions} lost, ${lost.length} are`;
      }
    }
    return null;
  },
};
