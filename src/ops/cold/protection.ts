/** Drives `role/protection/cold.ts` with what the site poll knows of one paired site. */
import type { Clock } from '../../platform/clock.ts';
import { ageMs, type Moment } from '../../replica/moment.ts';
import type { PromiseTerms } from '../../role/observer/lease-share.ts';
import {
  armedWhileCold,
  type ColdProtection,
  copiedWhileCold,
  leaseWhileCold,
} from '../../role/protection/cold.ts';
import type { RoleRow } from '../../role/row.ts';
import type { ColdEntry, ColdRecord } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';

/** The other site's copy of a tenant, with the same name and token. */
export interface RemoteCopy {
  readonly epoch: number;
  readonly isPending: boolean;
  readonly isOrdered: boolean;
  /** Only a primary reports this. */
  readonly protection?: ColdProtection | undefined;
}

export interface ColdProtectorOptions {
  readonly clock: Clock;
  readonly table: ColdTable;
  /** The id of the paired site. */
  readonly peer: string;
  readonly terms: () => PromiseTerms;
}

const isCaughtUpWith = ({ epoch }: RoleRow, copy: RemoteCopy | undefined): copy is RemoteCopy =>
  copy?.epoch === epoch && !copy.isPending && !copy.isOrdered;

export class ColdProtector {
  readonly #options: ColdProtectorOptions;
  /** The pairs that need nothing in the present enrolment. Either object is replaced when its row changes. */
  #settled = new WeakMap<ColdEntry, RemoteCopy>();
  #enrolment: string | undefined;
  /** The copies with which all entries are settled. */
  #settledCopies: object | null = null;

  constructor(options: ColdProtectorOptions) {
    this.#options = options;
  }

  /**
   * `copies` is by token, from a poll that began at the moment `asked`. The caller passes another map
   * whenever a record of either site has changed.
   */
  async update(
    entries: Iterable<ColdEntry>,
    copies: ReadonlyMap<string, RemoteCopy>,
    asked: Moment,
  ): Promise<void> {
    const { clock, table, peer } = this.#options;
    table.leases.set(peer, (row, { token, end }) => {
      const copy = copies.get(token);
      const lease = isCaughtUpWith(row, copy) && copy.protection && leaseWhileCold(row, copy.protection, end);
      return lease ? { ...lease, ageMs: ageMs(clock, asked) } : null;
    });
    const terms = this.#options.terms();
    const enrolment = terms === 'unknown' ? undefined : terms?.enrolment;
    if (enrolment !== this.#enrolment) [this.#settled, this.#settledCopies] = [new WeakMap(), null];
    this.#enrolment = enrolment;
    if (copies === this.#settledCopies) return;
    const due = new Map<ColdEntry, RemoteCopy>();
    for (const entry of entries) {
      const copy = copies.get(entry.token);
      if (copy && (entry.protection ?? copy.protection) && this.#settled.get(entry) !== copy)
        due.set(entry, copy);
    }
    await table.reprotect(
      [...due.keys()].map(({ id }) => id),
      (row, record) => this.changed(row, record, copies.get(record.token), terms),
    );
    for (const [entry, copy] of due) this.#settled.set(entry, copy);
    this.#settledCopies = copies;
  }

  changed(
    row: RoleRow,
    record: ColdRecord,
    copy: RemoteCopy | undefined,
    terms: PromiseTerms,
  ): RoleRow | null {
    const { clock, peer } = this.#options;
    if (record.peer !== peer || !isCaughtUpWith(row, copy)) return null;
    const other = { site: peer, tenant: row.tenant };
    return copy.protection === undefined
      ? armedWhileCold(row, other, terms)
      : copiedWhileCold(row, other, copy.protection, record.end, clock.wall());
  }
}
