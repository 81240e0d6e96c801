/**
 * Breaks one thing at a time, with warm and with cold tenants. The first line of `status` must name it, with
 * the severity of what a client then gets, and the repair must end the report.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { certificateWarnings } from '../../../src/api/status/limit-warnings.ts';
import { ArchiveProbes } from '../../../src/replica/sites/archive-probes.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { runCommand } from '../clusters/cli.ts';
import { createTable } from '../clusters/clients.ts';
import { ColdSites, servingAt } from '../clusters/cold-sites.ts';
import { SimObserver } from '../clusters/observer.ts';
import { fullDisks } from '../clusters/process.ts';
import { enable } from '../clusters/protected-runs.ts';
import type { Site } from '../clusters/server.ts';
import { halfFailures } from '../clusters/store-views.ts';

interface Fault {
  readonly name: string;
  readonly begin: (world: World) => unknown;
  readonly repair: (world: World) => unknown;
  /** The first line at each site that is asked. */
  readonly lines: { readonly a?: RegExp; readonly b?: RegExp };
  /** Those lines with warm tenants, where they differ. */
  readonly warmLines?: Fault['lines'];
  /** How long it may take to be noticed. */
  readonly ms?: number;
  /** The client's statement, if a small one would pass. */
  readonly sql?: string;
  /** The simulated clients use neither TLS nor a proxy, so they get nothing of this fault. */
  readonly isBeforeSite?: true;
}

const kill = ({ servers }: Site, count = servers.length) =>
  servers.slice(-count).forEach(each => each.kill());
const restart = (world: World) =>
  Promise.all(
    world.sites.map(({ servers }) => world.start({ servers: servers.filter(each => !each.isRunning) })),
  );
const directoryOf = ({ servers }: Site) => servers[0].config.dataDirectory;
const run = (site: Site, line: string) => runCommand(servingAt(site)[0], line.split(' '));
const lostStandby =
  /^WARNING: b has been unreachable since .* All 2 tenants are served\. .* Start b, or repair the network to it\.$/;
const lostPrimary = /^CRITICAL: a has been unreachable since .* obstandby failover --all --plan$/;

const ofServers: Fault[] = [
  {
    name: 'one server',
    begin: ({ a }) => kill(a, 1),
    repair: restart,
    lines: {
      a: /^WARNING: Server a3:2885 is unreachable\. All 2 tenants are served\. Losing one more server/,
    },
  },
  {
    name: 'two servers',
    async begin({ a, scheduler }) {
      kill(a, 2);
      // By then, tenants that nobody asks for are dormant.
      await scheduler.sleep(30_000);
    },
    repair: restart,
    lines: {
      a: /^CRITICAL: Servers a2:2885, a3:2885 are unreachable\. Clients of 2 of 2 tenants /,
      b: /^CRITICAL: a .* no site takes writes for 2 tenants\. .* obstandby failover --all --plan$/,
    },
  },
  {
    name: 'the observer',
    async begin(world) {
      const observer = new SimObserver(world.scheduler);
      await world.call(world.a, 'protection-policy', { mode: 'maximum-availability' });
      await world.scheduler.sleep(20_000);
      await enable(world);
      await world.untilCalm();
      world.observer = observer;
      observer.cutOff.add('a').add('b');
    },
    repair: ({ observer }) => observer.cutOff.clear(),
    lines: {
      a: /^WARNING: This site cannot use the observer at observer:2889\./,
      b: /^WARNING: This site cannot use the observer /,
    },
  },
];

const ofArchive = (failure: (typeof halfFailures)[number]): Fault => ({
  name: `the archive: ${failure}`,
  async begin(world) {
    if (failure === 'foreign') await world.foundForeignArchive();
    await world.scheduler.io(world.archive.keepCopy());
    // An older copy lacks this backup and its log.
    await world.write(world.a, 't0');
    await world.call(world.a, 'backup', { name: 't0' });
    await world.untilCalm();
    world.archive.fail(failure, world.sites);
    // A store that only refuses writes fails no request while nothing is written.
    await world.write(world.a, 't0');
  },
  repair: ({ archive }) => archive.heal(),
  ms: 180_000,
  // The archiver stores again what an older copy lacks, so nothing stays broken.
  lines:
    failure === 'older'
      ? {}
      : {
          a: /^WARNING: (Archiving has failed for t\d|The archive has been missing).* All 2 tenants are served\. /,
        },
});

