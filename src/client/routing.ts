/**
 * Pure core of routing: which server gets a tenant's writes, which may serve its weak reads, and which get
 * nothing.
 *
 * The route table names the servers. Only a server's own report makes it the leader, so a stale table delays
 * nothing. Role epochs are all that one decision passes to the next: a site that has lost its leader no
 * longer reports its epoch.
 *
 * Must never choose a site whose role epoch is below the highest one known, even if no other site can be
 * reached.
 */
import type { RouteTable, TenantRoute } from '../api/proxy/route-types.ts';
import { type Claimant, prevails } from '../base/succession.ts';
import type { ReplicaReport } from '../mysql/proxy-frames.ts';
import { routesNamed, routesOf } from './route-lookup.ts';

/** One tenant at one site: a primary or one of its standbys. */
const copyOf = ({ site, name }: TenantRoute): string => `${site}/${name}`;

export const copiesOf = (table: RouteTable, identity: string): Set<string> =>
  new Set(routesOf(table, identity).map(copyOf));

/** The identities that have lost a name, given all its routes. Only a configured site can say so. */
function supersededAmong(routes: readonly TenantRoute[]): Set<string> {
  const direct = routes.filter(({ indirect }) => indirect !== true);
  const claimants = direct.map(({ identity: incarnation }): Claimant => {
    const own = direct.filter(({ identity }) => identity === incarnation);
    const supersedes = own.flatMap(route => route.supersedes ?? []);
    return { incarnation, sites: own.map(({ site }) => site), supersedes };
  });
  return new Set(
    claimants.flatMap(one => (claimants.some(other => prevails(other, one)) ? one.incarnation : [])),
  );
}

/** Whether a newer tenant has taken every name of this one. */
export function isSuperseded(table: RouteTable, identity: string): boolean {
  const isLost = ({ name }: TenantRoute): boolean => {
    const named = routesNamed(table, name);
    return named.some(each => each.identity !== identity) && supersededAmong(named).has(identity);
  };
  const routes = routesOf(table, identity);
  return routes.length > 0 && routes.every(isLost);
}

export interface Target {
  readonly identity: string;
  /** The copy that the login pins, or null for whichever is primary. */
  readonly copy: string | null;
}

/** What a login name means. Unrelated tenants of one name, such as `sys`, need the cluster's name. */
export function findTarget(
  table: RouteTable,
  tenant: string,
  cluster: string | null,
): Target | 'unknown' | 'ambiguous' {
  const sites = table.sites.filter(site => cluster === null || site.clusterName === cluster);
  const routes = routesNamed(table, tenant).filter(
    // A tenant's administrator can cause an indirect route, which must not take over another tenant's name.
    ({ site, indirect }) => indirect !== true && sites.some(({ id }) => id === site),
  );
  const [first] = routes;
  if (first === undefined) return 'unknown';
  if (cluster !== null)
    return routes.length > 1 ? 'ambiguous' : { identity: first.identity, copy: copyOf(first) };
  const superseded = supersededAmong(routes);
  const [identity, ...others] = new Set(
    routes.flatMap(each => (superseded.has(each.identity) ? [] : each.identity)),
  );
  return identity !== undefined && others.length === 0 ? { identity, copy: null } : 'ambiguous';
}

/** As `awaitsTenants` of a server, and like it independent of the tenant that a client names. */
export const awaitsRoutes = ({ sites, tenants }: RouteTable): boolean =>
  sites.some(({ isReceiving }) => isReceiving) || tenants.every(({ name }) => name === 'sys');

export interface Member {
  /** A unique key. */
  readonly key: string;
  readonly identity: string;
  readonly copy: string;
  readonly site: string;
  readonly cluster: string;
  /** The tenant's name at that site. */
  readonly tenant: string;
  readonly address: string;
  /** Present if `address` is a peer port, which must have this key. */
  readonly pin?: string;
  readonly zone: string;
  readonly stopped: boolean;
  /** The epoch of the member's copy, according to the route table. */
  readonly epoch: number;
}

