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
  readonly kind: ErrorKind;
  readonly message: string;
  /** What to do next, as an instruction to the operator. */
  readonly hint: string;
  /** The MySQL or OceanBase error number and SQLSTATE, if clients know one. */
  readonly mysql?: { readonly number: number; readonly sqlState: string };
}

/** For the errors of SQL statements, whose kind is `invalid` unless the row names another. */
export const statementErrors = <
  const Rows extends Record<string, Omit<CatalogueRow, 'kind'> & Partial<CatalogueRow>>,
>(
  rows: Rows,
) =>
  Object.fromEntries(Object.entries(rows).map(([code, row]) => [code, { kind: 'invalid', ...row }])) as {
    readonly [Code in keyof Rows]: Rows[Code] & Pick<CatalogueRow, 'kind'>;
  };
