/**
 * Bytes that `reinstate` transfers for a 1 GB tenant (`--small`: 50 MB) with 1 MB of divergence: 1,000 lost
 * updates of 1 KB, each in a different page.
 */
import type { Bench, BenchContext, Figures } from './bench.ts';
import { benchTenant as name, query, startBenchPrimary, startBenchStandby } from './primary-site.ts';

const megabyte = 1_000_000;
const rowBytes = 1_000;
const rowsPerMegabyte = megabyte / rowBytes;

/** A table of `megabytes` MB with dense ids. */
const fill = (megabytes: number): string[] => [
  'CREATE TABLE data (id INT PRIMARY KEY, v TEXT)',
  `INSERT INTO data VALUES ${Array.from({ length: rowsPerMegabyte }, (_, id) => `(${id}, '${'x'.repeat(rowBytes)}')`).join()}`,
  ...Array.from(
    { length: megabytes - 1 },
    (_, index) =>
      `INSERT INTO data SELECT id + ${(index + 1) * rowsPerMegabyte}, v FROM data WHERE id < ${rowsPerMegabyte}`,
  ),
];

/** One transaction for each of 1 MB of rows, spread over the table. */
const scatter = (megabytes: number): string[] =>
  Array.from(
    { length: rowsPerMegabyte },
    (_, index) => `UPDATE data SET v = '${'y'.repeat(rowBytes)}' WHERE id = ${index * megabytes}`,
  );

async function run(context: BenchContext): Promise<Figures> {
  await using old = await startBenchPrimary(context.directory, 0);
  const megabytes = context.small ? 50 : 1_000;
  await query(old, fill(megabytes));
  await old.api.call('tenant-checkpoint', { name });
  await using standby = await startBenchStandby(context.directory, old);
  await standby.stop();
  await query(old, scatter(megabytes));
  await old.kill();
  await standby.start();
  await standby.api.call('failover', { name, force: true });
  await old.start();
  const startedMs = performance.now();
  const { transferredBytes, databaseBytes, saved } = await old.api.call('reinstate', { name });
  return {
    transferredMB: transferredBytes / megabyte,
    databaseMB: databaseBytes / megabyte,
    lostRows: saved?.changedRows ?? 0,
    reinstateMs: performance.now() - startedMs,
  };
}

export const reinstateBench: Bench = {
  name: 'reinstate',
  description: 'bytes transferred to reinstate a 1 GB tenant with 1 MB of divergence',
  goals: { transferredMB: { atMost: 10 } },
  run,
};
