/**
 * Tenants that are mostly idle, on servers that share one archive: leaders move, servers die, sites fail over
 * beside a primary that lives on, and the store fails or is put back. Readers ask all the while until when
 * the archive is complete.
 *
 * H6: the history that owns the archive has no entry beyond the end that a reader was told, with an SCN at or
 * below the one it was told. H7: a fenced idle archiver finds out within a round. G9: after faults heal, the
 * archive is complete up to a moment ago, and standbys have its log.
 */
import type { Archiver } from '../../../src/archive/archiver/driver.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { watermarkRoundMs } from '../../../src/archive/limits.ts';
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { WatermarkWatcher } from '../../../src/archive/watermark/watcher.ts';
import type { WatermarkWriter } from '../../../src/archive/watermark/writer.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { closedScnMarginMs } from '../../../src/base/limits.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { lsn, roleEpoch, scn } from '../../../src/base/scalars.ts';
import { StandbyArchiveSource } from '../../../src/standby/archive-source.ts';
import { MemoryClog } from '../../support/memory-clog.ts';
import { noFaults, type SimulatedStore } from '../../support/sim/object-store.ts';
import { ArchiveWorld, tenant as template } from '../archive-scenario.ts';

interface Server {
  readonly store: SimulatedStore;
  readonly watermark: WatermarkWriter;
}

/** One leadership of a tenant. */
interface Leader {
  readonly log: MemoryClog;
  readonly server: Server;
  readonly epoch: number;
  /** Null for a new primary that does not archive yet. */
  readonly archiver: Archiver | null;
  isFenced: boolean;
}

interface Tenant {
  readonly identity: typeof template;
  leader: Leader;
  openedAt: LogPosition | null;
  /**
   * an old primary may not know that it is fenced, and may mislead a standby that follows only its watermark
   */
  hasSilentClaim: boolean;
  standbyLsn: number;
}

const steps = 30;
const origin: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };

export class IdleArchiveWorld {
  readonly #world: ArchiveWorld;
  readonly #trace: (line: string) => void;
  readonly #servers: Server[];
  readonly #tenants: Tenant[];
  readonly #counts = { vouched: 0, watched: 0, failovers: 0, putBack: 0 };
  /** Otherwise a claim stores no marker, so that only its own notices reach idle archivers. */
  readonly #precedesWrites: boolean;
  /** A copy taken since the last claim, because an archive that loses a claim cannot fence writers. */
  #copy: Map<string, Uint8Array> | null = null;
  #violation: unknown = null;

