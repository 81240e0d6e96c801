/**
 * A cluster of three and a standby server with many tenants, under virtual time and with their config
 * servers.
 */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { OperationName } from '../../../src/api/operations.ts';
import { must } from '../../../src/base/assert.ts';
import { startWorkerThread } from '../../../src/tenant/main/worker-link.ts';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { SimArchive } from './archive.ts';
import { call } from './cli.ts';
import { Network } from './network.ts';
import { Scheduler } from './scheduler.ts';
import { type Server, type Serving, Site } from './server.ts';
// It makes password hashing wait for virtual time.
import './world.ts';

export class SimFleet {
  readonly scheduler = new Scheduler();
  readonly network = new Network(this.scheduler);
  readonly cluster: Site;
  readonly standby: Site;
  readonly logLines: string[] = [];
  readonly #directory = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'obstandby-fleet-'));
  readonly #archive = new SimArchive(join(this.#directory, 'archive'));
  readonly #workers = new WorkerPool({
    workers: 1,
    startWorker: startWorkerThread,
    onFatal: error => this.scheduler.fail(error),
  });

  constructor() {
    const surroundings = {
      directory: this.#directory,
      scheduler: this.scheduler,
      network: this.network,
      workers: this.#workers,
      random: new SimRandom(1),
      hasRoutes: true,
      log: (line: string) => void this.logLines.push(line),
      reached: () => {},
    };
    this.cluster = new Site('a', 3, surroundings);
    this.standby = new Site('b', 1, surroundings);
  }

  /** The servers of the cluster that are up. */
  get serving(): Serving[] {
    return this.cluster.servers.flatMap(({ serving }) => serving ?? []);
  }

  /** Starts the servers, runs `play` once both sites have formed, and removes everything. */
  async run(play: () => Promise<void>): Promise<void> {
    const servers = [...this.cluster.servers, ...this.standby.servers];
    const hasJoined = ({ serving, site }: Server): boolean =>
      serving?.parts.control.node.topology?.servers.filter(({ status }) => status === 'ACTIVE').length ===
      site.servers.length;
    try {
      await this.cluster.bootstrap();
      for (const server of servers) server.start();
      await this.scheduler.run(this.until(() => servers.every(hasJoined)).then(play));
    } finally {
      for (const server of servers) server.kill();
      await this.scheduler.settle();
      await this.#workers.close();
      rmSync(this.#directory, { recursive: true, force: true });
    }
  }

  async until(condition: () => boolean): Promise<void> {
    if (!(await this.scheduler.until(condition, 60_000))) throw new Error(`never: ${String(condition)}`);
  }

  call(name: OperationName, input: object, site = this.cluster): Promise<unknown> {
    return call(must(site.servers.find(({ serving }) => serving !== null)?.serving, 'a server'), name, input);
  }

  create(name: string, primaryZone: string): Promise<unknown> {
    return this.call('tenant-create', { name, rootPassword: 'secret', primaryZone });
  }

  async archive(name: string): Promise<void> {
    await this.call('archive-dest', { name, dest: `LOCATION=${this.#archive.location}` });
    await this.call('archive-start', { name });
  }

  /** Gives a tenant an archive and a standby. */
  async protect(name: string): Promise<void> {
    await this.archive(name);
    const source = `SERVICE=${this.cluster.peerAddresses} USER=root@${name} PASSWORD=secret`;
    await this.call('standby-create', { name, source }, this.standby);
  }
}
