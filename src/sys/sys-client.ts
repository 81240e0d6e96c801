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
import { type Clock, sleep } from '../platform/clock.ts';
import type { RoleStore } from '../role/ports.ts';
import type { RoleRow } from '../role/row.ts';
import type { JournalEntry, StepId } from '../role/steps.ts';
import type { SecretBox } from '../rpc/secret-box.ts';
import type { HistoryQuery, NewHistoryEvent, StoredHistoryEvent } from './history-table.ts';
import {
  isRepeatable,
  openSysReply,
  runSysCall,
  type SysMethod,
  type SysParameters,
  type SysValue,
  sealSysRequest,
} from './sys-calls.ts';
import type {
  KnownFollower,
  StoredArchiveDest,
  StoredEvent,
  StoredFollower,
  StoredRestoreSource,
  StoredSourceEnd,
  StoredTenant,
  SysStore,
  TenantStartState,
} from './sys-store.ts';
import type { StoredToken } from './token-table.ts';

/** Sends a body to the sys tenant's leader. Fails as `not-leader` or `unavailable` while none is known. */
type AskSysLeader = (body: object, timeoutMs: number) => Promise<unknown>;

export interface SysClientOptions {
  /** Returns the tables while this server leads the sys tenant. */
  readonly local: () => SysStore | null;
  readonly remote: AskSysLeader;
  readonly box: SecretBox;
  readonly clock: Clock;
  /** Called when a role row change made by this server is durable. */
  readonly onRoleRow?: (before: RoleRow, after: RoleRow) => void;
}

/** This is well below a connection's request limit, so heartbeats pass while thousands of tenants call. */
const remoteCallsMax = 96;

export class SysClient implements SysStore {
  readonly #remoteCalls = new TaskLimiter(remoteCallsMax);
  readonly #options: SysClientOptions;
  #respondedAt = Number.NEGATIVE_INFINITY;

  constructor(options: SysClientOptions) {
    this.#options = options;
  }

  tenants(...parameters: SysParameters<'tenants'>): Promise<readonly StoredTenant[]> {
    return this.#ask('tenants', parameters);
  }

  addTenant(tenant: Omit<StoredTenant, 'id' | 'status'>): Promise<StoredTenant> {
    return this.#ask('addTenant', [tenant]);
  }

  updateTenant(...parameters: SysParameters<'updateTenant'>): Promise<void> {
    return this.#do('updateTenant', parameters);
  }

  removeTenant(id: TenantId): Promise<void> {
    return this.#do('removeTenant', [id]);
  }

  insertRole(id: TenantId, row: RoleRow): Promise<void> {
    return this.#do('insertRole', [id, row]);
  }

  role(id: TenantId): Promise<RoleRow> {
    return this.#ask('role', [id]);
  }

  roleSummaries(after: TenantId): ReturnType<SysStore['roleSummaries']> {
    return this.#ask('roleSummaries', [after]);
  }

  latestRoleJournals(id: TenantId): Promise<readonly JournalEntry[]> {
    return this.#ask('latestRoleJournals', [id]);
  }

  roleStore(id: TenantId, onStep: (step: StepId) => void): RoleStore {
    return {
      load: () => this.role(id),
      compareAndSet: async (expected, next, journal) => {
        const answer = await this.#ask('compareAndSet', [id, expected, next, journal]);
        const stored = answer.stored || JSON.stringify(answer.row) === JSON.stringify(next);
        if (stored && next.step !== null && next.step !== expected.step) onStep(next.step);
        if (stored) this.#options.onRoleRow?.(expected, next);
        return { stored, row: answer.row };
      },
      writeJournal: (entries: readonly JournalEntry[]) => this.#do('writeJournal', [id, entries]),
      readJournal: operationId => this.#ask('readJournal', [id, operationId]),
    };
  }

  startState(id: TenantId, leads = false): Promise<TenantStartState> {
    return this.#ask('unitState', [id, true, true, leads]);
  }

  setRestoreSource(id: TenantId, source: StoredRestoreSource | null): Promise<void> {
    return this.#do('setRestoreSource', [id, source]);
  }

  setSourceEnd(id: TenantId, end: StoredSourceEnd): Promise<void> {
    return this.#do('setSourceEnd', [id, end]);
  }

  setArchiveDest(id: TenantId, dest: StoredArchiveDest | null): Promise<void> {
    return this.#do('setArchiveDest', [id, dest]);
  }

  followers(id: TenantId): Promise<readonly KnownFollower[]> {
    return this.#ask('followers', [id]);
  }

  rememberFollower(id: TenantId, follower: StoredFollower): Promise<void> {
    return this.#do('rememberFollower', [id, follower]);
  }

  forgetFollower(id: TenantId, site: string): Promise<boolean> {
    return this.#ask('forgetFollower', [id, site]);
  }

  addEvent(id: TenantId, event: StoredEvent): Promise<void> {
    return this.#do('addEvent', [id, event]);
  }

  events(id: TenantId): Promise<readonly StoredEvent[]> {
    return this.#ask('events', [id]);
  }

  apiTokens(): Promise<readonly StoredToken[]> {
    return this.#ask('apiTokens', []);
  }

  addApiToken(token: StoredToken): Promise<void> {
    return this.#do('addApiToken', [token]);
  }

  removeApiToken(hash: string): Promise<void> {
    return this.#do('removeApiToken', [hash]);
  }

  addHistory(events: readonly NewHistoryEvent[]): Promise<void> {
    return this.#do('addHistory', [events]);
  }

  history(query: HistoryQuery): Promise<readonly StoredHistoryEvent[]> {
    return this.#ask('history', [query]);
  }

  degrades(query: HistoryQuery): Promise<readonly StoredHistoryEvent[]> {
    return this.#ask('degrades', [query]);
  }

  async #do<Method extends SysMethod>(method: Method, parameters: SysParameters<Method>): Promise<void> {
    await this.#ask(method, parameters);
  }

  async #ask<Method extends SysMethod>(
    method: Method,
    parameters: SysParameters<Method>,
  ): Promise<SysValue<Method>> {
    const { clock } = this.#options;
    const deadline = clock.now() + sysCallMs;
    for (;;) {
      try {
        return await this.#askOnce(method, parameters, deadline);
      } catch (error) {
        if (!mayRepeat(method, error) || clock.now() + sysCallRetryMs >= deadline) throw error;
      }
      await sleep(clock, sysCallRetryMs);
    }
  }

  async #askOnce<Method extends SysMethod>(
    method: Method,
    parameters: SysParameters<Method>,
    deadline: number,
  ): Promise<SysValue<Method>> {
    const { local, remote, box, clock } = this.#options;
    const store = local();
    if (store !== null) return runSysCall(store, method, parameters);
    const body = await this.#remoteCalls.run(async () => {
      // While the leader responds, time in the queue does not count. Otherwise a long queue would leave no
      // call the time to finish, and their repetitions would keep it long.
      const leftMs = Math.max(deadline, this.#respondedAt + sysCallMs) - clock.now();
      const reply = await remote(sealSysRequest(box, method, parameters), Math.max(sysCallRetryMs, leftMs));
      this.#respondedAt = clock.now();
      return reply;
    });
    return openSysReply(box, body) as SysValue<Method>;
  }
}

/** Only a `not-leader` error proves that the call had no effect. */
function mayRepeat(method: SysMethod, error: unknown): error is ObError {
  if (!isObError(error)) return false;
  if (error.kind === 'not-leader') return true;
  return isRepeatable(method) && (error.kind === 'unavailable' || error.kind === 'unknown');
}
