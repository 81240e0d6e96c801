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
import type { SecretBox } from '../rpc/secret-box.ts';
import {
  isRepeatable,
  openSysReply,
  runSysCall,
  type SysMethod,
  type SysParameters,
  type SysValue,
  sealSysRequest,
  sysMethods,
  tenantOf,
} from './sys-calls.ts';
import type { SysStore } from './sys-store.ts';
import type { CallDelays } from './call-delays.ts';

/** Sends a body to the sys tenant's leader. Fails as `not-leader` or `unavailable` while none is known. */
type AskSysLeader = (body: object, timeoutMs: number) => Promise<unknown>;

export interface SysClientOptions {
  /** Returns the tables while this server leads the sys tenant. */
  readonly local: () => SysStore | null;
  readonly remote: AskSysLeader;
  readonly box: SecretBox;
  readonly clock: Clock;
  readonly delays?: CallDelays;
  /** Calls that have to wait go by their tenants' ranks. */
  readonly urgencyOf?: (id: TenantId) => Urgency | undefined;
  /** Called when a role row change made by this server is durable. */
  readonly onRoleRow?: (before: RoleRow, after: RoleRow) => void;
}

/** This is well below a connection's request limit, so heartbeats pass while thousands of tenants call. */
const remoteCallsMax = 96;

type SysCalls = {
  readonly [Method in SysMethod]: (...parameters: SysParameters<Method>) => Promise<SysValue<Method>>;
};

/** Each method of the store is the call of that name, except for `startState` and `roleStore`. */
export function sysClient(options: SysClientOptions): SysStore {
  const caller = new SysCaller(options);
  const callOf =
    (method: SysMethod) =>
    (...parameters: SysParameters<SysMethod>) =>
      caller.ask(method, parameters);
  const calls = Object.fromEntries(sysMethods.map(method => [method, callOf(method)])) as unknown as SysCalls;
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

  async ask<Method extends SysMethod>(
    method: Method,
    parameters: SysParameters<Method>,
  ): Promise<SysValue<Method>> {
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

  async #askOnce<Method extends SysMethod>(
    method: Method,
    parameters: SysParameters<Method>,
    deadline: number,
  ): Promise<SysValue<Method>> {
    const { local, remote, box, clock, urgencyOf } = this.#options;
    const store = local();
    if (store !== null) return runSysCall(store, method, parameters);
    const send = async (): Promise<unknown> => {
      // While the leader responds, time in the queue does not count. Otherwise a long queue would leave no
      // call the time to finish, and their repetitions would keep it long.
      const leftMs = Math.max(deadline, this.#respondedAt + sysCallMs) - clock.now();
      const reply = await remote(sealSysRequest(box, method, parameters), Math.max(sysCallRetryMs, leftMs));
      this.#respondedAt = clock.now();
      return reply;
    };
    const id = tenantOf(method, parameters);
    const body = await this.#remoteCalls.run(send, id === undefined ? undefined : urgencyOf?.(id));
    // A method without a result is answered with null.
    return (openSysReply(box, body) ?? undefined) as SysValue<Method>;
  }
}

/** Only a `not-leader` error proves that the call had no effect. */
function mayRepeat(method: SysMethod, error: unknown): error is ObError {
  if (!isObError(error)) return false;
  if (error.kind === 'not-leader') return true;
  return isRepeatable(method) && (error.kind === 'unavailable' || error.kind === 'unknown');
}
