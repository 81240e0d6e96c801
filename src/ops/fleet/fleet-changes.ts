/**
 * The operations that change a fleet. Each checks its request and returns a plan; `planOnly` differs from a
 * real call only in that the plan is not run.
 */
import type { FleetInput } from '../../api/proxy/fleet-operations.ts';
import {
  type CheckLogin,
  type ClusterAccess,
  type ConnectableCluster,
  fleetClustersMax,
  type ProxyStatus,
} from '../../api/proxy/fleet-protocol.ts';
import type { FleetChange } from '../../api/proxy/fleet-types.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { isObError, ObError, unlessFailed } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Random } from '../../platform/random.ts';
import { type ApiTokens, hashToken } from '../api-tokens.ts';
import {
  driftOf,
  type Fleet,
  memberOf,
  newFleet,
  valuesOf,
  withMember,
  withoutCluster,
  withoutMember,
  withParameter,
  withRefreshed,
  withTakenOver,
} from './fleet-core.ts';
import type { ProxyList } from '../config-server/proxy-list.ts';
import { type FleetTerm, selectProxies } from './fleet-reports.ts';
import { confirmMs, fleetsMax, joinTokenMs, restartMs } from './limits.ts';
import { assignmentOf } from './proxy-links.ts';
import { revocationOf } from './revocation.ts';
import { type RolloutStep, rollOut, rolloutStepText } from './rollout.ts';

interface RemoteCluster {
  readonly id: string;
  readonly name: string;
  /** Creates a read token there. */
  access(): Promise<ClusterAccess>;
}

export interface FleetChangesOptions {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly tokens: Pick<ApiTokens, 'create' | 'revoke'>;
  readonly proxies: Pick<ProxyList, 'forget'>;
  /** Encrypts a text for the holders of this site's proxy key. */
  readonly seal: (text: string) => string;
  readonly findCluster: (url: string, adminToken: string) => Promise<RemoteCluster>;
  readonly clock: Clock;
  readonly random: Random;
}

export interface Plan {
  readonly steps: readonly string[];
  run(progress: Progress): Promise<Pick<FleetChange, 'unconfirmed' | 'joinToken'>>;
}

export class FleetChanges {
  readonly #term: FleetTerm;
  readonly #options: FleetChangesOptions;
  readonly #reportedTokens: ReadonlyMap<string, string>;

  constructor(term: FleetTerm, options: FleetChangesOptions, reportedTokens: ReadonlyMap<string, string>) {
    this.#reportedTokens = reportedTokens;
    this.#term = term;
    this.#options = options;
  }

