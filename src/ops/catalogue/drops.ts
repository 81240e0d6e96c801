/** Drops a primary so that it can be brought back, and brings it back. */
import type { DropOptions, UndropRequest } from '../../api/site/catalogue-types.ts';
import { matchesGlob } from '../../api/tenant-batch.ts';
import type { Progress } from '../../api/tenant-types.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { claimOf } from '../../archive/erase.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import { wallMicros } from '../../base/scalars.ts';
import { successionParameter, successionText } from '../../base/succession.ts';
import { shellQuoted } from '../../base/shell-word.ts';
import { archiveOptionsText } from '../../sys/archive-dest.ts';
import type { ArchiveExchange } from './archive-exchange.ts';
import type { Destinations } from './destinations.ts';
import {
  type Copy,
  type Drop,
  dropTimeOf,
  type Entry,
  isRetained,
  isUnconfirmed,
  lostRecord,
  tenantOf,
} from './entries.ts';
import { ownArchive } from './handovers.ts';
import type { CataloguePorts } from './ports.ts';
import { applyRevocations } from './revocations.ts';
import { applyJobs, applyToTenant, noteOn } from './settings.ts';

export const archiveSource = (location: string, incarnation: string): string =>
  `LOCATION=${location}${location.includes('?') ? '&' : '?'}tenant=${incarnation}`;

/** The site's own default, or else the archive that it has taken over from a paired site. */
function defaultArchiveOf({ site, store }: CataloguePorts, tenant: string): string | null {
  const { defaultArchive, pairings } = site();
  const matching = pairings.filter(({ pattern }) => matchesGlob(pattern, tenant));
  return ownArchive({ defaultArchive, pairings: matching }, () => store.entries);
}

/** Stops the primary's writes and archives its last commits. Throws OBS_SITE_REMOVAL_REFUSED. */
export async function prepareDrop(
  ports: CataloguePorts,
  destinations: Destinations,
  copy: Copy,
  { force, withStandbys = false }: DropOptions,
): Promise<Drop> {
  const { operations, askLeader, site, logger, failures } = ports;
  const { name: tenant, dest } = copy;
  // The reconciler sets up a new tenant's archive in the background, and may not have finished. A drop that
  // also removes the standbys starts the archive itself, because an undrop restores from it.
  const isOwed = dest === null || (!dest.enabled && site().archiving.includes(copy.incarnation));
  let isArchived = false;
  try {
    const owed = isOwed && withStandbys;
    const next =
      owed && dest === null ? await destinations.next(copy, defaultArchiveOf(ports, tenant)) : null;
    if (next !== null) await operations.setLogArchiveDest(tenant, next.text);
    const starts = owed && (dest !== null || next?.isStopped === false);
    if (starts) await failures.attempt('start the archive before a drop', operations.archivelog(tenant));
    if (starts || dest?.enabled === true) {
      if (withStandbys)
        await operations.backup(tenant, { reuse: { since: wallMicros(0), standbySince: null } }, () => {});
      isArchived = await askLeader(copy, { kind: 'close' });
    }
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    const why = `its last commits cannot be archived: ${error.message}`;
    const next =
      'Repair the archive and run the command again, or add --force to lose them. A drop frees no space in a full archive. ' +
      `For that, run obstandby archive purge --all --keep DURATION, or delete the tenant for good: obstandby tenant erase ${tenant}`;
    if (withStandbys && !force)
      throw new ObError('OBS_SITE_REMOVAL_REFUSED', { what: 'drop', tenant, why, next }, error);
    logger.warn({ tenant, code: error.code }, 'dropping a tenant whose last commits are not archived');
  }
  return { isArchived, withStandbys, data: 'retained' };
}

/** Newest first. */
export const droppedAmong = (entries: readonly Entry[], name: string | null): TenantRecord[] =>
  entries
    .flatMap(entry => tenantOf(entry) ?? [])
    .filter(each => isRetained(each, name))
    .sort((one, other) => dropTimeOf(other) - dropTimeOf(one));

/**
 * The tenant returns as a standby of its archive and is promoted. So it keeps its incarnation and its
 * history, and the archive decides between two sites that both try. A repeated command continues from the
 * standby. A tenant that `cluster recover` has lost returns in the same way. `reclaim` gives the ids that
 * the tenant supersedes from then on.
 */
