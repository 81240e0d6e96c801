/**
 * A cluster of three and a standby server with an archive, on one `Machine`. Creating the tenants costs more
 * than a fault, so that is done once, and each trial starts from an image of the files.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { must } from '../../../src/base/assert.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import type { Disk } from '../../../src/platform/disk.ts';
import { LoadShedder } from '../../../src/platform/load-shedder.ts';
import type { UserTenant } from '../../../src/replica/user-tenant.ts';
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import { coldLoginsOf } from '../../../src/sql/early-login.ts';
import { rememberUsers } from '../../../src/sql/users.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { createTable } from '../clusters/clients.ts';
import { ColdSites, servingAt } from '../clusters/cold-sites.ts';
import { Violation } from '../clusters/history.ts';
import type { SimProcess } from '../clusters/process.ts';
import type { Server, Site } from '../clusters/server.ts';
import { Machine, Threads } from './machine.ts';
import { scaleOf } from './work-costs.ts';

/** `owing` tenants are written to once, just before a restart, and their standbys miss that commit. */
type FleetSize = Readonly<Record<'busy' | 'owing' | 'warm' | 'cold', number>>;

/** What an image has besides the files. */
interface ImageState {
  readonly size: FleetSize;
  readonly atMs: number;
  readonly writtenAt: [string, number][];
}

/** More than `inUseBeforeStartMs`, so that the warm tenants count as idle. */
const imageAgeMs = 120_000;

