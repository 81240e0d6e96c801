/**
 * The life of two sites over each transport: the network, only a bucket, or only a directory. They protect
 * tenants, sign up and drop customers, switch over and back, lose the primary's site, fail over, reinstate it
 * and switch back, while clients write. A seed chooses the transport, the number of tenants and the faults.
 *
 * The operator runs each command once for all tenants, and only after the product has named it (W41).
 */
import { readFileSync } from 'node:fs';
import { must } from '../../../src/base/assert.ts';
import { SiteArchives } from '../../../src/replica/leader/known-archives.ts';
import { TenantArchive } from '../../../src/replica/leader/tenant-archive.ts';
import { StandbyPuller } from '../../../src/standby/puller.ts';
import { SimRandom } from '../../support/sim/random.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, skip, wrap } from '../patch.ts';
import { createTable, executeAt } from './clients.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
import { findings, namesAt, run, show } from './site-commands.ts';
import { SiteRoles } from './site-roles.ts';

const transports = ['directory', 'bucket', 'network'] as const;
type Transport = (typeof transports)[number];

/** The clients of this tenant write all the time. The others become cold. */
const busy = 't0';

/** A trace shares the console with the command. */
const jsonIn = (output: string) =>
  JSON.parse(output.split('\n').findLast(line => line.startsWith('{')) ?? '{}');

export class TransportStory {
  readonly names: string[] = [];
  primary: Site;
  standby: Site;
  readonly #world: SiteRoles;
  readonly #random: SimRandom;
  readonly #transport: Transport;
  /** The acknowledged rows that a loss certificate has counted, by tenant. */
  readonly #certified = new Map<string, number[]>();
  #isWriting = false;
  #clients: Promise<void> = Promise.resolve();
  #signUps = 0;

