/**
 * The sys store on any cluster node. Uses the tables directly if the sys tenant's leader is local, and
 * otherwise forwards the call to the leader. An idempotent call is retried across a leader change, within a
 * time limit.
 *
 * Must never report a change as not applied if it may have been: a call that is not idempotent is sent only
 * once. A compare-and-set is retried; if the retry finds its own row, the earlier attempt succeeded.
 */
import { isObError, type ObError } from '../base/errors.ts';
import { sysCallMs, sysCallRetryMs } from '../base/limits.ts';
import type { TenantId } from '../base/scalars.ts';
import { TaskLimiter } from '../base/task-limiter.ts';
import type { Urgency } from '../base/urgency.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { RoleRow } from '../role/row.ts';
import type { Route } from '../rpc/call-table.ts';
import { runSysCall, sysCalls, type SysMethods, sysMethods } from './calls.ts';
import type { SysStore } from './sys-store.ts';
import type { CallDelays } from './call-delays.ts';

type SysMethod = keyof SysMethods;

export interface SysClientOptions {
  /** Returns the tables while this server leads the sys tenant. */
  readonly local: () => SysStore | null;
  /** Fails as `not-leader` or `unavailable` while no leader is known. */
  readonly remote: Route<'root'>;
  readonly clock: Clock;
  readonly delays?: CallDelays;
  /** Calls that have to wait go by their tenants' ranks. */
  readonly urgencyOf?: (id: TenantId) => Urgency | undefined;
  /** Called when a role row change made by this server is durable. */
  readonly onRoleRow?: (before: RoleRow, after: RoleRow) => void;
}

/** This is well below a connection's request limit, so heartbeats pass while thousands of tenants call. */
const remoteCallsMax = 96;

/** Each method of the store is the call of that name, except for `startState` and `roleStore`. */
export function sysClient(options: SysClientOptions): SysStore {
  const caller = new SysCaller(options);
  const methods = Object.keys(sysMethods) as SysMethod[];
  const calls = Object.fromEntries(
    methods.map(method => [method, (...parameters: unknown[]) => caller.ask(method, parameters)]),
  ) as unknown as SysMethods;
  return {
    ...calls,
    // Until 0.10: 0.8.0 reads `leads` from the fourth parameter. The next release can read the second.
    startState: (id, leads = false) => calls.unitState(id, leads, leads, leads),
    roleStore: (id, onStep) => ({
      load: () => calls.role(id),
      async compareAndSet(expected, next, journal) {
        const answer = await calls.compareAndSet(id, expected, next, journal);
        const stored = answer.stored || JSON.stringify(answer.row) === JSON.stringify(next);
        if (stored && next.step !== null && next.step !== expected.step) onStep(next.step);
        if (stored) options.onRoleRow?.(expected, next);
        return { stored, row: answer.row };
      },
      writeJournal: entries => calls.writeJournal(id, entries),
      readJournal: operationId => calls.readJournal(id, operationId),
    }),
  };
}

class SysCaller {
  readonly #remoteCalls = new TaskLimiter(remoteCallsMax);
  readonly #options: SysClientOptions;
  #respondedAt = Number.NEGATIVE_INFINITY;

  constructor(options: SysClientOptions) {
    this.#options = options;
  }

  async ask(method: SysMethod, parameters: readonly unknown[]): Promise<unknown> {
    const { clock, delays } = this.#options;
    const deadline = clock.now() + sysCallMs;
    const noteEnd = delays?.begin();
    let hasReplied = false;
    try {
      for (;;) {
        try {
          const value = await this.#askOnce(method, parameters, deadline);
          hasReplied = true;
          return value;
        } catch (error) {
          if (!mayRepeat(method, error) || clock.now() + sysCallRetryMs >= deadline) throw error;
        }
        await sleep(clock, sysCallRetryMs);
      }
    } finally {
      noteEnd?.(hasReplied);
    }
  }

  async #askOnce(method: SysMethod, parameters: readonly unknown[], deadline: number): Promise<unknown> {
    const { local, remote, clock, urgencyOf } = this.#options;
    const store = local();
    if (store !== null) return runSysCall(store, method, parameters);
    const send = async (): Promise<unknown> => {
      // While the leader responds, time in the queue does not count. Otherwise a long queue would leave no
      // call the time to finish, and their repetitions would keep it long.
      const leftMs = Math.max(deadline, this.#respondedAt + sysCallMs) - clock.now();
      const timeoutMs = Math.max(sysCallRetryMs, leftMs);
      const reply = await sysCalls.ask(remote, 'sys.store', { method, parameters }, { timeoutMs });
      this.#respondedAt = clock.now();
      return reply;
    };
    const urgency = sysMethods[method] === 'ranked' ? urgencyOf?.(parameters[0] as TenantId) : undefined;
    return this.#remoteCalls.run(send, urgency);
  }
}

/** Only a `not-leader` error proves that the call had no effect. */
function mayRepeat(method: SysMethod, error: unknown): error is ObError {
  if (!isObError(error)) return false;
  if (error.kind === 'not-leader') return true;
  return sysMethods[method] !== 'once' && (error.kind === 'unavailable' || error.kind === 'unknown');
}
