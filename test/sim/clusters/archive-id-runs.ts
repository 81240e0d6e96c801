/**
 * Sites whose location is empty or holds another installation's archive. The invariant is H9: they change
 * nothing there, and `status` does not rely on it. A seed chooses the script, the store and the fault.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import type { StoreAccess } from '../../../src/archive/store/location.ts';
import { must } from '../../../src/base/assert.ts';
import { ArchiveProbes } from '../../../src/replica/sites/archive-probes.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { applyPatches } from '../patch.ts';
import { runCommand } from './cli.ts';
import { createTable } from './clients.ts';
import { ColdSites, servingAt } from './cold-sites.ts';
import { Violation } from './history.ts';
import { noPromise } from './no-promise.ts';
import type { Site } from './server.ts';
import { unlessRefused } from './site-roles.ts';

type Fault = 'empty' | 'foreign';
type Script = (world: IdentitySites) => Promise<void>;

/** Longer than a bucket's id is trusted. */
const noticeMs = 6_000;

class IdentitySites extends ColdSites {
  /** The sites verify the archive for their promise, and so learn its id in a second way. */
  readonly hasPromise: boolean;
  readonly #script: Script;
  readonly #fault: Fault;
  readonly #isBucket: boolean;
  #before = '';

  constructor(seed: number, script: Script, fault: Fault, isBucket: boolean, trace?: (line: string) => void) {
    super([1, 1], new SimRandom(seed), trace);
    [this.#script, this.#fault, this.#isBucket] = [script, fault, isBucket];
    this.hasPromise = hasPromise(seed);
  }

  protected override async play(): Promise<Record<string, number>> {
    if (this.#isBucket) await this.scheduler.io(this.archive.useBucket());
    await this.pair();
    await this.populate(2);
    if (this.#fault === 'foreign') await this.foundForeignArchive();
    await this.#script(this);
    this.count(`${this.#fault} ${this.#isBucket ? 'bucket' : 'directory'}`);
    return {};
  }

  /** A bucket is exchanged between two requests, so writes that had begun may still reach the other one. */
  async exchange(site: Site): Promise<void> {
    // A tenant that stays warm keeps its store open.
    const passSeconds = async (seconds: number): Promise<void> => {
      for (let left = seconds; left > 0; left -= 1) {
        if (!site.isDown) await this.mustCommit(site, 't0');
        await this.scheduler.sleep(1_000);
      }
    };
    await passSeconds(2);
    this.archive.fail(this.#fault, [site]);
    if (this.#isBucket) await passSeconds(noticeMs / 1_000);
    this.#before = this.#contents();
  }

  mountNewStorage(site: Site): void {
    this.archive.fail(this.#fault, [site]);
  }

  async mustLeaveAlone(): Promise<void> {
    await this.scheduler.sleep(40_000);
    const after = this.#contents();
    if (after !== this.#before)
      throw new Violation(`H9: a site has changed the ${this.#fault} location: ${after.slice(0, 300)}`);
  }

  async mustCommit(site: Site, name: string, sql?: string): Promise<void> {
    if ((await this.write(site, name, 30_000, sql)) === null) throw new Violation(`${name} takes no write`);
  }

  async mustNotRelyOnIt(site: Site): Promise<void> {
    const { output } = await runCommand(must(servingAt(site)[0], 'a server'), ['status', '--json']);
    for (const { name, survival } of JSON.parse(output).tenants)
      if (name !== 'sys' && survival.mistake.verdict === 'yes')
        throw new Violation(`H9: status says that ${name} survives a DELETE`);
  }

  /** With a warm and a cold standby. Simulated servers do not check their archives by themselves. */
  async mustNotExpectFailover(): Promise<void> {
    const { a, b, archive, scheduler } = this;
    const serving = must(servingAt(b)[0], 'a server');
    const { host } = serving.parts;
    const check = async (location: string, access: StoreAccess) =>
      (await openHostStore(host, location, access)).close();
    Object.assign(host, { archiveProbes: new ArchiveProbes({ ...host, check }) });
    for (const isExpected of [false, true]) {
      if (isExpected) archive.heal();
      else archive.fail(this.#fault, [b]);
      let verdicts: string[] = [];
      for (let round = 0; round < 12; round += 1) {
        await this.mustCommit(a, 't0');
        await scheduler.sleep(2_000);
        const { tenants } = JSON.parse((await runCommand(serving, ['status', '--json'])).output);
        verdicts = tenants.map(({ survival }) => survival.site.verdict);
      }
      if (verdicts.some(verdict => (verdict === 'yes') !== isExpected))
        throw new Violation(
          `H9: ${isExpected ? 'with' : 'without'} the archive, status says ${verdicts.join()}`,
        );
    }
  }

  /** Every tenant's log reaches the location that the site sees now, and has no gap there. */
  async mustArchiveAll(site: Site): Promise<void> {
    for (const name of this.names) {
      await this.mustCommit(site, name);
      const { log } = await this.call<TenantInfo>(site, 'tenant-show', { name });
      for (const deadline = this.scheduler.now + 180_000; ; await this.scheduler.sleep(2_000)) {
        const audit = await unlessRefused(this.call<Audit>(site, 'archive-verify', { name }));
        if (audit?.holes.length === 0 && (audit.head.end?.lsn ?? 0) >= log.endLsn) break;
        if (this.scheduler.now > deadline)
          throw new Violation(`${name} is not archived: ${JSON.stringify(audit)}`);
      }
    }
  }

  #contents(): string {
    const objects = this.archive.bucket?.standIns[this.#fault];
    if (objects !== undefined) return [...objects].map(([key, bytes]) => `${key} ${bytes.length}`).join();
    const root = join(this.directory, `archive.${this.#fault}`);
    const entries = existsSync(root) ? readdirSync(root, { recursive: true, withFileTypes: true }) : [];
    const paths = entries.map(each => [join(each.parentPath, each.name), each.isFile()] as const);
    return paths.map(([path, isFile]) => `${path} ${isFile && readFileSync(path).length}`).join();
  }
}

interface Audit {
  readonly holes: readonly unknown[];
  readonly head: { readonly end: { readonly lsn: number } | null };
}

/** The store is already open. Wakes, a sign-up, a backup, a purge and an erase follow. */
const underThePrimary: Script = async world => {
  const { a } = world;
  await world.exchange(a);
  await world.call(a, 'tenant-create', { name: 'newcomer', rootPassword: 'secret' });
  await world.mustCommit(a, 'newcomer', createTable);
  await world.mustCommit(a, 't0');
  await unlessRefused(world.call(a, 'backup', { name: 't0' }));
  await unlessRefused(world.call(a, 'archive-purge', { name: 't0', keepMs: 1_000 }));
  await unlessRefused(world.call(a, 'archive-default', { dest: world.archive.location }));
  await world.mustLeaveAlone();
  await world.mustNotRelyOnIt(a);
  world.archive.heal();
  world.names.push('newcomer');
  await world.mustArchiveAll(a);
};

/** The standby's site has never written to the archive, and knows its id only from the pairing. */
const atTheStandby: Script = async world => {
  const { a, b, scheduler } = world;
  if (world.hasPromise) await world.mustNotExpectFailover();
  for (const server of [...a.servers, ...b.servers]) server.kill();
  await world.exchange(b);
  await scheduler.sleep(15_000);
  await world.start(b);
  await world.call(b, 'site-role-change', { kind: 'failover', overrides: ['primary', 'archive'] });
  await world.mustCommit(b, 't0');
  await world.mustLeaveAlone();
  await world.mustNotRelyOnIt(b);
  world.archive.heal();
  await world.mustArchiveAll(b);
};

/** The archive is lost for good. The open stores follow the operator's decision, and so does the other site. */
const replaced: Script = async world => {
  const { a, b, archive } = world;
  await world.exchange(a);
  await world.mustCommit(a, 't0');
  await world.mustLeaveAlone();
  const { id } = await world.call<{ id: string }>(a, 'archive-accept', { dest: archive.location });
  await world.scheduler.sleep(noticeMs);
  for (const name of world.names) await world.call(a, 'backup', { name });
  await world.mustArchiveAll(a);
  await world.scheduler.sleep(30_000);
  const known = () => must(servingAt(b)[0], 'a server').parts.host.archiveIds.known(archive.location);
  if (world.isReversed) {
    if ((await known()) === id)
      throw new Violation('H9: a former primary gave up an archive that it still has');
    world.mountNewStorage(b);
    await world.scheduler.sleep(40_000);
  }
  if ((await known()) !== id) throw new Violation('the paired site has not learned the new id');
};

const scripts = [underThePrimary, atTheStandby, replaced];

/** The seeds from 1 to this run each script with each store and each fault. */
const promisedSeeds = 4 * scripts.length;
/** The next ones are for sites that have made no promise. */
export const archiveIdSeeds = promisedSeeds + 2;

const hasPromise = (seed: number): boolean => (seed - 1) % archiveIdSeeds < promisedSeeds;

export function runArchiveIds(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  const [script, variant] = [(seed - 1) % scripts.length, Math.floor((seed - 1) / scripts.length)];
  const fault = variant % 2 === 0 ? 'empty' : 'foreign';
  const undo = applyPatches(hasPromise(seed) ? [] : [noPromise]);
  return new IdentitySites(seed, must(scripts[script], 'a script'), fault, variant % 4 >= 2, trace)
    .reversed(isReversed)
    .run()
    .finally(undo);
}
