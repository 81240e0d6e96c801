/**
 * Decides what a site must do so that every paired tenant has a standby and every primary an archive. Pure.
 *
 * Must never drop a tenant or replace one, and never copy a tenant whose name exists here.
 */
import { type Obstacle, type UnreadyTenant, unreadyAmong } from '../../../api/status/readiness.ts';
import type { SiteFinding } from '../../../api/site/site-types.ts';
import { isSealed, knowsRole } from '../../../api/status/tenant-state.ts';
import { matchesGlob } from '../../../api/tenant-batch.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import type { ObError } from '../../../base/errors.ts';
import { userOf } from '../pairing/credential.ts';
import { noPrimaryMs } from '../limits.ts';
import type { Pairing, SiteState } from '../site-store.ts';
import { sourceTestFor } from '../pairing/third-site-core.ts';

export interface RemoteTenant {
  readonly name: string;
  readonly incarnation: string;
  /** Null if unknown: the tenant is in an archive, is being restored, or has ended. */
  readonly role: 'PRIMARY' | 'STANDBY' | null;
  /** Its role epoch. */
  readonly epoch?: number | undefined;
  /** An archive lists it, but it is primary at this site, or is being dropped here. */
  readonly isOwn?: boolean | undefined;
  /** Its archive has other tenants of the same name. */
  readonly isNameReused?: boolean;
  /** It was once primary at this site, so it gets a standby whichever site issued the credential. */
  readonly wasHere?: boolean;
  /** It has superseded the tenant of its name here, which the catalogue reports. */
  readonly isSuccessor?: boolean;
  readonly obstacle?: Obstacle | undefined;
  /** The id and the name of the site that reports the obstacle. */
  readonly at?: { readonly id: string; readonly site: string };
}

/** The pairings with which roles have changed in the past. */
export interface Handovers {
  /** This site has continued their archive. */
  readonly archiveFrom: ReadonlySet<string>;
  /** This site has taken over a tenant of theirs. */
  readonly tenantsFrom: ReadonlySet<string>;
  /** They have taken over a tenant of this site. */
  readonly tenantsTo: ReadonlySet<string>;
}

export interface Observation {
  readonly handovers?: Handovers;
  /** Whether a primary has brought an archive location of its own from another site. */
  readonly hasOwnArchive?: (incarnation: string) => boolean;
  readonly state: SiteState;
  readonly local: readonly TenantInfo[];
  /** The remote tenants, by pairing. A site that did not respond is absent. */
  readonly remote: ReadonlyMap<string, readonly RemoteTenant[]>;
}

export type Task =
  | { readonly kind: 'create-standby' | 'set-source'; readonly name: string; readonly source: string }
  /** `dest` is the default that applies to the tenant. */
  | {
      readonly kind: 'archive';
      readonly name: string;
      readonly incarnation: string;
      readonly dest: string | null;
    };

export interface Plan {
  readonly tasks: readonly Task[];
  readonly findings: readonly SiteFinding[];
}

export function planOf(observation: Observation): Plan {
  const { state, remote } = observation;
  const plans = state.pairings.map(pairing => {
    const listed = remote.get(pairing.site);
    return listed === undefined ? { tasks: [], findings: [] } : pairingPlan(pairing, listed, observation);
  });
  return {
    tasks: [...plans.flatMap(({ tasks }) => tasks), ...archiveTasks(observation)],
    findings: plans.flatMap(({ findings }) => findings),
  };
}

/** The obstacles of this site's tenants, and of their copies at the paired sites. */
export function unreadyOf({ local, remote }: Omit<Observation, 'state'>): UnreadyTenant[] {
  const copies = Map.groupBy(local, ({ incarnation }) => incarnation);
  const elsewhere = [...remote.values()].flat().flatMap(({ name: tenant, incarnation, obstacle, at }) => {
    if (obstacle === undefined || at === undefined) return [];
    return (copies.get(incarnation) ?? []).map(({ name }) => ({
      tenant: name,
      ...obstacle,
      remote: { ...at, tenant },
    }));
  });
  return [...unreadyAmong(local), ...elsewhere];
}

