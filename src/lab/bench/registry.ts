/** The list of benchmarks. */
import { adoptBench } from './adopt.ts';
import { applyBench } from './apply.ts';
import { arbitrationBench } from './arbitration.ts';
import { archiveBench } from './archive.ts';
import { autoFailoverBench } from './auto-failover.ts';
import type { Bench } from './bench.ts';
import { captureBench } from './capture.ts';
import { clientBench } from './client.ts';
import { columnstoreBench } from './columnstore.ts';
import { commitBench } from './commit.ts';
import { continuityBench } from './continuity.ts';
import { dayBench } from './day.ts';
import { fleetBench } from './fleet.ts';
import { flushBench } from './flush.ts';
import { interfacesBench } from './interfaces/interfaces.ts';
import { lagBench } from './lag.ts';
import { memoryBench } from './memory.ts';
import { migrationBench } from './migration.ts';
import { neighboursBench } from './neighbours.ts';
import { observeBench } from './observe.ts';
import { oltpBench } from './oltp.ts';
import { protectionBench } from './protection.ts';
import { proxyBench } from './proxy.ts';
import { reinstateBench } from './reinstate.ts';
import { restoreBench } from './restore.ts';
import { rtoBench } from './rto.ts';
import { siteBench } from './site.ts';
import { streamsBench } from './streams.ts';
import { switchoverBench } from './switchover.ts';
import { vectorsBench } from './vectors.ts';

export const benches: readonly Bench[] = [
  dayBench,
  interfacesBench,
  captureBench,
  commitBench,
  oltpBench,
  protectionBench,
  applyBench,
  lagBench,
  switchoverBench,
  siteBench,
  autoFailoverBench,
  memoryBench,
  fleetBench,
  neighboursBench,
  migrationBench,
  flushBench,
  rtoBench,
  streamsBench,
  arbitrationBench,
  observeBench,
  proxyBench,
  continuityBench,
  clientBench,
  adoptBench,
  vectorsBench,
  archiveBench,
  restoreBench,
  reinstateBench,
  columnstoreBench,
];
