/** Log streams under rare and long faults, among many others, on overloaded servers, and at rest. */
import { testSwarm } from '../swarm-tests.ts';

testSwarm('harsh');
testSwarm('crowded');
testSwarm('leases');
testSwarm('quiet');
