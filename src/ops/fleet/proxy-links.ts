/**
 * The root service's end of the proxies' sync requests: their last status, and the commands that wait for
 * them. All of it is in memory; the proxies report to the next leader within seconds.
 */
import { createHash } from 'node:crypto';
import {
  type Assignment,
  fleetSyncWaitMs,
  type ProxyCommand,
  type ProxyStatus,
  proxyCommandsMax,
  type SyncRequest,
  type SyncResponse,
} from '../../api/proxy/fleet-protocol.ts';
import { ObError } from '../../base/errors.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { Random } from '../../platform/random.ts';
import type { Fleet, Member } from './fleet-core.ts';
import { firstReportMs, fleetsMax, pollMs, proxiesMax, silenceMs } from './limits.ts';

type CommandResult = Omit<SyncRequest['results'][number], 'id'>;

interface Pending {
  readonly proxy: string;
  readonly command: ProxyCommand;
  result?: CommandResult;
}

export function assignmentOf({ clusters }: Fleet, { parameters }: Member): Assignment {
  const content = { parameters, clusters: [...clusters] };
  return { tag: createHash('sha256').update(JSON.stringify(content)).digest('base64url'), ...content };
}

export class ProxyLinks {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #startedAt: number;
  /** The reports by proxy name, oldest first. */
  readonly #reports = new Map<string, { readonly status: ProxyStatus; readonly at: number }>();
  readonly #pending = new Map<string, Pending>();
  #change = Promise.withResolvers<void>();
  #isStopped = false;

  constructor(clock: Clock, random: Random) {
    this.#clock = clock;
    this.#random = random;
    this.#startedAt = clock.now();
  }

  get running(): ProxyStatus[] {
    return [...this.#reports.keys()].sort().flatMap(name => this.status(name) ?? []);
  }

  status(proxy: string): ProxyStatus | undefined {
    const report = this.#reports.get(proxy);
    return report !== undefined && this.#clock.now() - report.at < silenceMs ? report.status : undefined;
  }

  /** Throws OBS_FLEET_UNREACHABLE. */
  mustRun(proxy: string): ProxyStatus {
    const status = this.status(proxy);
    if (status === undefined) throw new ObError('OBS_FLEET_UNREACHABLE', { proxy });
    return status;
  }

  forget(proxy: string): void {
    this.#reports.delete(proxy);
  }

  /** Just after a leader change, gives these proxies the time to report here. */
  async settle(proxies: readonly string[]): Promise<void> {
    const leftMs = this.#startedAt + firstReportMs - this.#clock.now();
    await this.until(() => proxies.every(proxy => this.#reports.has(proxy)), leftMs);
  }

  /** Responds when there is news for the proxy or a result to acknowledge, or after `fleetSyncWaitMs`. */
  async sync(
    { status, running, results }: SyncRequest,
    assigned: () => Assignment | null,
  ): Promise<SyncResponse> {
    const { name } = status;
    this.#reports.delete(name);
    this.#reports.set(name, { status, at: this.#clock.now() });
    const [oldest = ''] = this.#reports.keys();
    if (this.#reports.size > fleetsMax * proxiesMax) this.#reports.delete(oldest);
    for (const { id, ...result } of results) {
      const pending = this.#pending.get(id);
      if (pending?.proxy === name) pending.result = result;
    }
    const deadline = this.#clock.now() + fleetSyncWaitMs;
    for (;;) {
      const assignment = assigned();
      const commands = [...this.#pending]
        .filter(([id, { proxy, result }]) => proxy === name && result === undefined && !running.includes(id))
        .map(([id, { command }]) => ({ id, command }))
        .slice(0, proxyCommandsMax - running.length);
      const hasNews = commands.length + results.length > 0 || (assignment?.tag ?? null) !== status.tag;
      const leftMs = deadline - this.#clock.now();
      if (hasNews || leftMs <= 0 || this.#isStopped) return { assignment, commands };
      const change = this.#change;
      const timer = this.#clock.after(leftMs, () => this.wake());
      await change.promise;
      timer.cancel();
    }
  }

  /** Makes the waiting sync requests look for news. */
  wake(): void {
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }

  /** Undefined: the proxy did not answer in time, or fell silent. */
  async ask(proxy: string, command: ProxyCommand, timeoutMs: number): Promise<CommandResult | undefined> {
    const id = this.#random.uuid();
    const pending: Pending = { proxy, command };
    this.#pending.set(id, pending);
    this.wake();
    try {
      await this.until(() => pending.result !== undefined || this.status(proxy) === undefined, timeoutMs);
      return pending.result;
    } finally {
      this.#pending.delete(id);
    }
  }

  /** Resolves within `timeoutMs`. Throws OBS_CLUSTER_NOT_LEADER when the leadership has ended. */
  async until(condition: () => boolean, timeoutMs: number): Promise<void> {
    const deadline = this.#clock.now() + timeoutMs;
    while (!condition() && this.#clock.now() < deadline) {
      if (this.#isStopped)
        throw new ObError('OBS_CLUSTER_NOT_LEADER', {
          what: 'the root service',
          self: 'this server',
          node: null,
        });
      await sleep(this.#clock, pollMs);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.wake();
  }
}
