/** The sites, tenants and proxy from which obstandby's layouts are made. */
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { isAutoFailoverReady } from '../../../api/site/auto-failover-types.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { must } from '../../../base/assert.ts';
import { LocalCluster } from '../../local-cluster.ts';
import { LocalProxy } from '../../local-proxy.ts';
import type { LocalSite } from '../../local-site.ts';
import { isFollowing } from '../../paired-sites.ts';
import { waitFor } from '../../wait.ts';
import { mysqlSession, type Session } from '../active-clients.ts';
import { password } from '../fleet-sites.ts';
import { createRows, insertMiB } from '../random-tenant.ts';
import { runCommand } from '../tools.ts';
import { recoveryMsMax, recoveryPollMs, signalTrees } from './pair.ts';

export interface Tenants {
  readonly busy: readonly string[];
  readonly idle: readonly string[];
  /** The incompressible rows of each busy tenant. */
  readonly sizeMiB: number;
}

/** These only shorten the wait until the idle tenants are cold. */
const soonCold = { closeAfterMs: 5_000, coolAfterMs: 15_000 };

export const firstOf = ({ servers }: LocalCluster): LocalSite => must(servers[0], 'a server');

export class Sites implements AsyncDisposable {
  readonly #directory: string;
  readonly #tenants: Tenants;
  readonly #proxy: LocalProxy;
  readonly #sites: LocalCluster[] = [];

  constructor(directory: string, tenants: Tenants) {
    this.#directory = directory;
    this.#tenants = tenants;
    this.#proxy = new LocalProxy(directory);
  }

  /** Writes its configuration; it does not run yet. */
  async add(name: string, servers: number, location: string): Promise<LocalCluster> {
    const settings = { archive: { location }, ...(this.#tenants.idle.length > 0 && { tenant: soonCold }) };
    const site = await LocalCluster.make(name, this.#directory, { servers, settings });
    this.#sites.push(site);
    return site;
  }

  /** Starts both sites, and pairs them with an invitation. */
  async pair(primary: LocalCluster, standby: LocalCluster, autoFailover: boolean): Promise<void> {
    await Promise.all([primary.start(), standby.start()]);
    const request = { kind: 'site', invitee: standby.name, autoFailover } as const;
    const { invitation } = await primary.call('invitation-create', request);
    await standby.call('standby-follow', { secret: invitation });
  }

  /** Adopts the tenants at `primary`, and starts a proxy for all sites. */
  async serve(primary: LocalCluster): Promise<void> {
    const { busy, idle, sizeMiB } = this.#tenants;
    await this.#adopt(primary, idle, 0);
    await this.#adopt(primary, busy, sizeMiB);
    await this.#proxy.start(this.#sites);
  }

  open(name: string): Session {
    return mysqlSession(this.#proxy.sqlPort, name);
  }

  /** The site is the primary of all tenants. Each has a backup and a standby, and the idle ones are cold. */
  async isProtected(primary: LocalCluster, standby: LocalCluster): Promise<boolean> {
    const { busy, idle } = this.#tenants;
    const holdsForAll = async (site: LocalCluster, holds: (info: TenantInfo) => boolean): Promise<boolean> =>
      (await site.call('tenant-list', {})).filter(
        info => (busy.includes(info.name) || (info.cold === true && idle.includes(info.name))) && holds(info),
      ).length ===
      busy.length + idle.length;
    const isBackedUp = ({ role, archive }: TenantInfo): boolean =>
      role === 'PRIMARY' && typeof archive?.lastBackupTime === 'number';
    return (await holdsForAll(primary, isBackedUp)) && holdsForAll(standby, isFollowing);
  }

  /** No tenant would lose a commit in an automatic failover from this site. */
  async wouldFailOver(primary: LocalCluster): Promise<boolean> {
    const { busy, idle } = this.#tenants;
    const { autoFailover } = await primary.call('site-status', {});
    if (autoFailover === undefined || !isAutoFailoverReady(autoFailover)) return false;
    const takeover = autoFailover.takeovers.find(({ from }) => from === primary.name);
    return takeover?.synchronous === busy.length + idle.length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#proxy.kill(), ...this.#sites.map(killSite)]);
  }

  async #adopt(site: LocalCluster, names: readonly string[], sizeMiB: number): Promise<void> {
    if (names.length === 0) return;
    const folder = join(this.#directory, 'customers');
    const pathOf = (name: string): string => join(folder, `${name}.db`);
    mkdirSync(folder);
    const first = pathOf(must(names[0], 'a tenant'));
    const database = new Database(first);
    database.exec(`CREATE TABLE active (n INTEGER PRIMARY KEY); ${createRows}`);
    if (sizeMiB > 0) database.exec(insertMiB(sizeMiB));
    database.close();
    for (const name of names.slice(1)) copyFileSync(first, pathOf(name));
    await runCommand(firstOf(site), ['adopt', folder, '--wait', '60s'], { OBSTANDBY_PASSWORD: password });
    rmSync(folder, { recursive: true });
  }
}

/** Kills its servers together with their workers. */
export function killSite(site: LocalCluster): Promise<void> {
  signalTrees(
    site.servers.map(({ isRunning, pid }) => (isRunning ? pid : undefined)),
    'SIGKILL',
  );
  return site.kill();
}

/** A call that fails counts as false, because a site refuses some while it recovers. */
export const until = (what: string, holds: () => Promise<boolean>): Promise<void> =>
  waitFor(what, recoveryMsMax, () => holds().catch(() => false), recoveryPollMs);
