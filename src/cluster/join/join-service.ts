/**
 * The requests by which a server joins a cluster: describe itself, prepare, and become a member. It also runs
 * the bootstrap when an operator requests it. The prepared state is stored in `join.json` in the data
 * directory.
 */
import { z } from 'zod';
import type { BootstrapReport } from '../../api/cluster/cluster-types.ts';
import type { Progress } from '../../api/tenant-types.ts';
import { netAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { rootOrderMs } from '../../base/limits.ts';
import { parseJson } from '../../codec/json-bytes.ts';
import type { Disk } from '../../platform/disk.ts';
import type { Random } from '../../platform/random.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { clusterCalls } from '../calls.ts';
import { joinBox } from '../cluster-secret.ts';
import { bootstrapCluster } from './bootstrap.ts';
import { type JoinState, joinStateSchema } from './join-plan.ts';
import { WaitingServer, type WaitingServerPorts } from './waiting-server.ts';

const formatVersion = 1;
const stored = joinStateSchema.extend({
  format: z.literal('obstandby-join'),
  version: z.literal(formatVersion),
});

export interface JoinServiceOptions {
  readonly calls: NodeCalls;
  readonly description: WaitingServerPorts['description'];
  readonly directory: WaitingServerPorts['directory'] & { readonly secretKey: Uint8Array };
  readonly disk: Disk;
  /** The path of `join.json`. */
  readonly path: string;
  readonly secret: string;
  readonly random: Random;
}

export class JoinService {
  readonly server: WaitingServer;
  readonly stop: () => void;
  readonly #options: JoinServiceOptions;

  private constructor(options: JoinServiceOptions, server: WaitingServer) {
    this.#options = options;
    this.server = server;
    this.stop = clusterCalls.serve(options.calls, {
      'join.describe': () => server.describe(),
      'join.prepare': plan => server.prepare(plan),
      'join.commit': ({ planId }) => server.commit(planId),
      'join.abandon': ({ planId }) => server.abandon(planId),
      'join.admit': ({ cluster, sealedKey }) => server.admit(cluster, sealedKey),
    });
  }

  static async open(options: JoinServiceOptions): Promise<JoinService> {
    const { description, directory, secret, random } = options;
    const server = await WaitingServer.open({
      description,
      directory,
      store: joinStore(options.disk, options.path),
      openKey: (sealedKey, clusterId) => {
        const hex = joinBox(secret, clusterId, random).open(Buffer.from(sealedKey, 'base64'), 'join');
        return new Uint8Array(Buffer.from(hex, 'hex'));
      },
    });
    return new JoinService(options, server);
  }

  /** Throws OBS_CLUSTER_*, OBS_NODE_SECRET. */
  bootstrap(addresses: readonly string[], progress: Progress): Promise<BootstrapReport> {
    const { calls, directory, secret, random } = this.#options;
    return bootstrapCluster({
      self: this.server,
      addresses,
      ask: (address, op, body) => calls.requestAt(netAddress(address), op, body, { timeoutMs: rootOrderMs }),
      newPlanId: () => random.uuid(),
      sealKey: planId => sealedJoinKey(secret, planId, directory.secretKey, random),
      progress,
    });
  }
}

/** Encrypts a cluster's key for a joining server. */
export function sealedJoinKey(secret: string, clusterId: string, key: Uint8Array, random: Random): string {
  const sealed = joinBox(secret, clusterId, random).seal(Buffer.from(key).toString('hex'), 'join');
  return Buffer.from(sealed).toString('base64');
}

function joinStore(disk: Disk, path: string): WaitingServerPorts['store'] {
  return {
    async load() {
      const bytes = await disk.readFile(path);
      if (bytes === undefined) return null;
      const parsed = stored.safeParse(parseJson(bytes));
      if (!parsed.success)
        throw new ObError('OBS_CLUSTER_FILE_DAMAGED', {
          path,
          why: 'its contents do not have the expected format',
        });
      return { plan: parsed.data.plan, phase: parsed.data.phase };
    },
    async save(state: JoinState | null) {
      if (state === null) return disk.remove(path);
      const text = JSON.stringify({ format: 'obstandby-join', version: formatVersion, ...state });
      await disk.replaceFile(path, Buffer.from(`${text}\n`));
    },
  };
}
