/**
 * Runs the proxy's worker processes, hands them accepted connections and replaces those that die or hang.
 *
 * The supervisor keeps its copy of a connection until the worker confirms it, and gives a worker one at a
 * time. So no connection is lost with a worker that never saw it, and connections wait here while no worker
 * runs.
 *
 * A restart starts candidates beside the serving workers. Only when they have passed a check do they serve,
 * and the old workers hand their sessions over through this process. Workers may be of another version, so
 * messages may only be added.
 *
 * The path of a session through the proxy:
 * 1. Each tenant's leader publishes its route, and the servers relay it (`ops/config-server`).
 * 2. The supervisor watches those routes and sends them to its workers. It hands each client's socket to one.
 * 3. The worker probes the servers that a route names. `client/routing.ts` chooses the leader from routes,
 *    probes and refusals; until there is one, requests are held.
 * 4. The session logs in there and forwards commands (`routed-session.ts`).
 * 5. Servers report the session's state (`sql/session-items.ts`) with their responses. When the leader
 *    changes, the session logs in at the new one and restores that state, without the old server.
 *    `client/retry-rules.ts` decides whether an interrupted statement may be sent again.
 * 6. After a lost server, `session-continuity.ts` resolves a write and replays an open transaction.
 */
import type { ChildProcess } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { backoffMs } from '../base/backoff.ts';
import type { Clock } from '../platform/clock.ts';
import { Periodic } from '../platform/periodic.ts';
import { stopReading } from '../platform/socket-reading.ts';
import type { Logger } from '../platform/logger.ts';
import { HangDetector, type ProcessSample, starvedMs, tickMs } from './supervisor-core.ts';

/** A worker that exits within this time increases the restart backoff. The first restart is immediate. */
const stableMs = 10_000;
const restartMsMin = 100;
const restartMsMax = 5_000;
/** How long a connection waits for a worker. */
const waitMsMax = 30_000;
/** How long after its drain time a stopping worker is killed. */
const exitMs = 2_000;

export type ToWorker<Update> =
  | { readonly kind: 'update'; readonly update: Update }
  /** This message carries a socket. `snapshot` is the state that its previous worker sent. */
  | { readonly kind: 'connection'; readonly snapshot?: unknown }
  | { readonly kind: 'check' }
  /** The worker must hand over its sessions and then exit. */
  | { readonly kind: 'retire' }
  | { readonly kind: 'stop' };

/** Whether each site answered a query, by site id. */
type CheckResult = Readonly<Record<string, boolean>>;

/** The first heartbeat means that the worker is ready. */
export type FromWorker<Report> =
  | { readonly kind: 'heartbeat'; readonly report?: Report }
  | { readonly kind: 'accepted' }
  /** This message carries a socket. */
  | { readonly kind: 'session'; readonly snapshot: unknown }
  | { readonly kind: 'checked'; readonly result: CheckResult }
  /** The worker's routes appear to be stale. */
  | { readonly kind: 'refresh' };

export interface SupervisorOptions<Update, Report> {
  readonly workers: number;
  readonly spawn: () => ChildProcess;
  /** Returns the first message for a new worker. */
  readonly firstUpdate: () => Update;
  /** Called with a worker's last report after the worker exits. */
  readonly onEnded: (report: Report) => void;
  readonly onReport?: (report: Report) => void;
  readonly onRefresh: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The candidates of a restart, before they serve. */
export interface Trial {
  checkCandidates(): Promise<CheckResult[]>;
  /** Empty if no worker serves. */
  checkServing(): Promise<CheckResult>;
  /** Gives a paused socket to a candidate. */
  accept(socket: Socket): void;
}

interface Waiting {
  readonly socket: Socket;
  readonly snapshot?: unknown;
  readonly since: number;
}

interface Worker<Report> {
  readonly child: ChildProcess;
  readonly startedAt: number;
  readonly detector: HangDetector;
  /** Resolves with the worker's exit status. */
  readonly ended: PromiseWithResolvers<string>;
  readonly ready: PromiseWithResolvers<void>;
  checked: PromiseWithResolvers<CheckResult> | null;
  role: 'candidate' | 'serving' | 'retiring';
  isReady: boolean;
  unconfirmed: Waiting | null;
  report: Report | null;
}

export class Supervisor<Update, Report> {
  /** The number of workers that were replaced. */
  restarts = 0;
  /** Resolves when all workers have become ready for the first time. */
  readonly ready: Promise<void>;
  readonly #options: SupervisorOptions<Update, Report>;
  /** The first worker in this set gets the next connection. */
  readonly #workers = new Set<Worker<Report>>();
  readonly #waiting: Waiting[] = [];
  readonly #ready = Promise.withResolvers<void>();
  #stopped: PromiseWithResolvers<void> | null = null;
  readonly #ticker: Periodic;
  #spawn: () => ChildProcess;

  constructor(options: SupervisorOptions<Update, Report>) {
    this.#options = options;
    this.#spawn = options.spawn;
    this.ready = this.#ready.promise;
    for (let count = 0; count < options.workers; count++) this.#start(0);
    this.#ticker = new Periodic(options.clock, tickMs, () => this.#tick()).start({ runNow: true });
  }