  constructor(seed: number, trace: (line: string) => void = () => {}) {
    this.#world = new ArchiveWorld(seed);
    this.#precedesWrites = seed % 4 !== 1;
    this.#trace = line => trace(`${Math.round(this.#world.time.now())} ms: ${line}`);
    this.#servers = [this.#server(), this.#server()];
    this.#tenants = ['a', 'b'].map(name => {
      const identity = { ...template, name, incarnation: name };
      const leader = this.#lead({ identity, openedAt: null }, new MemoryClog(), 1);
      return { identity, leader, openedAt: null, hasSilentClaim: false, standbyLsn: 0 };
    });
  }

  async run(): Promise<Record<string, number>> {
    const { time, draw } = this.#world;
    const store = this.#world.store('standby');
    const fail = (error: unknown): void => void (this.#violation ??= error);
    const watcher = new WatermarkWatcher({ store, clock: time, onFatal: fail });
    for (const tenant of this.#tenants) {
      this.#write(tenant);
      await time.run(1_000);
      this.#keepReading(tenant).catch(fail);
      this.#follow(tenant, watcher).catch(fail);
    }
    for (let step = 0; step < steps; step += 1) {
      await this.#step(this.#pick(this.#tenants));
      await this.#run(draw() < 0.5 ? draw() * 3_000 : draw() * 25_000);
    }
    await this.#heal();
    return this.#counts;
  }

  async #run(ms: number): Promise<void> {
    await this.#world.time.run(ms);
    const failure = this.#violation ?? this.#world.fatal;
    if (failure !== null) throw failure;
  }

  async #step(tenant: Tenant): Promise<void> {
    const { draw, medium } = this.#world;
    const chance = draw();
    if (chance < 0.35) this.#write(tenant);
    else if (chance < 0.5) this.#moveLeader(tenant, draw() < 0.5);
    else if (chance < 0.58) this.#crash(Math.floor(draw() * this.#servers.length));
    else if (chance < 0.72) await this.#failOver(tenant);
    else if (chance < 0.85) {
      const lossy = { refused: 0.1, answerLost: 0.1, late: 0.1, latencyMsMax: draw() * 1_500 };
      this.#pick(this.#servers).store.faults = draw() < 0.5 ? lossy : noFaults;
    } else if (this.#copy === null) this.#copy = new Map(medium.objects);
    else {
      // A manifest that arrives after those before it were lost leaves a corrupt chain.
      for (const { store } of this.#servers) store.faults = noFaults;
      await this.#run(45_000);
      this.#trace('the chains are put back, and the markers and watermarks are not');
      this.#counts.putBack += 1;
      for (const key of medium.objects.keys())
        if (key.includes('/manifest/') && !this.#copy.has(key)) medium.objects.delete(key);
      this.#copy = null;
    }
  }

  #server(): Server {
    const store = this.#world.store('a server');
    return { store, watermark: this.#world.watermark(store) };
  }

  #lead(
    { identity, openedAt }: Pick<Tenant, 'identity' | 'openedAt'>,
    log: MemoryClog,
    epoch: number,
    archives = true,
  ): Leader {
    const world = this.#world;
    const server = this.#pick(this.#servers);
    log.closedScn = () => scn(Math.max(log.state().end.scn, world.time.wall() - closedScnMarginMs * 1_000));
    const options = {
      tenant: identity,
      watermark: server.watermark,
      epoch: roleEpoch(epoch),
      siteId: `site ${epoch}`,
      openedAt,
      onFenced: () => void (leader.isFenced = true),
    };
    const archiver = archives ? world.archiver(log, server.store, options) : null;
    const leader: Leader = { log, server, epoch, archiver, isFenced: false };
    archiver?.start();
    return leader;
  }

  #write({ identity, leader }: Tenant): void {
    leader.log.append('redo', this.#world.random.bytes(20), this.#world.time.wall());
    this.#trace(`${identity.name} writes to ${leader.log.commit().lsn}`);
  }

  /** A deposed leader's closed SCN stands still, whether or not its archiver is closed. */
  #moveLeader(tenant: Tenant, isTold: boolean): void {
    const { log, archiver, epoch } = tenant.leader;
    this.#trace(`${tenant.identity.name} gets another leader; the old one is ${isTold ? '' : 'not '}told`);
    const closed = log.closedScn();
    log.closedScn = () => closed;
    if (isTold) archiver?.close();
    else this.#world.time.after(60_000, () => archiver?.close());
    tenant.leader = this.#lead(tenant, log.copyUpTo(log.state().end.lsn, 2), epoch);
  }

  #crash(index: number): void {
    this.#trace(`server ${index} restarts`);
    const [dead] = this.#servers.splice(index, 1, this.#server());
    dead?.store.die();
    for (const tenant of this.#tenants) if (tenant.leader.server === dead) this.#moveLeader(tenant, true);
  }

  /** The old primary lives on. An earlier release claims silently, without a notice. */
  async #failOver(tenant: Tenant): Promise<void> {
    const { time: clock, random, draw } = this.#world;
    const old = tenant.leader;
    const isSilent = draw() < 0.4;
    this.#trace(`${tenant.identity.name} fails over${isSilent ? ' silently' : ''}`);
    this.#counts.failovers += 1;
    this.#copy = null;
    tenant.hasSilentClaim ||= isSilent;
    const store = this.#world.store('a standby');
    if (isSilent) store.list = () => Promise.resolve([]);
    const [epoch, cut] = [old.epoch + 1, old.log.state().end];
    const fence = new EpochFence({ store, tenant: tenant.identity, siteId: `site ${epoch}`, clock, random });
    const claim = { epoch: roleEpoch(epoch), operationId: 'failover', cut };
    await clock.until(fence.claimEpoch({ ...claim, precedesWrites: this.#precedesWrites }));
    tenant.openedAt = cut;
    tenant.leader = this.#lead(tenant, old.log.copyUpTo(cut.lsn, 2), epoch, draw() < 0.5);
    this.#write(tenant);
    clock.after(60_000, () => old.archiver?.close());
    if (isSilent || old.archiver === null || draw() < 0.5) return;
    const isHealthy = old.server.store.faults === noFaults && this.#servers.includes(old.server);
    await this.#run(isHealthy ? 3 * watermarkRoundMs : 0);
    if (isHealthy && !old.isFenced) throw new Error('H7: an idle archiver does not know of its fence');
  }

  #check(
    { identity, leader }: Tenant,
    told: { readonly lsn: number; readonly scn: number },
    who: string,
  ): void {
    const missed = leader.log.positions().find(end => end.lsn > told.lsn && end.scn <= told.scn);
    if (missed === undefined) return;
    throw new Error(
      `H6: ${who} of ${identity.name} believes that LSN ${told.lsn} is the end as of ${told.scn}, but LSN ${missed.lsn} has SCN ${missed.scn}`,
    );
  }

  #reader({ identity }: Tenant, latencyMsMax = 2): ArchiveReader {
    const store = this.#world.store('a reader');
    store.faults = { ...noFaults, latencyMsMax };
    return new ArchiveReader({ store, clock: this.#world.time, identity });
  }

  /** As restores do. Some are so slow that much happens between their requests. */
  async #keepReading(tenant: Tenant): Promise<never> {
    const { time, draw } = this.#world;
    for (;;) {
      const reader = this.#reader(tenant, draw() < 0.3 ? 6_000 : 2);
      for (let turn = 0; turn < 4; turn += 1) {
        const head = await unlessRefused(reader.completeHead());
        if (head?.end) {
          this.#check(tenant, { lsn: head.end.lsn, scn: head.checkpointScn }, 'a restore');
          if (head.checkpointScn > head.end.scn) this.#counts.vouched += 1;
        }
        await time.pause(draw() * 6_000);
      }
    }
  }

  /** As the puller of a standby does. */
  async #follow(tenant: Tenant, watcher: WatermarkWatcher): Promise<never> {
    const { time: clock } = this.#world;
    const store = this.#world.store('a standby');
    const source = new StandbyArchiveSource({ reader: this.#reader(tenant), store, watcher, clock });
    const watch = { isOn: false };
    for (let at = origin; ;) {
      const found = watch.isOn ? undefined : await unlessRefused(source.read(at, 1_000_000));
      if (found) {
        at = found.chunk.end;
        tenant.standbyLsn = at.lsn;
        continue;
      }
      watch.isOn ||= source.watch(at, () => (watch.isOn = false)) !== null;
      if (watch.isOn) this.#counts.watched += 1;
      const closed = source.closedEnd();
      if (closed !== null && !tenant.hasSilentClaim) this.#check(tenant, closed, 'a standby');
      await clock.pause(2_000);
    }
  }

  async #heal(): Promise<void> {
    const { time } = this.#world;
    this.#trace('faults heal');
    for (const { store } of this.#servers) store.faults = noFaults;
    for (const tenant of this.#tenants) if (tenant.leader.archiver === null) this.#moveLeader(tenant, true);
    // Late writes arrive, deposed leaders close, and every tenant is audited.
    await this.#run(200_000);
    for (const tenant of this.#tenants) {
      const { end, checkpointScn } = await time.until(this.#reader(tenant).completeHead());
      const ageMs = (time.wall() - checkpointScn) / 1_000;
      const wanted = tenant.leader.log.state().end.lsn;
      if (end?.lsn !== wanted || tenant.standbyLsn !== wanted || ageMs > watermarkRoundMs + 1_000)
        throw new Error(
          `G9: ${tenant.identity.name} ends at ${wanted}, its standby at ${tenant.standbyLsn}, its archive at ${end?.lsn} as of ${ageMs} ms ago`,
        );
    }
  }

  #pick<Item>(items: readonly Item[]): Item {
    return must(items[Math.floor(this.#world.draw() * items.length)], 'an item');
  }
}

/** A reader may meet a chain that is being put back. */
const unlessRefused = <Value>(work: Promise<Value>): Promise<Value | undefined> =>
  work.catch((error: unknown) => {
    if (isObError(error)) return undefined;
    throw error;
  });
