/**
 * Who owns a tenant's name across paired sites and their archives, and what a new tenant supersedes. Pure.
 *
 * Must never let a tenant supersede a living one whose site has not been replaced by a failover.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { matchesGlob } from '../../api/tenant-batch.ts';
import { isSuccessor, type TenantRecord } from '../../archive/catalogue/records.ts';
import { ObError } from '../../base/errors.ts';
import { periodIds, successionIds, successionParameter } from '../../base/succession.ts';
import { shellQuoted } from '../../base/shell-word.ts';
import type { Pairing } from '../site/site-store.ts';
import { archiveSource } from './drops.ts';
import { type Copy, dropTimeOf, type Entry, isUnconfirmed, lostRecord, tenantOf } from './entries.ts';

/**
 * The most dropped tenants of one name that a new tenant lists as superseded. A route to a dropped tenant
 * remains only at a site that is down, so the latest few are enough.
 */
const droppedMax = 4;

/** `silent`: the site does not respond. `lost`: it does not respond, and a failover here has replaced it. */
type SiteState = 'responds' | 'silent' | 'lost';

export interface PairedSite extends Pick<Pairing, 'site' | 'id' | 'pattern'> {
  readonly state: SiteState;
}

export interface NameFacts {
  readonly siteId: string;
  readonly entries: readonly Entry[];
  readonly copiesOf: (incarnation: string) => readonly Copy[];
  readonly sites: readonly PairedSite[];
}

/** A living tenant that has no copy here. Its `site` is null if this cluster has lost it in a recovery. */
export interface Owner {
  readonly record: TenantRecord;
  readonly site: string | null;
  readonly state: SiteState;
}

/**
 * Whether a failover has taken a tenant from this pairing, and its site has not acknowledged that. A site
 * that is followed only through its archive never does.
 */
export const wasReplaced = (
  { site, from }: Pick<Pairing, 'site' | 'from'>,
  { entries, copiesOf }: Pick<NameFacts, 'entries' | 'copiesOf'>,
): boolean =>
  entries.some(
    ({ record, previous }) =>
      record.kind === 'tenant' &&
      previous?.origin === site &&
      copiesOf(record.incarnation).some(copy => copy.isPrimary && (copy.owesFence || from === null)),
  );

/** The other tenants that own the name, and the ids that a new tenant supersedes apart from them. */
export function claimsOn(name: string, facts: NameFacts): { owners: Owner[]; supersedes: string[] } {
  const { siteId, copiesOf } = facts;
  const sites = facts.sites.filter(({ pattern }) => matchesGlob(pattern, name));
  const named = facts.entries.filter(entry => tenantOf(entry)?.name === name);
  const successors = new Successors(named);
  const owners = named.flatMap((entry): Owner[] => {
    const record = tenantOf(entry);
    if (record?.drop !== null || copiesOf(record.incarnation).length > 0 || successors.of(record)) return [];
    if (lostRecord(entry, siteId)) return [{ record, site: null, state: 'lost' }];
    // A rebuilt site may be paired under the name of a lost one.
    const at = sites.find(({ site, id }) => site === entry.origin && record.site === (id ?? record.site));
    return at === undefined ? [] : [{ record, site: at.site, state: at.state }];
  });
  const dropped = named
    .flatMap(entry => (isUnconfirmed(entry) ? [] : (tenantOf(entry) ?? [])))
    .filter(({ drop, movedTo }) => drop !== null && movedTo === undefined && sites.length > 0)
    .sort((one, other) => dropTimeOf(other) - dropTimeOf(one))
    .slice(0, droppedMax);
  const lost = sites.flatMap(({ state, id }) => (state === 'lost' && id !== undefined ? id : []));
  // An erasure has no name. Its cleanup has one, until every paired site has removed its copy.
  const erased = facts.entries
    .flatMap(({ record, cleanup }) =>
      record.kind === 'erased' && sites.length > 0 && cleanup?.names.includes(name) && !cleanup.hasLeft
        ? record
        : [],
    )
    .slice(-droppedMax)
    // Each period began with a new epoch, so the epoch is an upper bound for the lost number of periods.
    .flatMap(({ incarnation, epoch }) => periodIds(incarnation, epoch));
  return { owners, supersedes: [...lost, ...dropped.flatMap(idsOf), ...erased] };
}

