/**
 * A cluster loses two of its three servers under load, and the third continues alone after a recovery that
 * may be interrupted. Then the lost servers return with their data. Checks C7 and C8.
 */
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import type { Random } from '../../../src/platform/random.ts';
import { Survivor } from '../../../src/server/survivor/survivor.ts';
import type { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { call } from './cli.ts';
import { createTable, executeAt } from './clients.ts';
import { Violation } from './history.ts';
import { SimProcess } from './process.ts';
import { type Server, tenant } from './server.ts';
import { SimSites } from './sites.ts';

export class SurvivorWorld extends SimSites {
  readonly #random: SimRandom;
  readonly #acknowledged: number[] = [];
  #nextId = 1;
  #identities: Random | undefined;

  constructor(seed: number, trace?: (line: string) => void) {
    const random = new SimRandom(seed);
    super([3, 1], random.fork(), trace);
    this.#random = random;
    // The fatal exit of a replaced server is expected here.
    const fail = this.scheduler.fail.bind(this.scheduler);
    this.scheduler.fail = error => {
      const { cause } = error as Error;
      if (!isObError(cause, 'OBS_CLUSTER_REPLACED')) return fail(error);
      this.servers.find(({ config }) => config.dataDirectory === cause.details['path'])?.kill();
    };
  }

  protected override async play(): Promise<Record<string, number>> {
    const [site] = this.sites;
    const survivor = this.#random.pick(site.servers);
    const lost = site.servers.filter(server => server !== survivor);
    await this.startServers();
    this.#identities = survivor.serving?.parts.host.random;
    await call(must(survivor.serving, 'a server'), 'tenant-create', { name: tenant, rootPassword: 'secret' });
    await executeAt(must(site.leader?.serving, 'the leader'), tenant, createTable);
    // Once one server is gone, every commit needs the survivor.
    this.#random.pick(lost).kill();
    await this.scheduler.sleep(3_000);
    for (let left = this.#random.between(1, 8); left > 0; left -= 1) await this.#write();
    // The outcome of this write stays unknown.
    if (this.#random.pick([true, false])) void this.#write().catch(() => {});
    await this.scheduler.sleep(this.#random.between(0, 5));
    survivor.kill();
    const refusal = await this.#recover(survivor).catch((error: unknown) => error);
    if (!isObError(refusal, 'OBS_CLUSTER_RECOVERY_REFUSED'))
      throw new Violation(`C8: a recovery beside a running member ended with ${String(refusal)}`);

    // A lost server is either down or cut off.
    this.network.partition([survivor.name], site.hosts);
    const isCutOff = this.#random.pick([true, false]);
    this.count(isCutOff ? 'lost servers cut off' : 'lost servers down');
    if (!isCutOff) for (const server of lost) server.kill();
    const isInterrupted = !(await this.#recover(survivor, this.#random.between(0, 24)));
    if (isInterrupted) await this.#recover(survivor);
    survivor.start();
    await this.#checkCommits(survivor);
    await this.#write([survivor]);

    this.tell('the lost servers return');
    this.network.heal();
    for (const server of lost) server.start();
    const haveStopped = () => lost.every(({ isRunning }) => !isRunning);
    for (let round = 0; round < 100 && !haveStopped(); round += 1) {
      const mayWrite = lost.some(({ isWritable }) => isWritable);
      if (
        mayWrite &&
        (await this.#write(lost).then(
          () => true,
          () => false,
        ))
      )
        throw new Violation('C8: a lost server accepts writes');
      await this.scheduler.sleep(100);
    }
    if (!haveStopped()) throw new Violation('C8: a lost server keeps running');
    survivor.kill();
    for (const server of lost) server.start();
    await this.require('the lost servers refuse to start', () => site.isDown);
    survivor.start();
    await this.#checkCommits(survivor);
    await this.#write([survivor]);
    return { commits: this.#acknowledged.length, interrupted: Number(isInterrupted) };
  }

  /** Runs `cluster recover`. Resolves with false if it was killed `killAfterMs` after its first change. */
  async #recover({ name, config }: Server, killAfterMs = 60_000): Promise<boolean> {
    const { scheduler, network } = this;
    await scheduler.sleep(0);
    const process = new SimProcess(scheduler, {} as WorkerPool, config.dataDirectory, () => 1);
    const { disk, clock } = process;
    const random = must(this.#identities, 'a seeded source of ids');
    const ports = { disk, clock, random, net: network.netOf(name, process), logger: silentLogger };
    scheduler.waitsForFiles = true;
    try {
      using survivor = await Survivor.open(config, ports);
      const tenants = await survivor.tenants();
      await survivor.mustBeLast(tenants);
      const finished = survivor.continueAlone(tenants).then(() => true);
      return await Promise.race([finished, scheduler.sleep(killAfterMs).then(() => false)]);
    } finally {
      scheduler.waitsForFiles = false;
      process.kill();
    }
  }

  async #write(servers = this.sites[0].servers): Promise<void> {
    const leader = () => servers.find(({ isWritable }) => isWritable)?.serving;
    await this.require('the tenant is writable', () => Boolean(leader()));
    const id = this.#nextId++;
    await executeAt(must(leader(), 'the leader'), tenant, 'INSERT INTO list (id) VALUES (?)', id);
    this.#acknowledged.push(id);
  }

  async #checkCommits(survivor: Server): Promise<void> {
    await this.require('the survivor is writable', () => survivor.isWritable);
    const reading = executeAt(must(survivor.serving, 'the survivor'), tenant, 'SELECT id FROM list');
    const result = await reading.catch((error: unknown) => {
      throw new Violation(`C7: the survivor cannot read its table: ${String(error)}`);
    });
    const ids = result.kind === 'rows' ? result.rows.map(([id]) => Number(id)) : [];
    const missing = this.#acknowledged.filter(id => !ids.includes(id));
    if (missing.length > 0) throw new Violation(`C7: the survivor lacks writes ${missing.join(', ')}`);
  }
}
