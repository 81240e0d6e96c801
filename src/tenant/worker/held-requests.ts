/**
 * The requests of a tenant that wait for its staged commit to end. The main thread sends a write without
 * waiting for the one before it, so some are already here when a commit turns out to be large. Reads and
 * checkpoints go on meanwhile.
 */
import type { SessionHandle, WorkerRequest } from '../worker-messages.ts';

const writingKinds: ReadonlySet<WorkerRequest['kind']> = new Set(['preparePast', 'writePast', 'demote']);

export const beginsWrite = (request: WorkerRequest): boolean =>
  request.kind === 'begin' && (request.access === 'write' || request.access === 'upgrade');

export class HeldRequests {
  readonly #work: (() => void)[] = [];
  readonly #sessions = new Set<SessionHandle>();

  /** True if the request needs the writer, or follows a held request of its session. */
  mustWait(request: WorkerRequest, isOptimistic: (session: SessionHandle) => boolean): boolean {
    if (!('session' in request)) return writingKinds.has(request.kind);
    if (this.#sessions.has(request.session)) return true;
    return beginsWrite(request) || (request.kind === 'step' && isOptimistic(request.session));
  }

  add(requests: readonly WorkerRequest[], work: () => void): void {
    for (const request of requests) if ('session' in request) this.#sessions.add(request.session);
    this.#work.push(work);
  }

  /** Removes all the work and returns it, oldest first. */
  take(): readonly (() => void)[] {
    this.#sessions.clear();
    return this.#work.splice(0);
  }
}
