/** Histories of SQL sessions, and the mutants that they catch. */
import { testSwarm } from '../swarm-tests.ts';

testSwarm('sessions');
