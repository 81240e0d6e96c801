/** G7: a run has an end; one that goes in circles has too many events, whether or not they do anything. */
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';

const eventsMax = 400_000;

export function g7({ loop }: GroupWorld): void {
  hold('G7', loop.steps <= eventsMax, () => `${eventsMax} events without an end`);
}
