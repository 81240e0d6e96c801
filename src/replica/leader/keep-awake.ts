/** Keeps a primary's keep-alive entries flowing while its group needs them, also after its engine reopens. */
import type { TenantEngine } from '../../tenant/engine.ts';
import type { TenantReplica } from '../tenant-replica.ts';

export class KeepAwake {
  readonly #replica: Pick<TenantReplica, 'engine' | 'hasEngine'>;
  #holds = 0;
  #held: { readonly engine: TenantEngine; readonly release: () => void } | null = null;

  constructor(replica: Pick<TenantReplica, 'engine' | 'hasEngine'>) {
    this.#replica = replica;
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
  }
}
