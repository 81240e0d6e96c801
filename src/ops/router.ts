/**
 * Lets any server accept any operation. Each call is forwarded, as its row in `api/operations.ts` says, to
 * the leader of the root service or of the tenant; progress reports and errors are relayed unchanged.
 *
 * A cold tenant is woken first, as far as the row says (`while-awake.ts`).
 *
 * Must never run an operation twice. If the connection or the leadership is lost while it runs, the outcome
 * is reported as unknown. Another server is tried only if the operation has not started, if its route is
 * marked repeatable, if it is a role change, which the next leader continues from its journal, if it is a
 * CREATE TENANT with an id by which the next leader can tell what became of it, or if it is a server's
 * removal.
 */
import { z } from 'zod';
import type { ChangedTenants } from '../api/changed-tenants.ts';
import type {
  ArbitrationInfo,
  BootstrapReport,
  ClusterInfo,
  ServerEventInfo,
} from '../api/cluster/cluster-types.ts';
import type { EventFilter } from '../api/cluster/event-filter.ts';
import type { ClusterEvent } from '../api/cluster/event-types.ts';
import type { JobFilter, JobList } from '../api/cluster/job-types.ts';
import {
  type ForwardedRoute,
  type InternalCalls,
  internalRoutes,
  type LeaderOperations,
  type OperationsAt,
  operations,
  type RootOperations,
  type ServerOperations,
} from '../api/operations.ts';
import type { WakeStage } from '../api/operation-row.ts';
import type { SiteInfo } from '../api/site/site-types.ts';
import type { Progress, StepReport, TenantInfo } from '../api/tenant-types.ts';
import type {
  CreatedTenantToken,
  CreatedToken,
  TenantTokenInfo,
  TokenChange,
  TokenInfo,
  TokenScope,
} from '../api/cluster/token-types.ts';
import { must } from '../base/assert.ts';
import { isObError, isSurvivable, ObError, unlessFailed } from '../base/errors.ts';
import { serverEventsMax, serverEventsReportMax } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import { tenantTokenText } from '../base/tenant-token.ts';
import { expiryOf, withExpiry } from '../base/token-expiry.ts';
import type { Random } from '../platform/random.ts';
import { type RequestOf, toLeader, toRoot } from '../rpc/call-table.ts';
import { opsCalls } from './calls.ts';
import type { WhileAwake } from './while-awake.ts';
import { isLedElsewhere } from '../rpc/leader-calls.ts';
import { acrossLeaderChanges } from '../rpc/leader-changes.ts';
import type { ApiTokens } from './api-tokens.ts';
import { gatherArbitration } from './arbitration-info.ts';
import {
  ClusterStatus,
  type ClusterStatusOptions,
  type LocalTenants,
  type TenantLags,
} from './cluster-status.ts';
import type { ProxyList } from './config-server/proxy-list.ts';
import type { EventLog } from './events/event-log.ts';
import { LargeResults, type Result, resultOf } from './large-results.ts';
import { roleChanges } from './role-change/role-retry.ts';
import type { ServerConditions } from './server-conditions.ts';
import { acrossRootChanges } from './role-change/continued-change.ts';
import { planSignUp } from './sign-up.ts';
import { type StalledChangeOptions, unlessStalled } from './role-change/stalled-change.ts';

export interface LocalOperations extends LeaderOperations, LocalTenants {
  readonly whileAwake: WhileAwake;
  /** Whether the tenant has a replica here that failed to open. */
  hasFailed(name: string): boolean;
}

export interface RouterOptions extends ClusterStatusOptions, StalledChangeOptions {
  readonly local: LocalOperations;
  /** The root service's operations. Throws OBS_CLUSTER_NOT_LEADER unless this server leads it. */
  readonly root: () => RootOperations;
  /** `RootTenants.wake` */
  readonly wakeAtRoot: (name: string, stage: WakeStage) => Promise<void>;
  readonly proxyKey: string;
  readonly random: Random;
  readonly tokens: ApiTokens;
  readonly events: EventLog;
  readonly conditions: ServerConditions;
  readonly proxies: ProxyList;
}

const forwardedRoutes = Object.values(operations).flatMap(({ method, route }): [string, ForwardedRoute][] =>
  route.runsAt === 'here' ? [] : [[method, route]],
);
/** Every method that `node.operate` accepts. */
const routes = new Map<string, ForwardedRoute>([...forwardedRoutes, ...Object.entries(internalRoutes)]);

