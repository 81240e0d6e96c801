/** Thresholds that decide when a statement counts as long, and when a tenant gets a worker of its own. */

/** A tenant's requests run this long before its worker serves other tenants. A request is never split. */
export const turnMs = 2;
/** Replies that are ready are sent after this long, without waiting for the other tenants of the message. */
export const replyDelayMsMax = 1;

/** A statement that has run for this long can be interrupted, and leaves a shared worker. */
export const longStatementMs = 20;
/** A read that may run long by its plan is tried for this long in its worker, and then goes to a process. */
export const attemptedReadMs = 10;
/** A statement in a transaction gets this long, because all other tenants must then move instead. */
export const longTransactionStatementMs = 200;
/** How often a long statement looks for the server's signals, and for reads of its tenant to serve. */
export const readPollMs = 1;
/** The average number of rows per interrupt check. It is prime, so that no common step of ids avoids it. */
export const rowsPerCheck = 61;
/** With up to this many loops and at most one scan, those rows are chosen by id, and otherwise at random. */
export const rowIdSampledLoopsMax = 3;
/** A statement or trigger gets no checks if its views, including nested ones, exceed this count or length. */
export const expandedViewsMax = 256;
export const expandedViewCharactersMax = 1_048_576;
/** Estimated rates of parsing SQL and scanning pages, for statements that cannot be timed while they run. */
export const textBytesPerMs = 16_384;
export const scannedBytesPerMs = 1_048_576;
/** A statement ends after this long, before the server would give up on its worker. */
export const statementMsMax = (stuckMs: number): number => Math.floor(stuckMs * 0.9);
/** A role change or a shutdown lets a statement run for at least this long before it interrupts it. */
export const drainStatementMsMin = 1_000;

/** A busy worker reports its load this often. */
export const loadWindowMs = 250;
/** A turn that takes longer than this delays the other tenants noticeably. */
export const slowTurnMs = 4;
/** A tenant is heavy when its slow turns add up to this. The sum halves every `slowHalfLifeMs`. */
export const heavySlowMs = 80;
export const slowHalfLifeMs = 4_000;
/** It is also heavy when it takes this share of a worker's time. */
export const heavyShare = 0.5;
/** A shared worker that is busy for this share of its time gives a tenant to one with under half its load. */
export const overloadedShare = 0.6;
/** A worker that has been on one message for this long gets no new tenants. */
export const blockedMs = 100;

/** A dedicated worker is shared again when its tenant has not been heavy for this long. */
export const dedicatedMs = 10_000;
/** How long a move waits for the tenant's writer, and how often it is tried. */
export const moveLockWaitMs = 250;
export const moveAttemptsMax = 3;
/** Tenants that leave a worker at the same time, and how long a statement waits for all of them. */
export const concurrentMovesMax = 16;
export const evacuationMsMax = 3_000;
/** How long a statement may first run beside a tenant that could not leave. */
export const strandedWaitMs = 500;
/** Pause before the load of a tenant causes another attempt to move it. */
export const moveRetryMs = 5_000;

/** A worker is stuck if this many looks at it in a row, over `stuckMs`, find the same turn. */
export const stuckLooks = 10;
/** A worker process that has not loaded its code after this long is ended, and replaced. */
export const workerStartMsMax = 60_000;
/** The pause after a worker process could not be started. */
export const failedStartMs = 250;
/** A turn is blamed for a kill from outside, by an operator or the kernel, if it had lasted this long. */
export const blamedKillMs = 2_000;
/** A tenant that has ended a worker process has one of its own for this long. */
export const culpritMs = 86_400_000;
/** `status` names such a tenant for this long. */
export const culpritShownMs = 3_600_000;
/** Further culprits share these processes. */
export const culpritWorkersMax = 8;
