/** Finds a tenant's servers that predate protection modes. As leaders they would not wait for the standby. */
import { isSurvivable } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { ReplicaHost } from '../host.ts';
import { memberRequestMs } from '../limits.ts';

/** A request between nodes that does nothing; an earlier release rejects it as unknown. */
export const protectionProbeOp = 'replica.protects';

export class MemberReleases {
  readonly #host: Pick<ReplicaHost, 'cluster' | 'self'>;
  readonly #tenant: string;
  readonly #isCurrent = new Map<NodeId, boolean>();

  constructor(host: Pick<ReplicaHost, 'cluster' | 'self'>, tenant: string) {
    this.#host = host;
    this.#tenant = tenant;
  }

  /** A server that was found to run an earlier release, in words; or null. */
  get outdated(): string | null {
    const node = this.#others().find(each => this.#isCurrent.get(each) === false);
    return node === undefined ? null : `server ${this.#nameOf(node)} runs a release without protection modes`;
  }

  /** Queries the servers not known to be current. Resolves with why one cannot be relied on, or null. */
  async check(): Promise<string | null> {
    const unsure = this.#others().filter(node => this.#isCurrent.get(node) !== true);
    await Promise.all(unsure.map(node => this.#probe(node)));
    const silent = unsure.find(node => !this.#isCurrent.has(node));
    if (silent === undefined) return this.outdated;
    return this.outdated ?? `server ${this.#nameOf(silent)} does not respond, so its release is unknown`;
  }

  async #probe(node: NodeId): Promise<void> {
    try {
      await this.#host.cluster?.links.request(node, protectionProbeOp, {}, { timeoutMs: memberRequestMs });
      this.#isCurrent.set(node, true);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (error.code === 'OBS_NODE_BAD_REQUEST') this.#isCurrent.set(node, false);
    }
  }

  #others(): readonly NodeId[] {
    return this.#host.cluster?.replicasOf(this.#tenant).filter(node => node !== this.#host.self) ?? [];
  }

  #nameOf(node: NodeId): string {
    return this.#host.cluster?.endpointsOf(node)?.cluster ?? node;
  }
}
