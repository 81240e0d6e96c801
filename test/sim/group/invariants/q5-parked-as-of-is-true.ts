/**
 * Q5: `parkedAsOf` of a follower is never later than the moment at which its leader stopped counting it as
 * parked. That holds also if the same heartbeat parks it again, since its higher layers only then learn that
 * it woke.
 */
import type { MonoMs } from '../../../../src/base/scalars.ts';
import type { GroupNode, Life } from '../node.ts';
import { hold, type MakeInvariant } from './invariant.ts';

interface Parking {
  readonly life: Life;
  readonly leader: GroupNode;
  /** Measured by the follower's clock. */
  endedAt?: MonoMs;
}

export const q5: MakeInvariant = world => {
  if (world.options.crowded === undefined) return {};
  const parkings = new Map<GroupNode, Parking>();
  return {
    afterEvent() {
      for (const { self, effects } of world.facts.steps)
        for (const effect of effects) {
          const parking = effect.kind === 'endRest' ? parkings.get(world.node(effect.node)) : undefined;
          if (parking?.leader.id === self) parking.endedAt ??= parking.life.clock.now();
        }
      for (const [node, parking] of parkings) {
        const { life, leader } = parking;
        if (node.life !== life) {
          parkings.delete(node);
          continue;
        }
        const rest = leader.view?.peers.find(peer => peer.node === node.id)?.rest;
        if (rest !== 'offered' && rest !== 'parked') parking.endedAt ??= life.clock.now();
        const asOf = life.log.parkedAsOf?.at ?? 0;
        hold(
          'Q5',
          asOf <= (parking.endedAt ?? Infinity),
          () => `${node.id} is parked as of ${asOf}, and ${leader.id} woke it at ${parking.endedAt}`,
        );
      }
      for (const { node, input, before, view } of world.facts.steps) {
        if (input.kind !== 'park' || before?.isParked === true || !view.isParked) continue;
        if (node.life !== undefined) parkings.set(node, { life: node.life, leader: world.node(input.from) });
      }
    },
  };
};
