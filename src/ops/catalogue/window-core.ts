/**
 * Decides how much of a tenant's archive retention keeps. Pure. The window is part of the tenant's record, so
 * it reaches every site that takes the archive over. Such a site may keep more by its own settings.
 *
 * Must never shorten a window unless an operator has changed it, or take an unknown window for a short one.
 */
import type { RetentionWindow, SiteRecord, TenantRecord } from '../../archive/catalogue/records.ts';

export type SiteLookup = (id: string) => SiteRecord | undefined;
type Jobs = TenantRecord['jobs'];

/** In `awaits`: the tenant may have had another primary, of which only its archive can have a record. */
export const unknownSite = '';

/** Null is for ever. */
const longer = (one: number | null, other: number | null): number | null =>
  one === null || other === null ? null : Math.max(one, other);

/** Undefined if retention has no schedule among these jobs. */
export const scheduledKeepMs = (jobs: Jobs = []): number | null | undefined =>
  jobs.find(({ kind }) => kind === 'retention')?.schedule?.keepMs;

/** Undefined for a site before release 0.5.0. */
export function configuredKeepMs(site: SiteRecord | undefined): number | null | undefined {
  const value = site?.config?.['jobs.retentionMs'];
  return typeof value === 'number' ? value || null : undefined;
}

/** What a site's settings keep of a tenant with these jobs. Undefined if its record does not say. */
export const keepMsAt = (site: SiteRecord | undefined, jobs: Jobs = []): number | null | undefined =>
  [scheduledKeepMs(jobs), scheduledKeepMs(site?.jobs), configuredKeepMs(site)].find(ms => ms !== undefined);

function resolved(window: RetentionWindow, sites: SiteLookup): RetentionWindow {
  const { awaits, ...known } = window;
  const theirs = awaits === undefined ? undefined : keepMsAt(sites(awaits));
  return theirs === undefined ? window : { ...known, keepMs: longer(known.keepMs, theirs) };
}

/** The window that was in force at the site that wrote the record. */
export function windowOf({ window, jobs, site }: TenantRecord, sites: SiteLookup): RetentionWindow {
  if (window === undefined) {
    const keepMs = keepMsAt(sites(site), jobs);
    return keepMs === undefined ? { keepMs: 0, awaits: site } : { keepMs };
  }
  const { siteKeepMs = 0, ...rest } = resolved(window, sites);
  return { ...rest, keepMs: longer(rest.keepMs, siteKeepMs) };
}

/** What a site whose own settings say `ownMs` keeps. Null if it deletes nothing. */
export const keptMs = ({ keepMs, awaits }: RetentionWindow, ownMs: number | null): number | null =>
  awaits === undefined ? longer(keepMs, ownMs) : null;

export interface Primary extends Pick<TenantRecord, 'site' | 'epoch' | 'jobs'> {
  /** The tenant's last record, and whether the tenant has been primary here ever since. */
  readonly known: TenantRecord | undefined;
  readonly isHeld: boolean;
  /** The id of a paired site. */
  readonly partner: string | undefined;
}

/** The window to record for a tenant that is primary at `site`. */
export function primaryWindow(primary: Primary, sites: SiteLookup): RetentionWindow {
  const ownMs = keepMsAt(sites(primary.site), primary.jobs) ?? null;
  return { ...resolved(carriedWindow(primary, ownMs, sites), sites), siteKeepMs: ownMs ?? 0 };
}

function carriedWindow(primary: Primary, ownMs: number | null, sites: SiteLookup): RetentionWindow {
  const { known, isHeld, site, epoch, jobs, partner } = primary;
  if (known === undefined) return epoch > 1 ? { keepMs: 0, awaits: unknownSite } : { keepMs: ownMs };
  if (!isHeld) {
    const isBackUnannounced = known.site === site && known.drop === null && epoch > known.epoch;
    return { ...(isBackUnannounced && { awaits: unknownSite }), ...windowOf(known, sites) };
  }
  if (known.window !== undefined) return known.window;
  // Under release 0.4.0 the tenant may have come here without its window.
  const isScheduled = [jobs, sites(site)?.jobs].some(each => scheduledKeepMs(each) !== undefined);
  return epoch > 1 && !isScheduled && partner !== undefined
    ? { keepMs: 0, awaits: partner }
    : { keepMs: ownMs };
}

/** Completes a window with the one that the previous primary has left in the archive. */
export const withArchived = (own: RetentionWindow, archived: RetentionWindow): RetentionWindow => ({
  ...archived,
  keepMs: longer(own.keepMs, archived.keepMs),
});

/** The window after an edit of the configuration, or undefined if the edit does not concern the tenant. */
export function editedWindow(
  { window, jobs }: TenantRecord,
  before: SiteRecord | undefined,
  after: SiteRecord,
): RetentionWindow | undefined {
  const [from, to] = [configuredKeepMs(before), configuredKeepMs(after)];
  const isScheduled = [jobs, after.jobs].some(each => scheduledKeepMs(each) !== undefined);
  if (from === undefined || to === undefined || from === to || isScheduled) return undefined;
  // An operator who raises the value does not mean to lose what an even longer window has kept.
  return { keepMs: longer(from, to) === to && window !== undefined ? longer(window.keepMs, to) : to };
}
