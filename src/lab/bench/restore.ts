/** Times a restore of incompressible rows from a directory up to the first query, against Litestream. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { assert } from '../../base/assert.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  keepOnlyLogs,
  measureRounds,
  secondsOf,
} from './bench.ts';
import { benchTenant, query } from './primary-site.ts';
import {
  archiveLog,
  createRows,
  fillTenant,
  insertMiB,
  measure,
  rowsPerMiB,
  runProgram,
  sizesMiB,
  startLargeSite,
} from './random-tenant.ts';
import { isOnPath } from './tools.ts';

async function run(context: BenchContext): Promise<Figures> {
  const { directory } = context;
  const { full, base } = sizesMiB(context);
  const location = await archiveOf(directory, full);
  const replica = isOnPath('litestream') ? await litestreamReplica(directory, full) : null;
  if (replica === null) context.note('litestream is not installed: its figures are left out');
  const { seconds, peakMiB, theirSeconds } = await measureRounds(context, `${full} MiB`, async () => ({
    ...(await restore(directory, location, full)),
    theirSeconds: replica === null ? Number.NaN : await litestreamSeconds(directory, replica),
  }));
  const { peakMiB: basePeakMiB } = await restore(directory, await archiveOf(directory, base), base);
  return {
    sizeMiB: full,
    restoreMiBPerSecond: full / seconds,
    ...(replica === null
      ? {}
      : { litestreamMiBPerSecond: full / theirSeconds, restoreToLitestream: theirSeconds / seconds }),
    peakMiB,
    basePeakMiB,
    memoryRatio: peakMiB / basePeakMiB,
  };
}

async function archiveOf(directory: string, sizeMiB: number): Promise<string> {
  const site = await startLargeSite(`source-${sizeMiB}`, directory);
  const location = `file://${directory}/archive-${sizeMiB}`;
  try {
    await fillTenant(site, sizeMiB, `${location}?create=true`);
    await archiveLog(site);
    await site.api.call('backup', { name: benchTenant });
    return location;
  } finally {
    await site.stop();
    site.wipe();
  }
}

async function restore(parent: string, from: string, sizeMiB: number): ReturnType<typeof measure> {
  const directory = await mkdtemp(join(parent, 'round-'));
  const site = await startLargeSite('target', directory);
  try {
    return await measure(site, async () => {
      await site.api.call('restore', { name: benchTenant, from });
      const last = await query(site, ['SELECT /*+ READ_CONSISTENCY(WEAK) */ max(id) FROM blobs']);
      assert(Number(last) === sizeMiB * rowsPerMiB, 'the restored tenant has every row');
    });
  } finally {
    await site.stop();
    keepOnlyLogs(directory);
  }
}

async function litestreamReplica(directory: string, sizeMiB: number): Promise<string> {
  const path = join(directory, 'litestream.db');
  const database = new Database(path);
  database.pragma('journal_mode = WAL');
  database.exec(createRows);
  for (let filled = 0; filled < sizeMiB; filled += 4) database.exec(insertMiB(4));
  database.close();
  const replica = `file://${directory}/litestream-replica`;
  await runProgram('litestream', ['replicate', '-once', path, replica]);
  return replica;
}

async function litestreamSeconds(directory: string, replica: string): Promise<number> {
  const path = join(directory, 'litestream-restored.db');
  const seconds = await secondsOf(() => runProgram('litestream', ['restore', '-o', path, replica]));
  await rm(path);
  return seconds;
}

export const restoreBench: Bench = {
  name: 'restore',
  description: "restoring incompressible rows to a queryable tenant, against Litestream's restore",
  goals: { restoreToLitestream: { atLeast: 2.5, optional: true }, memoryRatio: { atMost: 1.5 } },
  smallGoals: {},
  shortRounds: 3,
  run,
};
