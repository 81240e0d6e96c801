/**
 * The servers of a site. Each runs the real `SiteLease`, and the leader of the sys tenant runs the real
 * `FailoverControl` over a model of its store. A deposed leader goes on for a while before it notices.
 */
import type { ServerOperations } from '../../../src/api/operations.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { FailoverControl } from '../../../src/ops/auto-failover/failover-control.ts';
import type { FailoverStore, StoredFailover } from '../../../src/ops/auto-failover/failover-store.ts';
import { controlCallMs, rowsValidMs } from '../../../src/ops/auto-failover/limits.ts';
import type { FailoverPorts } from '../../../src/ops/auto-failover/ports.ts';
import type { SharedArchive } from '../../../src/ops/site/archives/promise-keeper.ts';
import type { Logger } from '../../../src/platform/logger.ts';
import { SiteLease } from '../../../src/replica/sites/site-lease.ts';
import type { Answer, Renewal, RevokeRequest, Waiver } from '../../../src/role/observer/protocol.ts';
import type { HeldPromise } from '../../../src/role/observer/kept-promise.ts';
import type { Revocation } from '../../../src/role/observer/site-core.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import { Journal, Machine, notLeader, Process } from './machines.ts';
import type { ObserverWorld } from './world.ts';

const secret = 'obsite_pair_secret';
const refused = new ObError('OBS_PEER_UNREACHABLE', { address: 'the site', why: 'refused', isRefused: true });
const silent = { warn: () => {} } as unknown as Logger;

export interface Server {
  readonly process: Process;
  readonly lease: SiteLease;
}

interface Root {
  readonly server: Server;
  readonly journal: Journal;
  /** Null before it has loaded its state, and once it has noticed its end. */
  control: FailoverControl | null;
}

export class Site {
  readonly name: string;
  readonly machines: readonly Machine[];
  readonly servers: Server[];
  stored: StoredFailover | null = null;
  waivers: Waiver[] = [];
  root: Root | null = null;
  /** Otherwise the site is like one with a server of an earlier release. */
  canAssure = false;
  /** What the site has found of the other site's stamp in the archive. */
  stamp: SharedArchive['stamp'] = 'found';
  /** The causes for which the other site's connections to this one are refused, and whether one ever was. */
  refusals = 0;
  hasRefused = false;
  /** It runs release 0.8, which knows neither readers nor the shorter lease. */
  isOld = false;
  /** Called when a server's request for the lease reaches the leader of the sys tenant. */
  onLeaseRequest: () => void = () => {};
  #deposed: Root | null = null;
  readonly #world: ObserverWorld;

  constructor(world: ObserverWorld, name: string, servers: number) {
    this.#world = world;
    this.name = name;
    this.machines = Array.from({ length: servers }, (_, at) => new Machine(`${name}${at + 1}`, name));
    this.servers = this.machines.map(machine => this.#newServer(machine));
  }

  get running(): readonly Server[] {
    return this.servers.filter(({ process }) => process.runs);
  }

  get reportedStamp(): SharedArchive['stamp'] {
    return this.stamp;
  }

  get isDiskStuck(): boolean {
    return this.machines.some(({ isDiskHung }) => isDiskHung);
  }

  hangDisk(): () => void {
    const set = (isHung: boolean): void => this.machines.forEach(each => (each.isDiskHung = isHung));
    set(true);
    return () => set(false);
  }

  start(machine: Machine): void {
    const at = this.machines.indexOf(machine);
    if (this.servers[at]?.process.isAlive !== true) this.servers[at] = this.#newServer(machine);
  }

  /** Makes `server` the leader of the sys tenant. */
  lead(server: Server): void {
    const { sim } = this.#world;
    const old = this.root;
    if (old !== null) {
      old.journal.close();
      this.#deposed = old;
      old.server.process.after(old.server === server ? 0 : sim.upTo(1_000), () => {
        old.control?.stop();
        old.control = null;
      });
      sim.count('changes of the sys leader');
    }
    const root: Root = { server, journal: new Journal(sim, server.process), control: null };
    this.root = root;
    sim.trace?.(`${server.process.machine.name} leads sys`);
    FailoverControl.open(this.#portsOf(root)).then(control => {
      root.control = control;
    }, sim.fail);
  }