/** `hints` has the leader address that a server last reported for each copy. The table may still lack it. */
export function membersOf(table: RouteTable, identity: string, hints: ReadonlyMap<string, string>): Member[] {
  return routesOf(table, identity).flatMap(route => {
    const site = table.sites.find(({ id }) => id === route.site);
    if (site === undefined) return [];
    const copy = copyOf(route);
    const listed = site.servers.filter(({ id }) => route.replicas.some(({ server }) => server === id));
    const addresses = new Set([...listed.map(({ sqlAddress }) => sqlAddress), hints.get(copy)]);
    return [...addresses].flatMap(address => {
      if (address === null || address === undefined) return [];
      const { zone = '', stopped = false } = site.servers.find(each => each.sqlAddress === address) ?? {};
      const { name: tenant, epoch } = route;
      const key = `${copy}@${address}`;
      return [
        {
          key,
          identity,
          copy,
          site: site.id,
          cluster: site.clusterName,
          tenant,
          address,
          ...(site.pin !== undefined && { pin: site.pin }),
          zone,
          stopped,
          epoch,
        },
      ];
    });
  });
}

/** The key of the member that leads the newest primary, or would if it woke, according to the table. */
export function listedLeader(table: RouteTable, identity: string): string | undefined {
  const routes = routesOf(table, identity);
  const newest = Math.max(...routes.map(({ epoch }) => epoch));
  const route = routes.find(({ epoch, writable }) => writable && epoch === newest);
  const server = table.sites
    .find(({ id }) => id === route?.site)
    ?.servers.find(({ id }) => id === route?.leader);
  return route && server && `${copyOf(route)}@${server.sqlAddress}`;
}

export interface RoutingSettings {
  /** A server that does not respond to a probe or its query for this long is blocklisted as hung. */
  readonly probeTimeoutMs: number;
  /** Replicas that lag by more than this serve no reads. */
  readonly readLagMsMax: number;
  /** The preferred zones for reads, best first, as `zone` or `cluster/zone`. */
  readonly readZones: readonly string[];
  /** Weights by `host:port`, `cluster/zone` or `zone`. The default is 1, and 0 disables reads. */
  readonly readWeights: Readonly<Record<string, number>>;
}

export type Observation = ReplicaReport | 'dead' | 'hung';
export type BlockReason = 'dead' | 'hung' | 'stopped' | 'lagging';

export interface Leader {
  readonly member: Member;
  /** False while a primary refuses writes. A standby gives writes a definite response. */
  readonly answersWrites: boolean;
  readonly isStandby: boolean;
}

export interface Routing {
  readonly primary: Leader | null;
  readonly leaders: ReadonlyMap<string, Leader>;
  /** The replicas that can serve weak reads, excluding the primary's leader. */
  readonly readers: readonly Member[];
  readonly blocked: ReadonlyMap<string, BlockReason>;
  readonly lagMs: ReadonlyMap<string, number>;
  /** The highest role epoch seen so far, by copy. */
  readonly epochs: ReadonlyMap<string, number>;
  readonly twoPrimaries: boolean;
}

