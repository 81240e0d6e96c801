/**
 * What a site knows of each record of its catalogue, and what follows from that for its own tenants. Pure.
 *
 * Must never record a drop of anything but the primary, remove a copy of a newer epoch than the drop's, or
 * delete anything because of a record that was only read in an archive.
 */
import { isDeepStrictEqual } from 'node:util';
import type { TenantPlacement } from '../../api/cluster/cluster-types.ts';
import { matchesGlob } from '../../api/tenant-batch.ts';
import {
  type CatalogueRecord,
  type RetentionWindow,
  supersedes,
  type TenantRecord,
} from '../../archive/catalogue/records.ts';
import { publicLocation } from '../../archive/store/location.ts';
import type { TenantId } from '../../base/scalars.ts';
import { namedPeriod, successionIds, successionParameter } from '../../base/succession.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';
import type { Pairing } from '../site/site-store.ts';
import {
  type ArchiveSetting,
  destinationFields,
  isOutdated,
  settingOf,
  type SiteArchives,
} from './destination-core.ts';

export type Drop = NonNullable<TenantRecord['drop']>;
export type Settings = Pick<TenantRecord, 'jobs' | 'parameters'>;

/** A tenant of this site, as its rows in the sys tenant describe it. */
export interface Copy
  extends Settings,
    Pick<TenantRecord, 'name' | 'incarnation' | 'epoch' | 'group' | 'protection'> {
  readonly id: TenantId;
  readonly createTime: number;
  /** It is primary and not fenced. */
  readonly isPrimary: boolean;
  readonly isFenced: boolean;
  /** It has failed over, and its old primary has not acknowledged that. */
  readonly owesFence: boolean;
  readonly isChangingRole: boolean;
  readonly droppedIn: number | null;
  readonly dest: StoredArchiveDest | null;
  readonly placement: TenantPlacement;
}

/** What is left to delete of an erased or expired tenant. */
interface Cleanup {
  readonly names: readonly string[];
  /** The archives that only other sites have written to. */
  readonly archives: readonly string[];
  readonly awaitsSites: boolean;
  /** The tenant lives on in a later epoch, at a site that is not paired. */
  readonly hasLeft?: true;
}

/** A tenant's settings at a paired site. */
interface RemoteSettings {
  /** The pairing. */
  readonly origin: string;
  readonly jobs?: Settings['jobs'] | undefined;
}

interface Inheritance extends Pick<TenantRecord, 'jobs' | 'site'> {
  readonly origin: string;
  /** `heldJobs` before this promotion. The previous primary has had the last word on those. */
  readonly leftJobs?: Settings['jobs'] | undefined;
}

/** A record with this site's private notes on it. Only `record` is sent to other sites and to archives. */
export interface Entry {
  readonly record: CatalogueRecord;
  /** The pairing that the record came from. Null if this site is responsible for it and publishes it. */
  readonly origin: string | null;
  /** The pairing in whose archive the record was read. */
  readonly readFor?: string | undefined;
  /**
   * The tenant's name before a record from an archive replaced its record. An erasure's record has no name,
   * and the cleanup needs one to find the tenant's saved files once the erasure is confirmed.
   */
  readonly formerName?: string | undefined;
  /** The tenant was primary here, or the token was accepted here, when the rows were last read. */
  readonly isHeld?: boolean;
  /** The archives that this site has written the tenant to, with their credentials. */
  readonly locations?: readonly string[];
  /** The same for backups to other places, which an erase removes and retention does not. */
  readonly backups?: readonly string[];
  readonly dest?: StoredArchiveDest;
  readonly placement?: TenantPlacement;
  /** The settings of the previous primary that have yet to be applied here. */
  readonly inherits?: Inheritance | undefined;
  /** The tenant's schedules and pauses when it was last primary here. */
  readonly heldJobs?: Settings['jobs'] | undefined;
  /** The tenant tokens that were revoked while it was dropped, and that its data may still have. */
  readonly revokes?: readonly string[] | undefined;
  /** The terms of a drop in progress, for the case that a crash interrupts it. */
  readonly dropping?: Drop | undefined;
  /** The settings of the previous primary, each until an operator changes it here. */
  readonly previous?: RemoteSettings | undefined;
  /** The destination that the tenant had before it became primary here, until it has one here. */
  readonly owedArchive?: ArchiveSetting | undefined;
  /**
   * The primary's setting with which the standbys' destinations last agreed. An operator may change those
   * afterwards, and they then stay until the primary's setting changes.
   */
  readonly followedArchive?: string | undefined;
  /** The last destination of the tenant that was the default of this site. */
  readonly defaultLocation?: string;
  readonly cleanup?: Cleanup | undefined;
  /** Digests of an erased tenant's names, by which late events lose them. `until` is a wall time. */
  readonly erasedNames?: { readonly digests: readonly string[]; readonly until: number } | undefined;
}

