/**
 * Q8: a follower is parked only under the proposal and the record of its offer, and its leader counts it only
 * under those. A follower of release 0.2.0 is counted only while its leader writes nothing.
 */
import { compareVersions } from '../../../../src/codec/config-record.ts';
import type { QuiesceOffer } from '../../../../src/codec/server-lease-message.ts';
import type { PalfView } from '../../../../src/palf/view.ts';
import { hold, type MakeInvariant } from './invariant.ts';

const isUnder = (view: PalfView, offer: QuiesceOffer | null | undefined): boolean =>
  view.promised === offer?.proposal && compareVersions(view.config.version, offer.version) === 0;

export const q8: MakeInvariant = world => {
  /** The last offer, keyed by leader and follower. */
  const made = new Map<string, QuiesceOffer | null>();
  /** The last accepted offer, keyed both by follower and by leader and follower. */
  const taken = new Map<string, { readonly offer: QuiesceOffer; readonly isPrevious: boolean }>();
  return {
    afterEvent() {
      for (const { node, self, input, effects, view } of world.facts.steps) {
        for (const effect of effects) {
          if (effect.kind === 'offerRest') made.set(`${self} ${effect.node}`, effect.offer);
          if (effect.kind !== 'parked' || input.kind !== 'park') continue;
          const parking = { offer: input.offer, isPrevious: world.quiescence.previous.has(node) };
          for (const name of [self, `${input.from} ${self}`]) taken.set(name, parking);
        }
        hold(
          'Q8',
          !view.isParked || isUnder(view, taken.get(self)?.offer),
          () => `${self} is parked under another proposal or record than it was offered`,
        );
        for (const peer of view.peers) {
          if (peer.rest !== 'parked') continue;
          const name = `${self} ${peer.node}`;
          hold(
            'Q8',
            isUnder(view, made.get(name)),
            () => `${self} counts on ${peer.node} under another proposal or record than it offered`,
          );
          const isWriting = view.writingSince !== null || view.maxLsn !== view.committed.lsn;
          hold(
            'Q8',
            !isWriting || taken.get(name)?.isPrevious !== true,
            () => `${self} writes while ${peer.node}, of release 0.2.0, is parked`,
          );
        }
      }
    },
  };
};
