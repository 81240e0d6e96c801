/**
 * The protection modes in the role simulation: the real `PrimaryCore` at every site, with a model of its
 * driver and of the standby's poll. Acknowledgements, polls and their replies are delayed, reordered and
 * lost.
 */
import { type MonoMs, monoMs, scn, lsn } from '../../../src/base/scalars.ts';
import { type Position, PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import {
  copyOfReply,
  type ProtectionRecord,
  protectionOf,
  type StandbyId,
} from '../../../src/role/protection/record.ts';
import type { HeldLease } from '../../../src/role/protection/verdict.ts';
import { holdsWrites, type RoleRow } from '../../../src/role/row.ts';
import type { ModelSite } from './site.ts';
import type { Acknowledged, Mutant, World } from './world.ts';

/** A known bug put back: another core, another view of the standby's lease, or another record of it. */
export interface ProtectionMutant {
  readonly effects?: Mutant;
  readonly core?: typeof PrimaryCore;
  readonly lease?: (lease: HeldLease) => HeldLease;
  readonly copy?: typeof copyOfReply;
}

/** A commit that was acknowledged to its client. */
export interface Released extends Acknowledged, Position {
  readonly time: number;
  /** The leader's view of the record, and the stored record. */
  readonly records: readonly [ProtectionRecord, ProtectionRecord];
}

interface Held extends Acknowledged, Position {
  readonly since: MonoMs;
}

interface Taken {
  readonly core: PrimaryCore;
  readonly serial: number;
}

/** What a leader keeps in memory. */
interface Leader {
  readonly site: ModelSite;
  readonly generation: number;
  core: PrimaryCore;
  row: RoleRow;
  held: Held[];
  storing: { readonly token: number; readonly record: ProtectionRecord; readonly core: PrimaryCore } | null;
  /** The standby's poll: the source, the open request, and a reply whose setting is being copied. */
  link: {
    readonly source: Leader;
    askedAt: MonoMs | null;
    taken: Taken | null;
    copying: number | null;
  } | null;
  lease: (Omit<HeldLease, 'ageMs'> & { readonly askedAt: MonoMs }) | null;
}

export const idOf = (site: ModelSite): StandbyId => ({ site: site.row.site, tenant: site.row.tenant });

export class ProtectionModel {
  readonly released: Released[] = [];
  /** The request time of the lease that each site last reported to its role manager. */
  readonly shownLeases = new Map<string, number>();
  /** The request time of the last reply that each site's row was found to match. */
  readonly storedReplies = new Map<string, number>();
  /** The fraction of messages that arrive in one tick. */
  speed = 0.5;
  loss = 0;
  /** The maximum extra delay of a poll reply. */
  replyMsMax = 0;
  readonly #world: World;
  readonly #random: () => number;
  readonly #mutant: ProtectionMutant;
  readonly #leaders = new Map<ModelSite, Leader>();
  #messages: (() => void)[] = [];
  #seenWrites = 0;

  constructor(world: World, random: () => number, mutant: ProtectionMutant = {}) {
    this.#world = world;
    this.#random = random;
    this.#mutant = mutant;
    for (const site of world.sites) site.lease = () => this.#leaseOf(site);
  }

  coreOf(site: ModelSite): PrimaryCore | undefined {
    return this.#leaders.get(site)?.core;
  }

  /**
   * Another server takes over without a restart check. A write of the row that the old one began may still
   * land.
   */
  changeLeader(site: ModelSite): void {
    this.#leaders.delete(site);
  }

  /** Call after every event of the world. */
  tick(): void {
    const leaders = this.#world.sites.flatMap(site => this.#observe(site) ?? []);
    this.#holdNewWrites();
    const messages = this.#messages;
    this.#messages = [];
    for (const deliver of messages) {
      if (this.#random() < this.speed) deliver();
      else if (this.#random() >= this.loss) this.#messages.push(deliver);
    }
    for (const leader of leaders) {
      this.#release(leader);
      this.#store(leader);
      this.#follow(leader);
    }
  }

  get #now(): MonoMs {
    return monoMs(this.#world.now / 1_000);
  }

  #observe(site: ModelSite): Leader | undefined {
    if (site.core === null) {
      this.#leaders.delete(site);
      return undefined;
    }
    const { row } = site.core.view();
    const newCore = () => new (this.#mutant.core ?? PrimaryCore)(row, site.end, this.#now);
    let leader = this.#leaders.get(site);
    if (leader?.generation !== site.generation) {
      const { generation } = site;
      leader = { site, generation, core: newCore(), row, held: [], storing: null, link: null, lease: null };
      this.#leaders.set(site, leader);
    }
    const isNewEpoch = row.opening?.epoch !== leader.row.opening?.epoch;
    if (isNewEpoch || row.fenced !== null) leader.held = [];
    if (isNewEpoch) leader.core = newCore();
    else if (row !== leader.row) leader.core.observe(row, site.end, this.#now);
    leader.row = row;
    return leader;
  }

  #holdNewWrites(): void {
    for (const write of this.#world.acknowledged.slice(this.#seenWrites)) {
      const site = this.#world.site(write.site);
      const at = site.log.findLastIndex(entry => entry.kind === 'write' && entry.id === write.id);
      const position = { lsn: lsn(at + 1), scn: scn(site.log[at]?.scn ?? 0) };
      this.#leaders.get(site)?.held.push({ ...write, ...position, since: this.#now });
    }
    this.#seenWrites = this.#world.acknowledged.length;
  }

  #release({ site, core, held }: Leader): void {
    for (
      let next = held[0];
      next !== undefined && core.release(next, this.#now - next.since);
      next = held[0]
    ) {
      held.shift();
      this.released.push({ ...next, time: this.#world.now, records: [core.record, protectionOf(site.row)] });
    }
  }

  #store(leader: Leader): void {
    const { site, core, storing, held, row } = leader;
    const world = this.#world;
    if (storing !== null) {
      const outcome = world.replies.get(storing.token);
      if (outcome?.kind === 'ok') storing.core.stored(storing.record);
      if (outcome !== undefined) leader.storing = null;
    } else if (holdsWrites(row)) {
      const record = core.plan(site.end, this.#now - (held[0]?.since ?? this.#now), this.#now, world.now);
      if (record === null) return;
      const token = world.command(site.name, { kind: 'protection', change: { kind: 'transition', record } });
      leader.storing = { token, record, core };
    }
  }

  #send(dueAt: number, deliver: () => void): void {
    this.#messages.push(() => (this.#now < dueAt ? this.#send(dueAt, deliver) : deliver()));
  }

  #isCurrent(leader: Leader): boolean {
    return this.#leaders.get(leader.site) === leader;
  }

  /** The standby's connection: acknowledges its log, and keeps one poll open. */
  #follow(standby: Leader): void {
    const { site } = standby;
    const world = this.#world;
    const from = world.at(site.restoreSource ?? '');
    const source = from === undefined || from === site ? undefined : this.#leaders.get(from);
    if (source === undefined || !site.pulling || !world.connected(site, source.site)) {
      standby.link = null;
      return;
    }
    const hasTimedOut = this.#now - (standby.link?.askedAt ?? this.#now) > 60;
    if (standby.link?.source !== source || hasTimedOut)
      standby.link = { source, askedAt: null, taken: null, copying: null };
    const { end } = site;
    const isPrefix =
      end.lsn <= source.site.log.length && source.site.positionAt(end.lsn).checksum === end.checksum;
    if (isPrefix)
      this.#messages.push(() => {
        if (this.#isCurrent(source)) source.core.acked(idOf(site), end, this.#now);
      });
    const { link } = standby;
    if (link.copying !== null) {
      const outcome = world.replies.get(link.copying);
      if (outcome === undefined) return;
      if (outcome.kind === 'failed') link.taken = null;
      link.copying = null;
    }
    if (link.askedAt === null) this.#poll(standby, link);
  }

  #poll(standby: Leader, link: NonNullable<Leader['link']>): void {
    const { source, taken } = link;
    const { site } = standby;
    const askedAt = this.#now;
    link.askedAt = askedAt;
    this.#messages.push(() => {
      if (!this.#isCurrent(source)) return;
      const { core, row } = source;
      if (taken?.core === core) core.confirmed(idOf(site), taken.serial);
      const { serial, lease } = core.reply(idOf(site), true, this.#now);
      const { mode, maxLagMs, timeoutMs } = core.record;
      const dueAt = this.#now + this.#random() * this.replyMsMax;
      this.#send(dueAt, () => {
        if (!this.#isCurrent(standby) || standby.link !== link || !site.pulling) return;
        standby.lease = lease === null ? null : { ...lease, mode, epoch: row.epoch, askedAt };
        link.taken = { core, serial };
        link.askedAt = null;
        const setting = { mode, maxLagMs, timeoutMs, standby: idOf(source.site) };
        const copy = this.#mutant.copy ?? copyOfReply;
        const change = copy(standby.row, setting, standby.lease, site.end.lsn);
        if (change === null) this.storedReplies.set(site.name, askedAt * 1_000);
        else link.copying = this.#world.command(site.name, { kind: 'protection', change });
      });
    });
  }

  #leaseOf(site: ModelSite): HeldLease | null {
    const leader = this.#leaders.get(site);
    if (leader?.generation !== site.generation || leader.lease === null) return null;
    const { askedAt, ...granted } = leader.lease;
    this.shownLeases.set(site.name, askedAt * 1_000);
    const lease = { ...granted, ageMs: this.#now - askedAt };
    return this.#mutant.lease?.(lease) ?? lease;
  }
}