export const tenantOf = (entry: Entry | undefined): TenantRecord | undefined =>
  entry?.record.kind === 'tenant' ? entry.record : undefined;

export const nameOf = (entry: Entry | undefined): string | undefined =>
  tenantOf(entry)?.name ?? entry?.formerName;

/**
 * Anyone with the keys of a bucket can write a record there. Until a paired site sends the same, the record
 * closes copies, but deletes nothing and is not passed on.
 */
export const isUnconfirmed = (entry: Entry | undefined): boolean =>
  entry?.readFor !== undefined && entry.origin !== null;

/** The record of the tenant of this name that has moved to another pair, if there is one. */
export const movedAway = (entries: readonly Entry[], name: string): TenantRecord | undefined =>
  entries.map(tenantOf).find(each => each?.name === name && each.drop !== null && each.movedTo !== undefined);

/** The name of the other site at which the tenant is primary, if the catalogue knows it. */
export function primaryNameOf(
  sites: { site(id: string): { readonly name: string } | undefined },
  entry: Entry | undefined,
  ownId: string,
): string | undefined {
  const record = tenantOf(entry);
  return record?.drop === null && record.site !== ownId ? sites.site(record.site)?.name : undefined;
}

/** An entry gets a placement when its tenant is primary here, and keeps it after a role change or a drop. */
export const wasPrimaryHere = (entry: Entry | undefined): boolean => entry?.placement !== undefined;

/** The entry for a record in the archive of the pairing `origin`. Undefined if it changes nothing. */
export function archivedEntry(
  before: Entry | undefined,
  record: CatalogueRecord,
  origin: string,
): Entry | undefined {
  if (!supersedes(record, before?.record)) return undefined;
  if (record.kind === 'token') return { ...before, record, origin };
  // This site is already deleting the tenant's data. Storing the unconfirmed record would cancel that work.
  if (before?.cleanup !== undefined && isGone(record)) return undefined;
  return {
    ...before,
    record,
    origin,
    readFor: origin,
    formerName: nameOf(before),
    isHeld: false,
    cleanup: undefined,
  };
}

/** Whether a record in an archive of this site shows that its data directory is an older copy. */
export function showsOlderCopy(record: CatalogueRecord, own: Entry | undefined, siteId: string): boolean {
  if (!supersedes(record, own?.record)) return false;
  return record.kind === 'erased' ? own?.isHeld === true : record.site === siteId;
}

/**
 * The entry for a record in an archive of this site, whose sys tenant lacks its last changes. Undefined if it
 * changes nothing.
 */
