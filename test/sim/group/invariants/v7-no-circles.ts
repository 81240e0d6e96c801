/** V7: a run has an end; one that goes in circles has too many events, whether or not they do anything. */
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';

const eventsMax = 400_000;

export function v7({ loop }: GroupWorld): void {
  hold('V7', loop.steps <= eventsMax, () => `${eventsMax} events without an end`);
}
