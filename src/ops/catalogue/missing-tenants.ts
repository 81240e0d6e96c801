/**
 * What the catalogue adds to a role change of many tenants: those of a paired site that have no copy here
 * (W22, W28), and the primaries here that a paired site has replaced (W29).
 */
import { type MissingTenant, missingOutcome } from '../../api/site/catalogue-types.ts';
import type { RoleChangeOutcome, SiteFinding, SiteRoleChange } from '../../api/site/site-types.ts';
import type { ActionResult } from '../../api/tenant-batch.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { shellWord } from '../../base/shell-word.ts';
import { sourceOf } from '../site/reconcile/reconcile-core.ts';
import type { Pairing } from '../site/site-store.ts';
import type { ArchiveExchange } from './archive-exchange.ts';
import { archiveSource } from './drops.ts';
import { followsSite, tenantOf } from './entries.ts';
import { askWaitMs } from './limits.ts';
import { unknownTenants } from './newcomers.ts';
import type { CataloguePorts } from './ports.ts';
import type { SiteExchange } from './site-exchange.ts';

export interface Missing extends MissingTenant {
  readonly record: TenantRecord;
  readonly pairing: Pairing;
}

/**
 * A failover takes a tenant without a standby from its archive, under the same guards as any other.
 *
 * @param hasRival another missing tenant has the same name
 */
export async function recoverMissing(
  { operations, root }: CataloguePorts,
  archives: ArchiveExchange,
  missing: Missing,
  request: SiteRoleChange,
  hasRival: boolean,
): Promise<ActionResult & Pick<RoleChangeOutcome, 'certificate'>> {
  const { name, pairing, record } = missing;
  const { kind, planOnly, maxLagMs, force, overrides } = request;
  const archive = record.archives.at(-1);
  const here = root().rootState.named(name);
  const isTaken = here?.status === 'NORMAL' && here.incarnation !== record.incarnation;
  if (kind !== 'failover' || archive === undefined) return missingOutcome(missing);
  // A failover here could not ask the other pair whether that has opened the tenant (W47).
  if (record.movedTo !== undefined)
    return { state: 'incomplete', detail: `left out: ${movingAdvice(missing, archive)}` };
  if (hasRival && !isTaken) {
    const uri = archiveSource(archive, record.incarnation).replace('LOCATION=', '');
    const choose = `obstandby standby create ${name} --location ${shellWord(uri)}`;
    const detail = `left out the tenant of site ${record.site}, because another site has one of this name; to choose it, run ${choose} and repeat the command`;
    return { state: 'incomplete', detail };
  }
  if (isTaken || record.group !== null) {
    const why = isTaken
      ? `another tenant has its name here; if that is not needed, run obstandby tenant drop ${name} --force and repeat the command`
      : `it belongs to group ${record.group}; see obstandby group restore`;
    return { state: 'incomplete', detail: `left out: it is only in ${archive}, and ${why}` };
  }
  if (planOnly) return { state: 'planned', detail: `it has no standby here, and is taken from ${archive}` };
  const source = archiveSource(archives.withKeys(archive), record.incarnation);
  await operations.createStandbyTenant({ name, source, ifNotExists: true }, () => {});
  // The source also gets the address of the old primary, so that the failover probes that primary first,
  // and fences it when it returns.
  await operations.setLogRestoreSource(name, `${sourceOf({ ...pairing, archive: null }, name)} ${source}`);
  const { certificate, unfencedArchive } = await operations.activateStandby(name, {
    maxLagMs,
    force,
    overrides,
    verify: false,
  });
  const detail = `primary here, epoch ${certificate?.newEpoch}; taken from ${archive}`;
  if (unfencedArchive === undefined) return { state: 'done', detail, certificate };
  return { state: 'incomplete', detail: `${detail}, which is not fenced`, certificate };
}

