/** Syncs the site's TLS keys to all servers. The root service pushes a new key; servers poll for the rest. */
import { isFatal, ObError } from '../../../base/errors.ts';
import type { ClusterNode } from '../../../cluster/cluster-node.ts';
import type { ServerEntry } from '../../../cluster/topology.ts';
import { toRoot, toServer } from '../../../rpc/call-table.ts';
import { opsCalls } from '../../calls.ts';
import { keyPollMs } from '../limits.ts';
import { type KeyState, SiteKeys } from './site-keys.ts';
import { Periodic } from '../../../platform/periodic.ts';
import { onTick } from '../../../platform/tick.ts';
import type { TenantHost } from '../../../replica/host.ts';
import type { NodeCalls } from '../../../rpc/node-calls.ts';
import type { SecretBox } from '../../../rpc/secret-box.ts';

interface KeyExchangeOptions {
  readonly host: TenantHost;
  readonly node: ClusterNode;
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  readonly secretKey: Uint8Array;
  /** Throws unless this server leads the root service. */
  readonly stored: () => KeyState;
}

export class KeyExchange extends SiteKeys {
  readonly #options: KeyExchangeOptions;
  #isStopped = false;

  constructor(options: KeyExchangeOptions) {
    const { host, calls, stored } = options;
    super({ ...options, directory: host.dataDirectory, disk: host.disk, logger: host.logger });
    this.#options = options;
    opsCalls.serve(calls, {
      'site.keys': stored,
      'site.storeKeys': async state => ({ isSaved: await this.#receive(state) }),
    });
  }

  /** Polls until the returned function is called. */
  keepCurrent(): () => void {
    const polls = new Periodic(onTick(this.#options.host.clock), keyPollMs, () => this.refresh()).start();
    return () => {
      this.#isStopped = true;
      polls.stop();
    };
  }

  /** Keeps the copy while the root service is unavailable. */
  async refresh(): Promise<void> {
    const { node, host } = this.#options;
    try {
      await this.#receive(await opsCalls.ask(toRoot(node.leaders), 'site.keys', {}));
    } catch (error) {
      if (isFatal(error) && !this.#isStopped) host.onFatal(error);
    }
  }

  /** Throws OBS_SITE_KEY_NOT_ROTATED unless every server has stored the keys. */
  async distribute(state: KeyState): Promise<void> {
    const { node, calls } = this.#options;
    const topology = await node.freshTopology();
    if (topology === null) throw new ObError('OBS_SERVER_STARTING');
    const send = async ({ nodeId, address }: ServerEntry): Promise<void> => {
      const request = opsCalls.ask(toServer(calls, nodeId), 'site.storeKeys', state);
      const problem = await request.then(
        ({ isSaved }) => (isSaved ? null : 'it cannot write to its data directory'),
        (error: Error) => error.message,
      );
      if (problem !== null)
        throw new ObError('OBS_SITE_KEY_NOT_ROTATED', {
          why: `${address} did not store the new one: ${problem}`,
        });
    };
    await Promise.all(topology.servers.map(send));
  }

  #receive(state: KeyState): Promise<boolean> {
    this.use(state);
    return this.save();
  }
}
