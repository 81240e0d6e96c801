/** The list of benchmarks. */
import { applyBench } from './apply.ts';
import { archiveBench } from './archive.ts';
import type { Bench } from './bench.ts';
import { commitBench } from './commit.ts';
import { dayBench } from './day.ts';
import { fleetBench } from './fleet.ts';
import { flushBench } from './flush.ts';
import { interfacesBench } from './interfaces/interfaces.ts';
import { lagBench } from './lag.ts';
import { memoryBench } from './memory.ts';
import { migrationBench } from './migration.ts';
import { clusterBench, moveBench, pairBench } from './pauses/benches.ts';
import { restoreBench } from './restore.ts';
import { rtoBench } from './rto.ts';
import { switchoverBench } from './switchover.ts';
import { vectorsBench } from './vectors.ts';

export const benches: readonly Bench[] = [
  dayBench,
  interfacesBench,
  commitBench,
  applyBench,
  lagBench,
  switchoverBench,
  clusterBench,
  pairBench,
  moveBench,
  memoryBench,
  fleetBench,
  migrationBench,
  flushBench,
  rtoBench,
  vectorsBench,
  archiveBench,
  restoreBench,
];