const ofSites: Fault[] = [
  { name: 'the standby site', begin: ({ b }) => kill(b), repair: restart, lines: { a: lostStandby } },
  { name: 'the primary site', begin: ({ a }) => kill(a), repair: restart, lines: { b: lostPrimary } },
  {
    name: 'the link',
    begin: ({ network, a, b }) => network.partition(a.hosts, b.hosts),
    repair: ({ network }) => network.heal(),
    lines: { a: lostStandby, b: lostPrimary },
    // Only a warm standby reads the archive, and sees there that its primary is alive.
    warmLines: { a: lostStandby, b: /^WARNING: a wrote to its archive at .* Do not fail over/ },
  },
  {
    name: 'the proxy',
    begin: world => world.hearProxy(),
    repair: ({ a }) => run(a, 'proxy forget p:2883'),
    isBeforeSite: true,
    lines: { a: /^CRITICAL: The proxy at p:2883 has stopped reporting\./ },
  },
  {
    name: 'a certificate',
    begin({ a }) {
      const [{ parts }] = servingAt(a);
      const expired = { from: new Date(0), to: new Date(1_000), authority: 'CN=middle' };
      parts.control.limits = () =>
        certificateWarnings({ listener: 'sql', address: 'a1' }, expired, parts.host.clock.wall());
    },
    repair: ({ a }) => Object.assign(servingAt(a)[0].parts.control, { limits: () => [] }),
    isBeforeSite: true,
    lines: { a: /^CRITICAL: The sql CA \(CN=middle\) certificate of a1 expired .* Replace its files/ },
  },
  {
    name: "the standby's disk",
    begin: ({ b }) => fullDisks.add(directoryOf(b)),
    repair: () => fullDisks.clear(),
    lines: { b: /^WARNING: .*disk is full.* Free some space/ },
  },
  {
    name: "the primary's disk",
    begin: ({ a }) => fullDisks.add(directoryOf(a)),
    repair: () => fullDisks.clear(),
    sql: 'INSERT INTO list (id) VALUES (randomblob(300000))',
    lines: { a: /^CRITICAL: .*disk is full.* Free some space/ },
  },
  {
    name: "the standby's mount",
    begin({ archive, b }) {
      const { host } = servingAt(b)[0].parts;
      const check = async (location, access) => (await openHostStore(host, location, access)).close();
      Object.assign(host, { archiveProbes: new ArchiveProbes({ ...host, check }) });
      archive.fail('empty', [b]);
    },
    repair: ({ archive }) => archive.heal(),
    ms: 90_000,
    lines: {
      b: /^WARNING: This site cannot use the archive\. .* A failover to this site would be refused\./,
    },
  },
  ...halfFailures.filter(each => each !== 'cold-storage').map(ofArchive),
  {
    name: 'a site is put back to before a switchover',
    async begin(world) {
      const directory = directoryOf(world.b);
      await world.whileDown(world.b, () => execFileSync('cp', ['-a', directory, `${directory}.old`]));
      await world.untilCalm();
      expect(await run(world.b, 'switchover --all')).toMatchObject({ exitCode: 0 });
      await world.whileDown(world.b, () => {
        rmSync(directory, { recursive: true });
        renameSync(`${directory}.old`, directory);
      });
    },
    async repair({ a, names }) {
      for (const name of names)
        expect(await run(a, `failover ${name} --force`)).toMatchObject({ exitCode: 0 });
    },
    lines: { a: /^CRITICAL: t\d: it is a standby both here and at b.* obstandby failover t\d --force$/ },
  },
];

/** Runs the weekly check of the archive now. It fails during a fault, and `status` reports the result. */
const verifyArchive = ({ a }: World) => run(a, 'jobs run archive-verify t0');

const ofBucket: Fault[] = [
  {
    name: 'the archive: cold storage',
    async begin(world) {
      await world.scheduler.io(world.archive.keepCopy());
      world.archive.fail('cold-storage', world.sites);
      await world.write(world.a, 't0');
      await verifyArchive(world);
    },
    async repair(world) {
      world.archive.heal();
      await world.scheduler.sleep(60_000);
      await verifyArchive(world);
    },
    ms: 180_000,
    lines: { a: /^WARNING: .* All 2 tenants are served\. .* cold storage class/ },
  },
];

const ofBackground: Fault[] = [
  {
    name: "the catalogue's objects, which no tenant needs",
    async begin({ archive, a }) {
      archive.failingKeys = /^catalogue\//;
      expect(await run(a, 'jobs schedule backup t0 --every 2d')).toMatchObject({ exitCode: 0 });
    },
    repair: ({ archive }) => Object.assign(archive, { failingKeys: null }),
    ms: 240_000,
    lines: {
      a: /^WARNING: catalogue: every attempt to write it to an archive has failed.* since .* All 2 tenants are served\. /,
    },
  },
];

