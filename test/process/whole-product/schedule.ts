/** Draws the layout and the events of a run from its seed. */
import { directionOf } from '../../sim/direction.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { claims } from './claims.ts';
import { type Layout, sleepingTenants, writtenTenants } from './deployment.ts';
import { commands, type Event, faults } from './events.ts';
import { outages } from './sleepers.ts';

export interface Round {
  readonly tenant: string;
  readonly events: readonly { name: string; event: Event; at: 'primary' | 'standby'; random: SimRandom }[];
}

/**
 * A round starts healthy. It has up to three faults, and then either commands or a test of what `status`
 * claims. Every third round, and the last one, uses the tenant that has slept longest.
 */
export function drawSchedule(drawn: number, eventsMin: number): { layout: Layout; rounds: Round[] } {
  const { seed, isReversed } = directionOf(drawn);
  const random = new SimRandom(seed);
  const layout: Layout = {
    isReversed,
    hasObserver: seed % 3 !== 0,
    hasArchive: seed % 4 !== 2,
    servers: [seed % 5 === 0 ? 3 : 1, seed % 20 === 0 ? 3 : 1],
  };
  const draw = (table: Record<string, Event>, length: number): Round['events'] => {
    const names = Object.entries(table).flatMap(([name, { weight, needs }]) =>
      needs?.(layout) === false ? [] : Array<string>(weight).fill(name),
    );
    return Array.from({ length }, () => {
      const name = random.pick(names);
      return { name, event: table[name], at: random.pick(['primary', 'standby']), random: random.fork() };
    });
  };
  const rounds: Round[] = [];
  const isShort = () => rounds.flatMap(({ events }) => events).length < eventsMin;
  for (let uses = 0; isShort();) {
    const ending = random.chance(1, 3)
      ? draw(claims, 1)
      : [...draw(commands, 1), ...draw(faults, random.between(0, 1)), ...draw(commands, 1)];
    rounds.push({
      tenant: random.pick(writtenTenants),
      events: [...draw(faults, random.between(1, 3)), ...ending],
    });
    if (rounds.length % 3 === 2 || !isShort())
      rounds.push({ tenant: sleepingTenants[uses++ % sleepingTenants.length], events: draw(outages, 1) });
  }
  return { layout, rounds };
}
