/** Two paired sites with several tenants and one archive, for scripts about role changes of a whole site. */
import { join } from 'node:path';
import type { OperationName } from '../../../src/api/operations.ts';
import type { RoleChangeOutcome, SiteRoleChange } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError, ObError } from '../../../src/base/errors.ts';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { mustSucceed } from '../../../src/lab/paired-sites.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { userLogStream } from '../../../src/replica/storage/replica-log.ts';
import type { StatementResult } from '../../../src/tenant/engine.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { SimArchive } from './archive.ts';
import { call } from './cli.ts';
import { createTable, executeAt } from './clients.ts';
import type { Cost } from './costs.ts';
import { Violation } from './history.ts';
import type { Network } from './network.ts';
import type { Site } from './server.ts';
import { SimSites } from './sites.ts';

export interface SiteRolesOptions {
  readonly tenants: number;
  readonly sizes?: readonly [number, number];
  readonly cools?: boolean;
  /** In place of `cools`: the sites keep a warm set of this size, and databases close within seconds. */
  readonly warmMax?: number;
  readonly hasArchive?: boolean;
  /** Site B runs, but is not paired with site A. */
  readonly isLone?: boolean;
  readonly hasRoutes?: boolean;
  readonly seed?: number;
  readonly trace?: ((line: string) => void) | undefined;
}

const waitMsMax = 120_000;

export class SiteRoles extends SimSites {
  declare readonly network: Network;
  readonly archive = new SimArchive(join(this.directory, 'archive'));
  readonly a = this.sites[0];
  readonly b = this.sites[1];
  readonly names: readonly string[];
  readonly #script: (world: SiteRoles) => Promise<void>;
  /** The acknowledged rows of each tenant. */
  readonly #written = new Map<string, number[]>();
  readonly hasArchive: boolean;
  readonly #isLone: boolean;
  #lastId = 0;

  constructor(options: SiteRolesOptions, script: (world: SiteRoles) => Promise<void>) {
    super(options.sizes ?? [1, 1], new SimRandom(options.seed ?? 1), options.trace, options.hasRoutes);
    this.names = Array.from({ length: options.tenants }, (_, index) => `t${index}`);
    this.#script = script;
    this.hasArchive = options.hasArchive ?? true;
    this.#isLone = options.isLone ?? false;
    const { warmMax, cools } = options;
    for (const server of this.servers) {
      if (warmMax === undefined) server.coolAfter(cools ? 3_000 : 0);
      else Object.assign(server.config.tenant, { warmMax, coolOthersAfterMs: 3_000 });
    }
  }

  protected override async play(): Promise<Record<string, number>> {
    const [first, joined] = this.firstAndJoined;
    await this.startServers();
    // As after `join`, the site that takes over in a reversed run has no default archive of its own.
    if (this.hasArchive)
      for (const site of this.isReversed ? [first] : this.sites)
        await this.call(site, 'archive-default', { dest: this.archive.location });
    for (const name of this.names) {
      await this.call(first, 'tenant-create', { name, rootPassword: 'secret' });
      await this.createList(first, name);
      await this.mustWrite(first, name);
    }
    if (!this.#isLone) {
      const credential = await this.call<object>(first, 'standby-credential', { site: joined.name });
      await this.call(joined, 'standby-follow', credential);
    }
    await this.#untilProtected(first, joined);
    if (this.isReversed) {
      mustSucceed(await this.changeRoles(joined, { kind: 'switchover' }));
      for (const name of this.names) await this.mustWrite(joined, name);
      await this.#untilProtected(joined, first);
    }
    await this.#script(this);
    return {};
  }

  async #untilProtected(primary: Site, standby: Site): Promise<void> {
    if (this.hasArchive)
      await this.untilAll(primary, 'are archived', ({ logMode }) => logMode === 'ARCHIVELOG');
    if (!this.#isLone) await this.untilAll(standby, 'follow', info => info.standby?.syncStatus === 'NORMAL');
  }

  call<Result>(site: Site, name: OperationName, input: object = {}): Promise<Result> {
    const serving = site.servers.find(each => each.serving !== null)?.serving;
    return call(must(serving, 'a server that serves'), name, input) as Promise<Result>;
  }

  async changeRoles(site: Site, request: Partial<SiteRoleChange>): Promise<RoleChangeOutcome[]> {
    this.tell(`${site.name}: ${JSON.stringify(request)}`);
    const outcomes = await this.call<RoleChangeOutcome[]>(site, 'site-role-change', request);
    this.tell(outcomes.map(({ tenant, state, detail }) => `${tenant} ${state}: ${detail}`).join('\n'));
    return outcomes;
  }

  kill(site: Site): void {
    this.tell(`${site.name} is killed`);
    for (const server of site.servers) server.kill();
  }

  async start(site: Site): Promise<void> {
    this.tell(`${site.name} starts`);
    for (const server of site.servers) server.start();
    await this.require(`${site.name} serves`, () => site.servers.every(({ serving }) => serving !== null));
  }