/** `verb` is the method name. */
type ForwardedCall = RequestOf<typeof opsCalls, 'node.operate'>;

/**
 * CREATE TENANT may be repeated at the next leader only if it carries an id, by which that leader recognises
 * a tenant that the first attempt created.
 */
const identifiedCreation = z.object({ creationId: z.string() });

/** A role change of many tenants that is sent again only continues its journal, so it may be repeated. */
const resentChange = z.object({ isResent: z.literal(true) });

/** How a statement of the root service fails if it is running when the leadership or its lease ends. */
const interruptions: ReadonlySet<ObError['code']> = new Set([
  'OBS_LOG_LEASE_LOST',
  'OBS_LOG_OUTCOME_UNKNOWN',
  'OBS_TENANT_OUTCOME_UNKNOWN',
  'OBS_TENANT_TRANSACTION_ENDED',
  'OBS_TENANT_UNDONE',
]);

/** Runs a method where its route says. A progress callback may follow the parameters. */
async function forward(
  { node, calls, random }: RouterOptions,
  method: string,
  given: readonly unknown[],
): Promise<unknown> {
  const { runsAt, arity } = must(routes.get(method), 'the route of a forwarded method');
  const parameters = given.slice(0, arity);
  if (method === 'createTenant') parameters[0] = { ...(parameters[0] as object), creationId: random.uuid() };
  const progress = given[arity] as Progress | undefined;
  const name = parameters[0] as string;
  const leader =
    runsAt === 'root' ? toRoot(node.leaders) : toLeader(node.leaders, await node.tenantId(name), name);
  const call = { verb: method, parameters, resultId: random.uuid() };
  const onProgress = (report: unknown): void => progress?.(report as StepReport);
  const ask = (): Promise<Result> => opsCalls.ask(leader, 'node.operate', call, { onProgress });
  const isResumable = roleChanges.has(method) && (node.topology?.servers.length ?? 1) > 1;
  const response = await (isResumable ? acrossLeaderChanges(ask) : ask());
  return resultOf(calls, response);
}

/** Runs a call that another server, or this one, forwarded here. */
async function serve(options: RouterOptions, call: ForwardedCall, progress: Progress): Promise<unknown> {
  if (!routes.has(call.verb))
    throw new ObError('OBS_NODE_BAD_REQUEST', { what: `unknown operation '${call.verb}'` });
  // `unlessStalled` ends the caller's wait when a full disk holds up a role change. `memberCommand` is
  // exempt: its caller is the role change of a tenant group, which goes on after the operator has stopped
  // waiting, and needs the real outcome of each member's step.
  const isBounded =
    call.verb === 'changeRoles' || (roleChanges.has(call.verb) && call.verb !== 'memberCommand');
  const run = (report: Progress): Promise<unknown> => runHere(options, call, report);
  return isBounded ? unlessStalled(options, progress, run) : run(progress);
}

async function runHere(
  { root, local, self, wakeAtRoot }: RouterOptions,
  { verb: method, parameters }: ForwardedCall,
  progress: Progress,
): Promise<unknown> {
  const { runsAt, arity, repeatable, wakes, wakesUnless, demand } = must(
    routes.get(method),
    'the route of a forwarded method',
  );
  const given = Array.from({ length: arity }, (_, index) => parameters[index]);
  const target = (runsAt === 'root' ? root() : local) as unknown as Readonly<
    Record<string, (...all: unknown[]) => Promise<unknown>>
  >;
  const run = async (): Promise<unknown> => {
    try {
      return (await target[method]?.(...given, progress)) ?? null;
    } catch (error) {
      if (!isObError(error)) throw error;
      const mayRepeat =
        repeatable ||
        (method === 'createTenant' && identifiedCreation.safeParse(given[0]).success) ||
        (method === 'changeRoles' && resentChange.safeParse(given[0]).success);
      if (mayRepeat && runsAt === 'root' && interruptions.has(error.code))
        throw new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node: null }, error);
      // The call may have taken partial effect, so the caller must not retry it at the next leader.
      const hasLostLead =
        isLedElsewhere(error) || (method === 'changeRoles' && interruptions.has(error.code));
      if (!hasLostLead || mayRepeat) throw error;
      throw new ObError('OBS_CLUSTER_OUTCOME_UNKNOWN', { node: self, what: method }, error);
    }
  };
  if (runsAt !== 'root') return local.whileAwake(String(given[0]), wakes ?? 'serving', run, demand);
  const options = given.at(-1) as Readonly<Record<string, unknown>> | null | undefined;
  const isExempt = wakesUnless !== undefined && options?.[wakesUnless] === true;
  if (wakes !== undefined && !isExempt) await wakeAtRoot(String(given[0]), wakes);
  return run();
}

