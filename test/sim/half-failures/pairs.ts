/** The table of all pairs of a state and an event, and the part of it that a run selects. */
import { answeringStates, archiveStates } from './archive-states.ts';
import { diskStates } from './disk-states.ts';
import { events } from './events.ts';
import type { Event, Series, State, Store } from './world.ts';

export const states: readonly State[] = [...archiveStates, ...answeringStates];

/** Of its states, CI runs one pair in this many. It shares no factor with the number of events, so each gets its turns. */
const stride = 4;

/** Pairs that once found a fault. CI runs each on sites of its own. */
const kept: readonly string[] = [
  'full disk at standby, restart, directory',
  'full disk at standby, switchover, directory',
  'full disk at standby, failover, bucket',
  'older archive at both, failover, directory',
  'mirrored archive at primary, failover, bucket',
  'mirrored archive at standby, failover, directory',
];

/** Pairs that still fail, with their failure. Each runs on sites of its own, and must not pass. */
export const expectedFailures: Readonly<Record<string, RegExp>> = {
  // The copy is seconds old, so it has the latest stamps of both sites. docs/start/guarantees.md lists this case.
  'older archive at primary, failover, bucket': /^two primaries/,
  'older archive at standby, failover, directory': /^two primaries/,
};

/** As a regular expression, the name selects the series. */
export function nameOf({ state, store, events: chosen }: Series): string {
  const names = chosen.map(({ name }) => name).join('|');
  return `${state.name}, ${chosen.length === 1 ? names : `(${names})`}, ${store}`;
}

/** `selection` is `all` for each pair once, a regular expression for names, or undefined for CI's part. */
export function selectSeries(selection: string | undefined): Series[] {
  return [...archiveStates, ...diskStates, ...answeringStates].flatMap((state, row) => {
    const turns: Store[] = row % 2 === 0 ? ['directory', 'bucket'] : ['bucket', 'directory'];
    return (state.store === undefined ? turns : [state.store]).flatMap((store, turn) => {
      const pairName = (event: Event): string => nameOf({ state, store, events: [event] });
      const isChosen = (event: Event, column: number): boolean => {
        if (selection === 'all') return turn === 0;
        if (selection !== undefined) return new RegExp(selection).test(pairName(event));
        return turn === 0 && state.isInCi && (row * events.length + column) % stride === 0;
      };
      const standsAlone = (event: Event): boolean =>
        pairName(event) in expectedFailures || (selection === undefined && kept.includes(pairName(event)));
      const alone = events.filter(
        (each, at) => standsAlone(each) && (selection === undefined || isChosen(each, at)),
      );
      const together = events.filter((each, at) => !standsAlone(each) && isChosen(each, at));
      return [together, ...alone.map(each => [each])].flatMap(chosen =>
        chosen.length === 0 ? [] : { state, store, events: chosen },
      );
    });
  });
}
