/**
 * M4: where the log was sealed for another access mode, nothing that was written before is committed behind
 * it.
 */
import { must } from '../../../../src/base/assert.ts';
import type { Lsn } from '../../../../src/base/scalars.ts';
import type { Branch } from '../truth.ts';
import { hold, type MakeInvariant } from './invariant.ts';

interface Seal {
  readonly modeVersion: number;
  readonly at: Lsn;
  readonly branch: Branch;
}

export const m4: MakeInvariant = world => {
  /** The mode version in which each write was accepted. */
  const modes = new Map<number, number>();
  const seals: Seal[] = [];
  return {
    afterEvent() {
      for (const { node, serial } of world.facts.taken)
        if (serial !== undefined && node.view !== undefined) modes.set(serial, node.view.modeVersion);
      for (const { node, effects, view } of world.facts.steps)
        for (const effect of effects)
          if (effect.kind === 'reply' && effect.outcome.kind === 'mode-changed' && view.sealed !== null) {
            const { modeVersion } = effect.outcome;
            seals.push({ modeVersion, at: view.sealed.lsn, branch: world.branchOf(node) });
          }
      for (const { node, entry, serial } of world.facts.applied) {
        const mode = serial === undefined ? undefined : modes.get(serial);
        if (mode === undefined) continue;
        const branch = world.branchOf(node);
        const broken = seals.find(
          seal => seal.modeVersion > mode && entry.endLsn > seal.at && branch.descendsFrom(seal.branch),
        );
        hold(
          'M4',
          broken === undefined,
          () =>
            `${node.id} shows a write of mode version ${mode} at LSN ${entry.endLsn}, version ${must(broken, 'seal').modeVersion} sealed the log at ${must(broken, 'seal').at}`,
        );
      }
    },
  };
};
