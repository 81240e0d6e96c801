import { expect, test } from 'vitest';
import { targets } from '../hunt/targets.ts';

const outcomeOf = (name, ...parameters) => targets.find(each => each.name === name).outcome(...parameters);

test('a turn reports each failed seed, and the one in which its process died', () => {
  const begun = 'begins seed 7\nbegins seed 8\nbegins seed 9\n';
  const replay = seed => `npm run sim -- --swarm cold --seed ${seed}`;
  const summary = '{"nextSeed":10,"violations":1}\n';
  expect(outcomeOf('cold', 7, begun + summary, true)).toEqual({ seeds: 3, replays: [] });
  expect(outcomeOf('cold', 7, `${begun}${summary}replay: ${replay(8)}\n`, false).replays).toEqual([
    replay(8),
  ]);
  expect(outcomeOf('cold', 7, `${begun}replay: ${replay(8)}\n`, false).replays).toEqual([
    replay(8),
    replay(9),
  ]);
});

test('a failed test is replayed with its variables', () => {
  expect(outcomeOf('data-model', 7, '', false).replays).toEqual([
    'OBS_MODEL_SEEDS=7 npm run test:long -- test/sim/long/data-model.test.ts',
  ]);
});
