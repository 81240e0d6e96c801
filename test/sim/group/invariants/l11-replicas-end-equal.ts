/**
 * L11: after healing everybody who takes part has the same log, and the same machine from it. G2 says by
 * when, G6 that it stays so: a run that breaks this fails by their names.
 */
import { compareVersions, replicasOf } from '../../../../src/codec/config-record.ts';
import type { GroupWorld } from '../world.ts';

export function isConverged(world: GroupWorld): boolean {
  const leader = world.leader();
  const state = leader?.life?.log.state();
  if (leader === undefined || state === undefined || !world.operator.isTidy || !world.modes.isTidy)
    return false;
  if (state.maxLsn !== state.end.lsn || state.config.degraded.length > 0) return false;
  const { arbiter, version } = state.config;
  if (arbiter !== null) {
    const held = world.arbitration.recordOf(arbiter);
    if (held === undefined || compareVersions(held.version, version) !== 0) return false;
  }
  return replicasOf(state.config).every(id => {
    const { life } = world.node(id);
    const other = life?.log.state();
    return (
      life !== undefined &&
      other !== undefined &&
      !other.isImpaired &&
      compareVersions(other.config.version, version) === 0 &&
      other.end.lsn === state.end.lsn &&
      other.end.checksum === state.end.checksum &&
      world.node(id).appliedLsn === state.end.lsn &&
      life.machine.hash === leader.life?.machine.hash
    );
  });
}
