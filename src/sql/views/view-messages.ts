/** Messages between the view engine and the view process. */
import type { Cell, Column } from '../../base/cell.ts';
import type { ObError } from '../../base/errors.ts';

export interface ViewRequest {
  /** One query in SQLite's dialect. */
  readonly sql: string;
  readonly parameters: readonly Cell[];
  /** The rows of the views that the query names, by lower-case name. */
  readonly tables: readonly { readonly name: string; readonly rows: readonly (readonly Cell[])[] }[];
  readonly rowsMax: number;
}

export type ViewReply =
  | {
      readonly kind: 'rows';
      readonly columns: readonly Column[];
      readonly rows: readonly (readonly Cell[])[];
    }
  | { readonly kind: 'error'; readonly error: ReturnType<ObError['toJSON']> };
