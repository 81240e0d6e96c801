/** What the pool keeps about one worker: its tenants, and the requests that wait for it. */
import type { ObError } from '../../base/errors.ts';
import type { Timer } from '../../platform/clock.ts';
import type { Movable, PlacedWorker } from '../isolation/placement.ts';
import { batchBytesMax, batchStatementsMax, ungatheredMessagesMax } from '../limits.ts';
import { mayCombineTables } from '../query-plan.ts';
import type {
  OvertakingReads,
  ReadRequest,
  RepeatedWrite,
  TenantHandle,
  WorkerOperations,
  WorkerRequest,
} from '../worker-messages.ts';
import type { WorkerEnd } from '../worker-start.ts';
import type { ChannelRequest } from './lost-requests.ts';
import type { WorkerLink } from './worker-link.ts';
import type { Captured, OnCommitEvent } from './worker-pool.ts';

/** A tenant whose database is open. */
export interface Seat {
  readonly movable: Movable | undefined;
  readonly onCaptured: (captured: Captured) => void;
  readonly onCorrupt: (error: ObError) => void;
  readonly onEvent: OnCommitEvent;
  readonly onLost: ((unanswered: readonly ChannelRequest[]) => void) | undefined;
}

export interface Line extends PlacedWorker {
  readonly link: WorkerLink;
  readonly signals: WorkerLink['signals'];
  readonly seats: Map<TenantHandle, Seat>;
  readonly onStarted: () => void;
  readonly ended: PromiseWithResolvers<void>;
  /** Nothing is sent before, so a process whose server dies while it starts touches no database. */
  isStarted: boolean;
  watching: Timer | undefined;
  /** Why the pool is ending the worker, although it has tenants. */
  verdict: WorkerEnd | undefined;
  readonly outgoing: WorkerRequest[];
  /** One of the outgoing requests holds a tenant's writer. */
  holdsWriter: boolean;
  /** One of them is a write that later ones could share a commit with. */
  hasWrites: boolean;
  /** Set while a message is due within two turns. */
  gathering: NodeJS.Immediate | undefined;
  /** The messages that were sent since the last gathered one. */
  ungathered: number;
  /** The send time of the message that the worker has not finished. */
  busySinceMs: number | undefined;
  /** That message may have a write. */
  isWriting: boolean;
  /** Set while reads wait for it. */
  diverting: Timer | undefined;
  /** The worker needs a message even if there are no requests. */
  hasBacklog: boolean;
  /** The last request that was reported to run long. */
  longRequest: number;
  /** That request's tenant, until the worker has finished the message. */
  longTenant: TenantHandle | undefined;
  /** When the last message was sent, or the last long statement began. */
  progressMs: number;
  isStopped: boolean;
}

export function newLine(link: WorkerLink): Line {
  const { promise: started, resolve: onStarted } = Promise.withResolvers<void>();
  return {
    link,
    signals: link.signals,
    seats: new Map(),
    started,
    onStarted,
    ended: Promise.withResolvers(),
    isStarted: false,
    watching: undefined,
    verdict: undefined,
    outgoing: [],
    holdsWriter: false,
    hasWrites: false,
    gathering: undefined,
    ungathered: 0,
    busySinceMs: undefined,
    isWriting: false,
    diverting: undefined,
    hasBacklog: false,
    longRequest: 0,
    longTenant: undefined,
    progressMs: 0,
    isStopped: false,
  };
}

export const isFree = ({ isStarted, busySinceMs }: Line): boolean => isStarted && busySinceMs === undefined;

export const isUrgent = ({ holdsWriter, hasWrites, outgoing, ungathered }: Line, readsMin: number): boolean =>
  (holdsWriter || (!hasWrites && outgoing.length >= readsMin)) && ungathered < ungatheredMessagesMax;

/**
 * Simple reads do not wait for a long statement of their tenant; above all, a login that has come to KILL it.
 * They may overtake the tenant's other requests, because none of those has been answered. Looks at the
 * waiting requests from index `from` on.
 */
export function sendOvertaking(line: Line, from: number): void {
  const reads: ReadRequest[] = [];
  for (const request of line.outgoing.splice(from)) {
    const overtakes =
      request.kind === 'read' &&
      request.tenant === line.longTenant &&
      // Only a client's read may leave; the others are the server's own, and short.
      (!request.mayLeave || !mayCombineTables(request.statement.sql));
    if (overtakes) reads.push(request);
    else line.outgoing.push(request);
  }
  if (reads.length > 0) line.link.send({ reads } satisfies OvertakingReads);
}

export type WriteRequest = WorkerOperations['write']['request'];

/** Adds a write to the repeated write before it, if it differs in its parameters alone. */
export function addWrite(
  outgoing: WorkerRequest[],
  tenant: TenantHandle,
  id: number,
  request: WriteRequest,
): void {
  const { statement, foreignKeys } = request;
  const { sql, parameters, rowsMax, internal, requestId, pragmas, plannedFor } = statement;
  let bytes = sql.length;
  for (const value of parameters) {
    if (typeof value === 'string' || value instanceof Uint8Array) bytes += value.length;
  }
  const last = outgoing.at(-1);
  if (last?.kind === 'writes' && last.tenant === tenant && continues(last, request, bytes)) {
    last.bytes += bytes;
    last.ids.push(id);
    if (requestId !== undefined) last.requestIds?.push(requestId);
    for (const value of parameters) last.parameters.push(value);
    return;
  }
  const own = { bytes, sql, rowsMax, internal, foreignKeys, pragmas, ids: [id], parameters: [...parameters] };
  outgoing.push({ kind: 'writes', tenant, ...own, plannedFor, requestIds: requestId && [requestId] });
}

/** A repeated write must fit in one batch. */
const continues = (last: RepeatedWrite, { statement, foreignKeys }: WriteRequest, bytes: number): boolean =>
  last.sql === statement.sql &&
  last.rowsMax === statement.rowsMax &&
  last.internal === statement.internal &&
  last.foreignKeys === foreignKeys &&
  last.pragmas === statement.pragmas &&
  last.plannedFor === statement.plannedFor &&
  (last.requestIds === undefined) === (statement.requestId === undefined) &&
  last.parameters.length === last.ids.length * statement.parameters.length &&
  last.ids.length < batchStatementsMax &&
  last.bytes + bytes <= batchBytesMax;
