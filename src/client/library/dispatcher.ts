/**
 * Admits calls, sends their statements to the endpoint that the router chooses, and retries them.
 *
 * Must never send a write again unless a server has refused it, or has recorded that its request id did not
 * commit.
 */
import { procedureCall, requestIdClause, type Resolution } from '../../api/client-protocol.ts';
import { catalogue } from '../../base/catalogue.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { Call } from './call.ts';
import type { Endpoint } from './endpoint.ts';
import { type DriverError, type Failure, failureOf, serverCodeOf } from './failure-core.ts';
import { lateCommitMs, timeoutMsMax, waitingCallsMax } from './limits.ts';
import type { Link, Outcome, Value } from './link.ts';
import { type CallOptions, type Settings, wholeNumber } from './options.ts';
import type { Need, Router } from './router.ts';
import type { Statement } from './statement.ts';

/** The right to run one call. Its request slot, a row in the tenant, records its last write's outcome. */
export interface Permit {
  slot: string | undefined;
  sequence: number;
}

export interface Lease {
  readonly endpoint: Endpoint;
  readonly link: Link;
}

/** A statement that failed for a reason other than its own. */
export class Interruption extends Error {
  override readonly name = 'Interruption';
  readonly failure: Exclude<Failure, 'rejected'>;

  constructor(failure: Interruption['failure'], address: string, cause: DriverError) {
    super(`${address}: ${cause.message}`, { cause });
    this.failure = failure;
  }
}

const sqlError = (error: DriverError): ObError =>
  new ObError(
    'OBS_CLIENT_SQL',
    { message: error.message, errno: error.errno, sqlState: error.sqlState },
    error,
  );

const isAccessDenied = (error: DriverError | undefined): boolean => error?.sqlState === '28000';
const tooManyConnections = new Set<number | undefined>([
  catalogue.OBS_SQL_TOO_MANY_CONNECTIONS.mysql.number,
  catalogue.OBS_SQL_TENANT_CONNECTIONS.mysql.number,
]);

export class Dispatcher {
  readonly #settings: Settings;
  readonly #router: Router;
  readonly #permits: Permit[];
  readonly #waiting = new Set<(permit: Permit) => void>();
  readonly #calls = new Set<Call>();
  #inDoubtUntil = 0;
  #closing: Promise<void> | undefined;
  #onIdle: (() => void) | undefined;

  constructor(settings: Settings, router: Router) {
    this.#settings = settings;
    this.#router = router;
    this.#permits = Array.from({ length: settings.poolSize }, () => ({ slot: undefined, sequence: 0 }));
  }

  /** A write of unknown outcome may still commit, so no SCN is known to cover it. */
  get hasWriteInDoubt(): boolean {
    return performance.now() < this.#inDoubtUntil;
  }

