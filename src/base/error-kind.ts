/** Error kinds, and the type of an error catalogue entry. */

export type ErrorKind =
  /** An argument, the configuration or the state is wrong for the command. Report it. */
  | 'invalid'
  /** Another node leads. Go there. */
  | 'not-leader'
  /** A timeout, overload, missing quorum or unreachable node. Retry later. */
  | 'unavailable'
  /** The operation may or may not have happened. Ask again by token, and never assume. */
  | 'unknown'
  /** A newer epoch exists. Stop, and never retry. */
  | 'fenced'
  /** The histories have forked. An operator must decide. */
  | 'diverged'
  /** A checksum or format is wrong. Quarantine and repair the data. */
  | 'corrupt'
  /** A write or flush failed. The process exits. */
  | 'disk'
  /** An invariant is broken. The process exits. */
  | 'bug';

export interface CatalogueRow {
  /** `invalid` if absent. Name a kind whenever the caller must do more than report the error. */
  readonly kind?: ErrorKind;
  readonly message: string;
  /** What to do next, as an instruction to the operator. */
  readonly hint: string;
  /** The MySQL or OceanBase error number and SQLSTATE, if clients know one. */
  readonly mysql?: { readonly number: number; readonly sqlState: string };
}