/** `wallMicros` replaces the primary's SCN while none reports. `known` is the last decision's `epochs`. */
export function decideRouting(
  members: readonly Member[],
  observations: ReadonlyMap<string, Observation>,
  settings: RoutingSettings,
  wallMicros: number,
  known: Routing['epochs'] = new Map(),
): Routing {
  const reports = members.flatMap(member => {
    const report = observations.get(member.key);
    return typeof report === 'object' && report.identity !== null ? [{ member, report }] : [];
  });
  const epochs = new Map(members.map(({ copy, epoch }) => [copy, Math.max(epoch, known.get(copy) ?? 0)]));
  const claims = new Map<string, (typeof reports)[number]>();
  for (const each of reports) {
    const { copy } = each.member;
    epochs.set(copy, Math.max(epochs.get(copy) ?? 0, each.report.epoch));
    if (each.report.leads && each.report.term > (claims.get(copy)?.report.term ?? -1)) claims.set(copy, each);
  }
  const newest = Math.max(0, ...epochs.values());
  const primaries = [...claims.values()].filter(({ report }) => report.primary);
  const current = primaries.filter(({ report }) => report.epoch === newest);
  // A switchover has two primaries in one epoch for a moment, but at most one of them accepts writes.
  const winners = current.length > 1 ? current.filter(({ report }) => report.writable) : current;
  const winner = winners.length === 1 ? winners[0] : undefined;
  const leaders = new Map<string, Leader>();
  for (const [copy, { member, report }] of claims)
    leaders.set(copy, {
      member,
      answersWrites: report.writable || !report.primary,
      isStandby: !report.primary,
    });

  const head = winner?.report.scn ?? wallMicros;
  const lagMs = new Map(
    reports.map(({ member, report }) => [member.key, Math.max(0, head - report.scn) / 1_000]),
  );
  const blocked = new Map<string, BlockReason>();
  for (const member of members) {
    const reason = blockReason(member, observations.get(member.key), lagMs.get(member.key), settings);
    if (reason !== null) blocked.set(member.key, reason);
  }
  // A primary that another site has replaced has a history of its own, however recent its SCN is.
  const isOutdated = ({ member, report }: (typeof reports)[number]): boolean =>
    epochs.get(member.copy) !== newest ||
    (report.primary && winner !== undefined && member.copy !== winner.member.copy);
  return {
    primary: winner === undefined ? null : (leaders.get(winner.member.copy) ?? null),
    leaders,
    readers: reports
      .filter(each => each !== winner && !blocked.has(each.member.key) && !isOutdated(each))
      .map(({ member }) => member),
    blocked,
    lagMs,
    epochs,
    twoPrimaries: primaries.filter(({ report }) => report.writable).length > 1,
  };
}

function blockReason(
  member: Member,
  observation: Observation | undefined,
  lagMs: number | undefined,
  settings: RoutingSettings,
): BlockReason | null {
  if (typeof observation === 'string') return observation;
  if (member.stopped) return 'stopped';
  if (observation === undefined) return null;
  if (observation.stalledMs > settings.probeTimeoutMs) return 'hung';
  return (lagMs ?? Number.POSITIVE_INFINITY) > settings.readLagMsMax ? 'lagging' : null;
}

/** The server accepts writes although a failover has replaced its site. Whatever it commits is lost. */
export const isReplacedPrimary = ({ epochs }: Routing, observation: Observation | undefined): boolean =>
  typeof observation === 'object' && observation.writable && observation.epoch < Math.max(...epochs.values());

/** A standby's leader, if every known copy of the tenant is led as a standby, as happens in a switchover. */
export function onlyStandby({ epochs, leaders }: Routing): Member | undefined {
  const standbys = [...leaders.values()].filter(({ isStandby }) => isStandby);
  return standbys.length === epochs.size ? standbys[0]?.member : undefined;
}

export const leaderFor = ({ primary, leaders }: Routing, { copy }: Target): Leader | null =>
  copy === null ? primary : (leaders.get(copy) ?? null);

/**
 * The replica for a weak read: one in the best zone that has any, by weight. A session keeps `current` while
 * that is among them. Null: the leader serves the read. `fraction` is random in [0, 1).
 */
export function chooseReader(
  routing: Routing,
  target: Target,
  settings: RoutingSettings,
  current: string | undefined,
  fraction: number,
): Member | null {
  const { readWeights, readZones } = settings;
  const leader = leaderFor(routing, target)?.member;
  const candidates = routing.readers.flatMap(member => {
    if (member === leader || (target.copy !== null && member.copy !== target.copy)) return [];
    const zones = [`${member.cluster}/${member.zone}`, member.zone];
    const name = [member.address, ...zones].find(each => Object.hasOwn(readWeights, each));
    const weight = name === undefined ? 1 : (readWeights[name] ?? 1);
    const position = readZones.findIndex(zone => zones.includes(zone));
    return weight > 0 ? [{ member, weight, rank: position < 0 ? readZones.length : position }] : [];
  });
  const bestRank = Math.min(...candidates.map(({ rank }) => rank));
  const best = candidates.filter(({ rank }) => rank === bestRank);
  const kept = best.find(({ member }) => member.key === current);
  if (kept !== undefined) return kept.member;
  let point = fraction * best.reduce((sum, { weight }) => sum + weight, 0);
  for (const { member, weight } of best) {
    point -= weight;
    if (point < 0) return member;
  }
  return null;
}