function pairingPlan(pairing: Pairing, listed: readonly RemoteTenant[], observation: Observation): Plan {
  const { local, handovers } = observation;
  const mustChangeSource = sourceTestFor(pairing, observation);
  const here = new Map(local.map(info => [info.name, info]));
  const incarnations = new Set(local.map(({ incarnation }) => incarnation));
  const listedNames = new Set(listed.map(({ name }) => name));
  const shared = new Set(
    listed.flatMap(({ incarnation }) => (incarnations.has(incarnation) ? incarnation : [])),
  );
  // Whether this site creates standbys of the other site's primaries. Unless the pairing is mutual, only the
  // site that used the credential does at first. The site that issued it starts once a role change makes the
  // other site primary of a shared tenant. It continues after the roles have returned, because a customer may
  // have just signed up at the other site, and that tenant needs a standby too.
  const follows =
    pairing.isFollower ||
    pairing.isMutual ||
    handovers?.tenantsFrom.has(pairing.site) ||
    handovers?.tenantsTo.has(pairing.site) ||
    listed.some(({ role, incarnation }) => role === 'PRIMARY' && shared.has(incarnation));
  const tasks: Task[] = [];
  const findings: SiteFinding[] = [];
  for (const {
    name,
    incarnation,
    role,
    epoch = 0,
    obstacle,
    isNameReused,
    wasHere,
    isSuccessor,
    isOwn,
  } of listed.filter(each => matchesGlob(pairing.pattern, each.name))) {
    const own = here.get(name);
    if (role === 'STANDBY' && own?.incarnation === incarnation && followsOnly(own, pairing))
      findings.push(withoutPrimary(own, pairing));
    const isSource = role === 'PRIMARY' || pairing.from === null;
    if (!isSource || (isOwn && own === undefined)) continue;
    if (own === undefined) {
      // It may have a standby here under another name.
      if ((follows || wasHere) && !shared.has(incarnation))
        tasks.push({
          kind: 'create-standby',
          name,
          source: sourceOf(pairing, isNameReused ? incarnation : name),
        });
    } else if (own.status !== 'NORMAL' || isSuccessor) continue;
    else if (!shared.has(own.incarnation)) findings.push(conflict(name, pairing));
    else if (!obstacle && own.incarnation === incarnation && isDamagedPrimary(own) && isOlder(own, epoch))
      findings.push(replacedPrimary(own, pairing));
    else if (
      hasRevokedCredential(own, pairing) ||
      (wasHere && fellBack(own, pairing)) ||
      mustChangeSource(own, { incarnation, epoch })
    )
      tasks.push({ kind: 'set-source', name, source: sourceOf(pairing, name) });
    else if (pairing.from === null && own.incarnation === incarnation && awaitsArchive(own, epoch))
      tasks.push({ kind: 'set-source', name, source: sourceOf(pairing, incarnation) });
  }
  for (const info of local)
    if (info.role === 'STANDBY' && usesCredential(info, pairing) && !listedNames.has(info.name))
      findings.push(dropped(info.name, pairing));
  return { tasks, findings };
}

/**
 * Whether the local primary's epoch is below that of the other site's primary. Without this test, the other
 * one could be the old primary that this site has replaced. An unknown epoch is 0, and gives false.
 */
const isOlder = ({ roleEpoch }: TenantInfo, epoch: number): boolean => roleEpoch > 0 && roleEpoch < epoch;

/**
 * Whether a former primary follows its own archive although its site is paired over the network. It does so
 * if it was replaced before the other site had ever logged in to it.
 */
const fellBack = ({ standby, fenced }: TenantInfo, { from, secret }: Pairing): boolean =>
  from !== null &&
  secret !== null &&
  fenced !== true &&
  /^LOCATION=(?!.*tenant=)\S+$/.test(standby?.source ?? '');

/** Whether a sealed primary has no network source, and another site has opened the tenant since. */
const awaitsArchive = (info: TenantInfo, epoch: number): boolean =>
  isSealed(info) && isOlder(info, epoch) && info.standby?.source?.startsWith('SERVICE=') !== true;