  async eventually(what: string, isMet: () => Promise<boolean>): Promise<void> {
    const deadline = this.scheduler.now + waitMsMax;
    while ((await unlessRefused(isMet())) !== true) {
      if (this.scheduler.now > deadline) throw new Violation(`timed out waiting until ${what}`);
      await this.scheduler.sleep(250);
    }
  }

  untilAll(site: Site, what: string, isMet: (tenant: TenantInfo) => boolean): Promise<void> {
    let others: TenantInfo[] = [];
    return this.eventually(`the tenants of ${site.name} ${what}`, async () => {
      const tenants = await this.call<TenantInfo[]>(site, 'tenant-list');
      others = tenants.filter(each => each.name !== 'sys' && !isMet(each));
      return others.length === 0 && this.names.every(name => tenants.some(each => each.name === name));
    }).finally(() => others.forEach(each => this.tell(JSON.stringify(each))));
  }

  async untilCold(): Promise<void> {
    for (const site of this.sites) await this.untilAll(site, 'are cold', ({ cold }) => cold === true);
    // The next site poll confirms the standbys' records.
    await this.scheduler.sleep(2_000);
  }

  /**
   * Claims the epoch after the setup's in the archive, as a site that knows of no handover would. `via` only
   * lends its store.
   */
  async claimAsThirdSite(via: Site, name: string, owner = via): Promise<EpochFence> {
    const fence = await this.fenceOf(via, name, owner);
    const { kind } = await fence.claimEpoch({
      epoch: roleEpoch(this.firstEpoch + 1),
      operationId: 'restore',
    });
    if (kind !== 'claimed') throw new Violation(`the third site has lost its claim of ${name}`);
    return fence;
  }

  /** A tenant's chain in the archive, as a third site sees it. */
  async fenceOf(via: Site, name: string, owner = via): Promise<EpochFence> {
    const { incarnation } = await this.call<TenantInfo>(owner, 'tenant-show', { name });
    const { host } = must(via.servers[0]?.serving, 'a server').parts;
    const store = await openHostStore(host, this.archive.location, 'write');
    const tenant = { name, incarnation, stream: userLogStream };
    return new EpochFence({ ...host, store, tenant, siteId: 'third' });
  }

  /** Tells the costs of these tenants from all others. An election needs a flush. */
  async concerns(names: readonly string[]): Promise<(cost: Cost) => boolean> {
    const marks = new Map<string, RegExp>();
    for (const site of this.sites) {
      const tenants = (await this.call<TenantInfo[]>(site, 'tenant-list')).filter(({ name }) =>
        names.includes(name),
      );
      const words = tenants.flatMap(({ name, incarnation, tenantId }) => [
        name,
        incarnation,
        `tenants/${tenantId}`,
      ]);
      for (const host of site.hosts) marks.set(host, new RegExp(`\\b(${words.join('|')})\\b`));
    }
    return ({ server, what }) => marks.get(server)?.test(what) === true;
  }

  /** Resolves with whether the site acknowledged a commit. */
  async write(site: Site, name: string): Promise<boolean> {
    const id = ++this.#lastId;
    if ((await this.#execute(site, name, `INSERT INTO list (id) VALUES (${id})`)) === null) return false;
    this.tell(`${site.name} acknowledges row ${id} of ${name}`);
    this.#written.set(name, [...(this.#written.get(name) ?? []), id]);
    return true;
  }

  /** Returns whether the site acknowledged the creation of the table. */
  async createList(site: Site, name: string): Promise<boolean> {
    return (await this.#execute(site, name, createTable)) !== null;
  }

  mustWrite(site: Site, name: string): Promise<void> {
    return this.eventually(`${name} takes a write at ${site.name}`, () => this.write(site, name));
  }

  /** The acknowledged rows that the site does not show. */
  async missing(site: Site, name: string): Promise<number[]> {
    const result = await this.#execute(site, name, 'SELECT id FROM list');
    const ids = result?.kind === 'rows' ? result.rows.map(([id]) => Number(id)) : [];
    return (this.#written.get(name) ?? []).filter(id => !ids.includes(id));
  }

  /** Logs in at one server after another. Null if all of them refuse. */
  async #execute(site: Site, name: string, sql: string): Promise<StatementResult | null> {
    for (const { serving } of site.servers) {
      if (serving === null) continue;
      const run = async (): Promise<StatementResult> => {
        await serving.sql.wake?.(name);
        return executeAt(serving, name, sql);
      };
      const result = await unlessRefused(serving.process.serve(run(), lostConnection));
      if (result !== null) return result;
    }
    return null;
  }
}

const lostConnection = (): ObError => new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: 'a statement' });

export const unlessRefused = <Result>(work: Promise<Result>): Promise<Result | null> =>
  work.catch((error: unknown) => (isObError(error) ? null : Promise.reject(error)));
