/**
 * Proxy fleets at one server. Any server accepts a proxy's requests and forwards them to the leader of the
 * root service, which keeps the fleets and runs the operations, one change per fleet at a time.
 */
import type { FleetOperations } from '../../api/proxy/fleet-operations.ts';
import type { JoinResponse, SyncRequest } from '../../api/proxy/fleet-protocol.ts';
import type { FleetChange } from '../../api/proxy/fleet-types.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import { toRoot } from '../../rpc/call-table.ts';
import type { LeaderCalls } from '../../rpc/leader-calls.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SysSession } from '../../sys/sys-session.ts';
import { hashToken } from '../api-tokens.ts';
import { opsCalls } from '../calls.ts';
import { FleetChanges, type FleetChangesOptions, type Plan } from './fleet-changes.ts';
import { parametersOf, withMember } from './fleet-core.ts';
import { type FleetTerm, listFleets, performanceOf, requestsOf } from './fleet-reports.ts';
import { FleetStore } from './fleet-store.ts';
import { fleetsMax, proxiesMax } from './limits.ts';
import { assignmentOf, ProxyLinks } from './proxy-links.ts';

export interface FleetServiceOptions extends FleetChangesOptions {
  readonly self: NodeId;
  readonly calls: NodeCalls;
  readonly leaders: LeaderCalls;
  readonly proxyKey: string;
  /** Reverses `seal`; null if another key sealed the text. */
  readonly open: (sealed: string) => string | null;
}

export class FleetService {
  readonly #options: FleetServiceOptions;
  /** The name of each proxy's token, with the longest silent proxy first. */
  readonly #reportedTokens = new Map<string, string>();
  #leading: (() => Promise<FleetTerm>) | null = null;