const numbered = (kind: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${kind}${index}`);

/** Keeps modification times, which cold replicas compare. */
const copy = (from: string, to: string): void => void execFileSync('cp', ['-a', from, to]);

export class Fleet extends ColdSites {
  readonly machine: Machine;
  readonly tenants: Record<keyof FleetSize, readonly string[]>;
  isProtected = false;
  readonly #threads = new Map<Server, Threads>();
  /** By tenant. A restart ranks replicas by the times of their databases, so those must be virtual. */
  readonly #writtenAt: Map<string, number>;
  readonly #script: (fleet: Fleet) => Promise<void>;

  /** The archive's location is stored in the files, so an image always runs at the same path. */
  private constructor(
    image: string,
    { size, atMs, writtenAt }: ImageState,
    { seed, trace }: { readonly seed: number; readonly trace?: ((line: string) => void) | undefined },
    script: (fleet: Fleet) => Promise<void>,
  ) {
    rmSync(join(image, 'live'), { recursive: true, force: true });
    mkdirSync(join(image, 'live'));
    super([3, 1], new SimRandom(seed), trace, join(image, 'live'));
    this.#script = script;
    this.#writtenAt = new Map(writtenAt);
    this.scheduler.clocks.skewMicros = atMs * 1_000;
    this.scheduler.finishesIoAtOnce = true;
    this.machine = new Machine(this.scheduler, scaleOf(size.busy));
    const { busy, owing, warm, cold } = size;
    this.tenants = {
      cold: numbered('cold', cold),
      warm: numbered('warm', warm),
      owing: numbered('owing', owing),
      busy: numbered('busy', busy),
    };
    for (const server of this.servers) {
      const warmMax = busy + owing + warm;
      Object.assign(server.config.tenant, {
        coolAfterMs: 36 * 3_600_000,
        warmMax,
        closeAfterMs: 5_000,
        coolOthersAfterMs: 15_000,
      });
      server.newProcessor = () =>
        must(this.#threads.set(server, new Threads(this.machine)).get(server), 'it');
      server.hostOf = process => ({
        load: new LoadShedder(process.clock, server.config.palf.leaseMs),
        disk: this.#withVirtualTimes(process),
        beforeSuspend: rememberUsers,
        coldLogins: coldLoginsOf,
      });
    }
  }

  static async createImage(size: FleetSize, image: string): Promise<void> {
    await new Fleet(image, { size, atMs: 0, writtenAt: [] }, { seed: 1 }, async fleet => {
      await fleet.#populate();
      for (const server of fleet.servers) server.kill();
      await fleet.scheduler.sleep(1);
      copy(fleet.directory, join(image, 'files'));
      const state = {
        size,
        atMs: Math.ceil(fleet.scheduler.now) + imageAgeMs,
        writtenAt: [...fleet.#writtenAt],
      };
      writeFileSync(join(image, 'state.json'), JSON.stringify(state satisfies ImageState));
    }).run();
  }

  /** Runs the script once the servers have started from the image and recovered. Work is still free then. */
  static async fromImage(
    image: string,
    options: { readonly seed: number; readonly trace?: ((line: string) => void) | undefined },
    script: (fleet: Fleet) => Promise<void>,
  ): Promise<void> {
    const state: ImageState = JSON.parse(readFileSync(join(image, 'state.json'), 'utf8'));
    await new Fleet(image, state, options, async fleet => {
      rmSync(fleet.directory, { recursive: true });
      copy(join(image, 'files'), fleet.directory);
      await fleet.startServers();
      await fleet.require('the fleet has started', () => fleet.hasSettled(fleet.a));
      await script(fleet);
    }).run();
  }

  get allServers(): readonly Server[] {
    return this.servers;
  }

  threadsOf(server: Server): Threads {
    return must(this.#threads.get(server), 'a server that has run');
  }

  /** The replica of a tenant that leads at the site, whether or not it has taken its role. */
  leaderAt(site: Site, name: string): UserTenant | undefined {
    return servingAt(site)
      .map(({ parts }) => parts.registry.find(name))
      .find(tenant => tenant?.replica.leads === true && tenant.log.holdsLease());
  }

  /** No replica waits to open, and every tenant is cold or serves. */
  hasSettled(primary: Site): boolean {
    const servers = servingAt(primary);
    const serves = (name: string): boolean =>
      servers.every(({ parts }) => {
        const replica = parts.registry.replica(name);
        return replica?.kind === 'cold' && replica.wake === null;
      }) || this.leaderAt(primary, name)?.leadership?.serves === true;
    return servers.length > 0 && Object.values(this.tenants).flat().every(serves);
  }

  /** Gives every tenant this mode, and waits until it is in force at both sites. */
  async protect(mode: ProtectionMode): Promise<void> {
    await this.call(this.a, 'protection-policy', { mode });
    const isInForce = async (site: Site): Promise<boolean> =>
      (await this.list(site)).every(({ protection }) => protection?.level === mode);
    for (let round = 0; !((await isInForce(this.a)) && (await isInForce(this.b))); round++) {
      if (round > 60) throw new Violation(`the tenants do not reach ${mode}`);
      await this.scheduler.sleep(2_000);
    }
    this.isProtected = true;
  }

  override async write(...parameters: Parameters<ColdSites['write']>): ReturnType<ColdSites['write']> {
    const commit = await super.write(...parameters);
    this.noteWrite(parameters[1]);
    return commit;
  }

  noteWrite(name: string): void {
    this.#writtenAt.set(name, Math.floor(this.scheduler.clocks.skewMicros / 1_000 + this.scheduler.now));
  }

  note(text: string): void {
    this.tell(text);
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.#script(this);
    return {};
  }

  async #populate(): Promise<void> {
    const { a, b, scheduler } = this;
    const { cold, ...others } = this.tenants;
    const warm = Object.values(others).flat();
    await this.pair();
    for (const names of [cold, warm]) {
      await forEach(names, 4, async name => {
        await this.call(a, 'tenant-create', { name, rootPassword: 'secret' });
        must(await this.write(a, name, 10_000, createTable), 'the first commit');
      });
      await scheduler.sleep(15_000);
    }
    const isReady = async (): Promise<boolean> => {
      const [primaries, standbys] = [await this.list(a), await this.list(b)];
      const hasCooled = (infos: typeof primaries): boolean =>
        infos.length === cold.length + warm.length &&
        infos.every(info => (info.cold === true) === info.name.startsWith('cold'));
      const isBackedUp = primaries.every(({ archive }) => typeof archive?.lastBackupTime === 'number');
      return isBackedUp && hasCooled(primaries) && hasCooled(standbys);
    };
    for (let round = 0; !(await isReady()); round++) {
      if (round > 60 + cold.length) throw new Violation('the warm set does not form');
      await scheduler.sleep(5_000);
    }
  }

  /** Only the databases of tenants that can stay warm have times, because a cold replica's must not change. */
  #withVirtualTimes({ disk }: SimProcess): Disk {
    const timeOf = (path: string): number => {
      if (!path.endsWith('.db')) return 0;
      const { name } = JSON.parse(readFileSync(join(dirname(path), '../replica.json'), 'utf8')).tenant;
      return name.startsWith('cold') ? 0 : (this.#writtenAt.get(name) ?? 0);
    };
    return {
      ...disk,
      stat: async path => ({
        ...must(await disk.stat?.(path), 'a disk with sizes'),
        modifiedMs: timeOf(path),
      }),
    };
  }
}
