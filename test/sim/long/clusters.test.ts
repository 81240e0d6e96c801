/** Two whole sites under seeded faults, through clean stops, with tenants that cool, and with one survivor. */
import { reversedSeeds } from '../direction.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('clusters', reversedSeeds(1));
testSwarm('planned', reversedSeeds(1));
testSwarm('cold', reversedSeeds(1));
testSwarm('survivor');
