/** Deals test files to the shards of `vitest --shard`, and orders them, by their recorded times. */
import { readFileSync } from 'node:fs';
import { relative } from 'node:path';
import { crc32 } from 'node:zlib';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

type Time = readonly [path: string, seconds: number];

/** Has no entry for a file that is new, or that `npm test` runs. */
export const recordedSeconds: ReadonlyMap<string, number> = new Map(
  readFileSync(new URL('../times.txt', import.meta.url), 'utf8')
    .matchAll(/^(\d+) (\S+)$/gm)
    .map(([, seconds, path]): Time => [path, Number(seconds)]),
);

/** Gives each file, longest first, to the shard that has the least so far. */
function deal(times: readonly Time[], count: number): string[][] {
  const shards = Array.from({ length: count }, () => ({ paths: [] as string[], total: 0 }));
  for (const [path, seconds] of times.toSorted(([, a], [, b]) => b - a)) {
    const shortest = shards.reduce((best, shard) => (shard.total < best.total ? shard : best));
    shortest.paths.push(path);
    shortest.total += seconds;
  }
  return shards.map(({ paths }) => paths);
}

/**
 * Returns the files of each shard. The simulators run beside the other tests, so each kind is balanced by
 * itself, and from opposite ends.
 */
export function shardsOf(times: Iterable<Time>, count: number): string[][] {
  const { simulators = [], others = [] } = Object.groupBy(times, ([path]) =>
    path.startsWith('test/sim/') ? 'simulators' : 'others',
  );
  const simulated = deal(simulators, count).reverse();
  return deal(others, count).map((paths, index) => [...paths, ...simulated[index]]);
}

/** A file that takes less is in every shard. */
const dealtFromSeconds = 10;

/** `index` counts from 1. A file without a time gets the shard of its name's hash, as it may be slow. */
export function isInShard(path: string, times: ReadonlyMap<string, number>, { index, count }): boolean {
  const seconds = times.get(path);
  if (seconds === undefined) return crc32(path) % count === index - 1;
  const dealt = times.entries().filter(([, each]) => each >= dealtFromSeconds);
  return seconds < dealtFromSeconds || shardsOf(dealt, count)[index - 1].includes(path);
}

const pathOf = ({ project, moduleId }: TestSpecification): string => relative(project.config.root, moduleId);
const secondsOf = (file: TestSpecification): number => recordedSeconds.get(pathOf(file)) ?? 0;

export class TimedSequencer extends BaseSequencer {
  override async shard(files: TestSpecification[]): Promise<TestSpecification[]> {
    return files.filter(file => isInShard(pathOf(file), recordedSeconds, this.ctx.config.shard));
  }

  /** The longest files start first, so that no core idles at the end. A project's files stay together. */
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project.name);
    return [...projects.values()].flatMap(own => own.sort((a, b) => secondsOf(b) - secondsOf(a)));
  }
}
