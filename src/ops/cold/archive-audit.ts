/**
 * Looks for lost objects in the archives of the cold primaries at one location, and wakes the tenants that
 * have lost some. Their archivers then repair the archive, or report that they cannot.
 *
 * The routine is one listing a minute, of each tenant in turn. A listing alone cannot tell a loss, because a
 * small segment has no object of its own, so a tenant is inspected whenever its listing is new. Once any
 * tenant has lost objects, every one is inspected. Must never delay the watermark.
 */
import { Integrity } from '../../archive/archiver/integrity-core.ts';
import { loadChain } from '../../archive/backup/catalog.ts';
import type { Destination } from '../../archive/destination-pool.ts';
import { type InspectedArchive, inspectArchive } from '../../archive/inspection.ts';
import { TenantLayout } from '../../archive/layout.ts';
import { piecesInFlightMax, quietAuditMs } from '../../archive/limits.ts';
import { sha256 } from '../../archive/segment-file.ts';
import { isCold } from '../../archive/store/cold-storage.ts';
import { listAll } from '../../archive/store/listing.ts';
import { pipelined } from '../../archive/store/pipeline.ts';
import { lsn, monoMs } from '../../base/scalars.ts';
import type { Topology } from '../../cluster/topology.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { userLogStream } from '../../replica/storage/replica-log.ts';
import type { ColdEntry } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import { showsDamage } from '../archive-maintenance.ts';

export interface ColdArchiveAuditOptions extends ServicePorts {
  readonly table: Pick<ColdTable, 'flag'>;
  /** Grows when a warm tenant's archive turns out to have lost objects. */
  readonly losses: () => number;
  readonly topology: () => Topology | null;
}

interface Audited extends InspectedArchive {
  readonly entry: ColdEntry;
}

export class ColdArchiveAudit {
  readonly #options: ColdArchiveAuditOptions;
  readonly #failures: FailureLog;
  /** The hash of the listing with which a record's archive last passed an inspection. */
  readonly #wholeListings = new WeakMap<ColdEntry, string>();
  /** The tenant that was listed last. */
  #lastId = 0;
  #listAt: number;
  /** The losses that the last inspection of all tenants has covered, and when the next one may begin. */
  #searched = { losses: 0, nextAt: 0 };
  #ownLosses = 0;
  #work: Promise<unknown> | null = null;
  #isClosed = false;

  constructor(options: ColdArchiveAuditOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options, 'cold tenants');
    this.#listAt = options.clock.now() + quietAuditMs;
  }

  /** Begins what is due, unless earlier work is still running. Call it while the archive responds. */
  step(destination: Destination, members: readonly ColdEntry[]): void {
    this.#work ??= this.#failures
      .attempt('audit their archives', this.#run(destination, members))
      .catch(this.#options.onFatal)
      .finally(() => {
        this.#work = null;
      });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#work;
  }

  async #run(destination: Destination, members: readonly ColdEntry[]): Promise<void> {
    const { clock } = this.#options;
    const lossCount = (): number => this.#options.losses() + this.#ownLosses;
    const isSearchDue = (): boolean =>
      lossCount() !== this.#searched.losses && clock.now() >= this.#searched.nextAt;
    if (clock.now() < this.#listAt && !isSearchDue()) return;
    const all = this.#audited(destination, members);
    const next = all.find(({ entry }) => entry.id > this.#lastId) ?? all[0];
    if (next !== undefined && clock.now() >= this.#listAt) {
      [this.#lastId, this.#listAt] = [next.entry.id, clock.now() + quietAuditMs];
      await this.#audit(next);
    }
    if (!isSearchDue()) return;
    const losses = lossCount();
    this.#searched.nextAt = clock.now() + quietAuditMs;
    await this.#wakeDamaged(destination, all);
    this.#searched = { losses, nextAt: clock.now() + quietAuditMs };
  }

  async #audit(audited: Audited): Promise<void> {
    const { store, tenant, entry } = audited;
    const keys = await listAll(store, new TenantLayout(tenant.incarnation).directory);
    const listing = sha256(Buffer.from(keys.join('\n')));
    if (listing === this.#wholeListings.get(entry)) return;
    if (await hasLoss(audited)) this.#ownLosses += 1;
    else this.#wholeListings.set(entry, listing);
  }

  /** The primaries whose whole log should be in the archive, ordered by id. */
  #audited({ store }: Destination, members: readonly ColdEntry[]): Audited[] {
    const { clock, topology } = this.#options;
    const placed = new Map(topology()?.tenants.map(each => [each.tenantId, each]));
    return members
      .filter(
        ({ role, isDue, isPending, owes }) => role === 'PRIMARY' && !isDue && !isPending && !owes?.archive,
      )
      .sort((one, other) => one.id - other.id)
      .flatMap(entry => {
        const { name, incarnation } = placed.get(entry.id) ?? {};
        if (name === undefined || incarnation === undefined) return [];
        return { entry, store, clock, tenant: { name, incarnation, stream: userLogStream } };
      });
  }

  async #wakeDamaged({ mustBeMounted }: Destination, all: readonly Audited[]): Promise<void> {
    const damaged: ColdEntry[] = [];
    const results = pipelined(all, piecesInFlightMax, async each =>
      (await hasLoss(each)) ? [each.entry] : [],
    );
    for await (const entries of results) {
      if (this.#isClosed) return;
      damaged.push(...entries);
    }
    if (damaged.length === 0) return;
    // An unmounted archive looks empty too, but waking the tenants would not repair it, so this throws.
    await mustBeMounted();
    await this.#options.table.flag(damaged, { isDue: true });
  }
}

/** Judges the archive as the tenant's own archiver would when it starts. */
async function hasLoss(audited: Audited): Promise<boolean> {
  const { store, tenant, entry } = audited;
  try {
    const head = await loadChain(store, tenant);
    if ((head.state.end?.lsn ?? 0) < entry.end.lsn) return true;
    const found = await inspectArchive(audited, head, { scope: 'full', from: lsn(0) });
    // The tenant has woken, and archives again.
    if (found === 'stale') return false;
    const integrity = new Integrity();
    integrity.inspected({ ...found, history: 'unknown' }, head.state, monoMs(0));
    const hadBackup = typeof entry.archived?.lastBackupTime === 'number';
    return integrity.unrestorable !== '' || (hadBackup && integrity.backupTime === null);
  } catch (error) {
    if (showsDamage(error) || isCold(error)) return true;
    throw error;
  }
}