export async function undrop(
  ports: CataloguePorts,
  archives: ArchiveExchange,
  { name, incarnation: wanted }: UndropRequest,
  reclaim: (record: TenantRecord) => readonly string[],
  progress: Progress,
): Promise<string[]> {
  const { store, operations, withArchive, clock, siteId } = ports;
  const refused = (why: string, next: string): ObError =>
    new ObError('OBS_SITE_REMOVAL_REFUSED', { what: 'undrop', tenant: name, why, next });
  const lost = store.entries
    .flatMap(entry => lostRecord(entry, siteId) ?? [])
    .filter(each => each.name === name);
  const record = [...lost, ...droppedAmong(store.entries, name)].find(
    each => each.incarnation === (wanted ?? each.incarnation),
  );
  if (record === undefined)
    throw refused(
      'no such dropped tenant is retained',
      'See obstandby tenant list --dropped. For a dropped tenant that it does not list, use obstandby restore',
    );
  if (record.movedTo !== undefined)
    throw refused(
      `it has moved to ${record.movedTo}`,
      `Use it there, or run obstandby invite tenant ${name} here to move it back`,
    );
  const { incarnation, epoch } = record;
  const { dest, locations = [], placement = {} } = store.entry(incarnation) ?? {};
  const archive = record.archives.at(-1);
  if (archive === undefined)
    throw refused('it had no archive', `If a standby is left, run obstandby failover ${name} --force there`);
  const location =
    locations.findLast(each => placeOf(each) === placeOf(archive)) ?? archives.withKeys(archive);
  const here = (): Copy | undefined => store.copies.find(copy => copy.name === name);
  const isTaken = store.entries.some(
    entry => entry.record !== record && tenantOf(entry)?.name === name && tenantOf(entry)?.drop === null,
  );
  if (isTaken || (here()?.incarnation ?? incarnation) !== incarnation) {
    const from = archiveSource(archive, incarnation).replace('LOCATION=', '');
    throw refused(
      'another tenant has the name',
      `Drop that one, or run obstandby restore NEW_NAME --from ${shellQuoted(from)}`,
    );
  }
  if (here()?.isPrimary && !here()?.isChangingRole)
    throw refused(
      'an outdated copy of it is still listed here',
      `Run obstandby tenant drop ${name} --force first`,
    );
  if (store.returning.has(incarnation)) throw new ObError('OBS_SERVER_TENANT_BUSY', { tenant: name });
  store.returning.add(incarnation);
  try {
    const claim = await withArchive(location, each => claimOf(each, incarnation, clock));
    if (claim !== null && claim.epoch > epoch && claim.siteId !== siteId)
      throw refused(`site ${claim.siteId} has opened it since`, 'Use it there');
    const source = archiveSource(location, incarnation);
    if (here() === undefined)
      await operations.createStandbyTenant({ name, source, ifNotExists: false }, progress);
    else if (here()?.isChangingRole === false) {
      await operations.setLogRestoreSource(name, `${source} DELAY=0s`);
      await operations.recoverStandby(name, { kind: 'unlimited' });
    }
    await store.update();
    const copy = here();
    if (copy === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    // If a recovered cluster learnt of the drop from its archive, it fenced its outdated primary with the
    // next epoch. Standbys may have seen that epoch, so the tenant must open above it.
    const wasFenced = record.drop !== null && isUnconfirmed(store.entry(incarnation));
    await store.unmark(copy, wasFenced ? epoch + 1 : epoch);
    // After the promotion, the catalogue derives the tenant's record from its rows here. The old schedules
    // must be in those rows by then, or the new record would lack the tenant's retention schedule.
    await applyJobs(ports, copy, record.jobs);
    // A site that is down may still have a route to a later tenant of this name, which supersedes this one.
    await store.setParameter(copy.id, successionParameter, successionText(reclaim(record)));
    await ports.root().rootState.refreshTenant(copy.id);
    if (copy.dest?.enabled !== true) {
      const options = record.archiveOptions ?? (dest === undefined ? '' : archiveOptionsText(dest));
      await operations.setLogArchiveDest(name, `LOCATION=${location} ${options}`);
      await operations.archivelog(name);
    }
    await operations.activateStandby(name, {
      maxLagMs: null,
      force: false,
      overrides: ['primary'],
      skipsProbe: true,
      verify: false,
    });
    await store.update();
    await applyRevocations(ports, incarnation);
    await operations.setLogRestoreSource(name, '');
    const isMoved = Object.entries(placement).some(
      ([key, value]) => Reflect.get(copy.placement, key) !== value,
    );
    return [
      ...(record.drop?.isArchived !== false
        ? []
        : ['its last commits before the drop may not have been archived']),
      ...(await applyToTenant(ports, copy, record)),
      ...(isMoved ? await noteOn('its placement', operations.alterTenant(name, placement, progress)) : []),
    ];
  } finally {
    store.returning.delete(incarnation);
    await store.update();
    // A failed undrop can leave a standby behind. It is marked as dropped again, so that only force opens it.
    if (tenantOf(store.entry(incarnation))?.drop)
      for (const copy of store.copiesOf(incarnation)) await store.mark(copy, epoch);
  }
}
