/** Syncs the site's TLS keys to all servers. The root service pushes a new key; servers poll for the rest. */
import { z } from 'zod';
import { isFatal, ObError } from '../../base/errors.ts';
import { rootCallMs } from '../../base/limits.ts';
import { sysTenantId } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { predates, type ServerEntry } from '../../cluster/topology.ts';
import { keyPollMs, siteCallMs } from '../../ops/site/limits.ts';
import { type KeyState, keyStateSchema, SiteKeys } from '../../ops/site/site-keys.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { TenantHost } from '../../replica/host.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';

interface KeyExchangeOptions {
  readonly host: TenantHost;
  readonly node: ClusterNode;
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  readonly secretKey: Uint8Array;
  /** Throws unless this server leads the root service. */
  readonly stored: () => KeyState;
}

const context = 'site key exchange';
const sealedBody = z.object({ sealed: z.string() });

export class KeyExchange extends SiteKeys {
  readonly #options: KeyExchangeOptions;
  #isStopped = false;

  constructor(options: KeyExchangeOptions) {
    const { host, calls, stored } = options;
    super({ ...options, directory: host.dataDirectory, disk: host.disk });
    this.#options = options;
    calls.onRequest('site.keys', async () => this.#seal(stored()));
    calls.onRequest('site.storeKeys', async body => ({ isSaved: await this.#receive(body) }));
  }

  /** Returns a server whose release has one fixed key and does not serve proxies at its peer port. */
  olderServer(): ServerEntry | undefined {
    return this.#options.node.topology?.servers.find(predates('0.4'));
  }

  /** Polls until the returned function is called. */
  keepCurrent(): () => void {
    const polls = new Periodic(this.#options.host.clock, keyPollMs, () => this.refresh()).start();
    return () => {
      this.#isStopped = true;
      polls.stop();
    };
  }

  /** Keeps the copy while the root service is unavailable. */
  async refresh(): Promise<void> {
    const { node, host } = this.#options;
    const options = { findMs: rootCallMs, timeoutMs: siteCallMs, repeatable: true };
    try {
      await this.#receive(await node.leaders.ask(sysTenantId, 'the root service', 'site.keys', {}, options));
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
      const request = calls.request(nodeId, 'site.storeKeys', this.#seal(state), { timeoutMs: siteCallMs });
      const problem = await request.then(
        response =>
          (response as { isSaved: boolean }).isSaved ? null : 'it cannot write to its data directory',
        (error: Error) => error.message,
      );
      if (problem !== null)
        throw new ObError('OBS_SITE_KEY_NOT_ROTATED', {
          why: `${address} did not store the new one: ${problem}`,
        });
    };
    await Promise.all(topology.servers.map(send));
  }

  #seal(state: KeyState): object {
    return { sealed: encryptJson(this.#options.box, context, state) };
  }

  #receive(body: unknown): Promise<boolean> {
    const { sealed } = parseBody(sealedBody, body);
    this.use(parseBody(keyStateSchema, decryptJson(this.#options.box, context, sealed)));
    return this.save();
  }
}