  /** The workers that are ready and serve. */
  get workers(): { readonly pid: number; readonly report: Report | null }[] {
    return this.#serving()
      .filter(({ isReady }) => isReady)
      .map(({ child, report }) => ({ pid: child.pid ?? 0, report }));
  }

  /** The last report of each worker, in any role. */
  get reports(): Report[] {
    return [...this.#workers].flatMap(({ report }) => (report === null ? [] : [report]));
  }

  /** The socket must be paused, so that nothing is read from it here. */
  accept(socket: Socket): void {
    socket.on('error', () => socket.destroy());
    this.#waiting.push({ socket, since: this.#options.clock.now() });
    this.#handOut();
  }

  broadcast(update: Update): void {
    for (const worker of this.#workers) this.#send(worker, { kind: 'update', update });
  }

  /**
   * Replaces all workers by ones from `spawn`, and resolves when the old ones have ended. If a candidate ends
   * or `verify` rejects, this rejects and the old workers continue. Calls must not overlap.
   */
  async replace(
    spawn: () => ChildProcess,
    verify: (trial: Trial) => Promise<void>,
    drainMs: number,
  ): Promise<void> {
    const { workers, clock } = this.#options;
    const candidates: Worker<Report>[] = [];
    try {
      while (candidates.length < workers && this.#stopped === null)
        candidates.push(this.#add(spawn(), 'candidate', 0));
      const failed = candidates.map(async ({ ended }) => {
        throw new Error(`a new worker ended with status ${await ended.promise}`);
      });
      const ready = Promise.all(candidates.map(worker => worker.ready.promise));
      await Promise.race([...failed, ready.then(() => verify(this.#trialOf(candidates)))]);
      if (this.#stopped !== null) throw new Error('the proxy is stopping');
    } catch (error) {
      for (const { child } of candidates) child.kill('SIGKILL');
      throw error;
    }
    const old = this.#serving();
    this.#spawn = spawn;
    for (const worker of candidates) worker.role = 'serving';
    for (const worker of old) {
      worker.role = 'retiring';
      this.#send(worker, { kind: 'retire' });
    }
    this.#handOut();
    const late = clock.after(drainMs + exitMs, () => {
      for (const { child } of old) child.kill('SIGKILL');
    });
    await Promise.all(old.map(({ ended }) => ended.promise));
    late.cancel();
  }

  /** Resolves when every worker has closed its clients and ended. */
  async stop(drainMs: number): Promise<void> {
    this.#stopped = Promise.withResolvers();
    for (const { socket } of this.#waiting.splice(0)) socket.destroy();
    for (const worker of this.#workers) this.#send(worker, { kind: 'stop' });
    const late = this.#options.clock.after(drainMs + exitMs, () => {
      for (const { child } of this.#workers) child.kill('SIGKILL');
    });
    if (this.#workers.size > 0) await this.#stopped.promise;
    late.cancel();
    this.#ticker.stop();
  }

  #serving(): Worker<Report>[] {
    return [...this.#workers].filter(({ role }) => role === 'serving');
  }

  #trialOf(candidates: readonly Worker<Report>[]): Trial {
    const check = (worker: Worker<Report> | undefined): Promise<CheckResult> => {
      if (worker === undefined) return Promise.resolve({});
      worker.checked = Promise.withResolvers();
      this.#send(worker, { kind: 'check' });
      return Promise.race([worker.checked.promise, worker.ended.promise.then(() => ({}))]);
    };
    return {
      checkCandidates: () => Promise.all(candidates.map(check)),
      checkServing: () => check(this.#serving().find(({ isReady }) => isReady)),
      accept: socket => {
        socket.on('error', () => socket.destroy());
        const [worker] = candidates;
        if (worker?.unconfirmed === null) this.#give(worker, { socket, since: this.#options.clock.now() });
        else socket.destroy();
      },
    };
  }

  /** `failures`: how many predecessors in a row ended early. */
  #start(failures: number): void {
    const { workers, clock, logger } = this.#options;
    // A restart may have filled the place in the meantime.
    if (this.#stopped !== null || this.#serving().length >= workers) return;
    try {
      this.#add(this.#spawn(), 'serving', failures);
    } catch (error) {
      logger.error({ error: String(error) }, 'failed to start a worker');
      clock.after(restartMsMax, () => this.#start(failures + 1));
    }
  }

  #add(child: ChildProcess, role: 'candidate' | 'serving', failures: number): Worker<Report> {
    const { firstUpdate, clock } = this.#options;
    const worker: Worker<Report> = {
      child,
      startedAt: clock.now(),
      detector: new HangDetector(),
      ended: Promise.withResolvers(),
      ready: Promise.withResolvers(),
      checked: null,
      role,
      isReady: false,
      unconfirmed: null,
      report: null,
    };
    this.#workers.add(worker);
    child.ref();
    child.on('message', (message: FromWorker<Report>, socket?: Socket) =>
      this.#receive(worker, message, socket),
    );
    child.on('exit', (code, signal) => this.#ended(worker, failures, String(signal ?? code)));
    child.on('error', error => {
      if (child.pid === undefined) this.#ended(worker, failures, error.message);
    });
    this.#send(worker, { kind: 'update', update: firstUpdate() });
    return worker;
  }

  #receive(worker: Worker<Report>, message: FromWorker<Report>, socket?: Socket): void {
    worker.detector.heartbeat();
    if (message.kind === 'refresh') return this.#options.onRefresh();
    if (message.kind === 'accepted') return this.#release(worker);
    if (message.kind === 'checked') return worker.checked?.resolve(message.result);
    if (message.kind === 'session') return this.#relay(message.snapshot, socket);
    if (message.report !== undefined) {
      worker.report = message.report;
      this.#options.onReport?.(message.report);
    }
    if (worker.isReady) return;
    worker.isReady = true;
    worker.ready.resolve();
    this.#options.logger.info({ pid: worker.child.pid }, 'worker is ready');
    if (this.workers.length === this.#options.workers) this.#ready.resolve();
    this.#handOut();
  }

  #relay(snapshot: unknown, socket: Socket | undefined): void {
    if (socket === undefined || !stopReading(socket)) return;
    socket.on('error', () => socket.destroy());
    if (this.#stopped !== null) return void socket.destroy();
    this.#waiting.push({ socket, snapshot, since: this.#options.clock.now() });
    this.#handOut();
  }

  /** Closes this process's copy of the worker's last connection. */
  #release(worker: Worker<Report>): void {
    worker.unconfirmed?.socket.destroy();
    worker.unconfirmed = null;
    this.#handOut();
  }

  #ended(worker: Worker<Report>, failuresBefore: number, status: string): void {
    const { clock, logger, onEnded } = this.#options;
    if (!this.#workers.delete(worker)) return;
    worker.ended.resolve(status);
    if (worker.report !== null) onEnded(worker.report);
    if (this.#stopped !== null) {
      worker.unconfirmed?.socket.destroy();
      if (this.#workers.size === 0) this.#stopped.resolve();
      return;
    }
    if (worker.unconfirmed !== null) this.#waiting.unshift(worker.unconfirmed);
    worker.unconfirmed = null;
    if (worker.role !== 'serving') return this.#handOut();
    const failures = clock.now() - worker.startedAt < stableMs ? failuresBefore : 0;
    const delayMs = failures === 0 ? 0 : backoffMs(failures - 1, restartMsMin, restartMsMax);
    logger.error({ pid: worker.child.pid, status, delayMs }, 'worker ended; starting another');
    this.restarts += 1;
    clock.after(delayMs, () => this.#start(failures + 1));
    this.#handOut();
  }

  #handOut(): void {
    for (const worker of this.#serving()) {
      if (!worker.isReady || worker.unconfirmed !== null) continue;
      while (this.#waiting[0]?.socket.destroyed === true) this.#waiting.shift();
      const next = this.#waiting.shift();
      if (next === undefined) return;
      this.#give(worker, next);
      this.#workers.delete(worker);
      this.#workers.add(worker);
    }
  }

  #give(worker: Worker<Report>, waiting: Waiting): void {
    worker.unconfirmed = waiting;
    this.#send(worker, { kind: 'connection', snapshot: waiting.snapshot }, waiting.socket);
  }

  /** A worker that missed a message is of no further use. */
  #send({ child }: Worker<Report>, message: ToWorker<Update>, socket?: Socket): void {
    if (!child.connected) return;
    child.send(message, socket, { keepOpen: true }, error => {
      if (error !== null) child.kill('SIGKILL');
    });
  }

  #tick(): void {
    const { clock, logger } = this.#options;
    const now = clock.now();
    for (const { child, detector, isReady, startedAt } of this.#workers) {
      const notStarted = now - startedAt > starvedMs ? 'it did not start' : null;
      const why = isReady ? detector.tick(() => sampleProcess(child.pid)) : notStarted;
      if (why === null || child.killed) continue;
      logger.error({ pid: child.pid, why }, 'killing a hung worker');
      child.kill('SIGKILL');
    }
    for (const worker of this.#workers) {
      // A worker that is out of descriptors never receives the connection.
      if (now - (worker.unconfirmed?.since ?? now) > waitMsMax) this.#release(worker);
    }
    while (now - (this.#waiting[0]?.since ?? now) > waitMsMax) this.#waiting.shift()?.socket.destroy();
  }
}

/** From Linux's /proc; null elsewhere. */
function sampleProcess(pid: number | undefined): ProcessSample | null {
  // The fields after the command name: the state and, at 11 and 12, user and system time in units of 10 ms.
  const stat = (path: string): string[] =>
    readFileSync(`${path}/stat`, 'latin1')
      .replace(/^.*\) /s, '')
      .split(' ');
  try {
    const [user, system] = stat(`/proc/${pid}`).slice(11);
    const states = readdirSync(`/proc/${pid}/task`).map(thread => stat(`/proc/${pid}/task/${thread}`)[0]);
    return {
      isRunnable: states.includes('R') || states.includes('D'),
      cpuMs: (Number(user) + Number(system)) * 10,
    };
  } catch {
    return null;
  }
}
