/**
 * The root service's part in role changes of cold tenants: it changes their role rows (`role/deferred.ts`) a
 * page at a time, and exchanges handovers with the paired site. A tenant that it leaves out is woken, and
 * changes its role as a warm one does.
 *
 * Must never take a tenant that the other site has not given (Z2), or decide an order on a probe that began
 * before the order was stored (Z3).
 */
import { z } from 'zod';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { FailoverNotice } from '../../archive/watermark/format.ts';
import { parseAddress } from '../../base/address.ts';
import { must } from '../../base/assert.ts';
import type { ObError } from '../../base/errors.ts';
import { type RoleEpoch, roleEpoch, type NodeId, type TenantId } from '../../base/scalars.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { Random } from '../../platform/random.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { housekeepingMs, onTick } from '../../platform/tick.ts';
import { rearmMsMax } from '../../replica/cold/limits.ts';
import { lastContactOf } from '../../replica/cold/report.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import {
  asCaughtUp,
  asPromoted,
  decided,
  type FailoverOrder,
  given,
  type Handover,
  hasGiven,
  ordered,
  requestOf,
  skippingArchive,
  taken,
} from '../../role/deferred.ts';
import { leaseAtDecision } from '../../role/failover/failover-loss.ts';
import { handoverEpochsMax } from '../../role/limits.ts';
import { heldPromiseOf } from '../../role/observer/kept-promise.ts';
import type { SiteLeasePort } from '../../role/ports.ts';
import { type Inheritance, inherited } from '../../role/protection/policy.ts';
import { isPrimaryAtRest, protectionOf, withChange } from '../../role/protection/record.ts';
import { decidedOrder, type RoleRow } from '../../role/row.ts';
import { synchronousEnrolmentOf } from '../../role/switchover/seal-promise.ts';
import type { ColdRecord } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import type { Vouching } from '../cold/vouching.ts';
import { coldPromotionEvents } from '../events/role-events.ts';
import type { ArchiveReview, ColdArchives } from './cold-archives.ts';
import { type ColdStandby, idsOf, pagesOf } from './cold-standby.ts';
import { withLease } from './lapsed-lease.ts';
import { coldRolesPageMax, handoverRetryMs } from '../site/limits.ts';

const token = z.string().max(64);
const epoch = z.int().min(1).transform(roleEpoch);
const wanted = z
  .object({ token, oldEpoch: epoch, epoch, promisedIn: token.optional() })
  .refine(each => each.epoch - each.oldEpoch <= handoverEpochsMax);

/**
 * Asks the primaries' site to give up these cold tenants. Each is named by the random token that a primary
 * and its standby both store when they cool. A tenant that wakes loses its token, so if the receiver still
 * has the token, the two logs are equal.
 */
export const handoverRequest = z.object({
  kind: z.literal('hand-over'),
  address: z
    .string()
    .max(2048)
    .refine(text => text.split(/[;,]/).every(part => parseAddress(part) !== undefined)),
  tenants: z.array(wanted).max(coldRolesPageMax),
  /** The response waits for the giver's next site poll. The name is fixed by the wire. */
  awaitsBeat: z.boolean().optional(),
  /** Until 0.10: asks, in a request without tenants, whether the giver keeps its promises. */
  asksForPromise: z.boolean().optional(),
});
export type HandoverRequest = z.output<typeof handoverRequest>;

/** The response to `asksForPromise`. A site of 0.8.0 ignores the question. */
const keepsPromiseToken = 'keeps-promise';

/** Asks a primary of the warm set to cool, so that it can be handed over. */
export const coolingRequest = z.object({ kind: z.literal('cool-primary'), name: z.string().max(128) });

