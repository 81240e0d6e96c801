/** Reports a proxy's status to the site that manages it, applies its assignment and runs commands. */
import {
  type Assignment,
  type ClusterAccess,
  fleetSyncPath,
  fleetSyncWaitMs,
  type ProxyCommand,
  type ProxyStatus,
  type SyncRequest,
  type SyncResponse,
  syncResponseSchema,
} from '../../api/proxy/fleet-protocol.ts';
import { backoffMs } from '../../base/backoff.ts';
import type { ObError } from '../../base/errors.ts';
import { askConfigServer } from '../../client/route-request.ts';
import { isNamedToken } from '../../ops/api-tokens.ts';
import { type Clock, sleep } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { sealForFleet } from '../security/fleet-keys.ts';

const responseMs = 3_000;
const retryMsMin = 50;
const retryMsMax = 2_000;

export interface ManagedProxy {
  /** Returns the config servers of the managing site. */
  homeUrls(): readonly string[];
  status(): ProxyStatus;
  assign(assignment: Assignment | null): Promise<void>;
  /** Rejects with a reason for the operator. */
  run(command: Exclude<ProxyCommand, { kind: 'stop' }>): Promise<unknown>;
}

export class FleetSync {
  readonly #proxy: ManagedProxy;
  readonly #home: ClusterAccess;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #running = new Set<string>();
  /** Results are kept until a request that carries them gets a response. */
  readonly #results = new Set<SyncRequest['results'][number]>();
  #request = new AbortController();
  #isStopped = false;

  constructor(proxy: ManagedProxy, options: { home: ClusterAccess; clock: Clock; logger: Logger }) {
    this.#proxy = proxy;
    this.#home = options.home;
    this.#clock = options.clock;
    this.#logger = options.logger;
  }

  /** Resolves when the site has told the proxy to stop, or after `stop`. */
  async run(): Promise<void> {
    let [server, failures, lastCode] = [0, 0, ''];
    while (!this.#isStopped) {
      const urls = this.#proxy.homeUrls();
      const url = urls[server % urls.length] ?? '';
      const response = await this.#exchange(url).catch((error: ObError) => error);
      if (this.#request.signal.aborted) continue;
      if (response instanceof Error) {
        if (response.code !== lastCode)
          this.#logger.info({ url, ...response.toJSON() }, 'fleet management is unavailable');
        // The proxy was deleted, so it gives up the fleet's clusters. Every server is asked first, since one
        // may have outdated tokens.
        const isRevoked = response.code === 'OBS_API_UNAUTHORIZED' && failures >= urls.length;
        if (isRevoked && this.#proxy.status().tag !== null) await this.#proxy.assign(null);
        [server, lastCode] = [server + 1, response.code];
        await sleep(this.#clock, backoffMs(failures++, retryMsMin, retryMsMax));
        continue;
      }
      [failures, lastCode] = [0, ''];
      if ((response.assignment?.tag ?? null) !== this.#proxy.status().tag)
        await this.#proxy.assign(response.assignment);
      for (const { id, command } of response.commands) {
        if (command.kind === 'stop') return this.#confirmStop(url, id);
        void this.#runCommand(id, command);
      }
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#request.abort();
  }

  async #exchange(url: string): Promise<SyncResponse> {
    const status = this.#proxy.status();
    // One result at a time, because each may be large.
    const [result, ...later] = this.#results;
    const running = [...this.#running, ...later.map(({ id }) => id)];
    const { key, token } = this.#home;
    const proof = sealForFleet(key, status.name);
    const body: SyncRequest = { proof, status, running, results: result === undefined ? [] : [result] };
    this.#request = new AbortController();
    const signal = AbortSignal.any([this.#request.signal, AbortSignal.timeout(fleetSyncWaitMs + responseMs)]);
    const request = { url, path: fleetSyncPath, token: isNamedToken(token) ? token : null, body, signal };
    const response = await askConfigServer(request, syncResponseSchema);
    if (result !== undefined) this.#results.delete(result);
    return response;
  }

  async #runCommand(id: string, command: Exclude<ProxyCommand, { kind: 'stop' }>): Promise<void> {
    this.#running.add(id);
    const outcome = await this.#proxy.run(command).then(
      value => ({ value: value ?? null, error: null }),
      (error: Error) => ({ value: null, error: error.message }),
    );
    this.#running.delete(id);
    this.#results.add({ id, ...outcome });
    // The site may be holding a request that lacks this result.
    this.#request.abort();
  }

  async #confirmStop(url: string, id: string): Promise<void> {
    this.#logger.info({}, 'the proxy was deleted from its fleet');
    this.#results.clear();
    this.#results.add({ id, value: null, error: null });
    await Promise.allSettled([this.#exchange(url)]);
  }
}
