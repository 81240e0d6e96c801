/** A primary and a standby, each with a log of one member. */
import { expect, test } from 'vitest';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { LogWorld } from '../sites/world.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('sites');

test.for([1_001, 1_002, 1_003])('seed %i decides everything: run twice, it is the same', async seed => {
  const run = () => new LogWorld(seed, LogStream.open).run(seed);
  expect(await run()).toEqual(await run());
});
