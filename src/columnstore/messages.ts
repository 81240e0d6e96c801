/** The messages between a server and the process of one columnstore. */
import type { UnavailableTable } from '../api/columnstore-types.ts';
import type { Cell } from '../base/cell.ts';
import type { ErrorMessage } from '../tenant/worker-messages.ts';

export interface StoreSettings {
  readonly memoryBytes: number;
  readonly threads: number;
}

export interface Query {
  /** One statement in DuckDB's dialect. */
  readonly sql: string;
  readonly parameters: readonly Cell[];
  readonly rowsMax: number;
}

export interface EncodedResult {
  /** The columns and rows, serialized by V8. Only the session's server decodes them. */
  readonly bytes: Uint8Array;
  readonly scn: number;
}

export interface Batch {
  /** The pages that have changed since the last batch; null if any may have. */
  readonly pages: ReadonlySet<number> | null;
  readonly scn: number;
  /** Also compares every table with its rows. */
  readonly verifies: boolean;
}

export interface BatchOutcome {
  readonly tables: number;
  /** The tables that were loaded whole. */
  readonly loads: number;
  readonly unavailable: readonly UnavailableTable[];
  /** The tables that failed the comparison. They have been loaded again. */
  readonly different: readonly string[];
}

export interface StoreOperations {
  open: { request: StoreSettings & { readonly directory: string }; response: null };
  /** Takes a snapshot of the SQLite database, in place of any earlier one. Replay must be paused. */
  snapshot: { request: { readonly path: string }; response: null };
  /** Applies the snapshot in one transaction and releases it. After a failure, replace the process. */
  apply: { request: Batch; response: BatchOutcome };
  query: { request: Query; response: EncodedResult };
}

export type StoreRequest =
  | {
      [Kind in keyof StoreOperations]: {
        readonly kind: Kind;
        readonly id: number;
        readonly body: StoreOperations[Kind]['request'];
      };
    }[keyof StoreOperations]
  /** Ends the query with this id. */
  | { readonly kind: 'cancel'; readonly id: number };

export type StoreResponse =
  | { readonly kind: 'response'; readonly id: number; readonly value: unknown }
  | { readonly kind: 'failure'; readonly id: number; readonly error: ErrorMessage }
  | { readonly kind: 'alive' };
