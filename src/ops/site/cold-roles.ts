/**
 * The root service's part in role changes of cold tenants: it changes their role rows (`role/deferred.ts`) a
 * page at a time, and exchanges handovers with the paired site. A tenant that it leaves out is woken, and
 * changes its role as a warm one does.
 *
 * Must never take a tenant that the other site has not given (Z2), or decide an order on a probe that began
 * before the order was stored (Z3).
 */
import { z } from 'zod';
import { publicLocation } from '../../archive/store/location.ts';
import { parseAddress } from '../../base/address.ts';
import { unlessFailed } from '../../base/errors.ts';
import { roleEpoch, type TenantId } from '../../base/scalars.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { Random } from '../../platform/random.ts';
import { lastContactOf } from '../../replica/cold/report.ts';
import type { ColdView } from '../../replica/cold/view.ts';
import {
  asPromoted,
  type FailoverOrder,
  given,
  type Handover,
  hasGiven,
  ordered,
  requestOf,
  taken,
  withArchiveFound,
} from '../../role/deferred.ts';
import { leaseAtDecision } from '../../role/failover/failover-loss.ts';
import { handoverEpochsMax } from '../../role/limits.ts';
import { type Inheritance, inherited } from '../../role/protection/policy.ts';
import { isPrimaryAtRest, protectionOf, withChange } from '../../role/protection/record.ts';
import { decidedOrder, type RoleRow } from '../../role/row.ts';
import { parseArchiveDest } from '../../sys/archive-dest.ts';
import type { ColdEntry, ColdRecord } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import { withLease } from './lapsed-lease.ts';
import { coldRolesPageMax, coldSettleMs, handoverRetryMs } from './limits.ts';

const token = z.string().max(64);
const epoch = z.int().min(1).transform(roleEpoch);
const wanted = z
  .object({ token, oldEpoch: epoch, epoch })
  .refine(each => each.epoch - each.oldEpoch <= handoverEpochsMax);

/** Equal tokens imply equal logs, and a tenant that wakes loses its token. */
export const handoverRequest = z.object({
  kind: z.literal('hand-over'),
  address: z
    .string()
    .max(2048)
    .refine(text => text.split(/[;,]/).every(part => parseAddress(part) !== undefined)),
  tenants: z.array(wanted).max(coldRolesPageMax),
});
export type HandoverRequest = z.output<typeof handoverRequest>;

export interface ColdRolesOptions {
  readonly table: ColdTable;
  readonly view: ColdView;
  readonly askSite: (site: string, request: HandoverRequest) => Promise<unknown>;
  readonly store: Pick<SysTables, 'archiveDest' | 'addArchiveDests'>;
  /** Where this site archives the tenants that it takes over from `peer`. */
  readonly defaultArchive: (peer: string | null) => string | null;
  readonly listArchive: (location: string) => Promise<readonly { readonly incarnation: string }[]>;
  /** Resolves when the servers that respond report the new roles. */
  readonly publish: () => Promise<unknown>;
  readonly advertise: () => string | null;
  readonly hasLease: () => boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly onFatal: (error: unknown) => void;
}

/** A cold standby whose role can change without a leader. */
export interface ColdStandby {
  readonly record: ColdRecord;
  readonly row: RoleRow;
  readonly request: Handover;
}

type Terms = Pick<FailoverOrder, 'time' | 'overrides' | 'automatic'>;

const pagesOf = <Item>(items: readonly Item[]): Item[][] => [
  ...Map.groupBy(items, (_, index) => Math.floor(index / coldRolesPageMax)).values(),
];

const idsOf = (tenants: readonly { readonly record: ColdRecord }[]): TenantId[] =>
  tenants.map(({ record }) => record.id);

export class ColdRoles {
  readonly #options: ColdRolesOptions;
  readonly #settling: Periodic;
  /** The tenants that a command is working on. */
  readonly #busy = new Set<TenantId>();
  /** The ordered tenants whose archives have been looked for. */
  readonly #reviewed = new WeakSet<ColdEntry>();

  constructor(options: ColdRolesOptions) {
    const { clock, onFatal } = options;
    this.#options = options;
    this.#settling = new Periodic(clock, coldSettleMs, () => unlessFailed(this.settle()), onFatal).start();
  }

  stop(): void {
    this.#settling.stop();
  }

  /** Applies a protection policy to those of the primaries that are cold, and returns their names. */
  async inherit(plans: ReadonlyMap<TenantId, Inheritance>): Promise<string[]> {
    const { table, view, clock } = this.#options;
    const ids = [...plans.keys()].filter(id => view.entries.has(id));
    const rows = await table.reprotect(ids, (row, { id, peer }) => {
      const plan = plans.get(id);
      const setting =
        plan?.standby.site === peer && isPrimaryAtRest(row) && inherited(protectionOf(row), plan);
      return setting ? withChange(row, { kind: 'set', setting }, clock.wall()) : null;
    });
    return rows.map(({ tenant }) => tenant);
  }

