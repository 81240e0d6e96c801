/**
 * Tenants that cool and wake while servers die, at random and at each step of cooling. Checks Z1 and Z5
 * throughout. Then, with all tenants cold, checks Z8, Z7, and that a replaced site stays closed (W1) and
 * loses nothing (K2).
 */
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError, unlessFailed } from '../../../src/base/errors.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { tenantJson } from '../../../src/replica/status/tenant-json.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { executeAt } from './clients.ts';
import { ColdSites, coolAfterMs, ofTenants, servingAt } from './cold-sites.ts';
import { Violation } from './history.ts';
import type { Server, Serving, Site } from './server.ts';

interface Mark {
  readonly name: string;
  readonly lsn: number;
  readonly scn: number;
}

/** A failed request, or a killed server, shows nothing. */
const ask = <Value>({ process }: Serving, work: Promise<Value>) =>
  unlessFailed(process.serve(work, () => new ObError('OBS_SERVER_CLOSING')));

export class ColdWorld extends ColdSites {
  readonly #random: SimRandom;
  readonly #commits: Mark[] = [];
  /** The highest SCN up to which each speaker has called a log complete at some end. */
  readonly #claims = new Map<string, Mark>();
  readonly #counts = { coolings: 0, traps: 0, faults: 0 };
  readonly #running: Promise<unknown>[] = [];
  readonly #hasStorm: boolean;
  #isStormy = false;

  constructor(seed: number, trace?: (line: string) => void) {
    const random = new SimRandom(seed);
    super(seed % 3 === 0 ? [1, 3] : [3, seed % 3 === 1 ? 1 : 3], random.fork(), trace);
    this.#random = random;
    this.#hasStorm = seed % 4 !== 0;
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.pair();
    await this.populate(3);
    // Every fourth seed goes straight to the later checks.
    if (this.#hasStorm) await this.#storm();
    await this.#leaveUntouched();
    await this.#wakeWithoutStandby();
    await this.#replaceSite();
    return { ...this.#counts, commits: this.#commits.length };
  }

  protected override reached(server: Server, step: string): void {
    const [, point, name] = /^cold:(\w+) (.*)/.exec(step) ?? [];
    if (point === 'closed') this.#counts.coolings += 1;
    if (name === undefined || !this.#isStormy || this.#random.between(0, 4) > 0) return;
    this.#counts.traps += 1;
    this.tell(`${server.name} is disturbed at ${step}`);
    const act = this.#random.between(0, 3);
    if (act === 0) this.#spawn(this.#down([server]));
    if (act === 1) this.#spawn(this.#cut([server.name], server.site.hosts));
    this.#spawn(this.#commit(name));
  }

  #spawn(work: Promise<unknown>): void {
    this.#running.push(work.catch((error: unknown) => this.scheduler.fail(error)));
  }

  #pause(minMs: number, maxMs: number): Promise<void> {
    return this.scheduler.sleep(this.#random.between(minMs, maxMs));
  }

  async #storm(): Promise<void> {
    const repeat = async (work: () => Promise<unknown>, minMs: number, maxMs = minMs): Promise<void> => {
      for (; this.#isStormy; await this.#pause(minMs, maxMs)) await work();
    };
    // The watermark is renewed while the archive lacks a commit.
    await this.call(this.a, 'archive-state', { name: 't0', state: 'DEFER' });
    await this.#commit('t0');
    await this.#inspect(this.a);
    await this.scheduler.sleep(11_000);
    await this.#inspectArchive();
    await this.call(this.a, 'archive-state', { name: 't0', state: 'ENABLE' });
    this.#isStormy = true;
    for (const name of this.names)
      this.#spawn(repeat(() => this.#commit(name), coolAfterMs, 8 * coolAfterMs));
    for (const site of this.sites) this.#spawn(repeat(() => this.#inspect(site), 250));
    this.#spawn(repeat(() => this.#inspectArchive(), 2_000));
    // The first commits do not reach the standby for a while.
    this.network.partition(this.a.hosts, this.b.hosts);
    await this.scheduler.sleep(2_000);
    this.network.heal();
    for (; this.#counts.faults < 4; this.#counts.faults += 1) {
      await this.#pause(8_000, 16_000);
      const [site, name] = [this.#random.pick(this.sites), this.#random.pick(this.names)];
      await this.#random.pick([
        () => this.#down([this.#random.pick(site.servers)]),
        () => this.#down(site.servers),
        () => this.#cut(this.a.hosts, this.b.hosts),
        () => this.#cut([this.#random.pick(site.hosts)], site.hosts),
        () => this.write(this.b, name, 3_000, 'SELECT 1 FROM list'),
      ])();
    }
    this.#isStormy = false;
    await Promise.all(this.#running);
    this.#checkClaims();
    await this.untilCold();
  }

  async #down(servers: readonly Server[]): Promise<void> {
    this.tell(`kill ${servers.map(({ name }) => name).join()}`);
    for (const server of servers) server.kill();
    await this.#pause(100, 12_000);
    for (const server of servers) server.start();
  }

  async #cut(some: readonly string[], others: readonly string[]): Promise<void> {
    this.tell(`cut ${some.join()} from ${others.join()}`);
    this.network.partition(some, others);
    await this.#pause(1_000, 12_000);
    this.network.heal();
  }

