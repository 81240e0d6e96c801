/** Two sites of one server that share an archive, with the operations whose costs have a budget. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import type { OperationName } from '../../../src/api/operations.ts';
import { must } from '../../../src/base/assert.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { SimArchive } from './archive.ts';
import { call } from './cli.ts';
import { createTable, executeAt } from './clients.ts';
import type { Cost } from './costs.ts';
import type { Network } from './network.ts';
import type { Server, Serving } from './server.ts';
import { SimSites } from './sites.ts';

/** Long enough for an archiver to go quiet, and for its watermark to be published. */
const aftermathMs = 15_000;

const servingOf = ({ serving }: Server): Serving => must(serving, 'a server that serves');

export class MeasuredSites extends SimSites {
  declare readonly network: Network;
  readonly archive = new SimArchive(join(this.directory, 'archive'));
  readonly a = must(this.sites[0].servers[0], 'a server');
  readonly b = must(this.sites[1].servers[0], 'a server');
  readonly #script: (sites: MeasuredSites) => Promise<void>;

  constructor(script: (sites: MeasuredSites) => Promise<void>, trace?: (line: string) => void) {
    super([1, 1], new SimRandom(1), trace);
    this.#script = script;
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.startServers();
    await this.#script(this);
    return {};
  }

  /** Returns the costs of `work`, and of the background work that it causes. */
  measure(work: () => Promise<unknown>): Promise<Cost[]> {
    return this.scheduler.costs.during(() => work().then(() => this.scheduler.sleep(aftermathMs)));
  }

  call(server: Server, name: OperationName, input: object): Promise<unknown> {
    return call(servingOf(server), name, input);
  }

  /** Adopts a small file at the first site, archives it and backs it up. */
  async adopt(name: string): Promise<void> {
    const path = join(this.directory, `${name}.db`);
    new Database(path).exec(`PRAGMA journal_mode = WAL; ${createTable}`).close();
    const bytes = readFileSync(path);
    const { staging } = servingOf(this.a).parts.transfers;
    this.scheduler.waitsForFiles = true;
    const upload = await staging.beginUpload(bytes.length);
    await staging.append(upload.id, 0, bytes);
    await this.call(this.a, 'tenant-adopt', { name, rootPassword: 'secret', upload });
    this.scheduler.waitsForFiles = false;
    await this.startArchive(this.a, name);
    await this.call(this.a, 'backup', { name });
  }

  async startArchive(server: Server, name: string): Promise<void> {
    await this.call(server, 'archive-dest', { name, dest: `LOCATION=${this.archive.location}` });
    await this.call(server, 'archive-start', { name });
  }

  async createStandby(name: string): Promise<void> {
    const source = `SERVICE=${this.a.peerAddress} USER=root@${name} PASSWORD=secret`;
    await this.call(this.b, 'standby-create', { name, source });
  }

  /** Resolves with whether the server acknowledged a commit. */
  write(server: Server, name: string): Promise<boolean> {
    if (server.serving === null) return Promise.resolve(false);
    return executeAt(server.serving, name, 'INSERT INTO list (id) VALUES (1)').then(
      () => true,
      () => false,
    );
  }

  async untilWritten(server: Server, name: string): Promise<void> {
    const deadline = this.scheduler.now + 120_000;
    while (!(await this.write(server, name))) {
      if (this.scheduler.now > deadline) throw new Error(`${name} never takes a write at ${server.name}`);
      await this.scheduler.sleep(100);
    }
  }

  /** Switches over under writes. Returns the time between the last commit at `from` and the first at `to`. */
  async switchoverPauseMs(name: string, from: Server, to: Server): Promise<number> {
    const { scheduler } = this;
    let lastAt = scheduler.now;
    const writing = async (): Promise<void> => {
      for (; await this.write(from, name); await scheduler.sleep(100)) lastAt = scheduler.now;
    };
    const [pauseMs] = await Promise.all([
      this.untilWritten(to, name).then(() => scheduler.now - lastAt),
      writing(),
      scheduler.sleep(3_000).then(() => this.call(to, 'switchover', { name })),
    ]);
    return pauseMs;
  }
}
