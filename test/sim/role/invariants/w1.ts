/**
 * W1: at most one site takes writes at any instant, as long as nobody has failed over from a primary that
 * still ran. A failover does not start beside a switchover target that its own log names, unless it probed
 * that site or is forced.
 */
import type { RoleInvariant } from './invariant.ts';

export const w1: RoleInvariant = {
  id: 'W1',
  check(world) {
    for (const { name, row, log } of world.sites) {
      const last = log.at(-1);
      if (row.step !== 'F2' || row.operation?.forced !== false || last?.kind !== 'role') continue;
      if (row.operation.overrides?.includes('primary') === true) continue;
      const { target = name, epoch, operationId } = last.entry;
      const isKnown =
        target === name || epoch < row.epoch || row.heirs?.some(({ site }) => site === target) === true;
      if (!isKnown && !row.cancelled.includes(operationId))
        return `${name} fails over on a log sealed for ${target}, which it did not probe`;
    }
    const writable = world.primaries().map(site => site.name);
    return writable.length <= 1 || world.failedOver ? null : `writable at once: ${writable.join(' and ')}`;
  },
};
