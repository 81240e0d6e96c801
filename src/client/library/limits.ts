/** Limits and intervals of the client library. */

export const waitingCallsMax = 10_000;
export const preparedStatementsMax = 256;
export const retryMsFirst = 5;
export const retryMsMax = 250;
/** The least time between two probes of one server. */
export const probeGapMs = 25;
/** A probe's connection is replaced after this many timeouts without a response. */
export const hungReconnectTimeouts = 5;
/** How long `connect` waits for the route of a tenant that may have just been created. */
export const newTenantMs = 1_000;
/** How long a write may still commit after a disconnect: the default lock wait plus the statement limit. */
export const lateCommitMs = 160_000;
/** The longest delay of `setTimeout`. */
export const timeoutMsMax = 2 ** 31 - 1;

export const rowKeyBytesMax = 1_024;
export const qualifierBytesMax = 256;
export const valueBytesMax = 1_048_576;
export const familiesMax = 32;
/** Of one call of the table API. */
export const batchCellsMax = 10_000;
export const batchBytesMax = 8 * 1_048_576;
export const cellsPerStatementMax = 100;
export const scanPageRowsDefault = 100;
/** How long a table uses the families that it has read. */
export const familiesCacheMs = 10_000;
