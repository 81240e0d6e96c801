/** E12: a healthy leader that must drain transactions first transfers leadership only on request. */
import { hold, type MakeInvariant } from './invariant.ts';

export const e12: MakeInvariant = world => {
  /** Nodes whose disk was slow at some time in their current term. */
  const slow = new Set();
  return {
    afterEvent() {
      for (const { self, effects, view } of world.facts.steps) {
        if (!view.isHealthy) slow.add(self);
        const handsOver = effects.some(
          effect => effect.kind === 'send' && effect.message.kind === 'hand-over',
        );
        const wasRequested = effects.some(
          effect => effect.kind === 'reply' && effect.outcome.kind === 'transferred',
        );
        if (world.options.isUserStream && handsOver)
          hold('E12', wasRequested || slow.has(self), () => `${self} handed over without a request`);
        if (view.role !== 'leader') slow.delete(self);
      }
    },
  };
};
