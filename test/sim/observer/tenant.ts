/** One tenant on all sites: a role world that runs on the simulation's time, its leaders and its clients. */
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { lsn, wallMicros } from '../../../src/base/scalars.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import type { Outcome } from '../../../src/role/core.ts';
import { needsLease } from '../../../src/role/observer/site-core.ts';
import { epochWaiver } from '../../../src/role/observer/waivers.ts';
import type { RoleEffect } from '../../../src/role/procedure.ts';
import { holdsWrites, newStandbyRow, type RoleRow } from '../../../src/role/row.ts';
import type { ModelSite } from '../role/site.ts';
import { tracer } from '../role/trace.ts';
import { World } from '../role/world.ts';
import { Leader } from './leader.ts';
import { notLeader, type Process } from './machines.ts';
import type { Server, Site } from './site.ts';
import type { ObserverWorld } from './world.ts';

/** A client's write, or a strong read if `id` is null. */
export interface Statement {
  readonly site: string;
  readonly epoch: number;
  readonly id: number | null;
  readonly lsn: number;
  readonly scn: number;
  readonly beganAt: number;
}

const orderMs = 1_500;

export class Tenant {
  readonly name: string;
  readonly roles: World;
  /** By site. */
  readonly leaders = new Map<string, Leader>();
  /** Sites between the election of a leader and its start. */
  readonly #starting = new Map<string, Server>();
  readonly #world: ObserverWorld;
  readonly #rows = new Map<ModelSite, RoleRow>();
  readonly #trace: ((roles: World) => void) | undefined;
  /** The end of the last acknowledged write, by leadership. */
  readonly #readable = new WeakMap<Leader, Statement>();
  #isKicked = false;
  #nextWrite = 1;

  constructor(world: ObserverWorld, name: string) {
    const { sim } = world;
    this.#world = world;
    this.name = name;
    this.roles = new World({
      sites: world.sites.length,
      transport: 'network',
      tenant: { tenant: name, incarnation: name },
      random: () => sim.random.fraction(),
    });
    this.#trace = sim.trace && tracer(line => sim.trace?.(`${name} ${line.slice(line.indexOf(' ') + 1)}`));
    this.roles.delegate = (model, effect, finish) => this.#perform(model, effect, finish);
    this.roles.loseReply = () => sim.chance(world.network.weather.loss);
    for (const model of this.roles.sites) {
      this.roles.crash(model.name);
      this.#rows.set(model, model.row);
      const server = (): Server | undefined => this.leaders.get(model.name)?.server;
      model.isPaused = () => server()?.process.runs === false;
      Object.defineProperties(model.settings, {
        isEnrolled: { get: () => server()?.lease.isRequired === true },
        heldLease: { get: () => server()?.lease.held ?? null },
        fenceRetryMs: { value: 700 },
      });
    }
  }

  /** The site that writes the newest epoch. */
  get primary(): ModelSite | undefined {
    return this.roles.sites
      .filter(({ row }) => holdsWrites(row))
      .toSorted((a, b) => b.row.epoch - a.row.epoch)[0];
  }

  /** The server that leads the tenant at a site, or is about to. */
  serverAt({ name }: Site): Server | undefined {
    return this.#starting.get(name) ?? this.leaders.get(name)?.server;
  }

  depose(name: string, noticeMs: number): void {
    this.leaders.get(name)?.depose(noticeMs);
    this.leaders.delete(name);
    this.#starting.delete(name);
    this.roles.crash(name);
    this.kick();
  }

