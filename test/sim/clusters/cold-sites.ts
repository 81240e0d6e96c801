/** Two paired sites with an archive, whose tenants cool within seconds. */
import { join } from 'node:path';
import type { OperationName } from '../../../src/api/operations.ts';
import { attention } from '../../../src/api/status/tenant-attention.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { unlessFailed } from '../../../src/base/errors.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import { mustSucceed } from '../../../src/lab/paired-sites.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import { SimArchive } from './archive.ts';
import { call } from './cli.ts';
import { createTable, executeAt } from './clients.ts';
import type { Cost } from './costs.ts';
import { Violation } from './history.ts';
import type { Network } from './network.ts';
import type { Serving, Site } from './server.ts';
import { SimSites } from './sites.ts';

export const coolAfterMs = 3_000;

export const servingAt = ({ servers }: Site): Serving[] => servers.flatMap(({ serving }) => serving ?? []);

/**
 * The costs that belong to a user tenant. Elections do not name theirs, but a replica opens before it votes.
 */
export const ofTenants = (costs: readonly Cost[]): Cost[] =>
  costs.filter(({ kind, what }) =>
    kind === 'archive' ? /quiet\/.|manifest|segment/.test(what) : kind !== 'election' && what !== 'sys',
  );

export abstract class ColdSites extends SimSites {
  declare readonly network: Network;
  readonly archive = new SimArchive(join(this.directory, 'archive'));
  readonly a = this.sites[0];
  readonly b = this.sites[1];
  readonly names: string[] = [];

  constructor(
    sizes: readonly [number, number],
    random: SimRandom,
    trace?: (line: string) => void,
    directory?: string,
  ) {
    super(sizes, random, trace, true, directory);
    for (const server of this.servers) server.coolAfter(coolAfterMs);
  }

  async pair(): Promise<void> {
    await this.startServers();
    const [first, joined] = this.firstAndJoined;
    await this.call(first, 'archive-default', { dest: this.archive.location });
    const credential = await this.call(first, 'standby-credential', { site: joined.name });
    await this.call(joined, 'standby-follow', credential);
  }

  /** Adds primaries at site A until there are `count`, and waits until all are cold at both. */
  async populate(count: number, placement: { primaryZone?: string } = {}): Promise<void> {
    const added = Array.from({ length: count }, (_, index) => `t${index}`).slice(this.names.length);
    const site = this.names.length === 0 ? this.firstAndJoined[0] : this.a;
    await forEach(added, 4, async name => {
      await this.call(site, 'tenant-create', { name, rootPassword: 'secret', ...placement });
      must(await this.write(site, name, 10_000, createTable), 'the first commit');
    });
    this.names.push(...added);
    await this.untilCold(180_000 + count * 1_000);
    // Their first backups wake them once more.
    await this.scheduler.sleep(15_000);
    await this.untilCold();
    if (site === this.a) return;
    mustSucceed(await this.call(this.a, 'site-role-change', { kind: 'switchover' }));
    for (const name of added) must(await this.write(this.a, name), 'a commit after the switchover');
    await this.untilCold();
  }

  /** Lets another installation, with a tenant `t0` of its own, fill the archive that `foreign` shows. */
  async foundForeignArchive(): Promise<void> {
    const site = this.addSite('x');
    this.archive.fail('foreign', [site]);
    await this.start(site);
    await this.call(site, 'archive-default', { dest: this.archive.location });
    await this.call(site, 'tenant-create', { name: 't0', rootPassword: 'secret' });
    await this.scheduler.sleep(3_000);
    await this.call(site, 'backup', { name: 't0' });
    await this.removeSite(site);
  }

  call<Result = object>(site: Site, name: OperationName, input: object = {}): Promise<Result> {
    return call(must(servingAt(site)[0], 'a server'), name, input) as Promise<Result>;
  }

  list(site: Site): Promise<TenantInfo[]> {
    return this.call(site, 'tenant-list');
  }

  /** Waits until every server is up, every record stands, and `status` finds nothing wrong. */
  async untilCold(withinMs = 120_000): Promise<void> {
    const isCold = ({ parts }: Serving): boolean =>
      parts.registry.replicas.filter(({ id, kind }) => {
        const entry = parts.cold.local.standing(id)?.entry;
        return kind === 'cold' && entry?.isPending === false && entry.isDue !== true && entry.peer !== null;
      }).length === this.names.length;
    const infos = async (): Promise<TenantInfo[]> => [
      ...(await this.list(this.a)),
      ...(await this.list(this.b)),
    ];
    for (const deadline = this.scheduler.now + withinMs; this.scheduler.now < deadline;) {
      await this.scheduler.sleep(1_000);
      if (!this.servers.every(({ serving }) => serving !== null && isCold(serving))) continue;
      if ((await infos()).every(info => info.cold === true && attention(info) === '')) return;
    }
    const states = (await infos()).map(
      info => `${info.name} ${info.cold ? 'cold' : 'warm'} ${attention(info)}`,
    );
    throw new Violation(`the tenants do not become cold: ${states.slice(0, 20).join('; ')}`);
  }

  /**
   * Logs in at one server after another, as a client does. Returns the log's end after the commit, or null.
   */
  async write(
    site: Site,
    name: string,
    withinMs = 10_000,
    sql = 'INSERT INTO list (id) VALUES (1)',
  ): Promise<LogPosition | null> {
    for (const deadline = this.scheduler.now + withinMs; this.scheduler.now < deadline;) {
      for (const serving of servingAt(site)) {
        const login = serving.parts.registry.whenAwake(name);
        await serving.process.serve(login, () => new Error('killed')).catch(() => {});
        if (!serving.process.isAlive || !(await unlessFailed(executeAt(serving, name, sql)))) continue;
        return must(serving.parts.registry.find(name), 'the tenant').log.state().end;
      }
      await this.scheduler.sleep(50);
    }
    return null;
  }

  async restart(site: Site): Promise<void> {
    for (const server of site.servers) server.kill();
    await this.start(site);
  }

  async start({ servers }: Site): Promise<void> {
    for (const server of servers) server.start();
    await this.require('the site is up', () =>
      servers.every(({ serving }) => serving?.parts.control.node.topology),
    );
  }
}
