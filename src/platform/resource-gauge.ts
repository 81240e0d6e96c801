/**
 * Measures this process's file descriptors and memory against its limits, which may change at any time. Those
 * of its worker processes count as its own, so that one budget covers the databases wherever they are open.
 */
import { closeSync, openSync, readdirSync, readFileSync, readSync, statSync } from 'node:fs';
import { devNull, totalmem } from 'node:os';
import { dirname, join } from 'node:path';
import { databaseDescriptors, spareDescriptors } from '../base/limits.ts';
import type { Usage } from '../base/resource-plan.ts';

function attempt<Value>(call: () => Value): Value | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

/** Empty if the file cannot be read. */
export const textOf = (path: string): string => attempt(() => readFileSync(path, 'latin1')) ?? '';

const cgroupVersions = [
  {
    line: /^\d+:memory:(\/.*)$/m,
    mount: 'memory',
    limits: ['memory.limit_in_bytes'],
    used: /^total_rss (\d+)/m,
  },
  { line: /^0::(\/.*)$/m, mount: '', limits: ['memory.max', 'memory.high'], used: /^anon (\d+)/m },
];

/**
 * The fullest of the cgroups above this process that limit its memory. It includes child processes, but not
 * the page cache, which the kernel reclaims; `process.availableMemory` would count that as used.
 */
export function cgroupMemory(read: (path: string) => string, machineBytes: number): Usage | undefined {
  const membership = read('/proc/self/cgroup');
  const version = cgroupVersions.find(({ line }) => line.test(membership));
  if (version === undefined) return undefined;
  const found: Usage[] = [];
  for (let path = version.line.exec(membership)?.[1] ?? '/'; ; path = dirname(path)) {
    const file = (name: string): string => read(join('/sys/fs/cgroup', version.mount, path, name));
    const limit = Math.min(...version.limits.map(name => Number(file(name)) || machineBytes));
    if (limit < machineBytes)
      found.push({ limit, used: Number(version.used.exec(file('memory.stat'))?.[1] ?? 0) });
    if (path === '/') return found.sort((one, other) => other.used / other.limit - one.used / one.limit)[0];
  }
}

/** `children`: the ids of the processes that count too. A cgroup includes them anyway. */
export function memoryUsage(children: Iterable<number> = []): Usage {
  const limit = totalmem();
  const limited = cgroupMemory(textOf, limit);
  return limited ?? { used: residentBytes(children), limit };
}

export function residentBytes(children: Iterable<number>): number {
  let used = attempt(() => process.memoryUsage.rss()) ?? 0;
  // The rest of a child's resident memory is the program, which this process has counted.
  for (const pid of children)
    used += 1_024 * Number(/^RssAnon:\s+(\d+)/m.exec(textOf(`/proc/${pid}/status`))?.[1] ?? 0);
  return used;
}

/** Since Linux 6.2, the size of the directory is the number of its entries. */
const descriptorsOf = (pid: number | 'self'): number | undefined =>
  attempt(() => statSync(`/proc/${pid}/fd`).size || readdirSync(`/proc/${pid}/fd`).length);

/** Whether too few descriptors remain for a database. SQLite does not report why it failed to open a file. */
export function isOutOfDescriptors(): boolean {
  const opened = Array.from({ length: databaseDescriptors }, () => attempt(() => openSync(devNull, 'r')));
  for (const descriptor of opened) if (descriptor !== undefined) closeSync(descriptor);
  return opened.includes(undefined);
}

export class ResourceGauge {
  /** This file stays open, because it is needed most when nothing can be opened. */
  readonly #limits = attempt(() => openSync('/proc/self/limits', 'r'));
  readonly #buffer = Buffer.alloc(4_096);
  readonly #spares: number[] = [];

  descriptors(children: Iterable<number> = []): Usage | null {
    const limits = this.#limits;
    if (limits === undefined) return null;
    const length = attempt(() => readSync(limits, this.#buffer, { position: 0 })) ?? 0;
    const limit = Number(/^Max open files +(\d+)/m.exec(this.#buffer.toString('latin1', 0, length))?.[1]);
    if (Number.isNaN(limit)) return null;
    let used = descriptorsOf('self') ?? limit;
    for (const pid of children) used += descriptorsOf(pid) ?? 0;
    return { used, limit };
  }

  memory(children: Iterable<number> = []): Usage {
    return memoryUsage(children);
  }

  /** A database needs a descriptor to close. Spares are held in case the limit drops below current usage. */
  holdSpares(): void {
    while (this.#spares.length < spareDescriptors) {
      const spare = attempt(() => openSync(devNull, 'r'));
      if (spare === undefined) return;
      this.#spares.push(spare);
    }
  }

  releaseSpares(): void {
    for (const spare of this.#spares.splice(0)) closeSync(spare);
  }

  close(): void {
    this.releaseSpares();
    if (this.#limits !== undefined) closeSync(this.#limits);
  }
}