const ofFiles: Fault[] = [
  {
    name: "a lone primary's log",
    async begin(world) {
      // A cold primary's copies are known to be complete, so the server would repair it by itself.
      await world.write(world.a, 't1');
      await world.scheduler.sleep(1_000);
      const { tenantId } = await world.call(world.a, 'tenant-show', { name: 't1' });
      const log = join(directoryOf(world.a), `tenants/${tenantId}/log`);
      await world.whileDown(world.a, () => {
        for (const path of readdirSync(log).map(name => join(log, name)))
          writeFileSync(path, Buffer.alloc(statSync(path).size, 'damage'));
      });
    },
    async repair({ a, b, scheduler }) {
      expect(await run(b, 'failover t1 --force')).toMatchObject({ exitCode: 0 });
      await scheduler.sleep(10_000);
      const { output } = await run(a, 'status');
      expect(output).toMatch(/^WARNING: t1: b has taken it over.* obstandby tenant drop t1 --force\n\n/);
      expect(output).not.toContain('failover t1');
      expect(await run(a, 'tenant drop t1 --force')).toMatchObject({ exitCode: 0 });
    },
    lines: {
      b: /^CRITICAL: The source of t1 at a has been closed \(it failed to open\).* obstandby failover t1 --force$/,
      a: /^CRITICAL: t1: it failed to open\. Clients of 1 of 2 tenants are refused\./,
    },
  },
];

class World extends ColdSites {
  observer: SimObserver;
  readonly #isCold: boolean;
  readonly #faults: readonly Fault[];

  constructor(servers: number, isCold: boolean, faults: readonly Fault[]) {
    super([servers, 1], new SimRandom(1));
    this.scheduler.waitsForFiles = true;
    this.#isCold = isCold;
    this.#faults = faults;
    if (!isCold) for (const server of this.servers) server.coolAfter(0);
  }

  hearProxy(): void {
    const { proxies } = servingAt(this.a)[0].parts.control;
    proxies.report({ name: 'p:2883', workers: 1, sessions: 0, held: 0, twoPrimaries: [], blocklist: [] });
  }

  async whileDown(site: Site, change: () => unknown): Promise<void> {
    kill(site);
    await this.scheduler.sleep(1);
    change();
    await this.start(site);
  }

  async untilCalm(): Promise<void> {
    if (this.#isCold) await this.untilCold(300_000);
    for (const site of this.sites) await this.#untilLine(site, /^\w: SQL on /, 180_000);
  }

  protected override async play(): Promise<Record<string, number>> {
    if (this.#faults === ofBucket) await this.scheduler.io(this.archive.useBucket());
    await this.pair();
    for (const name of ['t0', 't1']) {
      await this.call(this.a, 'tenant-create', { name, rootPassword: 'secret' });
      await this.write(this.a, name, 10_000, createTable);
      this.names.push(name);
    }
    await this.scheduler.sleep(30_000);
    await this.untilCalm();
    for (const fault of this.#faults) await this.#check(fault);
    return {};
  }

  async #check(fault: Fault): Promise<void> {
    const { name, begin, repair, ms = 60_000, sql, isBeforeSite } = fault;
    const lines = this.#isCold ? fault.lines : (fault.warmLines ?? fault.lines);
    this.tell(name);
    await begin(this);
    for (const [site, line] of Object.entries(lines)) {
      await this.#untilLine(this[site], line, ms);
      const { exitCode, output } = await run(this[site], 'status');
      expect(exitCode, name).toBe(4);
      if (name === 'two servers' && site === 'a')
        expect(output, 'a primary without a leader').not.toMatch(/^t\d +STANDBY/m);
      if (name === 'two servers' && site === 'a') expect(output).toMatch(/^a3:2885 .* unreachable$/m);
      // Each site and job notices a failing archive at its own time, so the number of lines can vary.
      if (!name.startsWith('the archive'))
        expect(output.match(/^(CRITICAL|WARNING): /gm), output).toHaveLength(1);
    }
    if (!isBeforeSite) {
      // A site of cold standbys cannot tell a cut link from a dead primary, so the primary's verdict counts.
      const isCritical = (lines.a ?? lines.b)?.source.startsWith('^CRITICAL') === true;
      const write = this.write(this.a, 't1', 10_000, sql);
      const result = await Promise.race([write, this.scheduler.sleep(15_000)]);
      expect(!result, `${name}: a write is refused`).toBe(isCritical);
    }
    if (Object.keys(lines).length === 0) await this.untilCalm();
    await repair(this);
    await this.untilCalm();
  }

  async #untilLine(site: Site, line: RegExp, ms: number): Promise<void> {
    for (const deadline = this.scheduler.now + ms; ; await this.scheduler.sleep(5_000)) {
      const { output } = await run(site, 'status');
      if (line.test(output.split('\n')[0])) return;
      if (this.scheduler.now > deadline) expect(output, `${this.story.at(-1)} at ${site.name}`).toMatch(line);
    }
  }
}

for (const isCold of [false, true])
  for (const [what, servers, faults] of [
    ['servers and the observer', 3, ofServers],
    ['sites, disks and archives', 1, ofSites],
    ['a bucket', 1, ofBucket],
    ['background work', 1, ofBackground],
    ['damaged files', 1, ofFiles],
  ] as const)
    test(`status names the cause with ${isCold ? 'cold' : 'warm'} tenants: ${what}`, () =>
      new World(servers, isCold, faults).run());
