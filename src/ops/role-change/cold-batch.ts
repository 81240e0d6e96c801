/**
 * An operator's role change of a site, for its cold standbys, which it handles in batches (pages). For a
 * failover, one standby of each page is woken and promoted with every guard. The standbys of a page share a
 * primary site, so that promotion's probes, and the lease that it revokes, count for the others too.
 */
import type { SiteRoleChange } from '../../api/site/site-types.ts';
import { failedResult } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { needsPrimaryDown } from '../../base/catalogue/failover.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { WallMicros } from '../../base/scalars.ts';
import { breaksPromise } from '../../role/archive-failure.ts';
import { coldLagMs } from '../../role/failover/failover-loss.ts';
import { skips } from '../../role/failover/overrides.ts';
import { protectionOf, wantsStandby } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';
import type { ColdRoles, SiteVerdict } from './cold-roles.ts';
import { type ColdStandby, idsOf } from './cold-standby.ts';
import type { Result, Turns } from './site-change.ts';

export interface BatchCommand extends SiteRoleChange {
  /**
   * Marks the switchover for a server that is stopping (`stop-handover.ts`). It has no journal, because what
   * it leaves is for the automatic failover, and no operator reads its outcomes.
   */
  readonly forStop?: {
    readonly covers: (tenant: TenantInfo) => boolean;
    /** No further tenant may start. */
    readonly isOver: () => boolean;
  };
}

/** A command, and the time as of which its failovers are judged. */
export type Order = BatchCommand & { readonly decidedAt: WallMicros };

export interface ColdBatchOptions {
  readonly cold: ColdRoles;
  /** A switchover or a failover. */
  readonly order: Order;
  /** Wakes a standby, and probes its source now. */
  readonly isSourceSilent: (name: string) => Promise<boolean>;
  readonly promote: (name: string) => Promise<Result>;
}

/** These refusals concern the primary's site, so waking the other tenants would only repeat them. */
const siteRefusals: ReadonlySet<string> = new Set([
  'OBS_ROLE_PRIMARY_ALIVE',
  'OBS_ROLE_STOP_UNPROVEN',
  'OBS_FAILOVER_LEASE_HELD',
  'OBS_FAILOVER_NO_LEASE',
]);

/**
 * This site may have promised to claim its failovers in an archive. If that archive cannot be used at all,
 * the refusal holds for every tenant, as `siteRefusals` do. A damaged chain concerns only its own tenant.
 */
const isPromisedArchiveAway = ({ details, kind, code }: ObError): boolean =>
  details['isPromised'] === true &&
  (kind === 'unavailable' || /^OBS_ARCHIVE_(DENIED|NO_DESTINATION|PREFLIGHT_FAILED|READ_ONLY)$/.test(code));

export class ColdBatch {
  readonly #options: ColdBatchOptions;
  /** Each standby's lag as of the command (Z6). */
  readonly #lags = new Map<string, number | null>();

  constructor(options: ColdBatchOptions) {
    this.#options = options;
  }

  async skipLostArchive(tenants: readonly TenantInfo[]): Promise<void> {
    const { cold, order } = this.#options;
    if (order.kind === 'failover' && !order.planOnly && skips(order, 'archive'))
      await cold.skipArchive(tenants.flatMap(({ role, tenantId }) => (role === 'PRIMARY' ? tenantId : [])));
  }

