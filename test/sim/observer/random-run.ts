/**
 * One random run: automatic failover is enabled, faults and an operator's commands come at any moment, and
 * everything heals. In some runs a site is then lost for good. One seed decides everything.
 */
import { waiverCallMs } from '../../../src/replica/limits.ts';
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import { enrolmentSchema } from '../../../src/role/observer/protocol.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import { freshCommand } from '../role/scenario.ts';
import { calm, type Machine, Sim, simulate, type Trace, type Weather } from './machines.ts';
import { dueToFailOver, mustFailOver, mustRecover } from './recovery.ts';
import type { Server, Site } from './site.ts';
import type { Tenant } from './tenant.ts';
import { ObserverWorld, type Settings, thresholdMs } from './world.ts';

const modes: readonly ProtectionMode[] = [
  'maximum-protection',
  'maximum-availability',
  'maximum-availability',
  'bounded-rpo',
  'maximum-performance',
];
/** The slowest clock, beside one that keeps true time. */
const rateMin = 0.9001;

/** Starts something, and returns the function that ends it if it lasts. */
type Action = () => (() => void) | void;

export const runRandom = (
  seed: number,
  trace?: Trace,
  usesArchive = false,
): Promise<Record<string, number>> => simulate(trace, () => new RandomRun(seed, trace, usesArchive).run());

class RandomRun {
  readonly #sim: Sim;
  readonly #world: ObserverWorld;
  readonly #endings = new Set<() => void>();
  /** A suspension hides no time from the wall clock, so a run has either these or jumps. */
  readonly #suspends: boolean;

  constructor(seed: number, trace: Trace, usesArchive: boolean) {
    const sim = new Sim(seed, trace);
    const { random } = sim;
    this.#sim = sim;
    sim.grainMs = sim.chance(0.1) ? 150 : 300 + sim.upTo(100);
    const servers = [random.between(1, 2), random.between(1, 2), ...(sim.chance(0.25) ? [1] : [])];
    this.#world = new ObserverWorld(sim, { servers, tenants: sim.chance(0.25) ? 2 : 1, usesArchive });
    for (const machine of this.#world.machines)
      machine.rate = random.pick([1, rateMin, 1 - sim.upTo(1 - rateMin)]);
    this.#suspends = sim.chance(0.5);
  }

  run(): Record<string, number> {
    const sim = this.#sim;
    const world = this.#world;
    sim.runFor(50);
    for (const tenant of world.tenants) this.#protect(tenant);
    world.enable(this.#anySite(), this.#settings());
    const kind = sim.random.pick([
      'storm',
      'storm',
      'storm',
      'storm',
      'storm',
      'storm',
      'relay',
      'mild',
    ] as const);
    // Some storms begin before every server has heard of the enrolment.
    sim.runFor(kind === 'storm' && sim.chance(0.1) ? sim.upTo(500) : 4 * sim.grainMs);
    if (kind === 'mild') this.#loseOneGrantor();
    else this.#storm(kind === 'relay');
    mustRecover(world);
    if (sim.chance(0.25)) this.#loseSite();
    return sim.counts;
  }

  /** X4: faults that leave each site a grantor stop nothing. */
  #loseOneGrantor(): void {
    const sim = this.#sim;
    const world = this.#world;
    const { observer, invariants } = world;
    const links = (...all: string[]): string[] => all.filter(() => sim.chance(0.7));
    const observerFaults: readonly Action[] = [
      () => world.cut(links('A>observer', 'observer>A', 'B>observer', 'observer>B')),
      () => world.crash([observer.machine]),
      () => world.pause([observer.machine]),
      () => this.#loseJournal(),
    ];
    const faults = sim.chance(0.6) ? observerFaults : [() => world.cut(links('A>B', 'B>A'))];
    invariants.mustNotStop = true;
    for (let count = 0; count < 3; count += 1)
      this.#during(sim.upTo(thresholdMs), sim.upTo(3 * thresholdMs), sim.random.pick(faults));
    for (const end = sim.now + 3 * thresholdMs; sim.now < end;) {
      sim.runFor(100);
      const stopped = world.pair.flatMap(site => site.servers).find(({ lease }) => !lease.isHeld);
      if (stopped !== undefined)
        throw new InvariantBroken(
          `X4: ${stopped.process.machine.name} lost its lease although its site could renew`,
        );
    }
    sim.count('runs with one grantor');
    invariants.mustNotStop = false;
    this.#heal();
  }

  /** `isRelay`: the site that takes over is lost in turn, as soon as the first one follows it. */
  #storm(isRelay: boolean): void {
    const sim = this.#sim;
    const world = this.#world;
    const pausesLeader = sim.chance(0.08);
    // Replacing a site that reads the archive takes two thresholds.
    const stretch = world.archive === undefined ? 1 : 2;
    const lengthMs = stretch * thresholdMs * (isRelay || pausesLeader ? 6 : 2.5 + sim.upTo(1.5));
    world.isStormy = true;
    sim.stepMsMax = sim.random.pick([2, 2, 20, 100]);
    if (sim.chance(0.5)) world.network.weather = this.#weather(0.15);
    if (sim.chance(0.4)) world.orders = this.#weather(1);
    const outageAt = sim.upTo(thresholdMs * (isRelay ? 0.2 : 1));
    const outageMs = stretch * thresholdMs * (isRelay ? 1.6 : 0.8 + sim.upTo(1.7));
    if (sim.chance(0.9)) this.#during(outageAt, outageMs, () => this.#outage(this.#primarySite()));
    if (pausesLeader) this.#during(outageAt - sim.upTo(600), outageMs + 4_000, () => this.#pauseLeader());
    if (world.sites.length > 2 && sim.chance(0.15)) this.#handOverUnseen(lengthMs);
    if (isRelay) {
      const backAt = outageAt + outageMs;
      if (sim.chance(0.5)) this.#during(backAt, lengthMs, () => this.#cutAnswers());
      for (const ms of [1_200, 2_000]) this.#during(backAt + ms, 0, () => this.#followAndProtect());
      this.#during(backAt + 3_000 + sim.upTo(1_000), outageMs, () => this.#outage(this.#primarySite()));
    }
    // Each run has its own kinds of action, and half of them come close to the start or the end of the
    // outage.
    const actions = this.#actions().filter(() => sim.chance(0.4));
    for (let left = actions.length === 0 ? 0 : sim.random.between(0, isRelay ? 3 : 8); left > 0; left -= 1) {
      const near = outageAt + sim.random.pick([-600, -600, thresholdMs - 300, outageMs]) + sim.upTo(900);
      const ms = sim.upTo(sim.random.pick([300, thresholdMs, 3 * thresholdMs]));
      this.#during(sim.chance(0.5) ? near : sim.upTo(lengthMs), ms, sim.random.pick(actions));
    }
    const crashes = sim.chance(0.3) ? sim.upTo(0.04) : 0;
    sim.onStep = ({ machine }) => {
      if (!sim.chance(crashes)) return;
      sim.count('crashes at a step');
      this.#during(0, sim.upTo(500), () => world.crash([machine]));
    };
    sim.runFor(lengthMs);
    this.#heal();
  }

