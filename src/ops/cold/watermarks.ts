/**
 * Keeps one watermark for each archive location in which this site has, or has lately had, cold primaries.
 *
 * Must never stop reading a location's notices as soon as its last cold tenant wakes. The paired site takes
 * that tenant for cold until the archive shows otherwise, and may announce a failover meanwhile (Z10).
 */
import { archiveKeysOf, coldWriterOf } from '../../archive/watermark/cold-markers.ts';
import type { TenantId } from '../../base/scalars.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import type { TenantHost } from '../../replica/host.ts';
import { destinationsOf } from '../../replica/sites/host-store.ts';
import { watermarkKeyOf } from '../../sys/cold-record.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import { ColdWatermark, type ColdWatermarkOptions } from './watermark.ts';

export interface ColdWatermarksOptions
  extends Pick<ColdWatermarkOptions, 'table' | 'view' | 'heedFailover' | 'losses' | 'topology'> {
  readonly host: TenantHost;
  readonly store: Pick<SysTables, 'primaryArchives'>;
  readonly isPaired: () => boolean;
}

export class ColdWatermarks {
  readonly #options: ColdWatermarksOptions;
  /** By `watermarkKeyOf`. */
  readonly #watermarks = new Map<string, ColdWatermark>();
  readonly #failures: FailureLog;
  /** The keys that have cold tenants, as of the view's cursor. */
  #inUse = { cursor: 0, tenants: new Map<string | null, TenantId>() };
  /** Whether this leadership has yet to look at the warm primaries. */
  #owesWarm: boolean | undefined;

  constructor(options: ColdWatermarksOptions) {
    this.#options = options;
    this.#failures = new FailureLog(options.host, 'cold tenants');
  }

  stop(): void {
    for (const watermark of this.#watermarks.values()) void watermark.close();
  }

  /** Call only while the view is current. */
  step(): void {
    const { host, table, view, isPaired } = this.#options;
    if (view.cursor !== this.#inUse.cursor) {
      const tenants = new Map([...view.entries.values()].map(each => [watermarkKeyOf(each), each.id]));
      this.#inUse = { cursor: view.cursor, tenants };
    }
    for (const [key, id] of this.#inUse.tenants) if (key !== null) this.#watch(key, id);
    // The cursor is 0 at a site that has never had a cold tenant.
    this.#owesWarm ??= view.cursor > 0 && isPaired();
    if (this.#owesWarm) this.#tryWatchWarm().catch(host.onFatal);
    for (const [key, watermark] of this.#watermarks) {
      if (this.#inUse.tenants.has(key) || !watermark.isEnded) watermark.step().catch(host.onFatal);
      else {
        void watermark.close();
        this.#watermarks.delete(key);
        delete table.archives[key];
      }
    }
  }

  /**
   * Watches the archive locations of the warm primaries too. Any of them may have woken just before this
   * server began to lead the root service, and may still be named in a failover notice (Z10). A wake removes
   * the cold record with its location, so the records do not show which locations need this.
   */
  async watchWarm(): Promise<void> {
    const { store, view } = this.#options;
    for (const { id, location } of await store.primaryArchives([...view.entries.keys()]))
      for (const key of archiveKeysOf(location)) this.#watch(key, id);
  }

  async #tryWatchWarm(): Promise<void> {
    this.#owesWarm = false;
    const watching = this.watchWarm().then(() => true);
    this.#owesWarm = (await this.#failures.attempt('find the archives of warm primaries', watching)) !== true;
  }

  #watch(key: string, tenant: TenantId): void {
    if (this.#watermarks.has(key)) return;
    const { host } = this.#options;
    const open: ColdWatermarkOptions['open'] = async (id, access) => {
      const location = (await host.store.startState(id)).archiveDest?.location;
      const isSame = location !== undefined && archiveKeysOf(location).includes(key);
      return isSame ? destinationsOf(host).acquire(location, access) : null;
    };
    const writer = coldWriterOf(host.siteId, key);
    const { clock, logger, onFatal } = host;
    const options = { ...this.#options, clock, logger, onFatal, key, writer, tenant, open };
    this.#watermarks.set(key, new ColdWatermark(options));
  }
}