function movingAdvice({ name, record }: Missing, archive: string): string {
  const uri = archiveSource(archive, record.incarnation).replace('LOCATION=', '');
  const take = `obstandby standby create ${name} --location ${shellWord(uri)}, and obstandby failover ${name} --force`;
  return `it was being moved to ${record.movedTo}; only if that pair does not serve it, run ${take}`;
}

/** For a missing tenant whose site does not respond. */
export function missingFinding(store: CataloguePorts['store'], { name, site, record }: Missing): SiteFinding {
  const isArchived = record.archives.length > 0;
  const take = store.copies.some(copy => copy.name === name)
    ? `another tenant has its name here. If that is not needed, run obstandby tenant drop ${name} --force, and then obstandby failover --all`
    : 'obstandby failover --all';
  return {
    subject: name,
    onlyAt: site,
    problem: `this tenant of ${site} has no copy here${isArchived ? '' : ' and no archive'}`,
    nextStep: `Start ${site} again. If it is lost: ${isArchived ? take : `obstandby standby unfollow ${site}`}`,
  };
}

/** One row for a tenant here and a missing tenant of the same name, which could not be recovered. */
export function jointOutcome(here: RoleChangeOutcome, missing: RoleChangeOutcome): RoleChangeOutcome {
  const { tenant, error } = here;
  const detail = `${here.detail}; ${missing.detail}`;
  if (error === undefined) return { ...here, ...missing, detail };
  if (error.code !== 'OBS_SITE_TENANT_DROPPED') return { ...missing, ...here, detail };
  // The usual hint offers to open the dropped tenant, which would serve its rows to another customer.
  const hint = `To delete this copy: obstandby tenant drop ${tenant} --force. Then repeat the command, which takes any later tenant of that name from the archive.`;
  return { ...missing, ...here, detail, error: { ...error, hint } };
}

export const unreadProblem = (site: string, why: string): string =>
  `${site} may have created or dropped tenants, and its archive was not read: ${why}`;
export const unreadAdvice = (site: string): string =>
  `Once this site can read that archive: obstandby failover --all. If ${site} and its archive are gone for good: obstandby standby unfollow ${site}`;

/**
 * An outcome for each followed site whose records neither that site nor an archive has shown since the
 * monotonic time `since`.
 */
export async function unreadCatalogues(
  { store, site }: CataloguePorts,
  { archives, sites }: { readonly archives: ArchiveExchange; readonly sites: SiteExchange },
  since: number,
): Promise<RoleChangeOutcome[]> {
  const isHere = (incarnation: string): boolean => store.copiesOf(incarnation).length > 0;
  const followed = site().pairings.filter(pairing => followsSite(pairing, store.entries, isHere));
  const outcomes = followed.map(async pairing => {
    const why = archives.whyUnread(pairing, since);
    if (why === null || (await sites.ask(pairing, askWaitMs, false))) return [];
    return [unknownTenants(`${unreadProblem(pairing.site, why)}. ${unreadAdvice(pairing.site)}`)];
  });
  return (await Promise.all(outcomes)).flat();
}

/** A cold primary learns that it was replaced only when it wakes, or when its site has read the news. */
export function withReplaced(
  store: CataloguePorts['store'],
  outcomes: readonly RoleChangeOutcome[],
): RoleChangeOutcome[] {
  const replacedBy = new Map(
    store.copies.flatMap(({ name, incarnation, isPrimary, epoch }) => {
      const entry = store.entry(incarnation);
      const isReplaced = isPrimary && (tenantOf(entry)?.epoch ?? 0) > epoch;
      return isReplaced && typeof entry?.origin === 'string' ? [[name, entry.origin]] : [];
    }),
  );
  return outcomes.map(outcome => {
    const { tenant, state } = outcome;
    const site = state === 'skipped' ? replacedBy.get(tenant) : undefined;
    const detail = `${site} has replaced it as primary; see obstandby status ${tenant}`;
    return site === undefined ? outcome : { ...outcome, state: 'incomplete', detail };
  });
}