export interface ColdRolesOptions {
  readonly table: ColdTable;
  readonly view: ColdView;
  readonly askSite: (
    site: string,
    request: HandoverRequest | z.output<typeof coolingRequest>,
  ) => Promise<unknown>;
  /** A tenant without a write for this long may be idle in the warm set. Null if the site has none. */
  readonly idleAfterMs: number | null;
  readonly store: Pick<SysTables, 'primariesOf' | 'historyTable'>;
  /** This server's cluster address. */
  readonly address: string;
  readonly archives: ColdArchives;
  readonly vouching: Pick<Vouching, 'byMajority'>;
  readonly votersOf: (id: TenantId) => readonly NodeId[];
  readonly lackOfRoom: (voters: readonly NodeId[]) => Promise<ObError | null>;
  /** The peer addresses of a paired site, or null if no site with that id is paired. */
  readonly addressOf: (site: string) => string | null;
  /** Tells a primary's leader that another site has claimed a newer epoch. */
  readonly fence: (id: TenantId, claim: { epoch: RoleEpoch; site: string }) => Promise<unknown>;
  /**
   * Resolves when a poll of the paired site's cold records (`ops/cold/site-poll.ts`) that begins after this
   * call has ended.
   */
  readonly nextSitePoll: (site: string) => Promise<void>;
  /** Resolves when the servers that respond report the new roles. */
  readonly publish: () => Promise<unknown>;
  readonly advertise: () => string | null;
  readonly areKept: SiteLeasePort['areKept'];
  readonly hasLease: () => Promise<boolean>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly onFatal: (error: unknown) => void;
}

type RequestExtras = Pick<HandoverRequest, 'awaitsBeat' | 'asksForPromise'>;

type Terms = Pick<FailoverOrder, 'time' | 'overrides' | 'automatic'>;

/** Whether the primaries' site is lost. An error is a refusal that holds for all their standbys. */
export type SiteVerdict = boolean | ObError;

export class ColdRoles {
  readonly settlements: BackgroundWork;
  readonly #options: ColdRolesOptions;
  readonly #settling: Periodic;
  /** The tenants that a command is working on. */
  readonly #busy = new Set<TenantId>();
  readonly #failures: FailureLog;

