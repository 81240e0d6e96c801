/** Results of `reinstate` and `drill`. */
import type { Lsn, Scn } from '../../base/scalars.ts';

export interface ReinstatePlan {
  /** `none`: it follows already; `follow`: its log continues at the primary; `rewind`: it does not */
  readonly action: 'none' | 'follow' | 'rewind';
  /** the peer addresses of the primary; null if it was not contacted */
  readonly primary: string | null;
  /** where the two histories diverged; null if they did not, or if that is unknown */
  readonly forkLsn: Lsn | null;
  readonly lostTransactions: number | null;
  readonly databaseBytes: number;
}

export interface SavedState {
  /** the id of the server whose disk has the files */
  readonly node: string;
  readonly database: string;
  readonly report: string;
  /** `fork`: the report lists exactly the lost changes. `primary`: it lists every difference from the new primary. */
  readonly comparedWith: 'fork' | 'primary';
  readonly changedRows: number;
}

export interface ReinstateOutcome extends ReinstatePlan {
  /** null unless the tenant was rewound */
  readonly saved: SavedState | null;
  /** page hashes sent, and pages and log received */
  readonly transferredBytes: number;
}

export interface DrillOutcome {
  /** the state that the scratch tenant was opened at */
  readonly scn: Scn;
  readonly databaseBytes: number;
  /** from the start of the copy until the scratch tenant had committed a write */
  readonly firstWriteMs: number;
  /** what a failover at the start of the drill could have lost; null if the source was never reached */
  readonly atRisk: { readonly bytes: number; readonly ms: number } | null;
  /** the integrity check, then the caller's checks */
  readonly checks: readonly { readonly sql: string; readonly passed: boolean; readonly result: string }[];
}
