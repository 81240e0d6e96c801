/** Measures the processor time and the tasks of this process and its children, from Linux's files. */
import { dirname, join } from 'node:path';
import type { Usage } from '../base/resource-plan.ts';
import { textOf } from './resource-gauge.ts';

export interface CpuSeconds {
  readonly user: number;
  readonly system: number;
}

/** USER_HZ, which is the same on all architectures that Node supports. */
const ticksPerSecond = 100;
/** The positions of `utime` and `cutime` after the name in a `stat` file. System time follows each. */
const [ownField, endedChildrenField] = [11, 13];

/** The processor time of this process, of the running `children`, and of all that have ended. */
export class CpuMeter {
  readonly #children: () => readonly number[];
  readonly #read: typeof textOf;
  #ofChildren: CpuSeconds = { user: 0, system: 0 };

  constructor(children: () => readonly number[], read = textOf) {
    this.#children = children;
    this.#read = read;
  }

  /** Never decreases, although a child that is ending may be missing for a moment. */
  get seconds(): CpuSeconds {
    const parts = [
      this.#secondsIn('self', endedChildrenField),
      ...this.#children().map(pid => this.#secondsIn(pid, ownField)),
    ];
    const total = (mode: keyof CpuSeconds): number =>
      Math.max(
        this.#ofChildren[mode],
        parts.reduce((sum, part) => sum + part[mode], 0),
      );
    this.#ofChildren = { user: total('user'), system: total('system') };
    const { user, system } = process.cpuUsage();
    return { user: this.#ofChildren.user + user / 1e6, system: this.#ofChildren.system + system / 1e6 };
  }

  #secondsIn(pid: number | 'self', field: number): CpuSeconds {
    const stat = this.#read(`/proc/${pid}/stat`);
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const seconds = (at: number): number => Number(fields[at] ?? 0) / ticksPerSecond;
    return { user: seconds(field), system: seconds(field + 1) };
  }
}

/** The processes and threads of the enclosing cgroup that has the fewest left. Null without a limit. */
export function taskUsage(read = textOf): Usage | null {
  const membership = read('/proc/self/cgroup');
  const ofVersion1 = /^\d+:pids:(\/.*)$/m.exec(membership)?.[1];
  const mount = join('/sys/fs/cgroup', ofVersion1 === undefined ? '' : 'pids');
  const found: Usage[] = [];
  for (let path = ofVersion1 ?? /^0::(\/.*)$/m.exec(membership)?.[1] ?? '/'; ; path = dirname(path)) {
    const number = (name: string): number => Number(read(join(mount, path, name)));
    const limit = number('pids.max');
    if (limit > 0) found.push({ limit, used: number('pids.current') });
    if (path === '/') break;
  }
  return found.toSorted((one, other) => one.limit - one.used - (other.limit - other.used))[0] ?? null;
}