  /** A request to the leader of the sys tenant, which may go to the previous one. */
  ask<Value>(
    from: Process,
    timeoutMs: number,
    serve: (control: FailoverControl) => Promise<Value>,
  ): Promise<Value> {
    const { sim, network } = this.#world;
    const old = this.#deposed;
    const isStale = old !== null && old.control !== null && old.server.process.runs && sim.chance(0.5);
    const root = isStale ? old : this.root;
    return network.call(from, root?.server.process, timeoutMs, () =>
      root?.control ? serve(root.control) : Promise.reject(notLeader),
    );
  }

  #newServer(machine: Machine): Server {
    const { sim } = this.#world;
    const process = new Process(sim, machine);
    const askRoot = (op: string, body: unknown, { timeoutMs }: { timeoutMs: number }): Promise<unknown> =>
      this.ask<unknown>(process, timeoutMs, control => {
        if (op === 'failover.lease') {
          this.onLeaseRequest();
          return control.grantToServer().then(grant => ({ grant }));
        }
        if (op === 'failover.revoke') return control.revoke(body as RevokeRequest).then(lease => ({ lease }));
        if (op === 'failover.kept') return control.areKept(body as HeldPromise[]);
        if (op === 'failover.confirm')
          return control.confirms(body as Revocation).then(isConfirmed => {
            if (!isConfirmed) sim.count('promotions that were not confirmed');
            return { isConfirmed };
          });
        // The core tells requests apart by the identity of their waivers, which the wire makes distinct.
        return control.waive((body as { waivers: Waiver[] }).waivers.map(waiver => ({ ...waiver })));
      });
    return { process, lease: new SiteLease({ clock: process.clock, askRoot, onFatal: sim.fail }) };
  }

  #portsOf(root: Root): FailoverPorts {
    const world = this.#world;
    const { sim, network, observer, invariants } = world;
    const { process } = root.server;
    const peer = world.peerOf(this);
    const granted =
      (to: string, { enrolment }: Renewal, at: number) =>
      (answer: Answer) => {
        if (answer.outcome === 'granted') invariants.granted(enrolment, this, at);
        if (answer.outcome === 'revoked') sim.count(`renewals refused by the ${to}`);
        return answer;
      };
    return {
      site: { id: this.name, name: this.name },
      store: this.#storeOf(root),
      operations: this.#operationsOf(process),
      promotions: { run: (_failover, work) => work() },
      leads: () => this.root === root,
      pairings: () => [{ site: peer.name, from: peer.name, secret }] as never,
      isDiskStuck: () => this.isDiskStuck,
      openArchive: async () => must(world.archive, 'an archive').open(process),
      sharedArchive: () => ({ location: 's3://bucket/archive', stamp: this.reportedStamp }),
      connectObserver: () => ({
        probe: ms => network.call(process, observer.process, ms, () => Promise.resolve()),
        register: (enrolment, ms) =>
          network.call(process, observer.process, ms, () => observer.register(enrolment)),
        renew: (renewal, ms) =>
          network.call(process, observer.process, ms, () =>
            observer.renew(renewal).then(granted('observer', renewal, sim.now)),
          ),
        close: () => {},
      }),
      connectPeer: user => ({
        ask: (request, ms) => {
          if (peer.refusals > 0) {
            peer.hasRefused = true;
            return new Promise((_, reject) => process.after(1, () => reject(refused)));
          }
          return peer.ask(process, Math.min(ms, 10_000), control => {
            const { renewal } = request as { renewal?: Renewal };
            if (renewal === undefined) return control.servePeer(user, request);
            const { entries: _entries, leaseMs: _leaseMs, ...old } = renewal;
            const known = this.isOld || peer.isOld ? old : renewal;
            const answer = control.servePeer(user, { ...request, renewal: known });
            return (answer as Promise<Answer>).then(granted('other site', renewal, sim.now));
          });
        },
        close: () => {},
      }),
      listPeer: () =>
        peer.ask(process, 1_000, () => Promise.resolve(peer.#rows().map(({ incarnation }) => incarnation))),
      canAssure: () => Promise.resolve(this.canAssure),
      askServers: async reset => {
        const enforce = ({ process: to, lease }: Server): Promise<void> =>
          network.call(process, to, controlCallMs / 5, () =>
            Promise.resolve(reset ? lease.reset() : undefined),
          );
        return (await Promise.all(this.servers.map(enforce))).length;
      },
      record: ({ event, detail }) => {
        sim.count(event);
        sim.trace?.(`${this.name} records ${event} ${JSON.stringify(detail)}`);
      },
      clock: process.clock,
      random: sim.random,
      logger: silent,
      onFatal: sim.fail,
    };
  }

  #rows(): readonly RoleRow[] {
    return this.#world.tenants.map(tenant => tenant.roles.site(this.name).row);
  }

  #storeOf(root: Root): FailoverStore {
    const { sim, invariants } = this.#world;
    const { journal, server } = root;
    const read = <Value>(value: () => Value): Promise<Value> =>
      new Promise((resolve, reject) => {
        if (this.root !== root) return reject(notLeader);
        const found = value();
        server.process.after(sim.upTo(sim.stepMsMax), () => resolve(found));
      });
    const store = (stored: StoredFailover | null, waivers: readonly Waiver[]): void => {
      const before = this.stored?.state ?? null;
      this.stored = stored ?? this.stored;
      this.waivers.push(...waivers);
      const { state } = must(this.stored, 'state of an enrolled site');
      sim.trace?.(
        `${this.name} stores ${JSON.stringify({ ...state, enrolment: state.enrolment.id, waivers })}`,
      );
      if (waivers.length > 0) sim.count('waivers at a site');
      invariants.stored(this, before, state);
    };
    let recent: { readonly until: number; readonly rows: readonly RoleRow[] } | null = null;
    const rows = async (): Promise<readonly RoleRow[]> => {
      const found = await read(() => this.#rows());
      recent = { until: sim.now + rowsValidMs, rows: found };
      return found;
    };
    const model: Omit<FailoverStore, 'close'> = {
      get saved() {
        return journal.saved;
      },
      load: () => Promise.resolve(this.stored && { stored: this.stored, waivers: [...this.waivers] }),
      replace: stored =>
        journal.write(() => {
          this.waivers = [];
          store(stored, []);
        }),
      save: (stored, waivers) => {
        if (stored !== null || waivers.length > 0) journal.write(() => store(stored, waivers));
      },
      mustLead: () => read(() => {}),
      rows,
      recentRows: () => (recent !== null && sim.now < recent.until ? Promise.resolve(recent.rows) : rows()),
    };
    return model as FailoverStore;
  }

  #operationsOf(from: Process): ServerOperations {
    const world = this.#world;
    const named = (name: string) =>
      must(
        world.tenants.find(tenant => tenant.name === name),
        `tenant ${name}`,
      );
    const operations: {
      [Name in keyof ServerOperations]?: (...all: Parameters<ServerOperations[Name]>) => Promise<unknown>;
    } = {
      activateStandby: (name, options) =>
        named(name).order(from, this, {
          kind: 'activate',
          operationId: named(name).roles.newOperationId(),
          ...options,
        }),
      resume: name => named(name).order(from, this, { kind: 'resume' }),
      lossCertificate: () => Promise.resolve(null),
      reinstate: name => (named(name).reinstate(this) ? Promise.resolve() : Promise.reject(notLeader)),
    };
    return operations as ServerOperations;
  }
}