export function recoveredEntry(
  before: Entry | undefined,
  record: CatalogueRecord,
  location: string,
  siteId: string,
): Entry | undefined {
  const origin = publicLocation(location);
  if (record.kind === 'erased') return before && archivedEntry(before, record, origin);
  if (record.kind === 'token')
    return before && record.isRevoked ? archivedEntry(before, record, origin) : undefined;
  if (record.site !== siteId)
    return before && endedIn(record) !== null ? archivedEntry(before, record, origin) : undefined;
  const known = tenantOf(before);
  const isHeld = record.kind === 'tenant' && before?.isHeld === true && known?.epoch === record.epoch;
  // This site's rows are the authority for its own settings and its living primaries. The local record stays,
  // and gets a version above the archived one, or readers would prefer the archived record.
  if (record.kind === 'site' || (isHeld && record.drop === null))
    return before && supersedes(record, before.record) && 'version' in before.record
      ? { ...before, record: { ...before.record, version: record.version + 1 } }
      : undefined;
  // The recovered cluster may have written later versions of the record without knowing of the drop. A drop
  // is final within its epoch, so it gets a version above those.
  const version = isHeld ? Math.max(record.version, known.version + 1) : record.version;
  const entry = archivedEntry(before, { ...record, version }, origin);
  return entry && { placement: {}, locations: record.archives.includes(origin) ? [location] : [], ...entry };
}

/**
 * Returns the record of a tenant that the archive lists as a living primary of this site, but whose rows this
 * cluster has lost in a recovery. Otherwise undefined.
 */
export function lostRecord(entry: Entry | undefined, siteId: string): TenantRecord | undefined {
  const record = tenantOf(entry);
  return isUnconfirmed(entry) && record?.site === siteId && record.drop === null ? record : undefined;
}

/** The entry for a record that the paired site `origin` has sent. Undefined if it changes nothing. */
export function receivedEntry(
  before: Entry | undefined,
  record: CatalogueRecord,
  origin: string,
  copies: readonly Copy[],
): Entry | undefined {
  if (before !== undefined && !supersedes(record, before.record) && !confirms(record, before))
    return undefined;
  if (record.kind === 'token') return { ...before, record, origin };
  const names = [nameOf(before) ?? [], copies.map(({ name }) => name)].flat();
  const left = tenantOf(before)?.movedTo === undefined ? {} : ({ hasLeft: true } as const);
  const hasWork = isGone(record) && (names.length > 0 || before !== undefined);
  return {
    ...before,
    record,
    // An erasure is passed on to this site's own standby sites and archives.
    origin: record.kind === 'erased' ? null : origin,
    readFor: undefined,
    isHeld: false,
    formerName: undefined,
    // If the tenant lives again, the other site has undropped it and may have issued new tokens under the
    // revoked names. This site forgets its pending revocations, which would otherwise revoke those tokens.
    revokes: endedIn(record) === null ? undefined : before?.revokes,
    cleanup: hasWork ? (before?.cleanup ?? { names, archives: [], awaitsSites: false, ...left }) : undefined,
  };
}

/**
 * Whether a paired site's record replaces one that was only read in an archive. It does if it is at least as
 * new. An erasure also replaces an unconfirmed drop or erasure of a higher epoch, because a forged record in
 * the archive could otherwise keep a copy from being erased.
 */
const confirms = (record: CatalogueRecord, before: Entry): boolean =>
  isUnconfirmed(before) &&
  (!supersedes(before.record, record) || (record.kind === 'erased' && endedIn(before.record) !== null));

const isGone = (record: CatalogueRecord): boolean =>
  record.kind === 'erased' || (record.kind === 'tenant' && record.drop?.data === 'expired');

/** The record of a tenant whose archive this site purges: a primary, or a dropped one that has data left. */
export function ownTenantOf(entry: Entry): TenantRecord | undefined {
  const record = entry.origin === null ? tenantOf(entry) : undefined;
  return entry.isHeld === true || record?.drop?.data === 'retained' ? record : undefined;
}

export function withWindow(entry: Entry, next: RetentionWindow): Entry {
  const { record } = entry;
  if (record.kind !== 'tenant') return entry;
  // For a primary, each scan derives `siteKeepMs` from the settings, so the recorded value is kept here.
  const window = entry.isHeld === true ? { ...next, siteKeepMs: record.window?.siteKeepMs ?? 0 } : next;
  if (isDeepStrictEqual(window, record.window)) return entry;
  return { ...entry, record: { ...record, window, version: record.version + 1 } };
}

