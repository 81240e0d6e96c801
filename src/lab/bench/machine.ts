/** Describes a benchmark's machine. The fsync rate is the best predictor of durable commit throughput. */
import { closeSync, fdatasyncSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { availableParallelism, cpus, totalmem } from 'node:os';
import { join } from 'node:path';

export interface Machine {
  readonly cores: number;
  readonly cpu: string;
  readonly memoryGiB: number;
  readonly node: string;
  /** The rate of 4 KiB appends to a zero-filled file, each followed by fdatasync. */
  readonly fsyncPerSecond: number;
}

const blockBytes = 4096;
const samples = 500;

export async function measureMachine(directory: string): Promise<Machine> {
  const path = join(directory, 'fsync-probe');
  const file = openSync(path, 'w', 0o600);
  try {
    writeSync(file, Buffer.alloc(blockBytes * samples));
    fdatasyncSync(file);
    const block = Buffer.alloc(blockBytes, 1);
    const started = performance.now();
    for (let index = 0; index < samples; index += 1) {
      writeSync(file, block, 0, blockBytes, index * blockBytes);
      fdatasyncSync(file);
    }
    const seconds = (performance.now() - started) / 1000;
    return {
      cores: availableParallelism(),
      cpu: cpus()[0]?.model ?? 'unknown',
      memoryGiB: Math.round(totalmem() / 2 ** 30),
      node: process.version,
      fsyncPerSecond: Math.round(samples / seconds),
    };
  } finally {
    closeSync(file);
    rmSync(path);
  }
}

/** Times are user and system time together, in hundredths of a second. */
function statOf(pid: number): Record<'ticks' | 'ticksOfEndedChildren' | 'threads', number> {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  // The name in parentheses may have spaces; times are fields 14 to 17.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const ticksAt = (index: number): number => Number(fields[index]) + Number(fields[index + 1]);
  return { ticks: ticksAt(11), ticksOfEndedChildren: ticksAt(13), threads: Number(fields[17]) };
}

/** Sums a figure over a server and its worker processes, which run its tenants' SQLite. */
export function sumWithWorkers(server: number, figureOf: (pid: number) => number): number {
  const isWorker = (pid: number): boolean =>
    readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('/tenant/worker/process.');
  return figureOf(server) + sumOverTree(server, pid => (pid !== server && isWorker(pid) ? figureOf(pid) : 0));
}

/** User and system time since the process and its workers began, in hundredths of a second. */
export const cpuTicks = (pid: number): number => sumWithWorkers(pid, each => statOf(each).ticks);

/** Sums a figure over a process and its descendants. One that has just ended counts as 0. */
export function sumOverTree(pid: number, figureOf: (pid: number) => number): number {
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
    return children.map(Number).reduce((sum, child) => sum + sumOverTree(child, figureOf), figureOf(pid));
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return 0;
    throw error;
  }
}

/** The CPU time of a process and its descendants, those that have ended included. */
export function treeCpuMs(root: number): number {
  return sumOverTree(root, pid => {
    const { ticks, ticksOfEndedChildren, threads } = statOf(pid);
    // Ticks are too coarse for hundreds of nearly idle processes. The scheduler counts one thread exactly.
    const ownMs =
      threads > 1 ? 10 * ticks : Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, 'utf8'), 10) / 1e6;
    return ownMs + 10 * ticksOfEndedChildren;
  });
}

/** Includes its workers' own memory, but not the program's pages that they share with it. */
export const residentMiB = ({ pid = 0 }: { readonly pid?: number | undefined }): number =>
  sumWithWorkers(pid, each => {
    const field = each === pid ? /VmRSS:\s+(\d+) kB/ : /RssAnon:\s+(\d+) kB/;
    return Number(field.exec(readFileSync(`/proc/${each}/status`, 'utf8'))?.[1] ?? Number.NaN) / 1024;
  });
