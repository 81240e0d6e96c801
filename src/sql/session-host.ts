/** What sessions need of the server that runs them. */
import type { Caller } from '../api/cluster/event-types.ts';
import type { ServerOperations } from '../api/operations.ts';
import type { Clock } from '../platform/clock.ts';
import type { Random } from '../platform/random.ts';
import type { EngineSession } from '../tenant/engine.ts';
import type { FrontEndLimits } from './front-end-limits.ts';
import type { SessionRow, StatementServices } from './plan.ts';
import type { SessionOwner } from './session-state.ts';

export interface SessionHost {
  readonly services: StatementServices;
  readonly operations: ServerOperations;
  operationsFor(caller: Caller): ServerOperations;
  readonly limits: FrontEndLimits;
  readonly clock: Clock;
  readonly random: Random;
  readonly observer?: SqlObserver | undefined;
  sessions(): readonly SessionRow[];
  /** Undefined if there is no such connection that this tenant may end. */
  connection(connectionId: number, tenant: string): KillableConnection | undefined;
}

/** Measures the work of clients. It must not change any result. */
export interface SqlObserver {
  session(session: EngineSession, tenant: string): EngineSession;
  failed(error: unknown): void;
}

interface KillableConnection {
  /** Whether this owner may end it without SUPER. */
  belongsTo(owner: SessionOwner): boolean;
  kill(): void;
  /** Ends the statement that runs, if it only reads; the connection goes on. False: there is none. */
  interrupt(): boolean;
}
