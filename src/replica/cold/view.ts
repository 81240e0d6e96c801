/** One server's copy of the cold records. It is true as of the SCN in its head. */
import { coalesced } from '../../base/coalesced.ts';
import type { TenantId } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ColdEntry, ColdHead, ColdPage } from '../../sys/cold-record.ts';
import { heardLeaderMs } from '../limits.ts';
import { ageMs, type Moment, momentOf } from '../moment.ts';

export interface ColdViewOptions {
  readonly clock: Clock;
  readonly read: (after: number) => Promise<ColdPage>;
  /** Called after each refresh, with the tenants whose entries have changed. */
  readonly onRefresh: (changed: ReadonlySet<TenantId>) => void;
}

export class ColdView {
  readonly #options: ColdViewOptions;
  readonly #entries = new Map<TenantId, ColdEntry>();
  readonly #changed = new Set<TenantId>();
  readonly #refresh = coalesced<null, void>(() => this.#read(), Number.POSITIVE_INFINITY);
  #cursor = 0;
  #last: { readonly head: ColdHead; readonly asked: Moment } | null = null;

  constructor(options: ColdViewOptions) {
    this.#options = options;
  }

  get entries(): ReadonlyMap<TenantId, ColdEntry> {
    return this.#entries;
  }

  get cursor(): number {
    return this.#cursor;
  }

  /** Null unless the sys tenant has served so recently that no failover can have taken this site for dead. */
  get head(): ColdHead | null {
    const last = this.#last;
    return last !== null && ageMs(this.#options.clock, last.asked) <= heardLeaderMs ? last.head : null;
  }

  /** Takes a new record ahead of the next refresh. */
  learn(entry: ColdEntry): void {
    if (entry.change > this.#cursor) this.#entries.set(entry.id, entry);
  }

  /** Resolves when the copy has every change that was committed before this call. */
  refresh(): Promise<void> {
    return this.#refresh(null);
  }

  async #read(): Promise<void> {
    const { clock, read, onRefresh } = this.#options;
    for (;;) {
      const asked = momentOf(clock);
      const { entries, gone, cursor, head } = await read(this.#cursor);
      const changes = [
        ...gone.map(id => [id, null] as const),
        ...entries.map(each => [each.id, each] as const),
      ];
      for (const [id, entry] of changes) {
        if ((this.#entries.get(id)?.change ?? 0) > cursor) continue;
        if (entry === null) this.#entries.delete(id);
        else this.#entries.set(id, entry);
        this.#changed.add(id);
      }
      this.#cursor = cursor;
      if (head === null) continue;
      this.#last = { head, asked };
      onRefresh(this.#changed);
      this.#changed.clear();
      return;
    }
  }
}