function previousOf(before: Entry | undefined, { jobs }: Copy): RemoteSettings | undefined {
  const known = tenantOf(before);
  if (before === undefined || known === undefined) return undefined;
  if (before.origin !== null) return { origin: before.origin, jobs: known.jobs };
  const isRescheduled = before.inherits === undefined && !isDeepStrictEqual(jobs, known.jobs);
  return before.previous && { ...before.previous, ...(isRescheduled && { jobs: undefined }) };
}

const settingText = (record: TenantRecord): string => JSON.stringify({ ...settingOf(record), options: '' });

/** Whether the primary's site has changed the tenant's destination, and this copy's has not followed yet. */
export function hasOutdatedDest(entry: Entry, { dest }: Copy, site: SiteArchives): boolean {
  const record = tenantOf(entry);
  if (record === undefined || entry.origin === null || dest === null) return false;
  return entry.followedArchive !== settingText(record) && isOutdated(site, dest, record, entry.origin);
}

/** Notes that no copy has a destination to give up, if that is so. Otherwise returns the same object. */
export function withFollowedArchive(entry: Entry, copies: readonly Copy[], site: SiteArchives): Entry {
  const record = entry.origin === null ? undefined : tenantOf(entry);
  if (record?.drop !== null || entry.followedArchive === settingText(record)) return entry;
  if (copies.some(copy => hasOutdatedDest(entry, copy, site))) return entry;
  return { ...entry, followedArchive: settingText(record) };
}

/** Puts `location` last, in place of the same one with other credentials. */
export const withLocation = (all: readonly string[], location: string): string[] => [
  ...all.filter(each => publicLocation(each) !== publicLocation(location)),
  location,
];

/** Only the site that created or undropped a tenant stores what it supersedes. The record keeps that. */
function withSuccession(
  { incarnation, parameters }: Copy,
  known: TenantRecord | undefined,
): Copy['parameters'] {
  const [own, recorded] = [parameters[successionParameter], known?.parameters[successionParameter]];
  const periodIn = (text: string): number => namedPeriod(successionIds(text), incarnation);
  const isCurrent = recorded === undefined || (own !== undefined && periodIn(own) >= periodIn(recorded));
  return isCurrent ? parameters : { ...parameters, [successionParameter]: recorded };
}

/** Only the site that copied an encrypted tenant stores the original's archive. The record keeps it. */
function originalOf(known: TenantRecord | undefined): Copy['parameters'] {
  const archive = known?.parameters['copied_from_archive'];
  return archive === undefined ? {} : { copied_from_archive: archive };
}

/** The entry of a tenant that is primary at `site`. `isSettingUp`: the site is about to start its archive. */
export function primaryEntry(
  before: Entry | undefined,
  copy: Copy,
  site: string,
  window: RetentionWindow,
  isSettingUp: boolean,
): Entry {
  const { name, incarnation, epoch, group, protection, jobs, placement, createTime } = copy;
  const dest = isSettingUp ? null : copy.dest;
  const known = tenantOf(before);
  const { periods = [], archives = [], version = 0 } = known ?? {};
  const end = periods.length === 0 ? 0 : (periods.at(-1)?.to ?? null);
  const origin = before?.origin ?? null;
  const inherited = known && origin !== null ? (settingOf(known) ?? undefined) : before?.owedArchive;
  const owedArchive = dest === null ? inherited : undefined;
  const record: TenantRecord = {
    kind: 'tenant',
    incarnation,
    name,
    site,
    epoch,
    version,
    group,
    protection,
    jobs,
    parameters: { ...originalOf(known), ...withSuccession(copy, known) },
    periods: end === null ? periods : [...periods, { from: Math.max(end, createTime), to: null }],
    drop: null,
    ...(known?.movedTo !== undefined && known.epoch === epoch && { movedTo: known.movedTo }),
    ...(known?.moveTarget !== undefined && known.epoch === epoch && { moveTarget: known.moveTarget }),
    window,
    ...destinationFields(dest, owedArchive, archives.length > 0),
    archives: dest?.enabled === true ? withLocation(archives, publicLocation(dest.location)) : archives,
  };
  const previous = previousOf(before, copy);
  return {
    ...before,
    record: known && isDeepStrictEqual(record, known) ? known : { ...record, version: version + 1 },
    origin: null,
    isHeld: true,
    placement,
    ...(previous && { previous }),
    ...((owedArchive ?? before?.owedArchive) && { owedArchive }),
    ...(before?.followedArchive !== undefined && { followedArchive: undefined }),
    ...(dest?.enabled === true && { dest, locations: withLocation(before?.locations ?? [], dest.location) }),
    ...(known &&
      origin !== null && {
        inherits: { jobs: known.jobs, site: known.site, origin, leftJobs: before?.heldJobs },
      }),
    ...((jobs.length > 0 || before?.heldJobs) && { heldJobs: jobs }),
    ...(known?.drop?.revokedTokens && { revokes: [...(before?.revokes ?? []), ...known.drop.revokedTokens] }),
    ...(before?.cleanup && { cleanup: undefined }),
  };
}