/** Has one method for each row that is forwarded. */
const Forwarder = class {
  constructor(options: RouterOptions) {
    for (const [method] of forwardedRoutes)
      Object.assign(this, { [method]: (...given: unknown[]) => forward(options, method, given) });
  }
} as new (
  options: RouterOptions,
) => OperationsAt<ForwardedRoute['runsAt']>;

/** Adds the operations that run `here`. */
export class Router extends Forwarder implements ServerOperations {
  readonly #options: RouterOptions;
  readonly #status: ClusterStatus;
  readonly #startTime: number;

  constructor(options: RouterOptions) {
    super(options);
    this.#options = options;
    this.#status = new ClusterStatus(options);
    this.#startTime = options.clock.wall();
    const results = new LargeResults(options.calls, options.self);
    opsCalls.serve(options.calls, {
      'node.operate': async (call, progress) =>
        results.respond(await serve(options, call, progress), call.resultId),
    });
  }

  /** Starts reporting this server's replicas. Call once all of them are known. */
  reportReplicas(): void {
    this.#status.reportReplicas();
  }

  tenants(): Promise<readonly TenantInfo[]> {
    return this.#status.tenants();
  }

  tenantsExcept(ids: ReadonlySet<TenantId>): Promise<readonly TenantInfo[]> {
    return this.#status.tenants(ids);
  }

  tenantsAmong(ids: readonly TenantId[]): Promise<readonly TenantInfo[]> {
    return this.#status.tenantsAmong(ids);
  }

  changedTenants(since: string): Promise<ChangedTenants> {
    return this.#status.changedTenants(since, this.#options.clock.wall(), this.#startTime);
  }

  lags(): Promise<readonly TenantLags[]> {
    return this.#status.lags();
  }

  tenant(name: string): Promise<TenantInfo> {
    return this.#status.tenant(name);
  }

  cluster(): Promise<ClusterInfo> {
    return this.#status.cluster();
  }

  async serverEvents(): Promise<readonly ServerEventInfo[]> {
    const all: ServerEventInfo[] = [];
    for (let after = 0; all.length < serverEventsMax;) {
      const events = await this.#call('serverEvents', after);
      all.push(...events);
      const last = events.at(-1);
      if (last === undefined || events.length < serverEventsReportMax) break;
      after = last.id;
    }
    return this.#options.events.withRecorded(all);
  }

  latestEvents(filter: EventFilter): Promise<readonly ClusterEvent[]> {
    return this.#options.events.latest(filter);
  }

