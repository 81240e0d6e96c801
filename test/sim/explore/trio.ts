/**
 * Who the explorer looks at: two replicas and an arbiter, how patient they are, and the links between them.
 */
import { lsn, type NodeId, nodeId, scn } from '../../../src/base/scalars.ts';
import { palfSettingsDefault, type PalfSettings } from '../../../src/palf/settings.ts';

export const settings: PalfSettings = {
  ...palfSettingsDefault,
  // A scale model, in which everything happens at a multiple of 20 ms. A state has no absolute time, so the
  // slots of renewals must be that short too. `group` runs the servers' slots.
  leaseMs: 360,
  renewMs: 120,
  renewalParts: 6,
  canvassMs: 20,
  arbitrationTimeoutMs: 380,
};
export const [a, b, z] = [nodeId('a'), nodeId('b'), nodeId('z')];
export const replicas = [a, b] as const;
export const nodes: readonly NodeId[] = [a, b, z];
/** The arbiter's index among the nodes. */
export const arbiterAt = 2;
export const start = { lsn: lsn(0), scn: scn(0), checksum: 0 };
