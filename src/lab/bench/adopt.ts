/** Compares adoption of incompressible rows with `sqlite3 .backup`, and measures peak memory at two sizes. */
import { execFile } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import Database from 'better-sqlite3';
import { program } from '../local-process.ts';
import { LocalSite } from '../local-site.ts';
import { type Bench, type BenchContext, type Figures, measureRounds } from './bench.ts';
import { sumWithWorkers } from './machine.ts';

const samplingMs = 50;

/** 0 for a process that has ended. */
function peakMiB(pid = 0): number {
  try {
    return sumWithWorkers(
      pid,
      each => Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${each}/status`, 'utf8'))?.[1] ?? 0) / 1024,
    );
  } catch {
    return 0;
  }
}

async function timed(command: string, words: readonly string[]): Promise<{ seconds: number; peak: number }> {
  const started = performance.now();
  const running = promisify(execFile)(command, words);
  let peak = 0;
  const sampler = setInterval(() => {
    peak = Math.max(peak, peakMiB(running.child.pid));
  }, samplingMs);
  await running.finally(() => clearInterval(sampler));
  return { seconds: (performance.now() - started) / 1000, peak };
}

function generate(path: string, mebibytes: number): void {
  new Database(path)
    .exec(`CREATE TABLE item (id INTEGER PRIMARY KEY, body BLOB);
      WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${mebibytes * 1024})
      INSERT INTO item SELECT i, randomblob(1000) FROM n`)
    .close();
}

async function measure(context: BenchContext, mebibytes: number) {
  const [source, copy] = [join(context.directory, 'source.db'), join(context.directory, 'copy.db')];
  generate(source, mebibytes);
  const medians = await measureRounds(context, `${mebibytes} MiB`, async () => {
    const backup = await timed('sqlite3', [source, `.backup '${copy}'`]);
    rmSync(copy);
    await using site = new LocalSite('adopt', context.directory);
    site.wipe();
    await site.start();
    const words = ['tenant', 'create', 'bench', '--from-sqlite', source, '--config', site.configFile];
    const { seconds, peak } = await timed(process.execPath, [program, ...words]);
    return { adopt: seconds, backup: backup.seconds, command: peak, server: peakMiB(site.pid) };
  });
  rmSync(source);
  return medians;
}

async function run(context: BenchContext): Promise<Figures> {
  const [smallMiB, largeMiB] = context.small ? [8, 32] : [100, context.long ? 1024 : 256];
  const small = await measure(context, smallMiB);
  const large = await measure(context, largeMiB);
  return {
    databaseMiB: largeMiB,
    adoptMiBPerSecond: largeMiB / large.adopt,
    backupMiBPerSecond: largeMiB / large.backup,
    adoptVsBackup: large.backup / large.adopt,
    commandPeakMiB: large.command,
    serverPeakMiB: large.server,
    memoryGrowth: Math.max(large.command / small.command, large.server / small.server),
  };
}

export const adoptBench: Bench = {
  name: 'adopt',
  description: 'adoption of a SQLite file beside sqlite3 .backup, and its peak memory; needs sqlite3',
  goals: { adoptVsBackup: { atLeast: 0.5 }, memoryGrowth: { atMost: 1.5 } },
  shortRounds: 3,
  run,
};
