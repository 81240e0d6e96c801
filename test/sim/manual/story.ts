/**
 * The story whose commands and output the manual shows. The site rome has three servers and an archive, and
 * oslo is its standby site. Both have the settings of `init` and `join`.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { must } from '../../../src/base/assert.ts';
import { portsFrom } from '../../../src/cli/commands/init.ts';
import { firstConfigText } from '../../../src/server/config/first-config.ts';
import { parseConfig } from '../../../src/server/config/server-config.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { runCommand } from '../clusters/cli.ts';
import { createTable } from '../clusters/clients.ts';
import { ColdSites, servingAt } from '../clusters/cold-sites.ts';
import { SimObserver } from '../clusters/observer.ts';
import type { Site } from '../clusters/server.ts';
import { serveClients } from '../data-model/sites.ts';

export interface Example {
  readonly command: string;
  readonly output: string;
}

export class Story extends ColdSites {
  readonly examples = new Map<string, Example>();
  readonly #rome = this.a;
  readonly #oslo = this.b;

  constructor() {
    super([3, 1], new SimRandom(1));
    this.scheduler.waitsForFiles = true;
    this.#configure(this.#rome, 'rome', this.archive.location);
    this.#configure(this.#oslo, 'oslo', null);
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.#setUp();
    await this.#ordinaryDay();
    await this.#backups();
    await this.#switchovers();
    await this.#disaster();
    await this.#runbook();
    await this.#automaticFailover();
    await this.#customers();
    await this.#romeReturns();
    await this.#tokens();
    await this.#upgrade();
    return {};
  }

  async #setUp(): Promise<void> {
    await this.startServers();
    await this.#serveClients(this.#rome);
    await this.#serveClients(this.#oslo);
    const credential = await this.call(this.#rome, 'standby-credential', { site: 'oslo' });
    await this.call(this.#oslo, 'standby-follow', credential);
    for (const name of ['acme', 'orders']) {
      await this.call(this.#rome, 'tenant-create', { name, rootPassword: 'secret' });
      must(await this.write(this.#rome, name, 10_000, createTable), 'the first commit');
      this.names.push(name);
    }
    await this.scheduler.sleep(10_000);
    await this.#writeAll(this.#rome);
  }

  async #ordinaryDay(): Promise<void> {
    await this.#show('status', this.#rome, 'status');
    await this.#show('tenant-status', this.#oslo, 'status orders');
    await this.#show('cluster-status', this.#rome, 'cluster status');
    await this.#show('verify', this.#rome, 'verify orders');
  }

  async #backups(): Promise<void> {
    const rome = this.#rome;
    await this.#show('primary-status', rome, 'status orders');
    await this.#show('archive-status', rome, 'archive status orders');
    await this.#show('backup', rome, 'backup orders');
    await this.scheduler.sleep(5_000);
    const time = new Date(Math.floor(this.#wallMs / 1_000) * 1_000).toISOString().replace('.000', '');
    await this.#writeAll(rome);
    await this.#show('archive-list', rome, 'archive list orders');
    await this.#show('archive-verify', rome, 'archive verify orders');
    const from = `${this.archive.location}?tenant=orders`;
    await this.#show('restore', rome, `restore orders_copy --from '${from}' --until-time ${time}`);
    await this.call(rome, 'tenant-drop', { name: 'orders_copy', force: true });
    await this.#show('rewind', rome, `tenant rewind orders --until-time ${time}`);
    await this.#show('jobs', rome, 'jobs list orders');
    await this.#show('drop', rome, 'tenant drop acme --yes');
    await this.scheduler.sleep(5_000);
    await this.#show('undrop', rome, 'tenant undrop acme');
    await this.scheduler.sleep(15_000);
  }

  async #switchovers(): Promise<void> {
    await this.#show('switchover', this.#oslo, 'switchover orders');
    await this.scheduler.sleep(5_000);
    await this.call(this.#rome, 'switchover', { name: 'orders' });
    await this.#writeAll(this.#rome);
    await this.#show('failover-refused', this.#oslo, 'failover orders', 3);
  }

  /** Rome loses its network, commits twice more and dies. */
  async #loseRome(): Promise<void> {
    const rome = this.#rome;
    this.network.partition(rome.hosts, this.#oslo.hosts);
    this.archive.cutOff = servingAt(rome).map(({ process }) => process);
    for (const _ of [1, 2]) must(await this.write(rome, 'orders'), 'a commit');
    for (const server of rome.servers) server.kill();
    await this.scheduler.sleep(20_000);
  }

  async #disaster(): Promise<void> {
    const [rome, oslo] = [this.#rome, this.#oslo];
    await this.#loseRome();
    await this.#show('failover', oslo, 'failover orders --primary-down');
    await this.#run(oslo, 'failover --all --primary-down');
    this.network.heal();
    await this.start(rome);
    await this.#serveClients(rome);
    await this.scheduler.sleep(15_000);
    await this.#show('reinstate', rome, 'reinstate orders');
    await this.scheduler.sleep(10_000);
    await this.#run(rome, 'switchover --all');
  }

  /** The five steps of the runbook for a lost site, which handles all tenants with each command. */
  async #runbook(): Promise<void> {
    const [rome, oslo] = [this.#rome, this.#oslo];
    await this.#writeAll(rome);
    await this.#loseRome();
    await this.#show('site-down', oslo, 'status', 4);
    await this.#show('failover-plan', oslo, 'failover --all --plan');
    await this.#show('failover-unproven', oslo, 'failover orders', 3);
    await this.#show('failover-all', oslo, 'failover --all --primary-down');
    this.network.heal();
    await this.#romeReturns();
    await this.#run(rome, 'reinstate --all');
    await this.#show('runbook-certificate', oslo, 'failover orders --certificate');
    await this.scheduler.sleep(10_000);
    await this.#show('switch-back', rome, 'switchover --all');
  }

  async #automaticFailover(): Promise<void> {
    const rome = this.#rome;
    await this.#writeAll(rome);
    await this.#show('protection-policy', rome, 'protection --all maximum-availability');
    await this.scheduler.sleep(15_000);
    await this.#show('protection', rome, 'protection orders');
    const observer = new SimObserver(this.scheduler);
    await this.call(rome, 'auto-failover-enable', {
      observer: 'obs1:2889',
      secret: 'secret'.repeat(8),
      others: 'leave',
    });
    await this.scheduler.sleep(15_000);
    await this.#show('auto-failover', rome, 'auto-failover');
    observer.cutOff.add('rome');
    for (const server of rome.servers) server.kill();
    await this.scheduler.sleep(36_000);
    await this.#show('certified', this.#oslo, 'failover orders --certificate');
    observer.cutOff.clear();
  }

  async #customers(): Promise<void> {
    const oslo = this.#oslo;
    const folder = join(this.directory, 'customers');
    mkdirSync(folder);
    for (const name of ['shop-east', 'shop-west'])
      new Database(join(folder, `${name}.db`)).exec('CREATE TABLE orders (item TEXT)').close();
    await this.#show('adopt', oslo, `adopt ${folder}`);
    const migration = "--migration add-notes -e 'ALTER TABLE orders ADD notes TEXT'";
    await this.#show('migration', oslo, `sql 'shop-*' ${migration}`);
    await this.#show('migrations', oslo, "tenant migrations 'shop-*'");
    await this.#show('export', oslo, `tenant export shop-east --to ${this.directory}/copy.db`);
    await this.#show('sql-many', oslo, "sql 'shop-*' -e 'SELECT count(*) FROM orders'");
    await this.#show('size-limit', oslo, 'tenant limit orders --size 2GiB');
  }

  async #romeReturns(): Promise<void> {
    await this.start(this.#rome);
    await this.#serveClients(this.#rome);
    await this.scheduler.sleep(15_000);
  }

  /** The manual does not show the output of `token create`, which is a secret. */
  async #tokens(): Promise<void> {
    const rome = this.#rome;
    await this.#run(rome, 'tenant create shop');
    await this.#run(rome, 'token create app --tenant shop');
    await this.scheduler.sleep(10_000);
    await this.#show('tenant-token-list', rome, 'token list --tenant shop');
    await this.#show('tenant-token-revoke', rome, 'token revoke app --tenant shop');
    await this.#run(rome, 'token create prometheus --scope read --valid 90d');
    await this.#show('token-list', rome, 'token list');
    await this.#show('token-revoke', rome, 'token revoke prometheus');
  }

  async #upgrade(): Promise<void> {
    await this.#show('stop-server', this.#rome, 'cluster stop-server a1:2885');
    await this.#show('start-server', this.#rome, 'cluster start-server a1:2885');
  }

  get #wallMs(): number {
    return must(this.sites.flatMap(servingAt)[0], 'a server').process.clock.wall() / 1_000;
  }

  #configure(site: Site, clusterName: string, location: string | null): void {
    for (const { config, name: host } of site.servers) {
      const text = firstConfigText({
        clusterName,
        dataDirectory: config.dataDirectory,
        sysPasswordFile: 'unused',
        archive: location,
        keep: '14d',
        libsql: false,
        host,
        ports: portsFrom('2881'),
      });
      const { archive, jobs, log, role, tenant } = parseConfig(text, this.directory);
      Object.assign(config, { clusterName, archive, jobs, log, role, tenant });
    }
  }

  async #serveClients({ servers }: Site): Promise<void> {
    for (const server of servers) await serveClients(server, must(server.serving, 'a server'));
  }

  async #writeAll(site: Site): Promise<void> {
    for (const name of this.names) must(await this.write(site, name), 'a commit');
    await this.scheduler.sleep(4_000);
  }

  async #run(site: Site, line: string, expectedExitCode = 0): Promise<string> {
    const words = [...line.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word);
    const { exitCode, output } = await runCommand(must(servingAt(site)[0], 'a server'), words);
    if (exitCode !== expectedExitCode) throw new Error(`${line} exits with ${exitCode}: ${output}`);
    return output;
  }

  /** Runs a command, and keeps it under `name`. The temporary directories get the paths of an installation. */
  async #show(name: string, site: Site, line: string, expectedExitCode = 0): Promise<void> {
    const output = await this.#run(site, line, expectedExitCode);
    const installed = (text: string): string =>
      text
        .replaceAll(join(this.directory, 'archive'), '/mnt/archive')
        .replaceAll(new RegExp(`${this.directory}/[ab]\\d`, 'g'), '/var/lib/obstandby')
        .replaceAll(this.directory, '/srv');
    this.examples.set(name, { command: installed(`obstandby ${line}`), output: installed(output) });
  }
}
