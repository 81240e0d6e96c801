/** Fixed limits of the notifications. */

export const heartbeatMs = 300_000;
/** The pause between two looks at the site. A look takes the status of every tenant. */
export const lookMs = (tenants: number): number => Math.min(60_000, Math.max(4_000, tenants * 20));
/** How long a look waits for the root service, and how long it may take in all. */
export const lookRootMs = 10_000;
export const lookMsMax = 30_000;
/**
 * New causes are posted once they have stayed the same this long. A handover, a failover and a start all pass
 * through critical states, of which clients notice only a pause.
 */
export const settleMs = 10_000;
/** Causes that keep changing are posted after this long. */
export const settleMsMax = 60_000;
/** How long a state in progress may hold back an all-clear and the heartbeat. */
export const inProgressMsMax = 60_000;
/** After this many messages about causes within `heartbeatMs`, the next one waits for `settleMsMax`. */
export const quickMessagesMax = 5;
/** A batch of role changes that is still running after this long is reported so far. */
export const roleBatchMsMax = 60_000;
/** The messages that wait for the receiver. The oldest is dropped first. */
export const outboxMax = 32;
export const postMsMax = 10_000;
export const postRetry = { firstMs: 2_000, maxMs: 60_000 } as const;
/** The causes in a message, and the tenants that it names for each role. */
export const messageCausesMax = 20;
export const messageNamesMax = 20;
/** The same for its `text`, and the length of each line there. Chat services limit that field. */
export const textCausesMax = 4;
export const textLineMax = 700;