  isCold(id: TenantId): boolean {
    return this.#options.view.entries.has(id);
  }

  /** The cold standbys among the tenants with these names. */
  async standbys(names: ReadonlySet<string>): Promise<ColdStandby[]> {
    const { table, view, clock, random } = this.#options;
    if (names.size === 0) return [];
    const ids = [...view.entries.values()].flatMap(({ id, role }) => (role === 'STANDBY' ? id : []));
    return (await withLease(clock, () => table.standing(ids))).flatMap(({ record, row }) => {
      if (!names.has(row.tenant) || this.#busy.has(record.id)) return [];
      const terms = { id: random.uuid(), time: clock.wall(), cut: record.end, run: table.site.run };
      const request = requestOf(row, record.peer, terms);
      return request === null ? [] : { record, row, request };
    });
  }

  /**
   * Stores an order for each standby, and decides them if `isLost` then finds their primaries lost. Returns
   * the rows of the decided ones, as promoted. A tenant that wakes meanwhile is left out. Only the last call
   * of a failover waits for the other servers, because a hung one would delay every call.
   */
  failOver(
    standbys: readonly ColdStandby[],
    termsOf: (row: RoleRow) => Terms,
    isLost: () => Promise<boolean>,
    isLast: boolean = true,
  ): Promise<RoleRow[]> {
    return this.#during(standbys, isLast, async () => {
      await this.#rewrite(standbys, (row, standby) =>
        row.revision === standby.row.revision && row.handover === undefined
          ? this.withOrder(standby, termsOf(row))
          : null,
      );
      const isDecided = await isLost();
      const rows = await this.#rewrite(standbys, (row, { request }) =>
        row.order?.id === request.id
          ? { ...row, order: isDecided ? { ...row.order, isDecided } : undefined }
          : null,
      );
      return isDecided ? rows.map(asPromoted) : [];
    });
  }

  /** The standby's row with an undecided order, judged as of its command (Z6). It stores nothing. */
  withOrder({ record, row, request }: ColdStandby, terms: Terms): RoleRow {
    const { table, clock } = this.#options;
    const order = { ...request, ...terms, heardAt: lastContactOf(record, table.site) };
    const lease = table.leases.get(record.peer)?.(row, record) ?? null;
    return ordered(row, order, leaseAtDecision(lease, order.heardAt, order.time, clock.wall()));
  }

  /** Lets these tenants' decided commands skip an archive that has since been lost. `settle` rechecks it. */
  async skipArchive(ids: readonly TenantId[]): Promise<void> {
    for (const page of pagesOf(ids))
      await this.#options.table.rewrite(page, row => {
        if (row.order?.isDecided !== true || row.order.overrides.includes('archive')) return null;
        const { isArchived: _isArchived, ...order } = row.order;
        return { ...row, order: { ...order, overrides: [...order.overrides, 'archive'] } };
      });
  }

  /** Returns the rows of the standbys that have become primary, or would. */
  switchOver(peer: string, standbys: readonly ColdStandby[], planOnly: boolean): Promise<RoleRow[]> {
    return this.#during(planOnly ? [] : standbys, true, async () => {
      if (!this.#options.hasLease() || !(await this.#responds(peer))) return [];
      const fit = await withLease(this.#options.clock, () => this.#withArchive(standbys, planOnly));
      if (planOnly) return fit.map(({ row, request }) => taken(row, request));
      const rows: RoleRow[] = [];
      for (const page of pagesOf(fit)) {
        await this.#rewrite(page, (row, { request, row: judged }) =>
          row.revision === judged.revision ? { ...row, handover: row.handover ?? request } : null,
        );
        const take = () => unlessFailed(this.#take(peer, idsOf(page)));
        // Giving up wakes all the remaining tenants, so one late response or lost connection is tolerated.
        const primaries = (await take()) ?? (await sleep(this.#options.clock, handoverRetryMs).then(take));
        if (primaries === undefined) break;
        rows.push(...primaries);
      }
      return rows;
    });
  }

  /** Answers the request of the paired site `site` with the tokens of the tenants that it may take. */
  async give(site: string, { address, tenants }: HandoverRequest): Promise<string[]> {
    const { table, view } = this.#options;
    if (tenants.length === 0) return [];
    const asked = new Map(tenants.map(each => [each.token, each]));
    await view.refresh();
    const ids = [...view.entries.values()].flatMap(each => (asked.has(each.token) ? each.id : []));
    const tokens: string[] = [];
    await table.rewrite(ids, (row, record) => {
      const request = asked.get(record.token);
      if (request === undefined || record.peer !== site) return null;
      const start = { epoch: request.epoch, site, cut: record.end };
      const next = given(row, request.oldEpoch, start, address);
      if (hasGiven(next ?? row, start)) tokens.push(record.token);
      return next;
    });
    await this.#options.publish();
    return tokens;
  }

  /** Returns the tokens that `peer` has given. */
  async ask(peer: string, tenants: HandoverRequest['tenants']): Promise<readonly string[]> {
    const address = this.#options.advertise();
    if (address === null) return [];
    const response = await this.#options.askSite(peer, { kind: 'hand-over', address, tenants });
    return z.array(token).safeParse(response).data ?? [];
  }

  /**
   * Ends what no command drives. An undecided order is withdrawn. A decided one is delivered as soon as the
   * old site responds, and so is a request whose response was lost.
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
    await this.#wakeUnarchived(left.filter(each => each.asks === 'decided' && !this.#reviewed.has(each)));
    for (const [peer, entries] of Map.groupBy(left, each => each.peer)) {
      if (peer === null || !(await this.#responds(peer))) continue;
      for (const page of pagesOf(entries.map(({ id }) => id))) await this.#take(peer, page);
      await view.refresh();
    }
  }

  async #responds(peer: string): Promise<boolean> {
    return (await unlessFailed(this.ask(peer, []))) !== undefined;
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

  /** A new primary needs a leader to start another archive. */
  async #wakeUnarchived(entries: readonly ColdEntry[]): Promise<void> {
    const { table } = this.#options;
    const ordered = await table.standing(entries.map(({ id }) => id));
    const unknown = ordered.filter(({ row }) => row.order !== undefined && row.order.isArchived !== true);
    const found = new Set(await this.#withArchive(unknown));
    await table.flag(
      unknown.flatMap(each => (found.has(each) ? [] : each.record)),
      { isDue: true },
    );
    for (const page of pagesOf(idsOf([...found]))) await table.rewrite(page, withArchiveFound);
    for (const entry of entries) this.#reviewed.add(entry);
  }

  /**
   * Leaves out the tenants with an archive that this site would not continue. The others get it as their
   * destination, so that they archive from their first write.
   */
  async #withArchive<Tenant extends Omit<ColdStandby, 'request'>>(
    tenants: readonly Tenant[],
    planOnly = false,
  ): Promise<Tenant[]> {
    const { store, defaultArchive, listArchive } = this.#options;
    const listings = new Map<string, Promise<ReadonlySet<string>>>();
    const list = async (location: string): Promise<ReadonlySet<string>> =>
      new Set((await unlessFailed(listArchive(location)))?.map(({ incarnation }) => incarnation));
    const added: [TenantId, StoredArchiveDest][] = [];
    const isContinued = async ({ record: { id, peer, archived }, row }: Tenant): Promise<boolean> => {
      const own = await store.archiveDest(id);
      if (archived === undefined) return own?.enabled !== true;
      if (own !== null && (!own.enabled || own.deferred)) return false;
      const location = own?.location ?? defaultArchive(peer);
      if (location === null || publicLocation(location) !== archived.location) return false;
      // The same path may be another directory on this site's machines.
      const listing = listings.get(location) ?? list(location);
      listings.set(location, listing);
      if (!(await listing).has(row.incarnation)) return false;
      const dest = own === null && !planOnly ? parseArchiveDest(`LOCATION=${location}`) : null;
      if (dest !== null) added.push([id, { ...dest, enabled: true, deferred: false }]);
      return true;
    };
    const verdicts: boolean[] = [];
    for (const page of pagesOf(tenants)) {
      verdicts.push(...(await Promise.all(page.map(isContinued))));
      await store.addArchiveDests(added.splice(0));
    }
    return tenants.filter((_, index) => verdicts[index] === true);
  }

  /** Skips the tenants that have woken since they were read. */
  async #rewrite(
    standbys: readonly ColdStandby[],
    change: (row: RoleRow, standby: ColdStandby) => RoleRow | null,
  ): Promise<RoleRow[]> {
    const { table, clock } = this.#options;
    const rows: RoleRow[] = [];
    for (const page of pagesOf(standbys)) {
      const byNumber = new Map(page.map(each => [each.record.number, each]));
      const changed = await withLease(clock, () =>
        table.rewrite(idsOf(page), (row, { number }) => {
          const standby = byNumber.get(number);
          return standby === undefined ? null : change(row, standby);
        }),
      );
      rows.push(...changed);
    }
    return rows;
  }

  async #during(
    standbys: readonly ColdStandby[],
    publishes: boolean,
    work: () => Promise<RoleRow[]>,
  ): Promise<RoleRow[]> {
    for (const id of idsOf(standbys)) this.#busy.add(id);
    try {
      const rows = await work();
      await (publishes ? this.#options.publish() : unlessFailed(this.#options.view.refresh()));
      return rows;
    } finally {
      for (const id of idsOf(standbys)) this.#busy.delete(id);
    }
  }
}
