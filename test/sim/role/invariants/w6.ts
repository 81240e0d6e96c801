/** W6: a fenced site takes no write, and nobody becomes an ordinary standby again with a log that forked. */
import type { RoleInvariant } from './invariant.ts';

export const w6: RoleInvariant = {
  id: 'W6',
  check(world) {
    for (const site of world.sites) {
      const by = site.row.fenced?.by;
      const opener = site.row.openings.find(({ epoch }) => epoch === by?.epoch)?.site;
      if (opener !== undefined && opener !== site.name && opener !== by?.site && site.row.epoch === by?.epoch)
        return `${site.name} names ${by?.site} as its successor, but ${opener} opened that epoch`;
      if (!site.writable) continue;
      if (site.row.fenced !== null) return `${site.name} is fenced and takes writes`;
      const { failover } = world;
      // A stated limit: only the archive connects the two sites, and a forced failover has not fenced it yet.
      if (site.followers.size === 0 && failover?.claimed === false && site.archiveName !== null) continue;
      if (failover !== null && site.startTime > failover.time && site.row.epoch < failover.epoch) {
        return `${site.name} returned after the failover to epoch ${failover.epoch} and takes writes`;
      }
    }
    return null;
  },
  atRest(world) {
    const [primary] = world.primaries();
    if (primary === undefined || world.primaries().length > 1) return null;
    for (const site of world.sites) {
      // A standby that never was primary and is ahead of the cut is refused by its source, not by its role.
      if (site === primary || site.row.opening === null || site.row.fenced !== null) continue;
      // So is one that handed its role on, and was ahead of the cut then: it knows of no such start of an
      // epoch.
      const { epoch, openings } = site.row;
      const joined = openings.some(each => each.epoch === epoch && each.site === primary.name);
      if (!joined || epoch !== primary.row.epoch) continue;
      const forked = site.log.some((entry, at) => at < primary.log.length && entry !== primary.log[at]);
      if (forked) return `${site.name} follows epoch ${site.row.epoch} with a forked log`;
    }
    return null;
  },
};
