/** Workers that are lost at any request: on a leader and a follower alone, and in two whole sites. */
import { testSwarm } from '../swarm-tests.ts';

testSwarm('lost-workers');
testSwarm('lost-site-workers');
