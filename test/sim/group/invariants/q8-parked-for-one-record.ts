/**
 * Q8: a follower is parked only under the proposal and the record of its offer, and its leader counts it only
 * under those.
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
  /** The last accepted offer, keyed by follower. */
  const taken = new Map<string, QuiesceOffer>();
  return {
    afterEvent() {
      for (const { self, input, effects, view } of world.facts.steps) {
        for (const effect of effects) {
          if (effect.kind === 'offerRest') made.set(`${self} ${effect.node}`, effect.offer);
          if (effect.kind === 'parked' && input.kind === 'park') taken.set(self, input.offer);
        }
        hold(
          'Q8',
          !view.isParked || isUnder(view, taken.get(self)),
          () => `${self} is parked under another proposal or record than it was offered`,
        );
        for (const peer of view.peers) {
          if (peer.rest !== 'parked') continue;
          hold(
            'Q8',
            isUnder(view, made.get(`${self} ${peer.node}`)),
            () => `${self} counts on ${peer.node} under another proposal or record than it offered`,
          );
        }
      }
    },
  };
};
