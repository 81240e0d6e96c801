/** The state of a columnstore, and its part in the result of `verify`. */

export interface UnavailableTable {
  readonly table: string;
  readonly why: string;
}

export interface ColumnstoreInfo {
  /** `waiting`: its replica is not open. Only a `ready` store serves queries. */
  readonly state: 'waiting' | 'loading' | 'ready' | 'failed';
  /** Queries see every commit up to this SCN. Null unless it is ready. */
  readonly scn: number | null;
  /** The age of `scn`. */
  readonly lagMs: number | null;
  /** How many tables can be queried. */
  readonly tables: number;
  readonly unavailable: readonly UnavailableTable[];
  /** How often a whole table was loaded since the server started. */
  readonly loads: number;
  /** Of its process, while that runs. */
  readonly pid: number | null;
  /** The last failure with the next step, until the store is ready again. */
  readonly problem: string | null;
}

export type ColumnstoreComparison = { readonly server: string } & (
  | { readonly state: 'equal'; readonly tables: number }
  /** These tables have been loaded again. */
  | { readonly state: 'different'; readonly different: readonly string[] }
  | { readonly state: 'not-compared'; readonly detail: string }
);
