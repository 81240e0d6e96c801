/**
 * Keeps keep-alive entries flowing while a standby of an earlier release follows this tenant, directly or
 * through other standbys: it knows no closed SCN. A primary holds its engine awake, and a standby asks its
 * own source.
 */
import type { TenantEngine } from '../../tenant/engine.ts';
import type { TenantReplica } from '../tenant-replica.ts';
import type { StandbyPull } from './standby-pull.ts';

export class KeepAwake {
  readonly #replica: Pick<TenantReplica, 'engine' | 'hasEngine'>;
  readonly #pull: Pick<StandbyPull, 'keepSourceAwake'>;
  #holds = 0;
  #held: { readonly engine: TenantEngine; readonly release: () => void } | null = null;

  constructor(
    replica: Pick<TenantReplica, 'engine' | 'hasEngine'>,
    pull: Pick<StandbyPull, 'keepSourceAwake'>,
  ) {
    this.#replica = replica;
    this.#pull = pull;
  }

  /** Returns the release function, to be called once. */
  hold(): () => void {
    this.#holds += 1;
    this.refresh();
    return () => {
      this.#holds -= 1;
      this.refresh();
    };
  }

  /** Also to be called when the engine may have been reopened. */
  refresh(): void {
    const engine = this.#holds > 0 && this.#replica.hasEngine ? this.#replica.engine : undefined;
    if (engine !== this.#held?.engine) {
      this.#held?.release();
      this.#held = engine === undefined ? null : { engine, release: engine.keepAwake() };
    }
    this.#pull.keepSourceAwake(this.#holds > 0);
  }
}