  constructor(world: SiteRoles, transport: Transport, random: SimRandom) {
    [this.#world, this.#transport, this.#random] = [world, transport, random];
    [this.primary, this.standby] = [world.a, world.b];
  }

  async play(): Promise<void> {
    await this.follow(this.#random.between(2, 4), this.#draws('standby sites with a default archive'));
    await this.untilProtected();
    this.startClients();
    await this.changeCustomers();
    if (this.#transport === 'network') await this.cutLink();
    else await this.abandonSwitchover();
    await this.switchOver();
    await this.changeCustomers();
    await this.switchOver();
    await this.loseSite();
    await this.changeCustomers();
    await this.switchOver();
    await this.stopClients();
    this.#world.count(this.#transport);
  }

  async follow(tenants: number, hasTwoDefaults = false): Promise<void> {
    const { a, b, archive, network, scheduler } = this.#world;
    if (this.#transport === 'bucket') await scheduler.io(archive.useBucket());
    await this.command(a, `archive default ${archive.location}`);
    if (hasTwoDefaults) await this.command(b, `archive default ${archive.location}`);
    for (let added = 0; added < tenants; added += 1) await this.signUp();
    if (this.#transport === 'network') {
      await this.#world.call(
        b,
        'standby-follow',
        await this.#world.call(a, 'standby-credential', { site: 'b' }),
      );
    } else {
      network.partition(a.hosts, b.hosts);
      await this.command(b, `standby follow --archive ${archive.location}`);
    }
  }

  async signUp(): Promise<string> {
    const name = `t${this.#signUps++}`;
    const world = this.#world;
    await world.call(this.primary, 'tenant-create', { name, rootPassword: 'secret' });
    await world.eventually(`${name} has its table`, async () => {
      const { serving } =
        this.primary.servers.find(each => each.serving?.parts.registry.find(name)?.leadership) ?? {};
      return !!serving && !!(await executeAt(serving, name, createTable));
    });
    await world.mustWrite(this.primary, name);
    this.names.push(name);
    return name;
  }

  /** A site that only reads a drop in the archive closes its copy, and leaves the removal to its operator. */
  async changeCustomers(): Promise<void> {
    const world = this.#world;
    await this.signUp();
    await this.untilProtected();
    const [name] = this.names.splice(1, 1);
    await this.command(this.primary, `tenant drop ${name} --yes`);
    if (this.#transport !== 'network') {
      const line = `tenant drop ${name} --force`;
      await world.eventually(`the drop of ${name} arrives`, async () =>
        (await findings(world, this.standby)).some(({ nextStep }) => nextStep.includes(line)),
      );
      await this.command(this.standby, line);
    }
    await world.eventually(
      `${name} is gone`,
      async () => !(await namesAt(world, this.standby)).includes(name),
    );
    await this.#drawFault();
    await this.untilProtected();
  }

  async switchOver(): Promise<void> {
    const { primary, standby } = this;
    if (this.#transport === 'network') await this.command(standby, 'switchover --all');
    else {
      const refusal = await run(standby, 'switchover --all');
      this.#mustName(refusal.output, '--to-standby');
      const first = await this.command(primary, 'switchover --all --to-standby');
      await this.#drawFault();
      this.#mustName(first, 'obstandby switchover --all --to-primary');
      await this.command(standby, 'switchover --all --to-primary');
    }
    [this.primary, this.standby] = [standby, primary];
    await this.#drawFault();
    await this.untilProtected();
  }

  /** The target claims the next epoch and crashes before its decision. Both sites then roll back. */
  async abandonSwitchover(): Promise<void> {
    const [world, { primary, standby }] = [this.#world, this];
    await this.command(primary, `switchover ${busy} --to-standby`);
    const undo = applyPatches([
      wrap(
        TenantArchive.prototype,
        it => it.claim,
        (real, ...claim) => real(...claim).finally(() => world.kill(standby)),
      ),
    ]);
    await run(standby, `switchover ${busy} --to-primary`).finally(undo);
    await world.scheduler.sleep(20_000);
    if (
      must(primary.servers[0]?.serving, 'a server').parts.registry.get(busy).role.view().row.sealed === null
    )
      throw new Violation(`W40: ${primary.name} has given up its seal for a claim that was never opened`);
    await world.start(standby);
    await this.#untilLed(standby);
    await run(standby, `rollback ${busy}`);
    await this.command(primary, `rollback ${busy}`);
    world.count('abandoned switchovers');
    await this.untilProtected();
  }

  /** Both sites still reach the archive. */
  async cutLink(): Promise<void> {
    const [world, { primary, standby }] = [this.#world, this];
    world.network.partition(primary.hosts, standby.hosts);
    await world.scheduler.sleep(45_000);
    const { standby: state } = await show(world, standby, busy);
    if (!/primary still writes/.test(state?.comment ?? '') || (state?.lag.apply.seconds ?? 45) > 5)
      throw new Violation(`W41: the standby does not follow through the archive: ${JSON.stringify(state)}`);
    world.network.heal();
    world.count('cut links');
    await this.untilProtected();
  }

  /** The primary's site is cut off from everything, acknowledges a few more commits, and dies. */
  async loseSite(): Promise<void> {
    const [world, { primary: old, standby: next }] = [this.#world, this];
    world.archive.fail('silent', [old]);
    world.network.partition(old.hosts, next.hosts);
    await world.mustWrite(old, busy);
    await world.scheduler.sleep(this.#random.between(0, 3_000));
    await this.stopClients();
    world.kill(old);
    world.archive.heal();
    await world.scheduler.sleep(this.#random.between(1_000, 40_000));
    await this.command(next, 'failover --all --primary-down');
    [this.primary, this.standby] = [next, old];
    for (const name of this.names) await world.mustWrite(next, name);
    if (this.#transport === 'network') world.network.heal();
    await world.start(old);
    await world.eventually('the old primary names reinstate', async () =>
      (await run(old, `status ${busy}`)).output.includes(`obstandby reinstate ${busy}`),
    );
    this.startClients();
    await this.#drawFault();
    const outcomes = jsonIn(await this.command(old, 'reinstate --all --json')).tenants;
    for (const name of this.names)
      await this.#mustCertify(
        name,
        outcomes.find(each => each.tenant === name),
      );
    await this.untilProtected();
  }

  async #mustCertify(name: string, { saved }): Promise<void> {
    const world = this.#world;
    const lost = await world.missing(this.primary, name);
    let certificate = null;
    await world.eventually(`the loss of ${name} is counted`, async () => {
      certificate = await world.call(this.primary, 'certificate', { name });
      return certificate.lostTransactions !== null;
    });
    if (certificate.lostTransactions !== lost.length)
      throw new Violation(
        `W4: ${name} lacks rows [${lost.join()}], but its certificate is ${JSON.stringify(certificate)}`,
      );
    const report = lost.length === 0 ? '' : readFileSync(saved.report, 'utf8');
    if (
      lost.length > 0 &&
      (saved.changedRows !== lost.length || lost.some(id => !report.includes(`, ${id});`)))
    )
      throw new Violation(
        `W4: the report of ${name} does not have exactly the rows [${lost.join()}]: ${report}`,
      );
    if (lost.length > 0) world.count('certified losses');
    this.#certified.set(name, lost);
  }

  /** Without a command, every tenant gets a standby that has its commits, and both sites say so. */
  async untilProtected(): Promise<void> {
    const world = this.#world;
    const lacks = async (site: Site, name: string): Promise<number[]> =>
      (await world.missing(site, name)).filter(id => !this.#certified.get(name)?.includes(id));
    const wasWriting = this.#isWriting;
    await this.stopClients();
    let shown = '';
    const isProtectedAt = async (site: Site): Promise<boolean> => {
      const { exitCode, output } = await run(site, 'status --json');
      const { tenants = [] } = jsonIn(output);
      const safe = tenants.filter(({ survival }) => survival.site.verdict === 'yes').map(({ name }) => name);
      if (exitCode === 0 && this.names.every(name => safe.includes(name))) return true;
      shown = (await run(site, 'status')).output;
      await world.scheduler.sleep(2_000);
      return false;
    };
    try {
      for (const site of [this.standby, this.primary])
        await world.eventually(`${site.name} is protected`, () => isProtectedAt(site));
      await world.mustWrite(this.primary, busy);
      for (const name of this.names) {
        shown = `the standby of ${name} lacks rows`;
        await world.eventually(shown, async () => (await lacks(this.standby, name)).length === 0);
      }
    } catch (error) {
      throw error instanceof Violation ? new Violation(`W41: ${error.message}\n${shown}`) : error;
    }
    if (wasWriting) this.startClients();
    if (this.#draws('pauses in which tenants cool')) await world.scheduler.sleep(12_000);
  }

  /** A client tries both sites, so it would find a second primary. */
  startClients(): void {
    const world = this.#world;
    const write = async (): Promise<void> => {
      while (this.#isWriting) {
        const writable = world.sites.filter(({ servers }) =>
          servers.some(({ serving }) => serving?.parts.registry.find(busy)?.leadership?.local.writable),
        );
        if (writable.length > 1) throw new Violation('W1: both sites accept writes');
        await world.write(writable[0] ?? this.primary, busy);
        await world.scheduler.sleep(700);
      }
    };
    this.#isWriting = true;
    this.#clients = write().catch(error => world.scheduler.fail(error));
  }

  async stopClients(): Promise<void> {
    this.#isWriting = false;
    await this.#clients;
  }

  async command(site: Site, line: string): Promise<string> {
    const { exitCode, output } = await run(site, line);
    this.#world.tell(`${site.name}$ obstandby ${line}\n${output}`);
    if (exitCode !== 0) throw new Violation(`W41: obstandby ${line} exits with ${exitCode}: ${output}`);
    return output;
  }

  #mustName(output: string, command: string): void {
    if (!output.includes(command)) throw new Violation(`W41: this does not name ${command}: ${output}`);
  }

  #draws(situation: string): boolean {
    const occurs = this.#random.fraction() < 0.5;
    if (occurs) this.#world.count(situation);
    return occurs;
  }

  async #drawFault(): Promise<void> {
    const world = this.#world;
    const site = this.#random.pick([...world.sites]);
    const fault = this.#random.pick(['none', 'none', 'crashes', 'archive outages']);
    if (fault === 'none') return;
    world.count(fault);
    world.tell(`${fault} at ${site.name}`);
    // A commit that a crash interrupts may be in the log without having been acknowledged.
    const wasWriting = this.#isWriting;
    await this.stopClients();
    if (fault === 'crashes') world.kill(site);
    else world.archive.fail('silent', [site]);
    if (wasWriting && fault !== 'crashes') this.startClients();
    await world.scheduler.sleep(this.#random.between(500, 20_000));
    world.archive.heal();
    if (site.isDown) await world.start(site);
    if (wasWriting && fault === 'crashes') this.startClients();
    await this.#untilLed(site);
  }

  async #untilLed(site: Site): Promise<void> {
    await this.#world.eventually(`${site.name} lists its tenants`, async () => {
      await findings(this.#world, site);
      return true;
    });
  }
}

export function runTransports(seed: number, trace?: (line: string) => void): Promise<Record<string, number>> {
  const transport = must(transports[(seed - 1) % transports.length], 'a transport');
  const options = { tenants: 0, cools: true, hasArchive: false, isLone: true, seed, trace };
  return new SiteRoles(options, world =>
    new TransportStory(world, transport, new SimRandom(seed)).play(),
  ).run();
}

export const transportMutants: readonly Mutant[] = [
  {
    mistake: 'a sealed primary takes a claim for an opened epoch',
    patches: [
      wrap(
        SiteArchives.prototype,
        it => it.inspect,
        async (real, ...parameters) => {
          const head = await real(...parameters);
          return {
            ...head,
            log: head.log && { ...head.log, end: { ...head.log.end, lsn: head.log.end.lsn + 1 } },
          };
        },
      ),
    ],
    caughtBy: /^W40/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'a paired standby leaves the archive alone while its link is cut',
    patches: [skip(StandbyPuller.prototype, it => it.addFallback)],
    caughtBy: /^W41: the standby does not follow/,
    seed: 3,
    seedsMax: 1,
  },
];