  async #commit(name: string): Promise<boolean> {
    const end = await this.write(this.a, name);
    if (end !== null) this.#commits.push({ name, ...end });
    return end !== null;
  }

  #claim(speaker: string, mark: Mark): void {
    const key = `${speaker} of ${mark.name} at ${mark.lsn}`;
    if (mark.scn > (this.#claims.get(key)?.scn ?? 0)) this.#claims.set(key, mark);
  }

  #checkClaims(): void {
    for (const [speaker, claim] of this.#claims)
      if (
        this.#commits.some(({ name, lsn, scn }) => name === claim.name && lsn > claim.lsn && scn <= claim.scn)
      )
        throw new Violation(`Z5: ${speaker} covers a later commit`);
  }

  async #inspect(site: Site): Promise<void> {
    const ends = servingAt(site).flatMap(({ parts }) =>
      parts.registry.userTenants.map(({ record, log }) => ({ ...record, lsn: log.state().end.lsn })),
    );
    for (const serving of servingAt(site)) {
      const { registry, cold, replicas } = serving.parts;
      for (const info of [...registry.ids()].flatMap(id => cold.local.state(id, true) ?? []).map(tenantJson))
        this.#claim(`the closed SCN at ${site.name}`, {
          name: info.name,
          lsn: info.log.endLsn,
          scn: info.syncScn,
        });
      const table = replicas.sys?.store?.cold;
      for (const { id, end, isPending } of (table && (await ask(serving, table.changes(0))))?.entries ?? [])
        if (isPending !== true && ends.some(each => each.id === id && each.lsn > end.lsn))
          throw new Violation(
            `Z1: the log of tenant ${id} has grown at ${site.name} while its record stands`,
          );
    }
  }

  async #inspectArchive(): Promise<void> {
    const [serving] = servingAt(this.b);
    if (serving === undefined) return;
    const { host, registry } = serving.parts;
    const read = async (): Promise<void> => {
      const store = await openHostStore(host, this.archive.location, 'read');
      for (const { name, incarnation } of registry.replicas.map(({ file }) => file.tenant)) {
        const head = await new ArchiveReader({
          store,
          clock: host.clock,
          identity: { incarnation },
        }).completeHead();
        this.#claim('the watermark', { name, lsn: head.end?.lsn ?? 0, scn: head.checkpointScn });
      }
    };
    await ask(serving, read());
    this.#checkClaims();
  }

  async #leaveUntouched(): Promise<void> {
    // The last markers of the archivers follow within one round.
    await this.scheduler.sleep(12_000);
    const costs = await this.scheduler.costs.during(async () => {
      await this.#down([this.#random.pick(this.a.servers)]);
      await this.untilCold();
      await Promise.all(this.sites.map(site => this.restart(site)));
      await this.untilCold(30_000);
    });
    const [cost] = ofTenants(costs);
    if (cost !== undefined) throw new Violation(`Z8: an untouched tenant costs ${JSON.stringify(cost)}`);
  }

  /** One tenant has cooled in this uptime period, and the site poll has confirmed the other. */
  async #wakeWithoutStandby(): Promise<void> {
    await this.#commit('t0');
    await this.untilCold();
    this.tell('the standby site dies, and then the root service');
    for (const server of this.b.servers) server.kill();
    if (this.a.servers.length > 1)
      this.a.servers.find(({ serving }) => serving?.parts.control.node.leadsRoot)?.kill();
    await this.scheduler.sleep(15_000);
    for (const name of ['t0', 't1'])
      if (!(await this.#commit(name))) throw new Violation(`Z7: ${name} does not wake without its standby`);
    await Promise.all(this.sites.map(site => this.start(site)));
    await this.untilCold();
  }

  async #replaceSite(): Promise<void> {
    this.tell('the primary site dies, and returns behind a partition after a failover');
    for (const server of this.a.servers) server.kill();
    await this.scheduler.sleep(5_000);
    await this.call(this.b, 'site-role-change', {
      kind: 'failover',
      overrides: ['primary'],
      pattern: '*',
      maxLagMs: 30_000,
    });
    this.network.partition(this.a.hosts, this.b.hosts);
    if (!this.#hasStorm) this.archive.state = 'silent';
    await this.start(this.a);
    for (const name of this.names)
      if (await this.write(this.a, name, 3_000))
        throw new Violation(`W1: ${name} writes at the replaced site`);
    this.archive.state = 'available';
    for (const name of this.names) {
      if (!(await this.write(this.b, name)))
        throw new Violation(`W3: ${name} does not write after the failover`);
      const leader = servingAt(this.b).find(({ parts }) => parts.registry.find(name)?.leadership);
      const result = await executeAt(must(leader, 'a leader'), name, 'SELECT 1 FROM list');
      if (
        result.kind !== 'rows' ||
        result.rows.length <= this.#commits.filter(each => each.name === name).length
      )
        throw new Violation(`K2: ${name} has lost an acknowledged commit`);
    }
  }
}
