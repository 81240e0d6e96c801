/**
 * The site's decisions to open its primaries without the witnesses that are away (`tenant open --all`). Only
 * the sys tenant's leader changes them, so it answers from memory.
 */
import type { TenantId, WallMicros } from '../base/scalars.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import type { SysSession } from './sys-session.ts';

/** It lists the witnesses that have not responded since it was made, and ends with the last of them. */
export interface OpenDecision {
  readonly time: WallMicros;
  /** The ids of standby sites. */
  readonly sites: readonly string[];
  /** Locations without keys. */
  readonly archives: readonly string[];
  /** Null for all tenants, including later ones. */
  readonly only: readonly TenantId[] | null;
  /** A witness had spoken against opening these. Their leaders would forget that at a restart. */
  readonly withheld: readonly TenantId[];
}

/** What the decisions mean for one tenant. */
export interface TenantExcuses extends Pick<OpenDecision, 'sites' | 'archives'> {
  readonly isWithheld?: true;
}

export function excusedFor(decisions: readonly OpenDecision[], id: TenantId): TenantExcuses | undefined {
  if (decisions.some(({ withheld }) => withheld.includes(id)))
    return { sites: [], archives: [], isWithheld: true };
  const own = decisions.filter(({ only }) => only?.includes(id) ?? true);
  if (own.length === 0) return undefined;
  return { sites: own.flatMap(({ sites }) => sites), archives: own.flatMap(({ archives }) => archives) };
}

export class OpenDecisions {
  readonly #session: SysSession;
  readonly #turns = new SerialQueue();
  #all: readonly OpenDecision[] = [];

  constructor(session: SysSession) {
    this.#session = session;
  }

  /** Call this first. */
  async load(): Promise<void> {
    const [row] = await this.#session.query('SELECT decisions FROM __obs_open_decision');
    if (row !== undefined) this.#all = JSON.parse(String(row['decisions'])) as OpenDecision[];
  }

  get all(): readonly OpenDecision[] {
    return this.#all;
  }

  /** Stores what `change` returns, without the decisions that have no witness left. */
  update(change: (all: readonly OpenDecision[]) => readonly OpenDecision[]): Promise<void> {
    return this.#turns.run(async () => {
      const next = change(this.#all).filter(({ sites, archives }) => sites.length + archives.length > 0);
      await this.#session.run(
        'INSERT OR REPLACE INTO __obs_open_decision VALUES (1, ?)',
        JSON.stringify(next),
      );
      this.#all = next;
    });
  }
}