  /** The standbys among these cold tenants whose roles the command can change without a leader. */
  async standbys(tenants: readonly TenantInfo[], now: WallMicros): Promise<ColdStandby[]> {
    const { cold, order } = this.#options;
    const isFailover = order.kind === 'failover';
    for (const { name, standby } of tenants)
      this.#lags.set(name, coldLagMs(standby?.lag.datumTime ?? null, order.decidedAt, now));
    const limitMs = isFailover && !order.force ? order.maxLagMs : null;
    const names = tenants.flatMap(({ name }) =>
      limitMs === null || (this.#lags.get(name) ?? Number.POSITIVE_INFINITY) <= limitMs ? name : [],
    );
    return cold.standbys(new Set(names));
  }

  /** The standbys share a primary site and an archive. Those without a result must be woken after all. */
  async change(standbys: readonly ColdStandby[], turns: Turns): Promise<ReadonlyMap<string, Result>> {
    const { cold, order } = this.#options;
    if (order.kind === 'failover') return new Map(await this.#failOver(standbys, turns));
    // A tenant without a result would be woken for a warm switchover, which needs disk space as well. So a
    // tenant that is refused for lack of space gets its failure here, and stays cold.
    const refusals = await cold.withoutRoom(standbys);
    const fit = standbys.filter(({ row }) => !refusals.has(row.tenant));
    const results = new Map(fit.length === 0 ? [] : await this.#switchOver(fit));
    for (const [name, refusal] of refusals) results.set(name, failedResult(refusal));
    return results;
  }

  async #switchOver(standbys: readonly ColdStandby[]): Promise<[string, Result][]> {
    const { cold, order } = this.#options;
    const { site } = must(standbys[0], 'a standby').request.from;
    const rows = await cold.switchOver(site, standbys, order.planOnly, order.forStop?.isOver);
    if (order.planOnly)
      return rows.map(({ tenant }) => [
        tenant,
        { state: 'planned', detail: 'idle, with equal logs at both sites' },
      ]);
    const isProtected = (row: RoleRow): boolean => wantsStandby(protectionOf(row));
    const isArmed = !rows.some(isProtected) || (await cold.rearm(site));
    return rows.map(row => {
      const detail = `primary here, epoch ${row.epoch}`;
      if (isArmed || !isProtected(row)) return [row.tenant, { state: 'done', detail }];
      const problem = `its standby has not confirmed the protection mode: obstandby status ${row.tenant}`;
      return [row.tenant, { state: 'incomplete', detail: `${detail}; ${problem}` }];
    });
  }

  async #failOver(standbys: readonly ColdStandby[], turns: Turns): Promise<[string, Result][]> {
    const { cold, order } = this.#options;
    // `#checkSite` wakes and promotes the first standby, so only the others get a stored order. If a client's
    // request has already started the first one's promotion, the check uses a later one.
    const others = standbys.slice(1);
    // A stored order may be carried out much later. A forced failover overrules any claim in the archive,
    // even one that another site has made in the meantime. So the order stores `--force` as overrides, which
    // do not.
    const overrides = order.force ? (['primary', 'archive', 'unapplied'] as const) : order.overrides;
    const terms = { time: order.decidedAt, overrides };
    let note = '';
    const check = (): Promise<SiteVerdict> =>
      this.#checkSite(standbys, turns, ({ detail }) => {
        if (detail.includes(needsPrimaryDown)) note = `; ${needsPrimaryDown}`;
      });
    const { rows, verdict } = order.planOnly
      ? { rows: others.map(each => cold.withOrder(each, terms)), verdict: await check() }
      : await cold.failOver(others, () => terms, check);
    if (verdict instanceof ObError)
      return others.map(({ row: { tenant } }) => {
        const refusal = new ObError(verdict.code, { ...verdict.details, tenant, nextStep: undefined });
        return [
          tenant,
          failedResult(isPromisedArchiveAway(verdict) ? breaksPromise(refusal, tenant) : refusal),
        ];
      });
    if (!verdict || rows.length === 0) return [];
    if (order.planOnly)
      return rows.map(row => [row.tenant, { state: 'planned', detail: this.#lossText(row) + note }]);
    return this.#deferred(others, rows);
  }

  /** Promotes one of the standbys, and returns what that shows about its primary's site. */
  async #checkSite(
    standbys: readonly ColdStandby[],
    turns: Turns,
    onResult: (result: Result) => void,
  ): Promise<SiteVerdict> {
    const { order, isSourceSilent, promote } = this.#options;
    // The orders may be decided only on a probe that began after they were stored (Z3). A tenant whose
    // promotion has already started may have probed earlier, so the check takes one that has not started.
    const probed = standbys.find(({ row }) => !turns.hasStarted(row.tenant));
    if (probed === undefined) return false;
    const name = probed.row.tenant;
    // If the primary's site responds, it may have lost only this tenant, and this promotion shows nothing
    // about the others. So the site must also be unreachable, unless the failover is forced.
    const silence = order.force ? Promise.resolve(true) : isSourceSilent(name);
    const promotion = silence.then(() => promote(name));
    turns.adopt(name, promotion);
    try {
      const result = await promotion;
      onResult(result);
      const { state, certificate } = result;
      const isPromoted = state === 'done' && certificate?.newEpoch === probed.request.epoch;
      return (await silence) && (isPromoted || state === 'planned');
    } catch (error) {
      if (!isObError(error)) throw error;
      return (siteRefusals.has(error.code) || isPromisedArchiveAway(error)) && error;
    }
  }

  /**
   * Returns results for the tenants whose promotion may be carried out after the command has ended (Z9). The
   * other tenants get no result here, so the command wakes and promotes them.
   */
  async #deferred(
    standbys: readonly ColdStandby[],
    decided: readonly RoleRow[],
  ): Promise<[string, Result][]> {
    const { caughtUp, unread } = await this.#options.cold.review(idsOf(standbys));
    // The tenants whose archive could not be read wake in the background. The command does not wait for them:
    // each would run into a timeout at the same archive, and gain no log from it.
    const remarks = new Map([
      ...caughtUp.map(({ row }) => [row.tenant, ''] as const),
      ...unread.map(({ row }) => [row.tenant, '; its archive was not read'] as const),
    ]);
    return decided
      .filter(({ tenant }) => remarks.has(tenant))
      .map(row => {
        const detail = `primary here, epoch ${row.epoch}; ${this.#lossText(row)}${remarks.get(row.tenant)}`;
        return [row.tenant, { state: 'done', detail, certificate: row.certificate }];
      });
  }

  #lossText({ tenant, order, certificate }: RoleRow): string {
    const lagMs = this.#lags.get(tenant) ?? null;
    if ((order ?? certificate)?.protection?.verdict === 'certified')
      return 'no acknowledged commit is missing';
    if (lagMs === null) return "the primary's log end is unknown";
    return `at most ${lagMs} ms of the primary's log is missing`;
  }
}