/** A drop whose terms were not stored, for example because the disk was full. */
export const unseenDrop: Drop = { isArchived: false, withStandbys: false, data: 'kept' };

export function withoutMove(record: TenantRecord): TenantRecord {
  const { movedTo: _, ...rest } = record;
  return rest;
}

export const droppedRecord = (record: TenantRecord, drop: Drop, now: number): TenantRecord => ({
  ...withoutMove(record),
  version: record.version + 1,
  periods: record.periods.map(({ from, to }) => ({ from, to: to ?? Math.max(from, now) })),
  drop,
});

/** Whether it is a dropped tenant that can come back, and has the name if one is given. */
export const isRetained = (record: TenantRecord, name: string | null): boolean =>
  record.drop !== null && record.drop.data !== 'expired' && record.name === (name ?? record.name);

/** Notes a revoked token for a dropped tenant. Only the site that answers for the record may change that. */
export function withRevocation(entry: Entry, token: string): Entry {
  const record = tenantOf(entry);
  if (!record?.drop || record.drop.revokedTokens?.includes(token)) return entry;
  if (entry.origin !== null) return { ...entry, revokes: [...new Set([...(entry.revokes ?? []), token])] };
  const drop = { ...record.drop, revokedTokens: [...(record.drop.revokedTokens ?? []), token] };
  return { ...entry, record: { ...record, version: record.version + 1, drop } };
}

export const dropTimeOf = ({ periods }: TenantRecord): number => periods.at(-1)?.to ?? 0;

/** The epoch up to which the tenant's history has ended, or null if it lives. */
export function endedIn(record: CatalogueRecord): number | null {
  if (record.kind === 'erased') return record.epoch - 1;
  return record.kind === 'tenant' && record.drop !== null ? record.epoch : null;
}

export const isEndedBy = (record: CatalogueRecord, { epoch }: Pick<Copy, 'epoch'>): boolean =>
  epoch <= (endedIn(record) ?? -1);

export const isSettledStandby = ({ isPrimary, isFenced, isChangingRole }: Copy): boolean =>
  !isPrimary && !isFenced && !isChangingRole;

/**
 * The drop mark for a standby of a tenant that another pair may have opened. A failover here could not ask
 * that pair, so the copy opens only by force, also in the epoch that it may yet follow (W47). The old primary
 * is exempt until it follows, because it may have to roll its switchover back.
 */
export function movedMark({ record, origin }: Entry, copy: Copy): number | undefined {
  if (record.kind !== 'tenant' || record.movedTo === undefined || !isSettledStandby(copy)) return undefined;
  return origin === null && copy.epoch <= record.epoch ? undefined : Math.max(copy.epoch, record.epoch + 1);
}

