/**
 * Checks that all servers are configured with the same lease duration. Safety does not depend on this,
 * because followers honour a lease for the duration that its leader requested. A periodic warning names each
 * server whose setting differs from that of the root service leader.
 */
import { ObError } from '../../base/errors.ts';
import type { MonoMs, NodeId } from '../../base/scalars.ts';
import type { Logger } from '../../platform/logger.ts';
import { leaseDiffersLogMs } from '../limits.ts';
import type { Report } from '../topology.ts';

export class LeaseCheck {
  readonly #leaseMs: number;
  readonly #logger: Logger;
  readonly #toldAt = new Map<NodeId, MonoMs>();

  constructor(leaseMs: number, logger: Logger) {
    this.#leaseMs = leaseMs;
    this.#logger = logger;
  }

  look({ server, leaseMs }: Pick<Report, 'server' | 'leaseMs'>, now: MonoMs): void {
    const { nodeId, address } = server;
    if (leaseMs === undefined || leaseMs === this.#leaseMs) {
      this.#toldAt.delete(nodeId);
      return;
    }
    const toldAt = this.#toldAt.get(nodeId);
    if (toldAt !== undefined && now - toldAt < leaseDiffersLogMs) return;
    this.#toldAt.set(nodeId, now);
    const differs = new ObError('OBS_CLUSTER_LEASE_DIFFERS', {
      address,
      theirs: leaseMs,
      ours: this.#leaseMs,
    });
    this.#logger.warn({ ...differs.toJSON() }, 'servers have different lease settings');
  }
}
