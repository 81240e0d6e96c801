/**
 * The world of the observer simulation: two paired sites A and B, their observer, sometimes a third site C,
 * and one or two tenants with clients at every site. It has the faults and the operator's actions; a run
 * decides when they happen.
 */
import type { EnableAutoFailover } from '../../../src/api/site/auto-failover-types.ts';
import { must } from '../../../src/base/assert.ts';
import type { FailoverControl } from '../../../src/ops/auto-failover/failover-control.ts';
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import { idOf } from '../role/protection.ts';
import { ModelArchive } from './archive.ts';
import { Invariants } from './invariants.ts';
import { calm, type Machine, Network, type Process, type Sim } from './machines.ts';
import { ModelObserver } from './observer.ts';
import { Site } from './site.ts';
import { Tenant } from './tenant.ts';

export const thresholdMs = 2_000;
const maxLagMs = 700;

export type Settings = Pick<
  EnableAutoFailover,
  'others' | 'intervalMs' | 'reinstates' | 'observeOnly' | 'manual' | 'thresholdMs'
>;

export interface Layout {
  /** The number of servers of each site. */
  readonly servers: readonly number[];
  readonly tenants: number;
  /** The shared archive is the observer. */
  readonly usesArchive?: boolean;
}

export class ObserverWorld {
  readonly sim: Sim;
  readonly network: Network;
  readonly observer: ModelObserver;
  readonly archive: ModelArchive | undefined;
  readonly sites: readonly Site[];
  readonly tenants: readonly Tenant[];
  readonly invariants: Invariants;
  /** The weather for orders to promote. */
  orders = calm;
  isStormy = false;
  /** The share of new leaders that skip the restart check, as after a change of leader in a running site. */
  uncheckedStarts = 0.5;
  /** Wall clocks have jumped. */
  hasJumped = false;
  /** Links `from>to` that are cut for one tenant only, as `name from>to`. */
  readonly #tenantCuts = new Set<string>();
  readonly #commands = new Set<{ readonly process: Process }>();