/** The ids with which another tenant supersedes this one. */
export const idsOf = ({ incarnation, periods }: TenantRecord): string[] =>
  periodIds(incarnation, periods.length);

/** What a tenant supersedes once it is undropped: the other tenants of its name, and its own past. */
export function claimsOfUndrop(
  { name, incarnation, periods, drop }: TenantRecord,
  facts: NameFacts,
): string[] {
  const own = periodIds(incarnation, periods.length + (drop === null ? 0 : 1)).slice(1);
  const entries = facts.entries.filter(entry => tenantOf(entry)?.incarnation !== incarnation);
  return [...own, ...claimsOn(name, { ...facts, entries }).supersedes];
}

/** The living tenants that supersede others. A record that was only read in an archive closes nothing. */
export class Successors {
  readonly #byName: ReadonlyMap<string, readonly TenantRecord[]>;

  constructor(entries: readonly Entry[]) {
    const records = entries.flatMap(entry => (isUnconfirmed(entry) ? [] : (tenantOf(entry) ?? [])));
    this.#byName = Map.groupBy(
      records.filter(({ drop, parameters }) => drop === null && successionParameter in parameters),
      ({ name }) => name,
    );
  }

  of(record: TenantRecord | undefined): TenantRecord | undefined {
    return record && this.#byName.get(record.name)?.find(other => isSuccessor(other, record));
  }
}

/** `isRepeat`: the owner is the tenant that the caller is asking for, so the caller should try again. */
export function refusalFor({ record, site, state }: Owner, isRepeat: boolean): ObError {
  const { name: tenant } = record;
  const giveUp = `To give up all tenants that only ${site} has: obstandby standby unfollow ${site}`;
  const nextStep =
    site === null
      ? `The recovered cluster lacks it. Take it from its archive: obstandby tenant undrop ${tenant}`
      : {
          responds: `It is a tenant of the paired site ${site}. Use it there, or choose another name.`,
          silent: `It is a tenant of ${site}, which does not respond. If that site is lost: obstandby failover --all. ${giveUp}`,
          lost: `It is a tenant of the lost site ${site}. Take it from its archive: obstandby failover --all. ${giveUp}`,
        }[state];
  return new ObError(isRepeat ? 'OBS_SIGN_UP_NOT_RECOVERED' : 'OBS_SERVER_TENANT_EXISTS', {
    tenant,
    nextStep,
  });
}

/**
 * Whether a tenant has lost its name to its successor, and was not dropped before. Its site records a drop
 * when it closes such a tenant, but then keeps the fenced copy.
 */
export const wasDisplaced = (
  record: TenantRecord,
  successor: TenantRecord,
  copies: readonly Copy[],
): boolean =>
  record.drop === null || (record.site !== successor.site && copies.some(({ isFenced }) => isFenced));

/** What is left to do about a tenant that has lost its name. */
export function supersededFindings(
  record: TenantRecord,
  successor: TenantRecord,
  copies: readonly Copy[],
): SiteFinding[] {
  // The reconciler reports a dropped tenant's copy, and that its name is in use again.
  if (!wasDisplaced(record, successor, copies)) return [];
  const { name, incarnation, archives } = record;
  if (copies.some(copy => copy.name === name)) {
    const { message, hint } = new ObError('OBS_SITE_TENANT_SUPERSEDED', { tenant: name });
    return [{ subject: name, problem: message, nextStep: hint, nextStepCode: 'superseded' }];
  }
  // If the successor lists this tenant as superseded, its creation looked for a backup and found none, so
  // there is nothing to restore. Otherwise the creation did not know of it, and the archive may hold its
  // rows.
  const wasKnown = successionIds(successor.parameters[successionParameter]).includes(incarnation);
  const archive = archives.at(-1);
  if (wasKnown || archive === undefined || copies.length > 0) return [];
  const from = archiveSource(archive, incarnation).replace('LOCATION=', '');
  return [
    {
      subject: name,
      problem: `it was created after a failover, and ${archive} has an earlier tenant of this name`,
      nextStep: `To save the rows of that one: obstandby restore NEW_NAME --from ${shellQuoted(from)}`,
    },
  ];
}
