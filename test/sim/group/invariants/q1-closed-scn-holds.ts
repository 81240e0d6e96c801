/**
 * Q1: no entry that is committed beyond the end that a closed SCN was given with has an SCN at or below it.
 * That holds for the process that gave it whatever the clocks do, and for all leaders while their wall clocks
 * agree within the margin.
 */
import { hold, type MakeInvariant } from './invariant.ts';

interface Origin {
  readonly process: object;
  readonly modeVersion: number;
}

export const q1: MakeInvariant = world => {
  if (world.options.quiescence === null) return {};
  const claims: (Origin & { readonly end: number; closed: number })[] = [];
  /** The origins of entries that no node has applied yet, by serial number. */
  const origins = new Map<number, Origin>();
  return {
    afterEvent() {
      for (const { node, serial } of world.facts.taken) {
        const { life, view } = node;
        if (serial !== undefined && life !== undefined && view !== undefined)
          origins.set(serial, { process: life, modeVersion: view.modeVersion });
      }
      for (const { entry, serial = -1 } of world.facts.applied) {
        const origin = origins.get(serial);
        if (origin === undefined) continue;
        origins.delete(serial);
        for (const { process, modeVersion, end, closed } of claims) {
          const isBound = process === origin.process || world.quiescence.hasSyncedClocks;
          if (!isBound || modeVersion !== origin.modeVersion || entry.endLsn <= end) continue;
          hold(
            'Q1',
            entry.scn > closed,
            () => `SCN ${entry.scn} is committed beyond ${end}, closed at ${closed}`,
          );
        }
      }
      for (const { life, view } of world.nodes) {
        if (life === undefined || view?.role !== 'leader' || world.options.clock.isOutOfBound) continue;
        const closed = life.log.closedScn();
        const { modeVersion, committed } = view;
        if (closed <= committed.scn) continue;
        const last = claims.findLast(({ process }) => process === life);
        if (last?.end === committed.lsn && last.modeVersion === modeVersion) last.closed = closed;
        else claims.push({ process: life, modeVersion, end: committed.lsn, closed });
      }
    },
  };
};
