/** The table of all pairs of a state and an event, and the part of it that a run selects. */
import { archiveStates } from './archive-states.ts';
import { events } from './events.ts';
import type { Pair, State, Store } from './world.ts';

export const states: readonly State[] = [...archiveStates];

/** CI runs one pair in this many. It shares no factor with the number of events, so each gets its turns. */
const stride = 7;

/** Pairs that once found a fault. CI runs them too. */
const kept: readonly string[] = [];

/** Pairs that still fail, with the start of their failure. The test fails if one of them passes. */
export const expectedFailures: Readonly<Record<string, RegExp>> = {};

export const nameOf = ({ state, event, store }: Pair): string => `${state.name}, ${event.name}, ${store}`;

/** Each pair comes with the archive of its turn first, and then with the other kind. */
const table = states.flatMap((state, row) =>
  events.map((event, column): Pair[] => {
    const stores: Store[] = (row + column) % 2 === 0 ? ['directory', 'bucket'] : ['bucket', 'directory'];
    return (state.store === undefined ? stores : [state.store]).map(store => ({ state, event, store }));
  }),
);

/** `selection` is `all` for each pair once, a regular expression for names, or undefined for CI's part. */
export function selectPairs(selection: string | undefined): Pair[] {
  if (selection === 'all') return table.flatMap(pairs => pairs.slice(0, 1));
  if (selection !== undefined) return table.flat().filter(pair => new RegExp(selection).test(nameOf(pair)));
  const isListed = (pair: Pair): boolean => kept.includes(nameOf(pair)) || nameOf(pair) in expectedFailures;
  return table.flatMap((pairs, index) =>
    pairs.filter((pair, turn) => isListed(pair) || (turn === 0 && index % stride === 0)),
  );
}