  /** Runs `work` under a deadline, once a permit is free. */
  async admit<Result>(
    options: CallOptions,
    work: (call: Call, permit: Permit) => Promise<Result>,
  ): Promise<Result> {
    if (this.#closing !== undefined) throw new ObError('OBS_CLIENT_CLOSED');
    const timeoutMs = wholeNumber(
      'timeoutMs',
      options.timeoutMs ?? this.#settings.timeoutMs,
      1,
      timeoutMsMax,
    );
    const call = new Call(timeoutMs, options.signal);
    this.#calls.add(call);
    let permit: Permit | undefined;
    try {
      permit = this.#permits.pop() ?? (await this.#waitForPermit(call));
      return await work(call, permit);
    } finally {
      call.dispose();
      this.#calls.delete(call);
      if (permit !== undefined) this.#release(permit);
      if (this.#calls.size === 0) this.#onIdle?.();
    }
  }

  /** Awaits the first login at the leader. Throws at once if all endpoints failed, one on the password. */
  async ready(call: Call): Promise<void> {
    while (this.#router.choose('read') === undefined) {
      const errors = this.#router.endpoints.map(({ error }) => error);
      const denied = errors.find(isAccessDenied);
      if (denied !== undefined && !errors.includes(undefined)) throw sqlError(denied);
      await this.#awaitRoute(call);
    }
    const { endpoint, link } = await this.lease(call, 'read');
    endpoint.release(link);
  }

  /** Lets the calls that have begun finish. */
  close(): Promise<void> {
    this.#closing ??= new Promise<void>(resolve => {
      this.#onIdle = resolve;
      if (this.#calls.size === 0) resolve();
    }).then(() => this.#router.close());
    return this.#closing;
  }

  /** Runs one statement outside a transaction, until it has an outcome. */
  async run(call: Call, permit: Permit, statement: Statement): Promise<Outcome> {
    const { values, kind } = statement;
    const mayCommit = kind === 'write' || kind === 'other';
    // A proxy that splits reads knows the writes of one connection only, and calls share several.
    const needsHint = this.#settings.proxies.length > 0 && statement.isPlainSelect && !statement.hasWeakHint;
    const sql = needsHint ? `/*+ READ_CONSISTENCY(STRONG) */ ${statement.sql}` : statement.sql;
    for (;;) {
      if (kind === 'write' && permit.slot === undefined) await this.allocateSlot(call, permit);
      const lease = await this.lease(call, kind === 'read' ? 'read' : 'write');
      const id = kind === 'write' ? this.nextId(permit) : undefined;
      try {
        return await (id === undefined
          ? this.send(call, lease, sql, values, mayCommit)
          : this.send(call, lease, sql + requestIdClause, [...values, id], mayCommit));
      } catch (error) {
        if (!(error instanceof Interruption)) throw error;
        if (error.failure === 'lost' && mayCommit) {
          const outcome = await this.resolve(call, id, error);
          if (outcome !== undefined && /\breturning\b/i.test(sql)) throw new ObError('OBS_CLIENT_ROWS_LOST');
          if (outcome !== undefined) return outcome;
        }
        await this.beforeRetry(call, permit, error);
      } finally {
        lease.endpoint.release(lease.link);
      }
    }
  }

  async allocateSlot(call: Call, permit: Permit): Promise<void> {
    if (!this.#settings.exactlyOnce) return;
    const sql = procedureCall('allocate_request_slot');
    const { rows } = await this.run(call, permit, { sql, values: [], kind: 'repeatable' });
    permit.slot = String(rows[0]?.['slot']);
  }

  nextId(permit: Permit): string | undefined {
    return permit.slot === undefined ? undefined : `${permit.slot}.${++permit.sequence}`;
  }

  beforeRetry(call: Call, permit: Permit, { cause, message }: Interruption): Promise<void> {
    if (serverCodeOf(cause as DriverError) === 'OBS_REQUEST_SLOT_EXPIRED') permit.slot = undefined;
    return call.backOff(message);
  }

  /**
   * Asks the leader whether a lost write has committed. Undefined: it has not, and never will, because the
   * question invalidates the id. The question outlasts the call's deadline and signal. Throws
   * OBS_CLIENT_OUTCOME_UNKNOWN.
   */
  async resolve(call: Call, id: string | undefined, lost: Interruption): Promise<Outcome | undefined> {
    const unknown = (why: string, cause: unknown): ObError => {
      this.#inDoubtUntil = performance.now() + lateCommitMs;
      return new ObError('OBS_CLIENT_OUTCOME_UNKNOWN', { why }, cause);
    };
    if (id === undefined) throw unknown(lost.message, lost.cause);
    const remainingMs = call.ended === undefined ? call.deadline - performance.now() : 0;
    const question = new Call(Math.min(timeoutMsMax, remainingMs + this.#settings.resolveMs));
    const statement = { sql: procedureCall('resolve_request', 1), values: [id], kind: 'repeatable' } as const;
    const { rows } = await this.run(question, { slot: undefined, sequence: 0 }, statement)
      .catch((error: Error) =>
        Promise.reject(
          unknown(isObError(error, 'OBS_CLIENT_DEADLINE') ? question.why : error.message, error),
        ),
      )
      .finally(() => question.dispose());
    const { outcome, affectedRows, insertId } = rows[0] as unknown as Resolution;
    if (outcome === 'expired') throw unknown('its request id has expired', lost.cause);
    return outcome === 'committed' ? { rows: [], affectedRows, insertId } : undefined;
  }

  /** A connection, which the caller must release. Waits for a server that meets the need. */
  async lease(call: Call, need: Need): Promise<Lease> {
    for (;;) {
      call.throwIfEnded();
      const endpoint = this.#router.choose(need);
      if (endpoint === undefined) {
        await this.#awaitRoute(call);
        continue;
      }
      try {
        return { endpoint, link: endpoint.takeIdle() ?? (await endpoint.open(call)) };
      } catch (thrown) {
        call.throwIfEnded();
        const error = thrown as DriverError;
        // A starting server denies access to tenants that are not open yet, and a full one may accept later.
        const mayPass = isAccessDenied(error) || tooManyConnections.has(error.errno);
        if (failureOf(error) === 'rejected' && !mayPass) throw sqlError(error);
        this.#suspect(endpoint);
        await call.backOff(`${endpoint.address}: ${error.message}`);
      }
    }
  }

  /** One attempt. Throws OBS_CLIENT_SQL or an `Interruption`. */
  async send(
    call: Call,
    { endpoint, link }: Lease,
    sql: string,
    values: readonly Value[] = [],
    mayCommit = false,
  ): Promise<Outcome> {
    call.throwIfEnded();
    if (link.isClosed)
      throw new Interruption('refused', endpoint.address, new Error('the connection was closed'));
    try {
      return await call.wait(link.run(sql, values));
    } catch (thrown) {
      const error = thrown as DriverError;
      const failure = failureOf(error, mayCommit);
      if (failure === 'rejected') throw sqlError(error);
      if (failure !== 'busy') {
        link.close();
        if (thrown !== call.ended) this.#suspect(endpoint);
      }
      throw new Interruption(
        failure,
        endpoint.address,
        thrown === call.ended ? new Error('no response') : error,
      );
    }
  }

  #suspect(endpoint: Endpoint): void {
    endpoint.suspect();
    this.#router.refresh();
  }

  #awaitRoute(call: Call): Promise<void> {
    this.#router.refresh();
    const failed = this.#router.endpoints.find(({ error }) => error !== undefined);
    const why =
      this.#router.absence ?? (failed === undefined ? '' : `${failed.address}: ${failed.error?.message}`);
    return call.backOff(`no server is available for tenant ${this.#settings.tenant}${why && ` (${why})`}`);
  }

  async #waitForPermit(call: Call): Promise<Permit> {
    if (this.#waiting.size >= waitingCallsMax)
      throw new ObError('OBS_CLIENT_QUEUE_FULL', { max: waitingCallsMax });
    const { why } = call;
    call.why = 'all connections of the pool were in use';
    let grant: (permit: Permit) => void = () => {};
    const granted = new Promise<Permit>(resolve => {
      grant = resolve;
    });
    this.#waiting.add(grant);
    try {
      return await call.wait(granted);
    } catch (error) {
      if (!this.#waiting.delete(grant)) this.#release(await granted);
      throw error;
    } finally {
      call.why = why;
    }
  }

  #release(permit: Permit): void {
    const [next] = this.#waiting;
    if (next === undefined) this.#permits.push(permit);
    else {
      this.#waiting.delete(next);
      next(permit);
    }
  }
}
