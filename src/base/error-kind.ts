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

/** What the callers that repeat their work make of an error, beyond its kind. */
export type RetryRule =
  /** The leader stopped or stepped down during a role change, which is repeated at the next leader. */
  | 'next-leader'
  /** It says nothing about a repeated role change, so the interruption before it is reported instead. */
  | 'unsettled'
  /** It interrupts a tenant's part of a site's role change without refusing it, so `resume` repeats that. */
  | 'resume'
  /** Only an operator or an upgrade changes this response of a paired site, so it is seldom asked. */
  | 'slowly';

export interface CatalogueRow {
  /** `invalid` if absent. Name a kind whenever the caller must do more than report the error. */
  readonly kind?: ErrorKind;
  readonly retry?: readonly RetryRule[];
  readonly message: string;
  /** What to do next, as an instruction to the operator. */
  readonly hint: string;
  /** The MySQL or OceanBase error number and SQLSTATE, if clients know one. */
  readonly mysql?: { readonly number: number; readonly sqlState: string };
}