  async jobs(filter: JobFilter): Promise<JobList> {
    const { problem: why } = this.#options.node;
    // `status` asks this, and must answer at once during an outage.
    if (filter.problemsOnly && why !== null)
      throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why });
    const jobs = [];
    for (let after = 0; ;) {
      const { next, ...page } = await this.#call('jobPage', filter, after);
      jobs.push(...page.jobs);
      if (next === null) return { ...page, jobs };
      after = next;
    }
  }

  tokens(): Promise<readonly TokenInfo[]> {
    return this.#options.tokens.list();
  }

  createToken(name: string, scope: TokenScope, validMs?: number, template?: string): Promise<CreatedToken> {
    return this.#options.tokens.create(name, scope, this.#expireTime(validMs), template);
  }

  async revokeToken(name: string): Promise<TokenChange> {
    const revoked = await this.#options.tokens.revoke(name);
    const unconfirmedCopies = await this.publishRevocation(name).catch(async (error: unknown) => {
      if (!isSurvivable(error)) throw error;
      const site = await unlessFailed(this.site());
      return site?.pairings.length === 0 ? [] : [`the paired sites (${error.message})`];
    });
    return { ...revoked, unconfirmedCopies };
  }

  async createTenantToken(
    tenant: string,
    info: TenantTokenInfo,
    validMs?: number,
  ): Promise<CreatedTenantToken> {
    const secret = Buffer.from(this.#options.random.bytes(32)).toString('base64url');
    const name = withExpiry(info.name, this.#expireTime(validMs));
    await this.#call('storeTenantToken', tenant, { ...info, name }, secret);
    return { tenant, ...info, ...expiryOf(name), token: tenantTokenText({ tenant, name, secret }) };
  }

  readonly signUp: ServerOperations['signUp'] = async (request, progress) => {
    const { copy, token } = planSignUp(request, this.#options.random);
    await this.#call(copy.untilScn === undefined ? 'createFromTemplate' : 'createBranch', copy, progress);
    return { tenant: request.name, token };
  };

  #expireTime(validMs: number | undefined): number | undefined {
    return validMs === undefined ? undefined : this.#options.clock.wall() + validMs * 1_000;
  }

  async arbitration(): Promise<ArbitrationInfo> {
    const { calls } = this.#options;
    const records = await this.#call('arbitrationFacts');
    const servers = (this.#options.node.topology?.servers ?? []).map(({ nodeId }) => nodeId);
    return gatherArbitration(calls, records, servers);
  }

  forgetProxy(name: string): ReturnType<ServerOperations['forgetProxy']> {
    return this.#options.proxies.forget(name);
  }

  proxyKey(): ReturnType<ServerOperations['proxyKey']> {
    return Promise.resolve({ siteId: this.#options.clusterId, key: this.#options.proxyKey });
  }

  bootstrap(): Promise<BootstrapReport> {
    return Promise.reject(new ObError('OBS_CLUSTER_BOOTSTRAPPED', { cluster: this.#options.clusterId }));
  }

  /**
   * Removing the root service's leader moves the root service, so a call that lost its leader is repeated
   * once at the next one, which may already have finished. It is not repeated after a lost connection: that
   * can be noticed so late that another server has the address.
   */
  override readonly removeServer = async (address: string, progress?: Progress): Promise<void> => {
    const remove = (): Promise<unknown> => forward(this.#options, 'removeServer', [address, progress]);
    try {
      await remove();
    } catch (error) {
      if (!isObError(error, 'OBS_CLUSTER_OUTCOME_UNKNOWN') || error.details['what'] !== 'removeServer')
        throw error;
      await remove().catch((again: unknown) => {
        if (!isObError(again, 'OBS_CLUSTER_NO_SUCH_SERVER')) throw again;
      });
    }
  };

  override readonly changeRoles: RootOperations['changeRoles'] = (request, progress) => {
    const { node, random } = this.#options;
    const send: RootOperations['changeRoles'] = (...all) =>
      forward(this.#options, 'changeRoles', all) as ReturnType<typeof send>;
    if (node.topology === null || node.topology.servers.length === 1) return send(request, progress);
    return acrossRootChanges({ ...request, commandId: random.uuid() }, progress, send);
  };

  /** `status` asks this, and must answer at once during an outage. */
  override readonly site = async (): Promise<SiteInfo> => {
    const { problem: why } = this.#options.node;
    if (why !== null) throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why });
    const [info, findings, advice] = await Promise.all([
      forward(this.#options, 'site', []) as Promise<SiteInfo>,
      this.#options.conditions.findings(),
      this.#options.conditions.advice(),
    ]);
    return {
      ...info,
      findings: [...findings, ...info.findings],
      advice: [...advice, ...(info.advice ?? [])],
    };
  };

  acceptClock(address: string | null): Promise<void> {
    return this.#options.conditions.acceptClock(address);
  }

  /** A local replica that failed to open is retried here, not at the leader. */
  async openTenant(name: string): Promise<void> {
    if (this.#options.local.hasFailed(name)) return this.#options.local.openTenant(name);
    return this.#call('openTenant', name);
  }

  readonly stageTemplate: InternalCalls['stageTemplate'] = (...all) => this.#call('stageTemplate', ...all);
  readonly stageBranch: InternalCalls['stageBranch'] = (...all) => this.#call('stageBranch', ...all);
  readonly memberCommand: InternalCalls['memberCommand'] = (...all) => this.#call('memberCommand', ...all);
  readonly memberStandbys: InternalCalls['memberStandbys'] = (...all) => this.#call('memberStandbys', ...all);

  #call<M extends keyof InternalCalls>(
    method: M,
    ...parameters: Parameters<InternalCalls[M]>
  ): ReturnType<InternalCalls[M]> {
    return forward(this.#options, method, parameters) as ReturnType<InternalCalls[M]>;
  }
}