  /** Each throws OBS_CLUSTER_NOT_LEADER unless this server leads the root service. */
  readonly operations: FleetOperations = {
    proxies: async () => listFleets(await this.#term()),
    proxyParameters: async ({ fleet }) => parametersOf((await this.#term()).store.get(fleet)),
    proxyPerformance: async input => performanceOf(await this.#term(), input),
    proxyRequests: async input => requestsOf(await this.#term(), input),
    createFleet: this.#change('proxy fleet create', (changes, input) => changes.createFleet(input)),
    takeOverFleet: this.#change('proxy fleet take-over', (changes, input) => changes.takeOverFleet(input)),
    deleteFleet: this.#change('proxy fleet delete', (changes, input) => changes.deleteFleet(input)),
    connectFleet: this.#change('proxy fleet connect', (changes, input) => changes.connectFleet(input)),
    disconnectFleet: this.#change('proxy fleet disconnect', (changes, input) =>
      changes.disconnectFleet(input),
    ),
    addProxy: this.#change('proxy add', (changes, input) => changes.addProxy(input)),
    takeOverProxy: this.#change('proxy take-over', (changes, input) => changes.takeOverProxy(input)),
    deleteProxy: this.#change('proxy delete', (changes, input) => changes.deleteProxy(input)),
    setProxyParameter: this.#change('proxy set', (changes, input) => changes.setProxyParameter(input)),
    refreshProxies: this.#change('proxy refresh', (changes, input) => changes.refreshProxies(input)),
    restartProxies: this.#change('proxy restart', (changes, input) => changes.restartProxies(input)),
    upgradeProxies: this.#change('proxy upgrade', (changes, input) => changes.upgradeProxies(input)),
  };

  constructor(options: FleetServiceOptions) {
    this.#options = options;
    opsCalls.serve(options.calls, {
      'fleet.sync': async request => {
        const { store, links } = await this.#term();
        return links.sync(request, () => {
          const found = store.findMember(({ name }) => name === request.status.name);
          return found === undefined ? null : assignmentOf(found.fleet, found.member);
        });
      },
      'fleet.invitation': async ({ hash }) => {
        const { fleet, member } = this.#invited((await this.#term()).store, hash);
        return { fleet: fleet.name, name: member.name };
      },
      'fleet.join': async ({ hash, tokenName }) => {
        const { store } = await this.#term();
        await store.save(() => {
          const { fleet, member } = this.#invited(store, hash);
          return withMember(fleet, { ...member, invitation: null, tokenName });
        });
        return {};
      },
    });
  }

  /**
   * Serves the fleets on this server until the returned function is called. They are loaded on first use, so
   * that loading them never delays the start of the root service.
   */
  lead(session: SysSession): () => Promise<void> {
    const links = new ProxyLinks(this.#options.clock, this.#options.random);
    let term: Promise<FleetTerm> | undefined;
    const load = async (): Promise<FleetTerm> => {
      try {
        return { store: await FleetStore.load(session), links, busy: new Map() };
      } catch (error) {
        term = undefined;
        throw error;
      }
    };
    this.#leading = () => {
      term ??= load();
      return term;
    };
    return () => {
      this.#leading = null;
      links.stop();
      return session.close();
    };
  }

  /**
   * Remembers which API token a proxy uses, so that deleting the proxy can revoke it. Every proxy reports to
   * every server, so the root service knows it too. Only a token that was generated for a proxy (named
   * `proxy-` and eight hex digits) is remembered, so no other token is ever revoked.
   */
  noteToken(proxy: string, tokenName: string): void {
    this.#reportedTokens.delete(proxy);
    if (/^proxy-[0-9a-f]{8}$/.test(tokenName)) this.#reportedTokens.set(proxy, tokenName);
    const [oldest = ''] = this.#reportedTokens.keys();
    if (this.#reportedTokens.size > fleetsMax * proxiesMax) this.#reportedTokens.delete(oldest);
  }

  /** Throws OBS_FLEET_TOKEN unless the proxy has this site's proxy key. */
  sync(request: SyncRequest): Promise<unknown> {
    if (this.#options.open(request.proof) !== request.status.name)
      throw new ObError('OBS_FLEET_TOKEN', { what: 'proxy key' });
    return opsCalls.ask(toRoot(this.#options.leaders), 'fleet.sync', request);
  }

  /** Exchanges a join token for a read token and the proxy key. Throws OBS_FLEET_TOKEN. */
  async join(joinToken: string): Promise<JoinResponse> {
    const { tokens, random, clusterId, proxyKey, leaders } = this.#options;
    const tokenName = `proxy-${Buffer.from(random.bytes(4)).toString('hex')}`;
    const call = { hash: hashToken(joinToken), tokenName };
    const names = await opsCalls.ask(toRoot(leaders), 'fleet.invitation', call);
    const { token } = await tokens.create(tokenName, 'read');
    try {
      await opsCalls.ask(toRoot(leaders), 'fleet.join', call);
    } catch (error) {
      await Promise.allSettled([tokens.revoke(tokenName)]);
      throw error;
    }
    return { ...names, siteId: clusterId, token, key: proxyKey };
  }

  #invited(store: FleetStore, hash: string): NonNullable<ReturnType<FleetStore['findMember']>> {
    const now = this.#options.clock.wall();
    const found = store.findMember(({ invitation }) => invitation?.hash === hash && invitation.expires > now);
    if (found === undefined) throw new ObError('OBS_FLEET_TOKEN', { what: 'join token' });
    return found;
  }

  #term(): Promise<FleetTerm> {
    if (this.#leading !== null) return this.#leading();
    throw notRootLeader(this.#options.self, this.#options.leaders);
  }

  #change<Input extends { readonly fleet: string; readonly planOnly: boolean }>(
    operation: string,
    plan: (changes: FleetChanges, input: Input) => Plan | Promise<Plan>,
  ): (input: Input, progress?: Progress) => Promise<FleetChange> {
    return async (input, progress = () => {}) => {
      const { fleet, planOnly } = input;
      const term = await this.#term();
      const changes = new FleetChanges(term, this.#options, this.#reportedTokens);
      const running = term.busy.get(fleet);
      if (running !== undefined) throw new ObError('OBS_FLEET_BUSY', { fleet, operation: running });
      if (planOnly) return { planned: true, steps: (await plan(changes, input)).steps, unconfirmed: [] };
      term.busy.set(fleet, operation);
      try {
        const planned = await plan(changes, input);
        return { planned: false, steps: planned.steps, ...(await planned.run(progress)) };
      } finally {
        term.busy.delete(fleet);
      }
    };
  }
}
