/**
 * P1 to P4: a failover's verdict is true, each mode keeps its rule, the mode is in force again after faults
 * heal, and a switchover ends the lease before it stops writes.
 */
import {
  isDegraded,
  isSynchronous,
  type ProtectionRecord,
  protectionOf,
} from '../../../../src/role/protection/record.ts';
import type { ProtectionVerdict } from '../../../../src/role/protection/verdict.ts';
import type { ProtectionModel, Released } from '../protection.ts';
import type { ModelSite } from '../site.ts';
import type { World } from '../world.ts';
import { InvariantBroken } from './all.ts';

const has = (site: ModelSite, { lsn, id }: Released): boolean => {
  const entry = site.log[lsn - 1];
  return entry?.kind === 'write' && entry.id === id;
};

export class ProtectionInvariants {
  readonly #world: World;
  readonly #model: ProtectionModel;
  readonly #counts: Record<string, number> = {};
  readonly #settings = new Map<ModelSite, string>();
  /** The times at which a primary stored an operator's setting or a seal. */
  readonly #changes: number[] = [];
  readonly #judged = new Set<ModelSite>();
  readonly #leaseAskedAt = new Map<ModelSite, number>();
  #checked = 0;

  constructor(world: World, model: ProtectionModel) {
    this.#world = world;
    this.#model = model;
  }

  check(): void {
    const { released } = this.#model;
    for (; this.#checked < released.length; this.#checked += 1) {
      const write = released[this.#checked];
      // The row may be stored a moment before the leader hears of it.
      if (write !== undefined && !write.records.some(record => this.#mayRelease(write, record)))
        throw new InvariantBroken(
          `P2: ${write.site} acknowledged write ${write.id} in ${write.records[0].mode}`,
        );
    }
    for (const site of this.#world.sites) {
      this.#noteChange(site);
      this.#checkVerdict(site);
      this.#checkSeal(site);
    }
  }

  /**
   * True too where the protection cannot recover without an operator: no primary, or a standby that does not
   * follow it.
   */
  hasRecovered(): boolean {
    const [primary] = this.#world.primaries();
    if (primary === undefined) return true;
    const { mode, standby: id } = protectionOf(primary.row);
    const standby = id === null ? null : this.#world.site(id.site);
    if (standby?.restoreSource !== primary.address || !standby.pulling) return true;
    const last = this.#model.released.at(-1);
    const isLeased = !isSynchronous(mode) || standby.observe().lease?.epoch === primary.row.epoch;
    return this.#model.coreOf(primary)?.level === mode && isLeased && last?.time === this.#world.now;
  }

  finish(mustRecover: boolean): Record<string, number> {
    if (mustRecover && !this.hasRecovered()) throw new InvariantBroken('P3: the mode is not in force again');
    const degrades = this.#world.sites.flatMap(site => protectionOf(site.row).degraded).length;
    return { ...this.#counts, degrades, acknowledged: this.#model.released.length };
  }

  #mayRelease(write: Released, record: ProtectionRecord): boolean {
    if (record.standby === null || record.mode === 'maximum-performance' || isDegraded(record)) return true;
    const standby = this.#world.site(record.standby.site);
    if (has(standby, write)) return true;
    return record.maxLagMs !== null && write.scn - standby.end.scn <= record.maxLagMs * 1_000;
  }

  #checkSeal({ name, row, core, refused }: ModelSite): void {
    const isSealing = row.step === 'S3' && core?.view().writesRefused?.code === 'OBS_ROLE_SEALED';
    if (!isSealing || protectionOf(row).lease === null) return;
    this.#counts['seals that wait for a lease'] = 1;
    if (refused) throw new InvariantBroken(`P4: ${name} has stopped writes and still waits for the lease`);
  }

  #noteChange(site: ModelSite): void {
    if (site.row.role !== 'PRIMARY') return;
    const { mode, standby } = protectionOf(site.row);
    const setting = `${mode} ${standby?.site} ${site.row.switchoverStatus}`;
    if (this.#settings.get(site) !== setting) this.#changes.push(this.#world.now);
    this.#settings.set(site, setting);
  }

  #lastContact({ name }: ModelSite, { why }: ProtectionVerdict): number {
    const { storedReplies, shownLeases } = this.#model;
    if (!why.includes('while this standby was away')) return shownLeases.get(name) ?? 0;
    this.#counts['conditional without a lease'] = 1;
    return storedReplies.get(name) ?? 0;
  }

  #checkVerdict(site: ModelSite): void {
    const { certificate, operation } = site.row;
    if (operation?.protection !== undefined && !this.#leaseAskedAt.has(site))
      this.#leaseAskedAt.set(site, this.#lastContact(site, operation.protection));
    if (certificate?.protection === undefined || this.#judged.has(site)) return;
    this.#judged.add(site);
    const { verdict, asOf } = certificate.protection;
    this.#counts[verdict] = (this.#counts[verdict] ?? 0) + 1;
    const askedAt = this.#leaseAskedAt.get(site) ?? 0;
    if (
      verdict === 'uncertified' ||
      (verdict === 'conditional' && this.#changes.some(time => time >= askedAt))
    )
      return;
    const lost = this.#model.released.find(
      write => write.time < asOf && (write.lsn > certificate.cutLsn || !has(site, write)),
    );
    if (lost !== undefined)
      throw new InvariantBroken(`P1: ${site.name} is ${verdict} without write ${lost.id}`);
  }
}
