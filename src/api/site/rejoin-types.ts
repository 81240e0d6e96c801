/** Results of `reinstate` and `drill`. */
import type { Lsn, Scn } from '../../base/scalars.ts';

export interface ReinstatePlan {
  /** `none` if it follows already, `follow` if the primary continues its log, and otherwise `rewind`. */
  readonly action: 'none' | 'follow' | 'rewind';
  /** The peer addresses of the primary, or its archive; null if it was not contacted. */
  readonly primary: string | null;
  /** Where the two histories diverged; null if they did not, or if that is unknown. */
  readonly forkLsn: Lsn | null;
  readonly lostTransactions: number | null;
  readonly databaseBytes: number;
}

/** A table, index, view or trigger that the SQL file does not bring to its lost state. */
export interface Difference {
  readonly name: string;
  readonly reason: string;
}

export interface SavedState {
  /** The id of the server whose disk has the files. */
  readonly node: string;
  readonly database: string;
  readonly report: string;
  /** The report lists exactly the lost changes (`fork`), or every difference from the new primary. */
  readonly comparedWith: 'fork' | 'primary';
  readonly changedRows: number;
  /** Empty if a trial has shown the report to be complete. Until 0.10: a server of 0.8 sends none. */
  readonly differences?: readonly Difference[];
}

export interface ReinstateOutcome extends ReinstatePlan {
  /** Null unless the tenant was rewound. */
  readonly saved: SavedState | null;
  /** Page hashes sent, and pages and log received. */
  readonly transferredBytes: number;
}

export interface DrillOutcome {
  /** The state that the scratch tenant was opened at. */
  readonly scn: Scn;
  readonly databaseBytes: number;
  /** The time from the start of the copy until the scratch tenant had committed a write. */
  readonly firstWriteMs: number;
  /** What a failover at the start of the drill could have lost; null if the source was never reached. */
  readonly atRisk: { readonly bytes: number; readonly ms: number } | null;
  /** The integrity check, then the caller's checks. */
  readonly checks: readonly { readonly sql: string; readonly passed: boolean; readonly result: string }[];
}
