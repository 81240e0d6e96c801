/** What an invariant of the group simulation is. */
import type { NodeId } from '../../../../src/base/scalars.ts';
import type { GroupWorld } from '../world.ts';

export interface Invariant {
  /** Checks the effects of the last event. Throws a `Violation` on failure. */
  readonly afterEvent?: () => void;
  /** Called when a node gets a new replica, which is not bound by the old replica's promises. */
  readonly forget?: (node: NodeId) => void;
  /** Checks the state at the end of a run. */
  readonly atEnd?: () => void;
}

/** Called once for each run, so that the invariant may keep state. */
export type MakeInvariant = (world: GroupWorld) => Invariant;

/** A broken invariant, by its id. */
class Violation extends Error {
  override readonly name = 'Violation';
  readonly id: string;

  constructor(id: string, what: string) {
    super(`${id}: ${what}`);
    this.id = id;
  }
}

/** Throws unless `condition` holds. */
export function hold(id: string, condition: boolean, what: () => string): asserts condition {
  if (!condition) throw new Violation(id, what());
}
