/**
 * One run of `restore --all`. A tenant that goes to the end of its archive becomes a standby of that archive,
 * and its takeover is a failover. A tenant that stops earlier becomes a copy with a new incarnation, so that
 * the later log stays restorable. That incarnation is marked with its origin, by which a later run knows it.
 *
 * Must never change a history before the guards of the takeover have passed (W42), or report a tenant as
 * restored that lacks archived log.
 */
import { awakeStatus } from '../../../api/status/awake-status.ts';
import type { ServerOperations } from '../../../api/operations.ts';
import {
  reportingTo,
  type SiteRestoreOutcome,
  type SiteRestoreRequest,
} from '../../../api/site/site-types.ts';
import { type ActionResult, matchesGlob, runBatch, type TenantOutcome } from '../../../api/tenant-batch.ts';
import { isWarning, type Progress, type TenantInfo } from '../../../api/tenant-types.ts';
import { type Heads, Inventory, readHeads, whyOutdated } from '../../../archive/catalogue/inventory.ts';
import { withTokensOf } from '../../../archive/catalogue/site-choice.ts';
import { archivePlace, type StoreAccess } from '../../../archive/store/location.ts';
import { must } from '../../../base/assert.ts';
import { failureOf, isObError, ObError } from '../../../base/errors.ts';
import { momentText } from '../../../base/moment.ts';
import { hasOrigin } from '../../../base/origin-mark.ts';
import { scn } from '../../../base/scalars.ts';
import { type Clock, sleep } from '../../../platform/clock.ts';
import type { ObjectStore } from '../../../platform/object-store.ts';
import type { Random } from '../../../platform/random.ts';
import { parseArchiveDest } from '../../../sys/archive-dest.ts';
import type { SiteCatalogue } from '../../catalogue/site-catalogue.ts';
import { fenceHistory, mustBeAbandoned, mustBeDeclaredDown } from './archive-takeover.ts';
import { standbyPollMs } from '../limits.ts';
import { isWanted, type PlannedTenant, planTenants, takeTenant } from './restore-plan.ts';
import type { RestoreJournal, SiteStore } from '../site-store.ts';

export type OpenArchive = (location: string, access: StoreAccess) => Promise<ObjectStore>;

interface SiteRestoreOptions {
  readonly siteId: string;
  readonly store: SiteStore;
  readonly operations: ServerOperations;
  readonly clock: Clock;
  readonly random: Random;
  readonly ports: { readonly openArchive: OpenArchive };
  readonly catalogue: SiteCatalogue;
}

/** A standby that gets no log for this long is reported as incomplete. */
const stalledMs = 30_000;

const originOf = (incarnation: string, until: number | null | undefined): string => `${incarnation} ${until}`;

export class SiteRestore {
  readonly #options: SiteRestoreOptions;
  readonly #request: SiteRestoreRequest;
  readonly #progress: Progress;
  readonly #location: string;
  #local = new Map<string, TenantInfo>();
  #heads: Heads = new Map();

  constructor(options: SiteRestoreOptions, request: SiteRestoreRequest, progress: Progress) {
    this.#options = options;
    this.#request = request;
    this.#progress = progress;
    this.#location = parseArchiveDest(`LOCATION=${request.from}`)?.location ?? request.from;
  }