/**
 * The target of the rolled-back move that still holds this standby back. It may have announced a switchover,
 * and can no longer withdraw that notice, because its credential was revoked.
 */
export function withdrawnTarget({ record }: Entry, copy: Copy): string | undefined {
  if (record.kind !== 'tenant' || record.drop !== null || record.movedTo !== undefined) return undefined;
  const isHeld = !copy.isPrimary && copy.droppedIn === record.epoch + 1 && copy.epoch <= record.epoch;
  return isHeld ? record.moveTarget : undefined;
}

/** Whether a standby that a move held back has become primary by a switchover, and still has its mark. */
export function hasOvertakenMove({ record, isHeld }: Entry, copy: Copy): boolean {
  const isOwn = isHeld === true && record.kind === 'tenant' && record.epoch === copy.epoch;
  return isOwn && copy.isPrimary && !copy.isChangingRole && copy.droppedIn === copy.epoch;
}

/**
 * What becomes of a copy here of a dropped tenant. A standby stays while it may be the only complete copy,
 * and so does a fenced primary, which may have commits that the dropped history lacks.
 */
export function fateOf(copy: Copy, { drop, epoch, movedTo }: TenantRecord): 'keep' | 'fence' | 'remove' {
  // The standbys of a tenant that has moved have followed it into later epochs.
  if (drop !== null && movedTo !== undefined && isSettledStandby(copy)) return 'remove';
  if (drop === null || copy.epoch > epoch || copy.isChangingRole) return 'keep';
  if (copy.isPrimary) return copy.epoch < epoch ? 'fence' : 'keep';
  if (drop.data === 'expired') return 'remove';
  return drop.isArchived && !copy.isFenced && drop.withStandbys ? 'remove' : 'keep';
}

/** How long retention keeps a dropped tenant. Null if for ever. */
export function keepMsOf(
  { drop, jobs, archives }: TenantRecord,
  site: Settings['jobs'],
  defaultMs: number,
): number | null {
  const [own, shared] = [jobs, site].map(all => all.find(({ kind }) => kind === 'retention'));
  const schedule = own?.schedule ?? shared?.schedule ?? null;
  if (drop?.data !== 'retained' || archives.length === 0 || own?.paused || shared?.paused) return null;
  if (schedule === null) return defaultMs > 0 ? defaultMs : null;
  return schedule.when === 'off' ? null : schedule.keepMs;
}

/**
 * Whether this site keeps standbys of a paired site's tenants. The site that issued the pairing's credential
 * keeps none at first, unless the pairing is mutual. It does once a tenant has changed roles between the two,
 * also if that one is gone.
 */
export const followsSite = (
  { site, isFollower, isMutual }: Pairing,
  entries: readonly Entry[],
  isHere: (incarnation: string) => boolean,
): boolean =>
  isFollower ||
  isMutual === true ||
  entries.some(entry => {
    if (entry.previous?.origin === site) return true;
    const record = entry.origin === site ? tenantOf(entry) : undefined;
    return (
      entry.origin === site &&
      (wasPrimaryHere(entry) || (record?.drop === null && isHere(record.incarnation)))
    );
  });

/** The living tenants of a paired site that should have a copy here, and have none. */
export function missingAt(
  pairing: Pairing,
  entries: readonly Entry[],
  isHere: (incarnation: string) => boolean,
): TenantRecord[] {
  const { site, id, pattern } = pairing;
  const theirs = entries.flatMap(entry => (entry.origin === site && tenantOf(entry)) || []);
  // A rebuilt site may be paired under the name of a lost one.
  const living = theirs.filter(each => each.drop === null && each.site === (id ?? each.site));
  const follows = followsSite(pairing, entries, isHere);
  const former = new Set(entries.filter(wasPrimaryHere).map(nameOf));
  return living.filter(
    ({ incarnation, name }) =>
      (follows || former.has(name)) && !isHere(incarnation) && matchesGlob(pattern, name),
  );
}