  constructor(sim: Sim, layout: Layout) {
    this.sim = sim;
    this.network = new Network(sim);
    this.observer = new ModelObserver(sim);
    this.archive = layout.usesArchive === true ? new ModelArchive(this) : undefined;
    this.invariants = new Invariants(this);
    this.sites = layout.servers.map((servers, at) => new Site(this, 'ABC'.charAt(at), servers));
    this.tenants = ['shop', 'mail'].slice(0, layout.tenants).map(name => new Tenant(this, name));
    sim.loop.after(0, () => this.#tick());
  }

  get pair(): readonly Site[] {
    return this.sites.slice(0, 2);
  }

  get machines(): readonly Machine[] {
    return [...this.sites.flatMap(site => site.machines), this.observer.machine];
  }

  /** An `enable` or a `disable` has not ended yet. */
  get hasCommand(): boolean {
    return [...this.#commands].some(({ process }) => process.isAlive);
  }

  /** What the observer or the archive has stored. */
  observed(enrolment: string) {
    return this.archive === undefined ? this.observer.stored.get(enrolment) : this.archive.stored(enrolment);
  }

  site(name: string): Site {
    return must(
      this.sites.find(site => site.name === name),
      `site ${name}`,
    );
  }

  peerOf({ name }: Site): Site {
    return this.site(name === 'A' ? 'B' : 'A');
  }

  processOn(machine: Machine): Process {
    if (machine === this.observer.machine) return this.observer.process;
    const { servers, machines } = this.site(machine.party);
    return must(servers[machines.indexOf(machine)], 'server of a machine').process;
  }

  // --- faults; each returns the function that ends it ---

  /** `links` are `from>to`, between parties or between machines. */
  cut(links: readonly string[]): () => void {
    const { cuts } = this.network;
    const change = (by: number): void => {
      this.sim.trace?.(`${by > 0 ? 'cut' : 'healed'} ${links.join(' ')}`);
      for (const link of links) {
        const causes = (cuts.get(link) ?? 0) + by;
        if (causes > 0) cuts.set(link, causes);
        else cuts.delete(link);
      }
      this.#copyCuts();
    };
    change(1);
    return () => change(-1);
  }

  isolate(party: string): () => void {
    const others = [...this.sites.map(({ name }) => name), 'observer'].filter(each => each !== party);
    return this.cut(others.flatMap(other => [`${party}>${other}`, `${other}>${party}`]));
  }

  /** The sites still renew their leases with each other. */
  cutTenant({ name }: Tenant, link: string): () => void {
    this.#tenantCuts.add(`${name} ${link}`);
    this.#copyCuts();
    return () => {
      this.#tenantCuts.delete(`${name} ${link}`);
      this.#copyCuts();
    };
  }

  crash(machines: readonly Machine[]): () => void {
    for (const machine of machines) {
      this.sim.trace?.(`${machine.name} crashes`);
      const process = this.processOn(machine);
      if (machine === this.observer.machine) this.observer.crash();
      else process.crash();
      for (const tenant of this.tenants)
        if (tenant.leaders.get(machine.party)?.server.process === process) tenant.depose(machine.party, 0);
    }
    return () => {
      for (const machine of machines) {
        this.sim.trace?.(`${machine.name} starts`);
        if (machine === this.observer.machine) this.observer.start();
        else this.site(machine.party).start(machine);
      }
    };
  }

  /** The site's port refuses the other site's root service, as a firewall or an ended process does. */
  refuse(site: Site): () => void {
    site.refusals += 1;
    return () => void (site.refusals -= 1);
  }

  /** A clean stop that hands nothing over. */
  stop(site: Site): () => void {
    site.root?.control?.stop();
    for (const { lease } of site.running) lease.stop();
    const endings = [this.crash(site.machines), this.refuse(site)];
    this.sim.count('clean stops');
    return () => endings.forEach(end => end());
  }

  /** The site restarts with release 0.8, and then with this one. */
  downgrade(site: Site): () => void {
    const restartAs = (isOld: boolean): void => {
      site.isOld = isOld;
      this.crash(site.machines)();
    };
    this.sim.count('sites of release 0.8');
    restartAs(true);
    return () => restartAs(false);
  }

  pause(machines: readonly Machine[], isSuspended = false): () => void {
    const processes = machines.map(machine => this.processOn(machine));
    const names = machines.map(({ name }) => name).join(' ');
    this.sim.trace?.(`${names} ${isSuspended ? 'suspended' : 'paused'}`);
    for (const process of processes) process.pause(isSuspended);
    return () => {
      this.sim.trace?.(`${names} resumed`);
      for (const process of processes) process.resume();
      for (const tenant of this.tenants) tenant.kick();
    };
  }

  // --- the operator ---

  enable(site: Site, settings: Settings): void {
    const request = {
      thresholdMs,
      ...settings,
      site: null,
      observer: this.archive === undefined ? 'observer:2889' : 'archive',
      secret: 'secret',
      planOnly: false,
    };
    this.sim.trace?.(`enable at ${site.name}: ${JSON.stringify(settings)}`);
    this.#command(site, control => control.enableAutoFailover(request));
  }

  disable(site: Site, force = false): void {
    this.sim.trace?.(`disable at ${site.name}`);
    this.#command(site, control => control.disableAutoFailover({ force, planOnly: false }));
  }

  /** Commits wait for the other site of the pair, unless `standby` names one. */
  protect(tenant: Tenant, mode: ProtectionMode, timeoutMs: number, standby?: string): void {
    const { primary, roles } = tenant;
    if (primary === undefined) return;
    const chosen =
      standby !== undefined && standby !== primary.name ? standby : this.peerOf(this.site(primary.name)).name;
    const setting = {
      mode,
      maxLagMs: mode === 'bounded-rpo' ? maxLagMs : null,
      timeoutMs,
      standby: idOf(roles.site(chosen)),
    };
    tenant.command(primary.name, { kind: 'protection', change: { kind: 'set', setting } });
  }

  #command({ root }: Site, run: (control: FailoverControl) => Promise<unknown>): void {
    if (!root?.control || !root.server.process.runs) return;
    const command = { process: root.server.process };
    this.#commands.add(command);
    void run(root.control)
      .catch(this.sim.tolerate)
      .finally(() => this.#commands.delete(command));
  }

  #copyCuts(): void {
    for (const tenant of this.tenants) {
      const own = [...this.#tenantCuts].flatMap(each => (each.startsWith(tenant.name) ? each.slice(-3) : []));
      tenant.roles.cut.clear();
      for (const link of [...this.network.cuts.keys(), ...own]) tenant.roles.cut.add(link);
      tenant.kick();
    }
  }

  /** Replaces the leaders that do not run, and lets the clients work. */
  #tick(): void {
    const { sim } = this;
    for (const site of this.sites) {
      const { running } = site;
      if (running.length === 0) continue;
      if (site.name !== 'C' && site.root?.server.process.runs !== true) site.lead(sim.random.pick(running));
      for (const tenant of this.tenants)
        if (tenant.serverAt(site)?.process.runs !== true) tenant.lead(site, sim.random.pick(running));
    }
    for (const tenant of this.tenants) tenant.tick(sim.chance(0.6));
    sim.loop.after(sim.grainMs * (0.5 + sim.upTo(0.8)), () => this.#tick());
  }
}