  /** Throws OBS_SITE_RESTORE_REFUSED, OBS_ROLE_STOP_UNPROVEN, OBS_SITE_ARCHIVE_IN_USE, OBS_ARCHIVE_*. */
  async run(): Promise<SiteRestoreOutcome> {
    const { clock, catalogue, store: site, siteId } = this.#options;
    const { pattern, except, sites, untilScn, takeOver, force } = this.#request;
    const journal = await this.#journal();
    return this.#withArchive('read', async store => {
      const inventory = (await Inventory.read(store, clock)).ofSites(sites, siteId);
      const histories = inventory.at(untilScn);
      // A site whose only tenants are contested may still run too.
      const contenders = inventory.contendersAt(null);
      const current = inventory
        .at(null)
        .filter(
          each => isWanted(each) || (each.state === 'rival' && contenders.has(each.record?.site ?? '')),
        );
      const watched = new Map(
        [...current, ...histories.filter(isWanted)].map(each => [each.incarnation, each]),
      );
      this.#heads = await readHeads(
        store,
        clock,
        [...watched.values()].filter(({ absence }) => !absence),
      );
      const readAt = clock.now();
      const unknown = except.find(name => !histories.some(each => each.name === name));
      if (unknown !== undefined) throw new ObError('OBS_SITE_NO_MATCH', { pattern: unknown });
      const closed = await this.#closeErased(inventory, journal);
      const planned = await planTenants({ store, clock }, histories, pattern, untilScn);
      if (takeOver) mustBeDeclaredDown(this.#request);
      const tenants = await this.#begin(
        journal,
        planned.filter(({ name }) => !except.includes(name)).map(each => this.#withDoubt(each)),
      );
      const sources = new Set(tenants.filter(isWanted).flatMap(({ record }) => record?.site ?? []));
      sources.delete(siteId);
      // Their tenants that are left out must not be reported as those of an unknown site.
      await site.acceptSites([...sources]);
      const restored = await this.#forEach(tenants, each => takeTenant(each, () => this.#restore(each)));
      const erased = inventory.erased.filter(({ name }) => matchesGlob(pattern, name));
      const warnings = [
        ...inventory.warnings,
        ...erased.map(({ name, note }) => `Left out ${name}: ${note}`),
      ];
      if (sites === undefined && sources.size > 1) {
        const labels = [...sources].map(id => inventory.catalogue?.labelOf(id)).join(', ');
        warnings.push(`The tenants belong to several sites: ${labels}. To restore only some, add --site.`);
      }
      if (!takeOver) return { tenants: [...restored, ...closed], warnings };
      if (!force) await mustBeAbandoned({ ...this.#options, store }, this.#heads, readAt);
      const outcomes = await this.#withArchive('write', async writable => {
        await site.update(({ restore }) => ({ restore: restore && { ...restore, isTakenOver: true } }));
        return this.#takeOver(writable, tenants, restored);
      });
      const records = outcomes.settled.flatMap(({ record }) => record ?? []);
      if (site.state.defaultArchive === null) await site.update(() => ({ defaultArchive: this.#location }));
      const source = { location: this.#location, stored: inventory.stored };
      if (inventory.catalogue) {
        const chosen = withTokensOf(inventory.catalogue, this.#trustIn(inventory), sources);
        warnings.push(...chosen.notes, ...(await catalogue.adopt(chosen.catalogue, records, source)));
      }
      return { tenants: [...outcomes.tenants, ...closed], warnings };
    });
  }

  /**
   * Whose API tokens this site accepts. A token keeps the id of the site that created it, so the choice of a
   * site includes those that were primary before it.
   */
  #trustIn(inventory: Inventory): (site: string) => boolean {
    const { sites } = inventory;
    const contenders = inventory.contendersAt(this.#request.untilScn);
    const heads = [...this.#heads.values()].flatMap(head => (isObError(head) ? [] : head));
    const earlier = new Set(heads.flatMap(({ epochs }) => epochs.map(({ siteId }) => siteId)));
    return site => (sites === null ? !contenders.has(site) : sites.has(site) || earlier.has(site));
  }

  /**
   * The takeover watches the archive for signs of a running primary. A tenant that has stopped archiving here
   * shows none, although its primary may still run. This marks such a tenant as uncertain.
   */
  #withDoubt(tenant: PlannedTenant): PlannedTenant {
    const head = this.#heads.get(tenant.incarnation);
    if (tenant.state !== 'living' || head === undefined || isObError(head)) return tenant;
    const note = head.owner?.siteId === this.#options.siteId ? null : whyOutdated(tenant, head);
    return note === null ? tenant : { ...tenant, state: 'uncertain', note };
  }

  /** Returns the journal of the restore that this run continues, or a new one at an empty site. */
  async #journal(): Promise<RestoreJournal> {
    const { operations, store } = this.#options;
    const { untilScn } = this.#request;
    const refusal = (why: string): ObError => new ObError('OBS_SITE_RESTORE_REFUSED', { why });
    if (/[?&]tenant=/.test(this.#location)) throw refusal('the URI names one tenant');
    const local = (await operations.tenants()).filter(
      ({ name, status }) => name !== 'sys' && status === 'NORMAL',
    );
    this.#local = new Map(local.map(info => [info.name, info]));
    // `as_of` selects a past state of a bucket. Standbys that were restored from one state cannot continue
    // from another, so the journal treats each state as a different archive.
    const [asOf] = /(?<=[?&])as_of=[^&]*/.exec(this.#location) ?? [];
    const place = `${archivePlace(this.#location)}${asOf === undefined ? '' : `?${asOf}`}`;
    const { restore } = store.state;
    if (local.length === 0) return { place, untilScn, cuts: {}, isTakenOver: false };
    if (restore === undefined) throw refusal('this site has tenants');
    if (restore.place === place && restore.untilScn === untilScn) return restore;
    const point = restore.untilScn === null ? 'its end' : `SCN ${restore.untilScn}`;
    throw refusal(`this site has tenants from a restore of ${restore.place} to ${point}`);
  }

  /**
   * A rehearsal is a run without a takeover. It may have restored a tenant that has been erased since. This
   * closes such a standby, and leaves its deletion to an operator, because anyone who can write to the
   * archive could have written the erasure's record.
   */
  async #closeErased(inventory: Inventory, { untilScn, cuts }: RestoreJournal): Promise<TenantOutcome[]> {
    const { catalogue, store } = this.#options;
    const roles = await store.roles();
    const erased = inventory.catalogue?.records.filter(record => record.kind === 'erased') ?? [];
    const outcomes: TenantOutcome[] = [];
    for (const { name, tenantId, incarnation: own } of this.#local.values()) {
      const record = erased.find(
        ({ incarnation }) =>
          own === incarnation || hasOrigin(own, originOf(incarnation, untilScn ?? cuts[incarnation])),
      );
      if (record === undefined || roles.get(tenantId)?.role !== 'STANDBY') continue;
      await catalogue.learnFromArchive(this.#location, { ...record, incarnation: own });
      const detail = `the archive says that it was erased, so the copy here is closed; to delete it: obstandby tenant drop ${name} --force`;
      outcomes.push({ tenant: name, state: 'incomplete', detail, ms: 0 });
    }
    return outcomes;
  }

  /** Stores the journal. Until the takeover, a run replaces the standbys that the archive has outdated. */
  async #begin(journal: RestoreJournal, planned: readonly PlannedTenant[]): Promise<PlannedTenant[]> {
    const { operations, store } = this.#options;
    const roles = await store.roles();
    const cuts = { ...journal.cuts };
    const tenants: PlannedTenant[] = [];
    const isOpen = ({ name }: PlannedTenant): boolean => {
      const local = this.#local.get(name);
      return local !== undefined && roles.get(local.tenantId)?.role !== 'STANDBY';
    };
    const openGroups = new Set(planned.filter(isOpen).flatMap(({ record }) => record?.group ?? []));
    for (const tenant of planned) {
      const { name, incarnation } = tenant;
      const local = this.#local.get(name);
      const before = journal.untilScn ?? cuts[incarnation] ?? null;
      const isSame = local?.incarnation === incarnation;
      const isRestored = isSame || hasOrigin(local?.incarnation ?? '', originOf(incarnation, before));
      const isSettled = journal.isTakenOver ? isRestored || before !== null : isRestored && isOpen(tenant);
      const reach = tenant.until ?? Number.POSITIVE_INFINITY;
      // An earlier takeover may have left the copy closed because objects were missing from the archive. If
      // they have arrived since, the copy is restored again to the later point, unless its group is already
      // open.
      const canAdvance =
        isWanted(tenant) &&
        reach > (before ?? reach) &&
        !isOpen(tenant) &&
        !openGroups.has(tenant.record?.group ?? '');
      // An earlier run may have read log that the archive has lost since. That copy is kept, because a new
      // restore would end earlier.
      const hasLostLog = tenant.isShortened === true && isRestored && (local?.log.endScn ?? 0) > reach;
      const isFinal = hasLostLog || (isSettled && !canAdvance);
      const until = isFinal ? before : tenant.until;
      if (isRestored && !isFinal && tenant.absence === null && (!isWanted(tenant) || until !== before)) {
        await operations.dropTenant(name, { force: true, ifExists: true });
        this.#local.delete(name);
      }
      if (journal.untilScn === null && tenant.absence === null) cuts[incarnation] = until ?? undefined;
      // After the takeover, this site archives its own new tenants to the same place. A repeated run leaves
      // them out of the plan, or it would treat them as unwanted histories of the old site and fence them.
      if (!isSame || isWanted(tenant) || !isFinal)
        tenants.push({
          ...tenant,
          until: until === null ? null : scn(until),
          ...(isSame && { absence: null }),
        });
    }
    await store.update(() => ({ restore: { ...journal, cuts } }));
    return tenants;
  }

  async #restore({ name, incarnation, until, state }: PlannedTenant): Promise<ActionResult> {
    const { operations } = this.#options;
    const { locality, primaryZone, takeOver, includeUncertain } = this.#request;
    const tenant = { name, ...(locality && { locality }), ...(primaryZone && { primaryZone }) };
    const from = `${this.#location}${this.#location.includes('?') ? '&' : '?'}tenant=${incarnation}`;
    const [source, origin] = [`LOCATION=${from}`, originOf(incarnation, until)];
    const local = this.#local.get(name);
    const notes = [local === undefined ? 'restored' : 'restored earlier'];
    const note: Progress = report => void (isWarning(report) && notes.push(report.detail));
    if (local === undefined) {
      if (until === null)
        await operations.createStandbyTenant({ ...tenant, source, ifNotExists: false }, note);
      else await operations.restore({ ...tenant, from, untilScn: until, origin }, note);
    } else if (local.incarnation === incarnation) {
      // An earlier run may have created the standby with other credentials, such as read-only ones.
      if ((await awakeStatus(operations, name)).role === 'STANDBY')
        await operations.setLogRestoreSource(name, source);
    } else if (!hasOrigin(local.incarnation, origin)) {
      throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name });
    }
    if (until === null) notes.push(...(await this.#untilComplete(name, incarnation)));
    // A rehearsal must not pass where the takeover would leave the tenant closed.
    const isDoubted = state === 'uncertain' && !includeUncertain && !takeOver;
    if (isDoubted) notes.push('a takeover needs --include-uncertain');
    return { state: isDoubted ? 'incomplete' : 'done', detail: notes.join('; ') };
  }

  /**
   * The creation of a standby succeeds even if the log after its base backup is unreadable. This waits until
   * the standby has the log up to the archive's end, and returns a note with that time. Throws
   * OBS_STANDBY_NOT_CAUGHT_UP if the log has a gap or does not match, or if the standby stalls.
   */
  async #untilComplete(name: string, incarnation: string): Promise<string[]> {
    const { operations, clock } = this.#options;
    const head = this.#heads.get(incarnation);
    if (isObError(head)) throw head;
    if (head === undefined) return [];
    const lsn = head.end?.lsn ?? 0;
    for (let last = { lsn: -1, at: 0 }; ; await sleep(clock, standbyPollMs)) {
      const { log, applied, standby } = await awakeStatus(operations, name);
      if (log.endLsn >= lsn) return [`complete up to ${momentText(head.checkpointScn)}`];
      if (log.endLsn > last.lsn) last = { lsn: log.endLsn, at: clock.now() };
      const status = `${standby?.syncStatus}: ${standby?.comment}`;
      const isBroken = /^(SOURCE HAS A GAP|STANDBY LOG NOT MATCH)/.test(status);
      if (isBroken || clock.now() - last.at > stalledMs)
        throw new ObError('OBS_STANDBY_NOT_CAUGHT_UP', {
          lsn,
          flushed: log.endLsn,
          applied: applied.lsn,
          status,
        });
    }
  }

  /** `settled` lists the histories that are primary here, and then those that were fenced and given up. */
  async #takeOver(
    store: ObjectStore,
    tenants: readonly PlannedTenant[],
    restored: readonly TenantOutcome[],
  ): Promise<{ tenants: TenantOutcome[]; settled: PlannedTenant[] }> {
    const { operations, catalogue } = this.#options;
    const { untilScn, includeUncertain } = this.#request;
    const before = new Map(tenants.map((tenant, index) => [tenant, restored[index]]));
    const failed = tenants.filter(tenant => before.get(tenant)?.state === 'failed');
    const failedGroups = new Set(failed.flatMap(({ record }) => record?.group ?? []));
    const failedNames = new Set(failed.map(({ name }) => name));
    const settled: PlannedTenant[] = [];
    const fence = ({ incarnation }: PlannedTenant): Promise<void> =>
      fenceHistory({ ...this.#options, store }, this.#heads, incarnation);
    // These tenants were created after the chosen time, and one may have the name of a restored tenant.
    for (const tenant of tenants) {
      if (tenant.state !== 'dropped' || !this.#heads.has(tenant.incarnation) || failedNames.has(tenant.name))
        continue;
      await fence(tenant);
      settled.push(tenant);
    }
    const outcomes = await this.#forEach(tenants, async tenant => {
      const { name, incarnation, state, until, record } = tenant;
      const outcome = must(before.get(tenant), 'the outcome of a restore');
      if (outcome.state !== 'done') return outcome;
      const result = (state: ActionResult['state'], text: string): ActionResult => ({
        state,
        detail: `${text}; ${outcome.detail}`,
      });
      const { role, switchoverStatus, ...info } = await awakeStatus(operations, name);
      const isOpen = role === 'PRIMARY' && switchoverStatus === 'NORMAL';
      if (!isOpen && state === 'uncertain' && !includeUncertain)
        return result('incomplete', 'not opened without --include-uncertain');
      if (failedGroups.has(record?.group ?? '')) return result('incomplete', 'not opened without its group');
      if (until !== null) await fence(tenant);
      const restoreUsers = async (): Promise<string | null> => {
        if (untilScn === null || info.incarnation === incarnation) return null;
        const copy = { id: info.tenantId, name };
        const error = await failureOf(catalogue.restoreUsers(copy, this.#location, incarnation));
        return error && `its passwords and tokens are those of that time: ${error.message}`;
      };
      const unread = isOpen ? null : await restoreUsers();
      if (unread !== null && !includeUncertain)
        return result('incomplete', `not opened without --include-uncertain, because ${unread}`);
      if (!isOpen && record) await catalogue.openAbove(record);
      // The failover skips its check of the old primary. `run` has made it for the whole archive.
      const options = { maxLagMs: null, force: false, overrides: ['primary'], verify: false } as const;
      const { steps, damage } = isOpen
        ? { steps: [], damage: info.damage }
        : await operations.activateStandby(name, { ...options, skipsProbe: true });
      settled.unshift(tenant);
      const outdated = unread ?? (await restoreUsers());
      const problem = damage?.message ?? outdated ?? steps.find(step => step.state === 'failed')?.detail;
      return problem === undefined ? result('done', 'primary here') : result('incomplete', problem);
    });
    return { tenants: outcomes, settled };
  }

  #forEach(
    tenants: readonly PlannedTenant[],
    action: (tenant: PlannedTenant) => Promise<ActionResult>,
  ): Promise<TenantOutcome[]> {
    return runBatch(tenants, action, {
      parallel: this.#request.parallel,
      now: () => this.#options.clock.now(),
      onOutcome: reportingTo(this.#progress),
    });
  }

  async #withArchive<Result>(
    access: StoreAccess,
    use: (store: ObjectStore) => Promise<Result>,
  ): Promise<Result> {
    const store = await this.#options.ports.openArchive(this.#location, access);
    try {
      return await use(store);
    } finally {
      await store.close();
    }
  }
}