  createFleet({ fleet }: FleetInput<'createFleet'>): Plan {
    const home = this.#home();
    return this.#saving([`Create fleet ${fleet} for cluster ${home.name}`], () => {
      this.#mustHaveRoomFor(fleet);
      return newFleet(fleet, [home]);
    });
  }

  /** The fleet gets the clusters and the parameters of the first proxy. */
  async takeOverFleet({ fleet, proxies }: FleetInput<'takeOverFleet'>): Promise<Plan> {
    await this.#term.links.settle(proxies);
    const { clusters, parameters, name } = this.#unmanaged(proxies[0] ?? '');
    const connectable = clusters.map(cluster => ({ ...cluster, access: null }));
    const steps = [
      `Create fleet ${fleet} with the parameters of ${name}, for ${clusters.map(each => each.name).join(', ')}`,
      ...proxies.map(proxy => `Take over ${proxy}`),
    ];
    return this.#saving(steps, () => {
      this.#mustHaveRoomFor(fleet);
      return proxies.reduce(
        (current, proxy) => this.#takenOver(current, proxy),
        newFleet(fleet, connectable, parameters),
      );
    });
  }

  async deleteFleet({ fleet, force }: FleetInput<'deleteFleet'>): Promise<Plan> {
    const { store, links } = this.#term;
    const joined = await selectProxies(this.#term, { fleet });
    if (!force && joined.some(name => links.status(name) !== undefined))
      throw new ObError('OBS_FLEET_IN_SERVICE', { fleet });
    const names = store.get(fleet).members.map(({ name }) => name);
    const removal = this.#removal(fleet, names);
    return {
      steps: [...names.map(name => `Stop and remove ${name}`), ...removal.steps, `Delete fleet ${fleet}`],
      async run(progress) {
        const result = await removal.run(progress);
        await store.remove(fleet);
        return result;
      },
    };
  }

  /** Connecting a cluster again replaces its credentials. */
  async connectFleet({ fleet, site }: FleetInput<'connectFleet'>): Promise<Plan> {
    const { findCluster, seal, clusterId } = this.#options;
    this.#term.store.get(fleet);
    const found = site === null ? null : await findCluster(site.url.replace(/\/$/, ''), site.secret);
    const remote = found?.id === clusterId ? null : found;
    const { id, name } = remote ?? this.#home();
    let access: string | null = null;
    const plan = this.#saving([`Let the proxies of ${fleet} serve cluster ${name}`], () => {
      const current = this.#term.store.get(fleet);
      const clusters = [...current.clusters.filter(each => each.id !== id), { id, name, access }];
      if (clusters.length <= fleetClustersMax) return { ...current, clusters };
      throw new ObError('OBS_FLEET_FULL', { max: fleetClustersMax, what: 'connectable clusters' });
    });
    if (remote === null) return plan;
    return {
      steps: [`Create a read token at cluster ${name}`, ...plan.steps],
      async run(progress) {
        access = seal(JSON.stringify(await remote.access()));
        return plan.run(progress);
      },
    };
  }

  disconnectFleet({ fleet, cluster }: FleetInput<'disconnectFleet'>): Plan {
    return this.#saving([`Stop serving cluster ${cluster} through the proxies of ${fleet}`], () =>
      withoutCluster(this.#term.store.get(fleet), cluster),
    );
  }

  /** Adding a proxy that has not joined yet replaces its token. */
  addProxy({ fleet, proxy }: FleetInput<'addProxy'>): Plan {
    const { store, links } = this.#term;
    const { random, clock } = this.#options;
    const joinToken = `obsjoin_${Buffer.from(random.bytes(32)).toString('base64url')}`;
    const invitation = { hash: hashToken(joinToken), expires: clock.wall() + joinTokenMs * 1_000 };
    const plan = this.#saving(
      [`Add ${proxy} to ${fleet}, with a join token for one use within a day`],
      () => {
        const current = store.get(fleet);
        const known = store.findMember(({ name }) => name === proxy);
        const isTaken =
          known !== undefined && (known.fleet.name !== fleet || known.member.invitation === null);
        if (isTaken || links.status(proxy) !== undefined)
          throw new ObError('OBS_FLEET_EXISTS', { what: 'proxy', name: proxy });
        return withMember(current, {
          name: proxy,
          parameters: valuesOf(current),
          invitation,
          tokenName: null,
        });
      },
    );
    return {
      ...plan,
      run: async progress => ({ ...(await plan.run(progress)), unconfirmed: [], joinToken }),
    };
  }

  async takeOverProxy({ fleet, proxy }: FleetInput<'takeOverProxy'>): Promise<Plan> {
    const { store, links } = this.#term;
    await links.settle([proxy]);
    return this.#saving([`Take over ${proxy}, which keeps its parameters until a refresh`], () =>
      this.#takenOver(store.get(fleet), proxy),
    );
  }

  async deleteProxy({ fleet, proxy, force }: FleetInput<'deleteProxy'>): Promise<Plan> {
    const { store, links } = this.#term;
    memberOf(store.get(fleet), proxy);
    const joined = await selectProxies(this.#term, { fleet });
    const running = joined.filter(name => links.status(name) !== undefined);
    const isLast = (names: readonly string[]): boolean => names.length === 1 && names[0] === proxy;
    if (!force && (isLast(running) || isLast(joined))) throw new ObError('OBS_FLEET_IN_SERVICE', { fleet });
    const removal = this.#removal(fleet, [proxy]);
    const sessions = links.status(proxy)?.sessions ?? 0;
    return {
      ...removal,
      steps: [`Stop and remove ${proxy}, which has ${sessions} sessions`, ...removal.steps],
    };
  }

  setProxyParameter({ fleet, parameter, value }: FleetInput<'setProxyParameter'>): Plan {
    const { store } = this.#term;
    const before = JSON.stringify(valuesOf(store.get(fleet))[parameter]);
    return this.#saving([`Change ${parameter} from ${before} to ${value} on the proxies of ${fleet}`], () =>
      withParameter(store.get(fleet), parameter, value, this.#options.clock.wall()),
    );
  }

  async refreshProxies(input: FleetInput<'refreshProxies'>): Promise<Plan> {
    const { store, links } = this.#term;
    const names = await selectProxies(this.#term, input);
    const steps = names.map(name => {
      const status = links.status(name);
      const drift = status === undefined ? ['unreachable'] : driftOf(store.get(input.fleet), status);
      return `Refresh ${name} (${drift.join('; ') || 'no drift'})`;
    });
    return this.#saving(steps, () => withRefreshed(store.get(input.fleet), names));
  }

  async restartProxies(input: FleetInput<'restartProxies'>): Promise<Plan> {
    const statuses = await this.#running(input);
    const steps = statuses.map(({ name, version }) => ({ proxy: name, from: version, to: version }));
    return this.#rolling(steps, input.login);
  }

  /** Skips the proxies that have the version, so an interrupted upgrade can be repeated. */
  async upgradeProxies(input: FleetInput<'upgradeProxies'>): Promise<Plan> {
    const { version } = input;
    const statuses = (await this.#running(input)).filter(status => status.version !== version);
    for (const { name, installed } of statuses)
      if (!installed.includes(version))
        throw new ObError('OBS_FLEET_VERSION', { version, proxy: name, installed: installed.join(', ') });
    const steps = statuses.map(status => ({ proxy: status.name, from: status.version, to: version }));
    return this.#rolling(steps, input.login);
  }

  #home(): ConnectableCluster {
    return { id: this.#options.clusterId, name: this.#options.clusterName, access: null };
  }

  #mustHaveRoomFor(name: string): void {
    const { all } = this.#term.store;
    if (all.some(fleet => fleet.name === name))
      throw new ObError('OBS_FLEET_EXISTS', { what: 'fleet', name });
    if (all.length >= fleetsMax) throw new ObError('OBS_FLEET_FULL', { max: fleetsMax, what: 'fleets' });
  }

  #unmanaged(name: string): ProxyStatus {
    if (this.#term.store.findMember(member => member.name === name) !== undefined)
      throw new ObError('OBS_FLEET_EXISTS', { what: 'managed proxy', name });
    return this.#term.links.mustRun(name);
  }

  #takenOver(fleet: Fleet, proxy: string): Fleet {
    return withTakenOver(fleet, this.#unmanaged(proxy), this.#reportedTokens.get(proxy));
  }

  async #running(selection: { fleet: string; proxy: string | null }): Promise<ProxyStatus[]> {
    return (await selectProxies(this.#term, selection)).map(name => this.#term.links.mustRun(name));
  }

  /** A plan that stores what `decide` returns, and waits until the running proxies have applied it. */
  #saving(steps: readonly string[], decide: () => Fleet): Plan {
    const { store, links } = this.#term;
    // This call is the plan's check. The store calls it again on the latest state.
    const { name: fleet } = decide();
    const isBehind = (name: string): boolean => {
      const current = store.get(fleet);
      return links.status(name)?.tag !== assignmentOf(current, memberOf(current, name)).tag;
    };
    return {
      steps,
      run: async () => {
        await store.save(decide);
        links.wake();
        const names = await selectProxies(this.#term, { fleet });
        await links.until(
          () => !names.some(name => links.status(name) !== undefined && isBehind(name)),
          confirmMs,
        );
        return { unconfirmed: names.filter(isBehind) };
      },
    };
  }

  #rolling(steps: readonly RolloutStep[], checkLogin: CheckLogin | null): Plan {
    const { seal, clock } = this.#options;
    const login = checkLogin === null ? null : seal(JSON.stringify(checkLogin));
    const restart = async (proxy: string, version: string): Promise<string | null> => {
      const result = await this.#term.links.ask(proxy, { kind: 'restart', version, login }, restartMs);
      return result === undefined ? 'it stopped reporting, so its own version is unknown' : result.error;
    };
    return {
      steps: steps.map(rolloutStepText),
      async run(progress) {
        await rollOut(steps, { restart, progress, now: () => clock.now() });
        return { unconfirmed: [] };
      },
    };
  }

  /** All proxies stop before a token is revoked, because they need it to receive that command. */
  #removal(fleet: string, names: readonly string[]): Plan {
    const { store, links } = this.#term;
    const { tokens, clusterId, proxies } = this.#options;
    const deleted = names.map(name => memberOf(store.get(fleet), name));
    const known = [...store.all.flatMap(({ members }) => members), ...links.running];
    const staying = known.filter(({ name }) => !names.includes(name));
    const { tokenNames, steps } = revocationOf(deleted, staying, this.#reportedTokens);
    const joined = deleted.filter(({ invitation }) => invitation === null);
    const others = joined.length === 0 ? [] : store.get(fleet).clusters.filter(({ id }) => id !== clusterId);
    return {
      steps: [
        ...steps,
        ...others.map(({ name }) => `The token for cluster ${name} stays valid; revoke it there`),
      ],
      async run() {
        const unconfirmed: string[] = [];
        for (const { name } of joined)
          if ((await links.ask(name, { kind: 'stop' }, confirmMs)) === undefined) unconfirmed.push(name);
        for (const tokenName of tokenNames)
          await tokens.revoke(tokenName).catch((error: unknown) => {
            if (!isObError(error, 'OBS_API_NO_SUCH_TOKEN')) throw error;
          });
        await store.save(() => names.reduce(withoutMember, store.get(fleet)));
        for (const name of names) links.forget(name);
        // A proxy that never reported here is not known.
        await Promise.all(joined.map(({ name }) => unlessFailed(proxies.forget(name))));
        return { unconfirmed };
      },
    };
  }
}