  #actions(): readonly Action[] {
    const sim = this.#sim;
    const world = this.#world;
    const { random } = sim;
    const parties = [...world.sites.map(({ name }) => name), 'observer'];
    const link = (names: readonly string[]): string => {
      const from = random.pick(names);
      return `${from}>${random.pick(names.filter(name => name !== from))}`;
    };
    const machine = (): Machine => random.pick(world.machines);
    const tenant = () => random.pick(world.tenants);
    const roleCommand =
      (kind: 'switchover' | 'rollback' | 'resume' | 'switchover-to-standby') => (): void => {
        const each = tenant();
        const standbys = each.roles.sites.filter(site => site !== each.primary);
        const site =
          kind === 'switchover'
            ? (standbys.at(-random.between(1, standbys.length)) ?? standbys[0])
            : random.pick(each.roles.sites);
        if (site !== undefined) each.command(site.name, freshCommand(each.roles, kind));
      };
    return [
      () => world.cut([link(parties)]),
      () => world.cut([link(parties), link(parties)]),
      () => world.cut(['A>B', 'B>A']),
      () => world.cut([sim.chance(0.5) ? link(['A1', 'A2']) : link(['B1', 'B2'])]),
      () => world.cutTenant(tenant(), link(parties.slice(0, -1))),
      () => world.cutTenant(tenant(), 'B>A'),
      () => this.#outage(this.#anySite()),
      () => world.crash([machine()]),
      () => world.crash([world.observer.machine]),
      () => world.pause([machine()], this.#suspends && sim.chance(0.5)),
      () => (sim.chance(0.3) ? this.#loseJournal() : undefined),
      () => this.#jump(machine()),
      () => this.#onServer((site, server) => site.lead(server)),
      () => this.#onServer((site, server) => tenant().lead(site, server)),
      () => this.#protect(tenant()),
      () => this.#followAndProtect(),
      roleCommand('switchover'),
      roleCommand('switchover'),
      () => roleCommand(random.pick(['rollback', 'rollback', 'resume', 'switchover-to-standby'] as const))(),
      () => this.#openAnyway(),
      () => world.disable(this.#anySite()),
      () => world.enable(this.#anySite(), this.#settings()),
      ...this.#archiveFaults(),
    ];
  }

  #archiveFaults(): readonly Action[] {
    const world = this.#world;
    const { archive } = world;
    if (archive === undefined) return [];
    return [
      () => archive.spoilSigns(),
      () => world.refuse(this.#anySite()),
      () => world.stop(this.#anySite()),
      () => world.downgrade(this.#anySite()),
      () => archive.fill(),
      () => archive.reset(this.#anySite().name),
      () => archive.denyWrites(this.#anySite().name),
      () => archive.slow(this.#anySite().name, this.#sim.upTo(thresholdMs / 2)),
    ];
  }

  #outage(site: Site): () => void {
    const sim = this.#sim;
    const world = this.#world;
    const { name, machines } = site;
    const peer = world.peerOf(site).name;
    const kind = sim.random.pick(['kill', 'pause', 'isolation', 'muteness', 'split'] as const);
    sim.count(`outages by ${kind}`);
    if (kind === 'kill') return world.crash(machines);
    if (kind === 'pause') return world.pause(machines, this.#suspends && sim.chance(0.5));
    if (kind === 'isolation') return world.isolate(name);
    if (kind === 'muteness') return world.cut([`${name}>${peer}`, `${name}>observer`]);
    // One grantor is lost well before the other.
    const [first, second] = sim.chance(0.7) ? [peer, 'observer'] : ['observer', peer];
    const endings = [world.cut([`${name}>${first}`, `${first}>${name}`])];
    const cancel = sim.loop.after(sim.upTo(1.5 * thresholdMs), () =>
      endings.push(world.cut([`${name}>${second}`])),
    );
    const end = (): void => {
      if (!this.#endings.delete(end)) return;
      cancel();
      for (const each of endings) each();
    };
    this.#endings.add(end);
    return () => void sim.loop.after(thresholdMs, end);
  }

  /** The tenant moves to C without B hearing of it, and the pair is enrolled again before A is lost. */
  #handOverUnseen(lengthMs: number): void {
    const world = this.#world;
    const tenant = this.#sim.random.pick(world.tenants);
    world.protect(tenant, 'maximum-performance', 1_000);
    for (const link of ['A>B', 'B>A']) this.#during(50, lengthMs, () => world.cutTenant(tenant, link));
    this.#during(50, 0, () => tenant.command('C', freshCommand(tenant.roles, 'switchover')));
    const settings = { ...this.#settings(), others: 'promote' } as const;
    this.#during(this.#sim.upTo(1_000), 0, () => world.enable(this.#anySite(), settings));
  }

  /** It may wake up after its site was replaced and readmitted. */
  #pauseLeader(): () => void {
    const [tenant] = this.#world.tenants;
    const server = tenant?.serverAt(this.#primarySite());
    tenant?.tick(false);
    return this.#world.pause(server === undefined ? [] : [server.process.machine]);
  }

  /** The replaced site gets no answer from the leader of the other one's sys tenant. */
  #cutAnswers(): () => void {
    const site = this.#primarySite();
    const from = site.root?.server.process.machine.name;
    const to = this.#world.peerOf(site).root?.server.process.machine.name;
    return this.#world.cut([`${from}>${to}`]);
  }

  #loseJournal(): () => void {
    const { observer } = this.#world;
    const start = this.#world.crash([observer.machine]);
    observer.stored.clear();
    this.#world.archive?.medium.objects.clear();
    this.#sim.count('lost journals');
    this.#sim.trace?.('the observer loses its journal');
    return start;
  }

  #jump(machine: Machine): void {
    if (this.#suspends) return;
    const sim = this.#sim;
    machine.wallOffsetMs += (sim.upTo(2) - 1) * sim.random.pick([thresholdMs, 3_600_000]);
    this.#world.hasJumped = true;
    sim.count('jumps of a wall clock');
    sim.trace?.(
      `the wall clock of ${machine.name} jumps to an offset of ${Math.round(machine.wallOffsetMs)} ms`,
    );
  }

  #onServer(act: (site: Site, server: Server) => void): void {
    const site = this.#anySite();
    if (site.running.length > 0) act(site, this.#sim.random.pick(site.running));
  }

  #openAnyway(): void {
    for (const { roles } of this.#world.tenants)
      for (const model of roles.sites) if (model.runs) model.step({ kind: 'open-anyway' }, roles.now);
  }

  #protect(tenant: Tenant): void {
    const { random } = this.#sim;
    const standby = this.#world.sites.length > 2 && random.chance(1, 5) ? 'C' : undefined;
    this.#world.protect(tenant, random.pick(modes), random.pick([1_000, 1_000, 3_000]), standby);
  }

  #followAndProtect(): void {
    const world = this.#world;
    for (const tenant of world.tenants) {
      for (const { row, name } of tenant.roles.sites)
        if (row.fenced !== null) tenant.reinstate(world.site(name));
      this.#protect(tenant);
    }
  }

  /** X3, after everything has had time to settle. */
  #loseSite(): void {
    const sim = this.#sim;
    const world = this.#world;
    const lost = this.#primarySite();
    const before = dueToFailOver(world, lost);
    if (before.length === 0) return;
    // A request for a waiver whose answer was lost has yet to time out.
    const isWaiving = ({ primary }: Tenant): boolean => primary?.row.protection?.promise?.isEnding === true;
    sim.runUntil(() => !before.some(isWaiving), 2 * waiverCallMs);
    sim.runFor(1.5 * thresholdMs);
    const due = dueToFailOver(world, lost);
    if (world.hasCommand || due.length !== before.length || due.some(tenant => !before.includes(tenant)))
      return;
    if (due.length > 1) this.#flicker(lost);
    else for (const tenant of due) this.#beginSwitchover(tenant, lost);
    if (sim.chance(0.5)) world.crash(lost.machines);
    else world.isolate(lost.name);
    mustFailOver(world, lost, due);
    sim.count('sites lost for good');
  }

  /** W45. In maximum protection, a target that finishes the switchover would wait for the lost site. */
  #beginSwitchover(tenant: Tenant, lost: Site): void {
    const sim = this.#sim;
    if (tenant.primary?.row.protection?.mode !== 'maximum-availability' || sim.chance(0.3)) return;
    tenant.command(this.#world.peerOf(lost).name, freshCommand(tenant.roles, 'switchover'));
    sim.runFor(sim.upTo(80));
    if (tenant.roles.sites.some(({ row }) => row.sealed !== null)) sim.count('sealed sites lost for good');
  }

  /** Orders get lost, and after the first promotion the lost site asks for a lease once more. */
  #flicker(lost: Site): void {
    const sim = this.#sim;
    const world = this.#world;
    const peer = world.peerOf(lost).name;
    const isPromoted = ({ primary }: Tenant): boolean =>
      primary?.name === peer && primary.row.unfenced !== null;
    for (const tenant of world.tenants) world.cutTenant(tenant, `${lost.name}>${peer}`);
    world.cut([`${peer}>${lost.name}`, `${lost.name}>observer`]);
    const reconnect = world.isolate(lost.name);
    world.orders = { ...calm, loss: 0.5 };
    if (sim.runUntil(() => world.tenants.some(isPromoted), 3 * thresholdMs)) {
      reconnect();
      sim.runFor(thresholdMs);
      sim.count('sites that flicker before they are lost');
    }
    world.orders = calm;
  }

  #during(delayMs: number, lengthMs: number, action: Action): void {
    const { loop } = this.#sim;
    const cancel = loop.after(delayMs, () => {
      this.#endings.delete(cancel);
      const end = action();
      if (end === undefined) return;
      this.#endings.add(end);
      loop.after(lengthMs, () => this.#endings.delete(end) && end());
    });
    this.#endings.add(cancel);
  }

  #heal(): void {
    const sim = this.#sim;
    const world = this.#world;
    sim.trace?.('everything heals');
    sim.onStep = () => {};
    sim.stepMsMax = 2;
    world.isStormy = false;
    world.network.weather = calm;
    world.orders = calm;
    for (const end of this.#endings) end();
    this.#endings.clear();
  }

  #weather(shareMax: number): Weather {
    const sim = this.#sim;
    const share = (): number => (sim.chance(0.6) ? sim.upTo(shareMax) : 0);
    const lateMsMax = thresholdMs * sim.random.pick([0.5, 0.5, 3]);
    return { loss: share() / 2, duplicates: share(), late: share(), lateMsMax };
  }

  #settings(): Settings {
    const sim = this.#sim;
    return {
      others: sim.random.pick(enrolmentSchema.shape.others.options),
      intervalMs: sim.random.pick([0, 0, 10 * thresholdMs]),
      reinstates: sim.chance(0.5),
      observeOnly: sim.chance(0.04),
    };
  }

  #anySite(): Site {
    return this.#sim.random.pick(this.#world.pair);
  }

  #primarySite(): Site {
    const name = this.#sim.random.pick(this.#world.tenants).primary?.name;
    return this.#world.site(name === 'B' ? 'B' : 'A');
  }
}
