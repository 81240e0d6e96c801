/** Servers that lack one pacing rule. A scale model must set its limits before it loads this file. */
import { DormantReplicas } from '../../../src/replica/lifecycle/dormant-replicas.ts';
import { wakeSlots } from '../../../src/replica/limits.ts';
import { type Patch, together, wrap } from '../patch.ts';

const unlimitedSlots =
  (lane: keyof typeof wakeSlots): Patch =>
  isOn => {
    const value = wakeSlots[lane];
    const unlimited = { calm: Infinity, busy: Infinity, behind: Infinity };
    Object.defineProperty(wakeSlots, lane, { get: () => (isOn() ? unlimited : value) });
    return () => void Object.defineProperty(wakeSlots, lane, { value });
  };

export const recoveryMutants: Readonly<Record<string, Patch>> = {
  'eager-start': wrap(
    DormantReplicas.prototype,
    it => it.openInBackground,
    function (_real, ids) {
      return this.openNow(ids);
    },
  ),
  'no-background-slots': together(unlimitedSlots('guests'), unlimitedSlots('background')),
  'no-client-slots': unlimitedSlots('clients'),
};