  /** The new leader reads the sys tenant, and starts a moment later. Some skip the restart check. */
  lead(site: Site, server: Server): void {
    const { sim } = this.#world;
    const { name } = site;
    if (this.leaders.has(name)) sim.count("changes of a tenant's leader");
    this.depose(name, this.leaders.get(name)?.server === server ? 0 : sim.upTo(1_000));
    this.#starting.set(name, server);
    const isLeaseNeeded = needsLease(site.stored?.state ?? null);
    server.process.after(sim.upTo(sim.stepMsMax), () => {
      if (this.#starting.get(name) !== server) return;
      this.#starting.delete(name);
      if (isLeaseNeeded) server.lease.require();
      const model = this.roles.site(name);
      Object.assign(model.settings, {
        wasJustServed: sim.chance(this.#world.uncheckedStarts),
      });
      this.leaders.set(name, new Leader(this.#world, this, model, server));
      sim.trace?.(`${server.process.machine.name} leads ${this.name}`);
      this.roles.start(name);
      this.kick();
    });
  }

  /** Schedules the role world's next event. */
  kick(): void {
    if (this.#isKicked) return;
    this.#isKicked = true;
    const { sim } = this.#world;
    sim.loop.after(0.02 + sim.upTo(sim.stepMsMax), () => this.#event());
  }

  /** An operator's command. */
  command(site: string, command: RoleCommand): void {
    const { sim } = this.#world;
    const leader = this.leaders.get(site);
    sim.trace?.(`${this.name} at ${site} is given ${JSON.stringify(command)}`);
    if (leader?.server.process.runs === true) leader.command(command).catch(sim.tolerate);
  }

  /** A command of the root service, which goes to whoever leads at that server when it arrives. */
  order(from: Process, { name }: Site, command: RoleCommand): Promise<void> {
    const { network, orders } = this.#world;
    const server = this.leaders.get(name)?.server;
    const serve = (): Promise<void> => {
      const leader = this.leaders.get(name);
      return leader !== undefined && leader.server === server
        ? leader.command(command)
        : Promise.reject(notLeader);
    };
    return network.call(from, server?.process, orderMs, serve, orders);
  }

  /**
   * Replaces a site's copy with one of the primary's history, as `reinstate` does. False if it cannot reach
   * the primary.
   */
  reinstate(site: Site): boolean {
    const { primary, roles } = this;
    const model = roles.site(site.name);
    const server = this.leaders.get(site.name)?.server;
    if (primary === undefined || primary === model || server === undefined) return false;
    if (!primary.writable || !roles.connected(model, primary) || !roles.connected(primary, model))
      return false;
    this.depose(site.name, 0);
    const fork = model.log.findIndex((entry, at) => entry !== primary.log[at]);
    if (fork >= 0) model.truncate(fork);
    for (const entry of primary.log.slice(model.log.length)) model.append(entry);
    const { tenant, incarnation, revision, ceded, cancelled } = model.row;
    const fresh = newStandbyRow(
      { tenant, incarnation, site: site.name },
      primary.row.epoch,
      primary.row.openings,
    );
    model.row = { ...fresh, revision: revision + 1, ceded, cancelled };
    model.restoreSource = primary.address;
    primary.followers.add(model.address);
    model.changeMode('RAW_WRITE');
    this.#world.sim.count('reinstatements');
    this.lead(site, server);
    return true;
  }

  /** A client at every site writes, or reads what was acknowledged there. The standbys send a heartbeat. */
  tick(writes: boolean): void {
    for (const leader of this.leaders.values()) {
      if (!leader.server.process.runs) continue;
      leader.follow(true);
      if (leader.model.writable) this.#run(leader, writes);
    }
    this.kick();
  }

  #run(leader: Leader, writes: boolean): void {
    const { sim, invariants } = this.#world;
    const { model, hold, server } = leader;
    const { epoch } = model.row;
    let statement: Statement;
    if (writes) {
      const id = this.#nextWrite++;
      const scn = Math.max(this.#wall, model.end.scn + 1);
      model.append({ kind: 'write', id, scn });
      statement = { site: model.name, epoch, id, lsn: model.log.length, scn, beganAt: sim.now };
    } else {
      const last = this.#readable.get(leader);
      if (last?.epoch !== epoch) return;
      statement = { ...last, id: null, beganAt: sim.now };
    }
    const release = (refusal?: unknown): void => {
      if (refusal !== undefined) return invariants.refused(this, refusal);
      if (writes) this.#readable.set(leader, statement);
      invariants.acknowledged(this, statement);
    };
    const reply = (): void => {
      // An engine ends its statements before its leader follows another epoch.
      if (leader.protection.row.epoch !== epoch) return;
      if (hold.isOpen) release();
      else hold.hold(lsn(statement.lsn), { release, undone: sim.fail });
    };
    // The server may stand still between the commit and the reply.
    if (this.#world.isStormy) server.process.after(sim.upTo(sim.grainMs), reply);
    else reply();
  }

  get #wall(): number {
    return Math.round(1e7 + this.#world.sim.now * 1_000);
  }

  #event(): void {
    const { sim, invariants } = this.#world;
    const { roles } = this;
    this.#isKicked = false;
    roles.now = wallMicros(this.#wall);
    roles.channels.now = sim.now;
    const performed = roles.sites.map(({ name }) => roles.performed.get(name));
    if (roles.event()) this.kick();
    this.#trace?.(roles);
    for (const model of roles.sites) {
      const before = must(this.#rows.get(model), 'row of a site');
      if (before === model.row) continue;
      this.#rows.set(model, model.row);
      if (before.protection !== model.row.protection)
        sim.trace?.(`${this.name} ${model.name} protection ${JSON.stringify(model.row.protection)}`);
      invariants.rowChanged(this, model, before);
    }
    for (const [name, leader] of this.leaders) {
      if (!leader.server.process.runs) continue;
      leader.observe();
      leader.follow(false);
      if (performed[roles.sites.indexOf(leader.model)] !== roles.performed.get(name))
        sim.onStep(leader.server.process);
    }
  }

  #perform(model: ModelSite, effect: RoleEffect, finish: (outcome: Outcome<unknown>) => void): void {
    const { process, lease } = must(this.leaders.get(model.name), 'leader of a running site').server;
    const succeeded = (value?: unknown): void => {
      finish({ kind: 'ok', value });
      this.kick();
    };
    const failed = (error: unknown): void => {
      if (!isObError(error)) return this.#world.sim.fail(error);
      finish({ kind: 'failed', error });
      this.kick();
    };
    if (effect.kind === 'timer.sleep') process.clock.after(effect.parameters[0], succeeded);
    else if (effect.kind === 'lease.confirm') lease.confirm(effect.parameters[0]).then(succeeded, failed);
    else if (effect.kind === 'lease.areKept') lease.areKept(effect.parameters[0]).then(succeeded, failed);
    else if (effect.kind === 'lease.revoke') lease.revoke(effect.parameters[0]).then(succeeded, failed);
    else if (effect.kind === 'lease.waiveEpoch')
      lease.waive(epochWaiver(this.name, ...effect.parameters)).then(succeeded, failed);
  }
}
