/**
 * Makes one stopped replica the only member of its log stream, after its majority is lost for good. Pure.
 *
 * A sole voter commits its whole durable log, which includes every write that this replica acknowledged (C7).
 */
import { type Lsn, type NodeId, proposalId } from '../base/scalars.ts';
import type { MetaImage } from '../codec/meta-image.ts';

/** Lost members may have held elections that the survivor missed, and proxies prefer the higher proposal. */
const missedElectionsMax = 1_000;

/** Returns why a replica whose valid log ends at `end` holds no consistent state, or null if it does. */
export function whyNotWhole({ impaired, accepted, checkpointLsn }: MetaImage, end: Lsn): string | null {
  if (impaired === 'rebuilding' || end < checkpointLsn) return 'it was being rebuilt';
  return accepted === 0 ? 'it had not yet caught up with a leader' : null;
}

/** `self` must be a new node id, so that no record of a lost member counts this replica's vote (C8). */
export function asSoleMember(meta: MetaImage, self: NodeId): MetaImage {
  const { config } = meta;
  const version = { ...config.version, sequence: config.version.sequence + 1 };
  return {
    ...meta,
    self,
    promised: proposalId(meta.promised + missedElectionsMax),
    impaired: null,
    config: { ...config, version, members: [self], learners: [], degraded: [], arbiter: null },
  };
}
