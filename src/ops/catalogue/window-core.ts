/**
 * Decides how much of a tenant's archive retention keeps. Pure. The window is part of the tenant's record, so
 * it reaches every site that takes the archive over. Such a site may keep more by its own settings.
 *
 * Must never shorten a window unless an operator has changed it, or take an unknown window for a short one.
 */
import type { RetentionWindow, SiteRecord, TenantRecord } from '../../archive/catalogue/records.ts';

export type SiteLookup = (id: string) => SiteRecord | undefined;
type Jobs = TenantRecord['jobs'];

/** How much a setting keeps: so many milliseconds, or everything. */
type Keep = number | 'for-ever';

/** Records and schedules store "for ever" as null. */
const keepOf = (ms: number | null): Keep => ms ?? 'for-ever';
const storedMs = (keep: Keep): number | null => (keep === 'for-ever' ? null : keep);

const longer = (one: Keep, other: Keep): Keep =>
  one === 'for-ever' || other === 'for-ever' ? 'for-ever' : Math.max(one, other);

/** The stored form of the longer of a window and a setting. */
const extendedMs = ({ keepMs }: RetentionWindow, keep: Keep): number | null =>
  storedMs(longer(keepOf(keepMs), keep));

/** The minimum of a window that asks for nothing. The setting of a site is always added to it. */
const noMinimum = 0;

/** In `awaits`: the tenant may have had another primary, of which only its archive can have a record. */
export const unknownSite = '';

/** A window that is unknown until the settings of that site have been read. Nothing is deleted meanwhile. */
export const unknownWindow = (site: string): RetentionWindow => ({ keepMs: noMinimum, awaits: site });

export function scheduledKeep(jobs: Jobs = []): Keep | 'unscheduled' {
  const schedule = jobs.find(({ kind }) => kind === 'retention')?.schedule;
  return schedule ? keepOf(schedule.keepMs) : 'unscheduled';
}

export const hasSchedule = (jobs: Jobs | undefined): boolean => scheduledKeep(jobs) !== 'unscheduled';

/** A site's stored record may lack its configuration. */
export function configuredKeep(site: SiteRecord | undefined): Keep | 'unknown' {
  const ms = site?.config?.['jobs.retentionMs'];
  if (typeof ms !== 'number') return 'unknown';
  return ms === 0 ? 'for-ever' : ms;
}

/** The tenant's schedule overrides the site's, which overrides the configuration. */
const keepAt = (site: SiteRecord | undefined, jobs: Jobs = []): Keep | 'unknown' =>
  [scheduledKeep(jobs), scheduledKeep(site?.jobs)].find(keep => keep !== 'unscheduled') ??
  configuredKeep(site);

/** The stored form of what a site's own settings keep. If they are unknown, that is everything. */
export function ownKeepMs(site: SiteRecord | undefined, jobs: Jobs = []): number | null {
  const keep = keepAt(site, jobs);
  return storedMs(keep === 'unknown' ? 'for-ever' : keep);
}

function resolved(window: RetentionWindow, sites: SiteLookup): RetentionWindow {
  const { awaits, ...known } = window;
  if (awaits === undefined) return window;
  const theirs = keepAt(sites(awaits));
  return theirs === 'unknown' ? window : { ...known, keepMs: extendedMs(known, theirs) };
}

/** The window that was in force at the site that wrote the record. */
export function windowOf({ window, jobs, site }: TenantRecord, sites: SiteLookup): RetentionWindow {
  if (window === undefined) {
    const keep = keepAt(sites(site), jobs);
    return keep === 'unknown' ? unknownWindow(site) : { keepMs: storedMs(keep) };
  }
  const { siteKeepMs = noMinimum, ...rest } = resolved(window, sites);
  return { ...rest, keepMs: extendedMs(rest, siteKeepMs) };
}

/** What a site whose own settings say `ownMs` keeps. Null if it deletes nothing. */
export const keptMs = (window: RetentionWindow, ownMs: number | null): number | null =>
  extendedMs(window, window.awaits === undefined ? keepOf(ownMs) : 'for-ever');

export interface Primary extends Pick<TenantRecord, 'site' | 'epoch' | 'jobs'> {
  /** The tenant's last record, and whether the tenant has been primary here ever since. */
  readonly known: TenantRecord | undefined;
  readonly isHeld: boolean;
  /** The id of a paired site. */
  readonly partner: string | undefined;
}

/** The window to record for a tenant that is primary at `site`. */
export function primaryWindow(primary: Primary, sites: SiteLookup): RetentionWindow {
  const ownMs = ownKeepMs(sites(primary.site), primary.jobs);
  // A null `ownMs` means that this site deletes nothing. It is recorded as no minimum. If it were recorded as
  // "for ever", the next primary would inherit that and never purge the archive.
  return { ...resolved(carriedWindow(primary, ownMs, sites), sites), siteKeepMs: ownMs ?? noMinimum };
}

function carriedWindow(primary: Primary, ownMs: number | null, sites: SiteLookup): RetentionWindow {
  const { known, isHeld, site, epoch, jobs, partner } = primary;
  // An epoch above 1 shows a role change, and the earlier primary may have had a longer window.
  if (known === undefined) return epoch > 1 ? unknownWindow(unknownSite) : { keepMs: ownMs };
  if (!isHeld) {
    const isBackUnannounced = known.site === site && known.drop === null && epoch > known.epoch;
    return { ...(isBackUnannounced && { awaits: unknownSite }), ...windowOf(known, sites) };
  }
  if (known.window !== undefined) return known.window;
  // Without a recorded window, the tenant may have come from the paired site with a longer one. Unless a
  // schedule sets the window here, it is unknown until that site's settings have been read.
  const isScheduled = [jobs, sites(site)?.jobs].some(hasSchedule);
  return epoch > 1 && !isScheduled && partner !== undefined ? unknownWindow(partner) : { keepMs: ownMs };
}

/** Completes a window with the one that the previous primary has left in the archive. */
export const withArchived = (own: RetentionWindow, archived: RetentionWindow): RetentionWindow => ({
  ...archived,
  keepMs: extendedMs(own, keepOf(archived.keepMs)),
});

/** The window after an edit of the configuration, or undefined if the edit does not concern the tenant. */
export function editedWindow(
  { window, jobs }: TenantRecord,
  before: SiteRecord | undefined,
  after: SiteRecord,
): RetentionWindow | undefined {
  const [from, to] = [configuredKeep(before), configuredKeep(after)];
  const isScheduled = [jobs, after.jobs].some(hasSchedule);
  if (from === 'unknown' || to === 'unknown' || from === to || isScheduled) return undefined;
  // The tenant may have inherited a window that is longer than even the new value. An operator who raises the
  // value does not mean to delete more, so the longer of the two applies. A lowered value applies as it is.
  return { keepMs: longer(from, to) === to && window !== undefined ? extendedMs(window, to) : storedMs(to) };
}
