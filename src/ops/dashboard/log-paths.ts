/** Describes how the log of a site's standbys reaches it, with the delay on each link. Pure. */
import { cannotReadArchive } from '../../api/status/archive-sources.ts';
import { atRiskWarningSeconds, lagsOf } from '../../api/status/lags.ts';
import type { LogLink, LogPath, Overview } from '../../api/status/overview-types.ts';
import { sourceAddresses, sourceArchive, sourceSiteOf } from '../../api/status/source-site.ts';
import type { SiteInfo } from '../../api/site/site-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { countText } from '../../base/quantities.ts';

type Standby = NonNullable<TenantInfo['standby']> & { readonly info: TenantInfo };

/** `now` is in microseconds since 1970. */
export function logPathsOf(
  tenants: readonly TenantInfo[],
  site: SiteInfo | null,
  siteNames: Overview['siteNames'],
  now: number,
): LogPath[] {
  // A fenced copy pulls no log, which says nothing about the network.
  const standbys = tenants.flatMap(info =>
    info.standby?.source && !info.standby.closed && info.fenced !== true ? { ...info.standby, info } : [],
  );
  const siteOf = (standby: Standby): string | null => {
    const addresses = sourceAddresses(standby);
    if (addresses === undefined) return null;
    const id = sourceSiteOf(standby, site?.pairings);
    return (
      siteNames[id ?? ''] ??
      site?.pairings.find(each => id !== undefined && each.id === id)?.site ??
      addresses
    );
  };
  const bySource = Map.groupBy(standbys, standby => siteOf(standby) ?? sourceArchive(standby));
  return [...bySource.values()].map(group => {
    const name = group.map(siteOf)[0] ?? null;
    const archive = group
      .map(standby => sourceArchive(standby) ?? standby.pairedArchive)
      .find(each => each !== undefined);
    const isIdle = name !== null && group.every(({ primaryLife }) => primaryLife === undefined);
    return {
      site: name ?? siteNames[group[0]?.primaryLife?.site ?? ''] ?? null,
      tenants: group.length,
      direct: name === null ? null : directLink(group),
      archive:
        archive === undefined
          ? null
          : { name: archive, ...(isIdle ? { written: unchecked, read: unused } : archiveLinks(group, now)) },
      replay: replayLink(group),
    };
  });
}

const unused: LogLink = { health: 'unknown', seconds: null, text: 'not in use' };
const unchecked: LogLink = { ...unused, text: 'not checked' };

const isStreaming = ({ transport }: Standby): boolean => transport === 'network';

const largest = (values: readonly (number | undefined)[]): number | null =>
  values.reduce<number | null>(
    (most, value) => (value === undefined ? most : Math.max(most ?? 0, value)),
    null,
  );

const delayLink = (seconds: number | null, text: string): LogLink =>
  seconds === null
    ? { health: 'unknown', seconds, text: 'unknown' }
    : { health: seconds > atRiskWarningSeconds ? 'warning' : 'ok', seconds, text };

const ofSome = (text: string, some: readonly Standby[], all: readonly Standby[]): string =>
  some.length === all.length ? text : `${text} for ${countText(some.length, 'tenant')}`;

function directLink(group: readonly Standby[]): LogLink {
  const down = group.filter(standby => !isStreaming(standby) || standby.syncStatus === 'CHECK NETWORK');
  if (down.length > 0) return { health: 'critical', seconds: null, text: ofSome('down', down, group) };
  return delayLink(largest(group.map(({ info }) => lagsOf(info).flush?.seconds)), 'behind');
}

function archiveLinks(group: readonly Standby[], now: number): Record<'written' | 'read', LogLink> {
  const reading = group.filter(({ primaryLife }) => primaryLife && primaryLife.state !== 'unreadable');
  const failing = group.filter(
    ({ info, primaryLife }) => primaryLife?.state === 'unreadable' || cannotReadArchive(info),
  );
  const silent = reading.filter(({ primaryLife }) => primaryLife?.state === 'silent');
  const ageOf = (time: number): number => Math.max(0, now - time) / 1e6;
  const age = largest(reading.map(({ primaryLife }) => primaryLife && ageOf(primaryLife.time)));
  // The rest of a standby's lag is the age of its news from the archive.
  const unread = reading.map(({ lag: { flush, datumTime } }) =>
    flush.seconds === null || datumTime === null
      ? undefined
      : flush.bytes === 0
        ? 0
        : Math.max(0, flush.seconds - ageOf(datumTime)),
  );
  return {
    written:
      silent.length > 0
        ? { health: 'critical', seconds: age, text: ofSome('silent', silent, reading) }
        : { ...delayLink(age, 'ago'), ...(age !== null && { health: 'ok' }) },
    read:
      failing.length > 0
        ? { health: 'critical', seconds: null, text: ofSome('cannot be read', failing, group) }
        : delayLink(largest(unread), 'unread'),
  };
}

/** A delay that was configured is no lag. */
function replayLink(group: readonly Standby[]): LogLink {
  const seconds = group.map(({ info, applyDelayMs = 0 }) => {
    const { flush, apply } = lagsOf(info);
    return flush && apply ? Math.max(0, apply.seconds - flush.seconds - applyDelayMs / 1_000) : undefined;
  });
  return delayLink(largest(seconds), 'to replay');
}
