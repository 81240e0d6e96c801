/** A time on both local clocks. The monotonic clock stops during a suspend, and the wall clock can be set. */
import { type Clock, systemWall } from '../platform/clock.ts';
import { elapsedMs, type Instant } from '../role/observer/protocol.ts';

export type Moment = Instant;

export const momentOf = (clock: Clock): Moment => ({ at: clock.now(), wall: systemWall(clock) });

/** Uses the clock that shows more elapsed time, so that a suspend or a clock change overestimates the age. */
export const ageMs = (clock: Clock, since: Moment): number => elapsedMs(since, momentOf(clock));
