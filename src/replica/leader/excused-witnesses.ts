/** A leader's copy of what the site's decision to open (`sys/open-decisions.ts`) means for its tenant. */
import { publicLocation } from '../../archive/store/location.ts';
import { isSurvivable } from '../../base/errors.ts';
import type { TenantId } from '../../base/scalars.ts';
import { within } from '../../platform/clock.ts';
import type { RoleView } from '../../role/core.ts';
import type { Excused } from '../../role/procedure.ts';
import { decidedOrder } from '../../role/row.ts';
import type { TenantExcuses } from '../../sys/open-decisions.ts';
import type { StoredArchiveDest } from '../../sys/sys-store.ts';
import { optionalArchiveMs } from '../cold/limits.ts';
import type { TenantHost } from '../host.ts';
import { responsivenessOf, type StoreHost } from '../sites/host-store.ts';
import { type WitnessInfo, witnessInfo } from './awaited-witnesses.ts';
import { silentArchive } from './optional-archive.ts';

export interface ExcusedWitnessesOptions {
  readonly host: StoreHost & Pick<TenantHost, 'store' | 'logger'>;
  readonly id: TenantId;
  /** As of the beginning of the term. */
  readonly first: TenantExcuses | undefined;
  readonly dest: () => StoredArchiveDest | null;
  readonly view: () => RoleView | undefined;
}

export class ExcusedWitnesses {
  readonly #options: ExcusedWitnessesOptions;
  readonly #beganAt: number;
  #current: TenantExcuses | undefined;
  #bounded = 0;

  constructor(options: ExcusedWitnessesOptions) {
    this.#options = options;
    this.#beganAt = options.host.clock.now();
    this.#current = options.first;
  }

  get current(): Excused | undefined {
    if (this.#current === undefined) return undefined;
    const { sites, archives } = this.#current;
    return { sites, archive: archives.includes(this.#archive ?? '') };
  }

  /** The tenant opens as soon as its excused archive has responded, or is found silent. */
  get awaitsArchive(): boolean {
    return this.#bounded > 0 && this.current?.archive === true;
  }

  /** What the tenant's status says of its witnesses. */
  info(view: RoleView): WitnessInfo {
    if (view.writesRefused === null) return {};
    const termMs = this.#options.host.clock.now() - this.#beganAt;
    return witnessInfo({
      view,
      archive: this.#archive,
      termMs,
      isWithheld: this.#current?.isWithheld === true,
    });
  }

  /** Call between two rounds of the restart check. A decision that cannot be read does not apply. */
  async refresh(): Promise<void> {
    if (!this.#isNeeded) return;
    const { host, id } = this.#options;
    try {
      this.#current = (await host.store.startState(id)).excused;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#current = undefined;
      host.logger.debug({ tenantId: id, code: error.code }, "the site's decision to open was not read");
    }
  }

  /**
   * Stops the restart check's wait for a silent archive that is excused, even if it was not when the request
   * began. The request's own time limit bounds the loop. Throws OBS_ARCHIVE_UNAVAILABLE.
   */
  async bound<Result extends object>(request: Promise<Result>): Promise<Result> {
    const { host } = this.#options;
    while (this.#isNeeded) {
      this.#bounded += 1;
      try {
        const result = await within(host.clock, optionalArchiveMs, request);
        if (result !== undefined) return result;
        await this.refresh();
      } finally {
        this.#bounded -= 1;
      }
      const archive = this.#archive;
      if (this.current?.archive === true && responsivenessOf(host).isSilent(archive ?? ''))
        throw silentArchive(archive);
    }
    return request;
  }

  get #archive(): string | null {
    const dest = this.#options.dest();
    return dest?.enabled === true ? publicLocation(dest.location) : null;
  }

  /** A failover that was stored while the tenant was cold has a restart check of its own. */
  get #isNeeded(): boolean {
    const view = this.#options.view();
    return view !== undefined && (view.isChecking || decidedOrder(view.row) !== undefined);
  }
}
