/**
 * L5: accepted is not behind flushed, and committed goes back by a flashback only: by the cut, or by the copy
 * of another's database in which it was made.
 */
import type { GroupNode } from '../node.ts';
import { hold, type MakeInvariant } from './invariant.ts';

export const l5: MakeInvariant = world => ({
  afterEvent() {
    for (const { self, view, before, cuts } of world.facts.steps) {
      hold(
        'L5',
        view.maxLsn >= view.flushed.lsn,
        () => `${self} accepted ${view.maxLsn} and flushed ${view.flushed.lsn}`,
      );
      if (before === undefined || cuts || before.impaired === 'rebuilding') continue;
      hold(
        'L5',
        view.committed.lsn >= before.committed.lsn,
        () => `${self} went from committed ${before.committed.lsn} back to ${view.committed.lsn}`,
      );
    }
  },
});

/**
 * The committed end is not written down by itself: a start knows what the headers of later groups prove,
 * which may be less, and hears the rest from a leader. What may not go back over a restart is the log under
 * it, unless that is damaged (L10).
 */
export const l5OverRestart: MakeInvariant = world => {
  const committed = new Map<GroupNode, number>();
  /** Reported at the end, so that any invariant that the loss breaks on other nodes fails first. */
  let loss: string | undefined;
  return {
    afterEvent() {
      for (const { node, self, input, view, cuts } of world.facts.steps) {
        if (input.kind === 'boot' && !input.corrupt && !node.isRotten) {
          // A flashback that was noted before the crash is finished by the start.
          const had = Math.min(
            committed.get(node) ?? 0,
            input.meta.truncateTo?.lsn ?? Number.POSITIVE_INFINITY,
          );
          if (input.end.lsn < had)
            loss ??= `${self} had committed ${had}, and starts with log to ${input.end.lsn}`;
        }
        committed.set(node, cuts || view.impaired !== null ? 0 : view.committed.lsn);
      }
    },
    atEnd: () => hold('L5', loss === undefined, () => loss ?? ''),
  };
};
