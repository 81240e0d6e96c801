/** A second archive with a key, beside the plain default of two simulated sites. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { holdsData, isManifestKey } from '../../../src/archive/layout.ts';
import { splitManifest } from '../../../src/codec/manifest.ts';
import { filesIn } from './footprint.ts';
import type { Site } from './server.ts';
import { archivePath, show, succeed } from './site-commands.ts';
import type { SiteRoles } from './site-roles.ts';

export class EncryptedArchive {
  /** As `status` shows it. */
  readonly name: string;
  readonly location: string;
  readonly #world: SiteRoles;
  readonly #keyFile: string;

  constructor(world: SiteRoles) {
    const path = `${archivePath(world)}-encrypted`;
    this.#world = world;
    this.#keyFile = `${path}.key`;
    this.name = `file://${path}`;
    this.location = `${this.name}?key_file=${this.#keyFile}`;
    // A key file is read without the disk port.
    world.scheduler.waitsForFiles = true;
    mkdirSync(path);
    this.putKey();
  }

  putKey(digit = 'a'): void {
    writeFileSync(this.#keyFile, digit.repeat(64));
  }

  /** A running archiver keeps the key that it has read. */
  removeKey(): void {
    rmSync(this.#keyFile);
  }

  async move(site: Site, tenant: string, options = ''): Promise<void> {
    await succeed(site, `archive stop ${tenant}`);
    await succeed(site, `archive dest ${tenant} ${this.location} ${options}`.trim());
    await succeed(site, `archive start ${tenant}`);
    await succeed(site, `backup ${tenant}`);
  }

  /** Waits until a new commit is in this archive. */
  async untilArchived(site: Site, tenant: string): Promise<void> {
    const world = this.#world;
    await world.mustWrite(site, tenant);
    await world.eventually(`${tenant} is archived with its key`, async () => {
      const { archive, log } = await show(world, site, tenant);
      return archive?.dest === this.name && archive.state === 'DOING' && archive.archivedLsn === log.endLsn;
    });
  }
}

/** The objects of the plain archive that hold log or pages of this incarnation. */
export function plainDataOf(world: SiteRoles, incarnation: string): string[] {
  const root = archivePath(world);
  return filesIn(root).filter(path => {
    const key = relative(root, path);
    if (!key.includes(incarnation)) return false;
    return holdsData(key) || (isManifestKey(key) && splitManifest(readFileSync(path)).inline.length > 0);
  });
}

/** Replaces site B by a new, unpaired one, after both sites are lost. Its default is the plain archive. */
export async function rebuildSite(world: SiteRoles): Promise<void> {
  const { b, scheduler } = world;
  for (const site of world.sites) world.kill(site);
  await scheduler.sleep(1);
  rmSync(b.servers[0].config.dataDirectory, { recursive: true });
  mkdirSync(b.servers[0].config.dataDirectory);
  scheduler.block(b.bootstrap());
  await world.start(b);
  await scheduler.sleep(5_000);
  await succeed(b, `archive default ${world.archive.location}`);
}