/** By incarnation, whether the sites that responded still have the primaries of the standbys here. */
export function listedSources({ state, local, remote }: Observation): Map<string, boolean> {
  const isListed = new Map<string, boolean>();
  for (const pairing of state.pairings.filter(({ site }) => remote.has(site))) {
    const listed = new Set(remote.get(pairing.site)?.map(({ incarnation }) => incarnation));
    for (const info of local)
      if (info.role === 'STANDBY' && usesCredential(info, pairing))
        isListed.set(info.incarnation, listed.has(info.incarnation));
  }
  return isListed;
}

/**
 * The caller has found that the paired site's copy is a standby too. Returns whether that proves that the
 * tenant has no primary. That copy could be following a third site, unless it pulls from here, or the local
 * standby is cold: a cascaded standby never cools.
 */
const followsOnly = (
  { role, switchoverStatus, standby, cold, followers }: TenantInfo,
  { id }: Pairing,
): boolean =>
  role === 'STANDBY' &&
  switchoverStatus === 'NORMAL' &&
  id !== undefined &&
  standby?.sourceSite === id &&
  (cold === true || followers.some(({ site, connected }) => site === id && connected));

const withoutPrimary = ({ name, roleEpoch }: TenantInfo, { site }: Pairing): SiteFinding => ({
  subject: name,
  problem: `it is a standby both here and at ${site}, so neither site takes writes`,
  nextStep: `Its EPOCH here is ${roleEpoch}. At the site with the higher EPOCH, or else the longer LOG, run: obstandby failover ${name} --force`,
  cause: 'no-primary',
});

/** Dates the findings of successive comparisons that name their cause. */
export class FindingAges {
  #since = new Map<string, number>();
  /** The time of the first comparison. What that found may be much older, so it gets no date. */
  #firstAt: number | undefined;

  /**
   * Leaves out a missing primary until it has lasted: both sites are standbys during every switchover, and
   * the two are not read at the same moment. `now` is in microseconds since 1970.
   */
  dated(findings: readonly SiteFinding[], now: number): SiteFinding[] {
    const before = this.#since;
    this.#firstAt ??= now;
    this.#since = new Map();
    return findings.flatMap(finding => {
      if (finding.cause === undefined) return finding;
      const key = `${finding.cause} ${finding.subject}`;
      const since = before.get(key) ?? now;
      this.#since.set(key, since);
      if (finding.cause === 'no-primary' && now - since < noPrimaryMs * 1_000) return [];
      return since === this.#firstAt ? finding : { ...finding, since };
    });
  }
}

export const usesCredential = ({ standby }: TenantInfo, { secret }: Pairing): boolean =>
  secret !== null && standby?.source?.includes(`USER=${userOf(secret)}@`) === true;

const hasRevokedCredential = (info: TenantInfo, pairing: Pairing): boolean =>
  pairing.secret !== null &&
  info.standby?.syncStatus === 'CHECK USER OR PASSWORD' &&
  /USER=(site|reader):/.test(info.standby.source ?? '') &&
  !usesCredential(info, pairing);

/** Addresses, credentials, tenant names and URIs contain no spaces, so nothing needs quotes. */
export function sourceOf({ from, secret, archive }: Pairing, name: string): string {
  const service =
    from === null || secret === null
      ? []
      : [`SERVICE=${from} USER=${userOf(secret)}@${name} PASSWORD=${secret}`];
  const location =
    archive === null ? [] : [`LOCATION=${archive}${archive.includes('?') ? '&' : '?'}tenant=${name}`];
  return [...service, ...location].join(' ');
}

const conflict = (name: string, { site }: Pairing): SiteFinding => ({
  subject: name,
  problem: `${site} has a different tenant of the same name, which has no standby here`,
  nextStep: `Keep both: obstandby standby create NEW_NAME --from HOST:PORT --user root@${name}. Or, if the data here is not needed: obstandby tenant drop ${name} --force`,
});

const isDamagedPrimary = ({ role, failure }: TenantInfo): boolean =>
  role === 'PRIMARY' && failure?.kind === 'corrupt';

/** A primary learns of a failover when it opens, so one that cannot open never does. */
const replacedPrimary = ({ name, tenantId }: TenantInfo, { site }: Pairing): SiteFinding => ({
  subject: name,
  problem: `${site} has taken it over, and the copy here is damaged, so it has no standby`,
  nextStep: `The folder tenants/${tenantId} may hold commits that ${site} lacks; copy it if you need them. Then make room for a new standby: obstandby tenant drop ${name} --force`,
  nextStepCode: 'primary-elsewhere',
});