  constructor(options: ColdRolesOptions) {
    const { clock, onFatal } = options;
    this.#options = options;
    this.#failures = new FailureLog(options, 'cold tenants');
    this.settlements = new BackgroundWork(options, { subject: 'cold tenants', what: 'finish role changes' });
    this.#settling = new Periodic(
      onTick(clock),
      housekeepingMs,
      () => this.settlements.attempt(() => this.settle()),
      onFatal,
    ).start();
  }

  stop(): void {
    this.#settling.stop();
  }

  /** Applies a protection policy to those of the primaries that are cold, and returns their names. */
  async inherit(plans: ReadonlyMap<TenantId, Inheritance>): Promise<string[]> {
    const { table, view, clock } = this.#options;
    const ids = [...plans.keys()].filter(id => view.entries.has(id));
    const rows = await table.reprotect(ids, (row, { id, peer, owes }) => {
      const plan = owes?.standby ? undefined : plans.get(id);
      const setting =
        plan?.standby.site === peer && isPrimaryAtRest(row) && inherited(protectionOf(row), plan);
      return setting ? withChange(row, { kind: 'set', setting }, clock.wall()) : null;
    });
    return rows.map(({ tenant }) => tenant);
  }

  isCold(id: TenantId): boolean {
    return this.#options.view.entries.has(id);
  }

  /**
   * Has the primary of an idle standby cool, because that and a handover cost less than a warm switchover.
   * Returns whether it has cooled. Throws if its site does not respond.
   */
  async cool(peer: string, { name, log }: TenantInfo): Promise<boolean> {
    const { askSite, idleAfterMs, clock } = this.#options;
    if (idleAfterMs === null || clock.wall() - log.endScn < idleAfterMs * 1_000) return false;
    return (await askSite(peer, { kind: 'cool-primary', name })) === true;
  }

  /**
   * The cold record of a standby that has just cooled is pending until a site poll has shown its primary's
   * record. Such a tenant cannot be handed over yet, so this waits for the next site poll.
   */
  async confirmRecords(peer: string): Promise<void> {
    const { view, nextSitePoll } = this.#options;
    await view.refresh();
    await nextSitePoll(peer);
    await view.refresh();
  }

  /** The tenant is listed as primary, but must still wake to finish its failover. */
  owesPromotion(id: TenantId): boolean {
    const entry = this.#options.view.entries.get(id);
    return entry?.asks === 'decided' && entry.isLevel !== true;
  }

  /**
   * The cold standbys among the tenants with these names. It leaves out a tenant that cooled during an outage
   * (`owes`): its archive may lack log, for example, and only a leader can settle that.
   */
  async standbys(names: ReadonlySet<string>, among?: readonly TenantId[]): Promise<ColdStandby[]> {
    const { table, view, clock, random } = this.#options;
    if (names.size === 0) return [];
    const ids = among ?? [...view.entries.values()].flatMap(({ id, role }) => (role === 'STANDBY' ? id : []));
    return (await withLease(clock, () => table.standing(ids))).flatMap(({ record, row }) => {
      if (!names.has(row.tenant) || this.#busy.has(record.id) || record.owes !== undefined) return [];
      const terms = { id: random.uuid(), time: clock.wall(), cut: record.end, run: table.site.run };
      const request = requestOf(row, record.peer, terms);
      return request === null ? [] : { record, row, request };
    });
  }

  /**
   * Stores an order for each standby, and decides them if `check` then finds their primaries lost. Returns
   * the rows of the decided ones, as promoted. A tenant that wakes meanwhile is left out. A failover may make
   * several calls. Only the last (`isLast`) waits until the other servers report the new roles, because a
   * hung server would otherwise delay every call.
   */
  failOver(
    standbys: readonly ColdStandby[],
    termsOf: (row: RoleRow) => Terms,
    check: () => Promise<SiteVerdict>,
    isLast: boolean = true,
  ): Promise<{ readonly rows: RoleRow[]; readonly verdict: SiteVerdict }> {
    return this.#during(idsOf(standbys), isLast, async () => {
      const undecided = await this.#rewrite(standbys, (row, standby) =>
        row.revision === standby.row.revision && row.handover === undefined
          ? this.withOrder(standby, termsOf(row))
          : null,
      );
      const verdict = await check();
      const isDecided = verdict === true;
      const kept = await this.#withKeptPromise(isDecided ? undecided : []);
      const rows = await this.#rewrite(standbys, (row, { request }) =>
        row.order?.id === request.id
          ? { ...row, order: isDecided ? decided(row.order, kept.has(row.tenant)) : undefined }
          : null,
      );
      return { rows: isDecided ? rows.map(asPromoted) : [], verdict };
    });
  }

  /** The tenants whose order is not certified yet, and whose primary has kept its promise. */
  async #withKeptPromise(rows: readonly RoleRow[]): Promise<ReadonlySet<string>> {
    const unsure = rows.filter(({ order }) => order?.protection?.verdict !== 'certified');
    const kept = new Set<string>();
    const held = unsure.flatMap(row => {
      const promise = heldPromiseOf(row);
      return promise === undefined ? [] : { tenant: row.tenant, promise };
    });
    for (const page of pagesOf(held)) {
      const answers = await this.#options.areKept(page.map(({ promise }) => promise));
      for (const [at, { tenant }] of page.entries()) if (answers[at] === true) kept.add(tenant);
    }
    return kept;
  }

  /** As `failOver`, for a caller that promotes the tenants one by one if this fails. It then returns none. */
  async tryFailOver(...request: Parameters<ColdRoles['failOver']>): Promise<RoleRow[]> {
    return (await this.#failures.attempt('store failover orders', this.failOver(...request)))?.rows ?? [];
  }

  /** The standby's row with an undecided order, judged as of its command (Z6). It stores nothing. */
  withOrder({ record, row, request }: ColdStandby, terms: Terms): RoleRow {
    const { table, clock } = this.#options;
    const order = { ...request, ...terms, heardAt: lastContactOf(record, table.site) };
    const lease = table.leases.get(record.peer)?.(row, record) ?? null;
    return ordered(row, order, leaseAtDecision(lease, order.heardAt, order.time, clock.wall()));
  }

  /** Lets these tenants' decided orders skip an archive that has since been lost. */
  async skipArchive(ids: readonly TenantId[]): Promise<void> {
    for (const page of pagesOf(ids)) await this.#options.table.rewrite(page, skippingArchive);
  }

  /**
   * Decides which of these tenants' decided orders can wait for a first use: those whose files are intact and
   * caught up with the archive. All the other tenants wake now.
   */
  review(ids: readonly TenantId[]): Promise<ArchiveReview> {
    const { table, archives, clock } = this.#options;
    return this.#during(ids, false, async () => {
      const ordered = (await withLease(clock, () => table.standing(ids))).flatMap(({ record, row }) => {
        const request = decidedOrder(row);
        return request === undefined ? [] : { record, row, request };
      });
      const intact = await this.#intact(ordered);
      const { caughtUp, unread } = await withLease(clock, () => archives.review(intact));
      const marked = new Set((await this.#rewrite(caughtUp, asCaughtUp)).map(({ tenant }) => tenant));
      const due = ordered.flatMap(({ record, row }) => (marked.has(row.tenant) ? [] : record));
      await withLease(clock, () => table.flag(due, { isDue: true }));
      return { caughtUp: caughtUp.filter(({ row }) => marked.has(row.tenant)), unread };
    });
  }

  /**
   * Acts on the notice that the paired site's failover left in the archive (Z10). A tenant that is still cold
   * is handed over, and one that has woken is fenced. Returns true if none of them is still primary here.
   */
  async heedFailover({ site, tenants }: FailoverNotice): Promise<boolean> {
    const { store, addressOf, fence } = this.#options;
    const address = addressOf(site);
    let isHeeded = true;
    for (const page of pagesOf(tenants.filter(each => wanted.safeParse(each).success))) {
      if (address !== null) await this.#give(site, address, page);
      const named = new Map(page.map(each => [each.incarnation, each]));
      const left = (await store.primariesOf([...named.keys()])).flatMap(({ id, incarnation, epoch }) => {
        const order = named.get(incarnation);
        return order?.oldEpoch === epoch ? { id, claim: { epoch: order.epoch, site } } : [];
      });
      isHeeded &&= left.length === 0;
      await Promise.all(
        left.map(({ id, claim }) => this.#failures.attempt('fence a primary', fence(id, claim))),
      );
    }
    return isHeeded;
  }

  /**
   * Returns a refusal, by tenant name, for each standby whose servers lack disk space. A handover writes too
   * little to fail on a full disk, so without this check it would create a primary that cannot write.
   */
  async withoutRoom(standbys: readonly ColdStandby[]): Promise<Map<string, ObError>> {
    const { votersOf, lackOfRoom } = this.#options;
    const refusals = new Map<string, ObError>();
    const placements = Map.groupBy(standbys, ({ record }) => votersOf(record.id).toSorted().join());
    for (const placed of placements.values()) {
      const refusal = await lackOfRoom(votersOf(must(placed[0], 'a standby').record.id));
      if (refusal !== null) for (const { row } of placed) refusals.set(row.tenant, refusal);
    }
    return refusals;
  }

  /** Returns the rows of the standbys that have become primary, or would. No page begins once `isOver`. */
  switchOver(
    peer: string,
    standbys: readonly ColdStandby[],
    planOnly: boolean,
    isOver: () => boolean = () => false,
  ): Promise<RoleRow[]> {
    const { archives, clock } = this.#options;
    return this.#during(planOnly ? [] : idsOf(standbys), true, async () => {
      if (!(await this.#options.hasLease())) return [];
      const asksForPromise = standbys.some(({ row }) => row.protection?.promise !== undefined);
      const response = await this.#probe(peer, asksForPromise ? { asksForPromise } : {});
      if (response === undefined) return [];
      const terms = response.includes(keepsPromiseToken) && ({ keepsPromise: true } as const);
      const intact = await this.#intact(standbys);
      const fit = await withLease(clock, () => archives.continued(intact, planOnly));
      if (planOnly) return fit.map(({ row, request }) => taken(row, request));
      const rows: RoleRow[] = [];
      for (const page of pagesOf(fit)) {
        if (isOver()) break;
        await this.#rewrite(page, (row, { request, row: judged }) =>
          row.revision === judged.revision
            ? {
                ...row,
                handover: row.handover ?? { ...request, ...terms, promisedIn: synchronousEnrolmentOf(row) },
              }
            : null,
        );
        const take = () => this.#failures.attempt('take tenants over', this.#take(peer, idsOf(page)));
        // If this loop gives up, all the remaining tenants are woken for a warm switchover. That is costly,
        // so the request is repeated once after a late response or a lost connection.
        const primaries = (await take()) ?? (await sleep(clock, handoverRetryMs).then(take));
        if (primaries === undefined) break;
        rows.push(...primaries);
      }
      return rows;
    });
  }

  /**
   * After a handover of protected tenants, waits until the old primary's site (`peer`) could take them back
   * by automatic failover (X7). This site's next poll stores the protection promises of the new epoch, and
   * the other site's poll after that copies them. Returns false if that did not happen in time.
   */
  async rearm(peer: string): Promise<boolean> {
    const { nextSitePoll, clock } = this.#options;
    for (const deadline = clock.now() + rearmMsMax; clock.now() < deadline;) {
      const copied = nextSitePoll(peer).then(() => this.ask(peer, [], { awaitsBeat: true }));
      if ((await this.#failures.attempt('renew protection', copied)) !== undefined) return true;
      await sleep(clock, handoverRetryMs);
      if (!(await this.#responds(peer))) break;
    }
    return false;
  }

  /** Answers the request of the paired site `site` with the tokens of the tenants that it may take. */
  async give(site: string, request: HandoverRequest): Promise<string[]> {
    const { address, tenants, awaitsBeat: awaitsPoll, asksForPromise } = request;
    const { nextSitePoll, publish } = this.#options;
    if (awaitsPoll === true) await nextSitePoll(site);
    if (tenants.length === 0) return asksForPromise === true ? [keepsPromiseToken] : [];
    const tokens = await this.#give(site, address, tenants);
    await publish();
    return tokens;
  }

  async #give(site: string, address: string, tenants: HandoverRequest['tenants']): Promise<string[]> {
    const { table, view } = this.#options;
    const asked = new Map(tenants.map(each => [each.token, each]));
    await view.refresh();
    const ids = [...view.entries.values()].flatMap(each => (asked.has(each.token) ? each.id : []));
    const tokens = new Set<string>();
    // A tenant may wake before its new row is stored, and then it stays primary. So its token is returned
    // only if `rewrite` reports the row as stored.
    const offered = new Map<string, string>();
    const stored = await table.rewrite(ids, (row, record) => {
      const request = asked.get(record.token);
      if (request === undefined || record.peer !== site || record.owes !== undefined) return null;
      const start = { epoch: request.epoch, site, cut: record.end };
      const next = given(row, request.oldEpoch, start, address, request.promisedIn);
      if (hasGiven(row, start)) tokens.add(record.token);
      else if (next !== null && hasGiven(next, start)) offered.set(row.tenant, record.token);
      return next;
    });
    return [...tokens, ...stored.flatMap(({ tenant }) => offered.get(tenant) ?? [])];
  }

  /** Returns the tokens that `peer` has given. */
  async ask(
    peer: string,
    tenants: HandoverRequest['tenants'],
    extras: RequestExtras = {},
  ): Promise<readonly string[]> {
    const address = this.#options.advertise();
    if (address === null) return [];
    const response = await this.#options.askSite(peer, {
      kind: 'hand-over',
      address,
      tenants,
      ...extras,
    });
    return z.array(token).safeParse(response).data ?? [];
  }

  /**
   * Finishes the role changes that no running command is working on. An undecided failover order is
   * withdrawn. A decided order is sent to the old primary's site as soon as that site responds, and so is a
   * handover request whose response was lost.
   */
  async settle(): Promise<void> {
    const { table, view } = this.#options;
    const isLeft = ({ id, isDue }: ColdRecord): boolean => isDue !== true && !this.#busy.has(id);
    const left = [...view.entries.values()].filter(each => each.asks !== null && isLeft(each));
    const undecided = left.flatMap(({ id, asks }) => (asks === 'undecided' ? id : []));
    for (const page of pagesOf(undecided))
      await table.rewrite(page, (row, record) =>
        row.order?.isDecided === false && isLeft(record) ? { ...row, order: undefined } : null,
      );
    const unreviewed = left.flatMap(each =>
      each.asks === 'decided' && each.isLevel !== true && isLeft(each) ? each.id : [],
    );
    if (unreviewed.length > 0) await this.review(unreviewed);
    for (const [peer, entries] of Map.groupBy(left, each => each.peer)) {
      if (peer === null || !(await this.#responds(peer))) continue;
      for (const page of pagesOf(entries.map(({ id }) => id))) await this.#take(peer, page);
      await view.refresh();
    }
  }

  async #responds(peer: string): Promise<boolean> {
    return (await this.#probe(peer)) !== undefined;
  }

  #probe(peer: string, extras: RequestExtras = {}): Promise<readonly string[] | undefined> {
    return this.#failures.attempt('reach the paired site', this.ask(peer, [], extras));
  }

  /** Sends these tenants' stored requests. A refused tenant wakes, and its leader settles the request. */
  async #take(peer: string, ids: readonly TenantId[]): Promise<RoleRow[]> {
    const { table } = this.#options;
    const requestIn = (row: RoleRow): Handover | undefined => decidedOrder(row) ?? row.handover;
    const asking = (await table.standing(ids)).flatMap(({ record, row }) => {
      const request = requestIn(row);
      return request === undefined ? [] : { record, row, request };
    });
    const tenants = asking
      .filter(({ row }) => row.order === undefined || row.order.isArchived === true)
      .map(({ record, request }) => ({
        token: record.token,
        oldEpoch: request.oldEpoch,
        epoch: request.epoch,
        promisedIn: request.promisedIn,
      }));
    const tokens = new Set(await this.ask(peer, tenants));
    const { granted = [], refused = [] } = Object.groupBy(asking, ({ record }) =>
      tokens.has(record.token) ? 'granted' : 'refused',
    );
    await table.flag(
      refused.map(({ record }) => record),
      { isDue: true },
    );
    return this.#rewrite(granted, (row, { request }) =>
      requestIn(row)?.id === request.id ? taken(row, request) : null,
    );
  }

  async #intact(standbys: readonly ColdStandby[]): Promise<ColdStandby[]> {
    const intact: ColdStandby[] = [];
    for (const page of pagesOf(standbys)) {
      const vouched = await this.#options.vouching.byMajority(page.map(({ record }) => record));
      intact.push(...page.filter(({ record }) => vouched.has(record.id)));
    }
    return intact;
  }

  /** Skips the tenants that have woken since they were read. */
  async #rewrite(
    standbys: readonly ColdStandby[],
    change: (row: RoleRow, standby: ColdStandby) => RoleRow | null,
  ): Promise<RoleRow[]> {
    const { table, store, address, clock } = this.#options;
    const rows: RoleRow[] = [];
    for (const page of pagesOf(standbys)) {
      const byNumber = new Map(page.map(each => [each.record.number, each]));
      const changeRow = (row: RoleRow, { number }: ColdRecord): RoleRow | null => {
        const standby = byNumber.get(number);
        return standby === undefined ? null : change(row, standby);
      };
      const changed = await withLease(clock, () =>
        table.rewrite(idsOf(page), changeRow, false, all => coldPromotionEvents(all, address, clock.wall())),
      );
      if (changed.some(row => asPromoted(row).role === 'PRIMARY')) store.historyTable.noteAdded();
      rows.push(...changed);
    }
    return rows;
  }

  async #during<Result>(
    ids: readonly TenantId[],
    publishes: boolean,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const { publish, view } = this.#options;
    for (const id of ids) this.#busy.add(id);
    try {
      const result = await work();
      await (publishes ? publish() : this.#failures.attempt('read their records', view.refresh()));
      return result;
    } finally {
      for (const id of ids) this.#busy.delete(id);
    }
  }
}
