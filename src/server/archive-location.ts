/** Reads an archive location without a server, so it also works after all servers are lost. */
import type { ActionResult } from '../api/tenant-batch.ts';
import { findTenant, type WantedTenant } from '../archive/archive-format.ts';
import { readCatalog } from '../archive/backup/catalog.ts';
import { type History, Inventory } from '../archive/catalogue/inventory.ts';
import type { ArchiveHead } from '../archive/chain/archive-head.ts';
import { type CopiedObjects, copyObjects } from '../archive/copy.ts';
import { findSalvage } from '../archive/salvage.ts';
import { parseStoreLocation } from '../archive/store/location.ts';
import { openObjectStore } from '../archive/store/open.ts';
import { type ArchiveAudit, verifyArchive } from '../archive/verify.ts';
import { ObError } from '../base/errors.ts';
import { momentText } from '../base/moment.ts';
import { scn } from '../base/scalars.ts';
import { type PlannedTenant, planTenants } from '../ops/site/restore/restore-plan.ts';
import { nodeClock as clock } from '../platform/clock.ts';
import type { ObjectStore } from '../platform/object-store.ts';
import { nodeRandom as random } from '../platform/random.ts';
import { copyArchive } from '../replica/transfer/database-copy.ts';

export { whyOutdated } from '../archive/catalogue/inventory.ts';
export { takeTenant } from '../ops/site/restore/restore-plan.ts';

/** Copies a whole location. It needs no archive key. Throws OBS_ARCHIVE_*. */
export async function copyLocation(
  from: string,
  to: string,
  onProgress: (copied: CopiedObjects) => void,
): Promise<CopiedObjects> {
  const environment = { clock, random, variables: process.env, dataDirectory: null, isRaw: true };
  if (parseStoreLocation(from, process.env).tenant !== null)
    throw new ObError('OBS_CLI_USAGE', { what: 'a copy takes the whole location; leave out tenant=' });
  const source = await openObjectStore(from, { ...environment, access: 'read' });
  try {
    const target = await openObjectStore(to, { ...environment, access: 'begin' });
    try {
      return await copyObjects(source, target, onProgress);
    } finally {
      await target.close();
    }
  } finally {
    await source.close();
  }
}

/** Every method throws OBS_ARCHIVE_*. */
export class ArchiveLocation implements AsyncDisposable {
  /** The name or the incarnation in the `tenant` parameter of the URI. */
  readonly tenant: string | null;
  readonly #store: ObjectStore;

  private constructor(store: ObjectStore, tenant: string | null) {
    this.#store = store;
    this.tenant = tenant;
  }

  static async open(uri: string): Promise<ArchiveLocation> {
    const variables = process.env;
    const store = await openObjectStore(uri, {
      clock,
      random,
      variables,
      dataDirectory: null,
      access: 'read',
    });
    return new ArchiveLocation(store, parseStoreLocation(uri, variables).tenant);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#store.close();
  }

  async inventory(
    time: number | null,
    sites?: readonly string[],
  ): Promise<{ histories: History[]; warnings: string[]; isDamaged: boolean }> {
    const inventory = (await Inventory.read(this.#store, clock)).ofSites(sites);
    const isNamed = ({ name, incarnation }: History): boolean =>
      [null, name, incarnation].includes(this.tenant);
    return {
      histories: [...inventory.at(time), ...inventory.erased].filter(isNamed),
      warnings: inventory.warnings,
      isDamaged: inventory.damage.length > 0,
    };
  }

  plan(histories: readonly History[], pattern: string, time: number | null): Promise<PlannedTenant[]> {
    return planTenants({ store: this.#store, clock }, histories, pattern, time);
  }

  /** Damage is reported in the result. */
  async verify(wanted: WantedTenant, onProgress?: (line: string) => void): Promise<ArchiveAudit> {
    return verifyArchive(this.#store, await findTenant(this.#store, wanted), onProgress);
  }

  /** Describes the times that can be restored. Throws OBS_ARCHIVE_NO_BACKUP if there are none. */
  async restorable(wanted: WantedTenant): Promise<ActionResult & { ranges: readonly object[] }> {
    const store = this.#store;
    const archive = { store, clock, tenant: await findTenant(store, wanted) };
    const salvage = await findSalvage(archive);
    const { ranges } = await readCatalog(archive, undefined, salvage?.head);
    if (ranges.length === 0)
      throw salvage?.cause ?? new ObError('OBS_ARCHIVE_NO_BACKUP', { dest: store.name });
    const times = ranges.map(({ fromScn, toScn }) => `from ${momentText(fromScn)} to ${momentText(toScn)}`);
    const detail = `restorable ${times.join(' and ')}${salvage === null ? '' : `; ${salvage.text}`}`;
    return { state: salvage?.loss === 'end' ? 'incomplete' : 'done', detail, ranges };
  }

  /** Writes a tenant to a new file, which still has the server's own tables. */
  async copy(
    identity: WantedTenant,
    until: number | null,
    path: string,
    warn: (text: string) => void,
  ): Promise<ArchiveHead> {
    const { head, warning } = await copyArchive(
      { store: this.#store, clock, identity },
      until === null ? null : scn(until),
      { path },
      (backup, error) => warn(`skipping damaged backup ${backup}: ${error.message}`),
    );
    if (warning !== null) warn(warning);
    return head;
  }
}