const dropped = (name: string, { site }: Pairing): SiteFinding => ({
  subject: name,
  problem: `it was dropped at ${site}, and this may be the last copy`,
  nextStep: `To keep it: obstandby failover ${name} --force. To delete it: obstandby tenant drop ${name} --force`,
});

/** A new primary without a destination reports the archive that it did not continue, as `none`. */
export const hasDestination = (archive: TenantInfo['archive']): boolean =>
  archive !== null && archive.dest !== 'none';

/**
 * Returns which primaries continue a pairing's archive. A raised epoch alone does not show a takeover,
 * because a restored copy has one too. A site that follows only an archive may be a rehearsal, so its own
 * tenants stay out of that archive until it has taken over all the others.
 */
function tenantsToArchive(
  pairing: Pairing,
  { local, remote, handovers }: Observation,
  primaries: TenantInfo[],
): TenantInfo[] {
  // A third site's archive may be in another region, and is not the pair's.
  if (pairing.isThird === true && handovers?.tenantsFrom.has(pairing.site) !== true) return [];
  const matching = primaries.filter(({ name }) => matchesGlob(pairing.pattern, name));
  const promoted = matching.filter(({ roleEpoch }) => roleEpoch > 1);
  const listed = new Set(remote.get(pairing.site)?.map(({ incarnation }) => incarnation));
  const taken = promoted.filter(({ incarnation }) => listed.has(incarnation));
  const stillFollows = local.some(
    info => info.role === 'STANDBY' && (listed.has(info.incarnation) || usesCredential(info, pairing)),
  );
  if (pairing.from === null) return taken.length > 0 && !stillFollows ? matching : taken;
  if (!stillFollows && handovers?.archiveFrom.has(pairing.site)) return matching;
  // A site that is lost lists no tenants, so `taken` is empty after a failover from it. A promoted tenant
  // then counts as taken over if it reports an archive, or if no standby here still follows that site.
  if (taken.length > 0 || promoted.some(({ archive }) => archive !== null || !stillFollows)) return matching;
  // Only the other site's list shows that it has no rival of the same name in that archive.
  const theirs = pairing.isMutual ? remote.get(pairing.site) : undefined;
  if (theirs === undefined) return [];
  const owners = new Map(theirs.map(({ name, incarnation }) => [name, incarnation]));
  return matching.filter(({ name, incarnation }) => (owners.get(name) ?? incarnation) === incarnation);
}

/** Only primaries archive. A site without a default continues the archive of a site that it took over. */
function archiveTasks(observation: Observation): Task[] {
  const { state, local, hasOwnArchive = () => false } = observation;
  const primaries = local.filter(
    info =>
      knowsRole(info) &&
      info.role === 'PRIMARY' &&
      info.status === 'NORMAL' &&
      info.switchoverStatus === 'NORMAL' &&
      info.writesRefused === null,
  );
  const inherited = new Map(
    state.pairings.toReversed().flatMap(pairing => {
      const dest = pairing.archive ?? pairing.reportedArchive;
      return dest === null
        ? []
        : tenantsToArchive(pairing, observation, primaries).map(({ name }) => [name, dest]);
    }),
  );
  return primaries.flatMap(({ name, incarnation, archive }) => {
    const dest = state.defaultArchive ?? inherited.get(name) ?? null;
    // A destination that an operator has set, or stopped, is left alone.
    const isOwed =
      (!hasDestination(archive) && (dest !== null || hasOwnArchive(incarnation))) ||
      state.archiving.includes(incarnation);
    return isOwed ? [{ kind: 'archive' as const, name, incarnation, dest }] : [];
  });
}

/** Whether the archiver has found a usable backup. Until it reaches the local log, a gap may follow. */
export const hasBackup = ({ archive, log }: TenantInfo): boolean =>
  typeof archive?.lastBackupTime === 'number' &&
  archive.fault === undefined &&
  (archive.archivedLsn ?? 0) > log.beginLsn;

export const findingOf = (subject: string, what: string, { code, message, hint }: ObError): SiteFinding => ({
  subject,
  problem: `${what}: ${code}: ${message}`,
  nextStep: hint,
});
