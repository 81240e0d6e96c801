/** `npm test` runs the `quick:` projects and `npm run test:long` the `long:` ones. The directory of a test file decides which. */
import { globSync, readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { shardOptions } from './test/support/shards.ts';
import { deadlineMs } from './test/support/wait.ts';

/** Generous: a slow machine must not fail a test, only a hang. */
const timeouts = { testTimeout: 300_000, hookTimeout: 300_000, expect: { poll: { timeout: deadlineMs } } };

/** Simulations use virtual time, so they can yield the CPU to tests that have real leases and timeouts. */
const simulation = { testTimeout: 3_000_000, setupFiles: ['test/support/low-priority.ts'] };

/** Worker threads and child processes load the sources again; with this cache they do not compile them again. */
const cached = {
  env: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/obstandby-test') },
};
const reportLogs = 'test/support/report-logs.ts';
const servers = { ...cached, setupFiles: [reportLogs], globalSetup: ['test/support/compile-cache.ts'] };
const bundledServers = {
  globalSetup: ['test/support/bundle.ts'],
  setupFiles: ['test/support/use-bundle.ts', reportLogs],
};

/**
 * Loading the sources takes longer than most unit tests do, so their files share a process. A file gets its own if it may change
 * that process: with a mock, through `process`, or by lowering its limits.
 */
const unitTests = 'test/{unit,house}/**/*.test.ts';
const changesProcess = /\b(vi|process)\.|support\/(descriptors|file-size)/;
const isolated = globSync(unitTests, { cwd: import.meta.dirname }).filter(path =>
  changesProcess.test(readFileSync(join(import.meta.dirname, path), 'utf8')),
);

/** Many quick tests wait for timers, so one more file than there are cores keeps the cores busy. Another worker count needs its own group. */
const quick = { maxWorkers: availableParallelism() + 1, sequence: { groupOrder: 1 } };

export const projects = [
  { name: 'quick:sim', include: ['test/sim/*.test.ts'], ...simulation },
  { name: 'quick:smoke', include: ['test/smoke/*.test.ts', 'test/compat/surface.test.ts'], ...servers },
  { name: 'quick:unit', include: [unitTests], exclude: isolated, isolate: false, ...cached },
  { name: 'quick:isolated', include: isolated, ...cached },
  { name: 'long:sim', include: ['test/sim/long/*.test.ts'], ...simulation },
  { name: 'long:site', include: ['test/site/**/*.test.ts'], ...cached },
  { name: 'long:crash', include: ['test/crash/**/*.test.ts'], ...cached },
  {
    name: 'long:real',
    include: [
      'test/{process,mysql}/**/*.test.ts',
      'test/s3/minio*.test.ts',
      'test/compat/!(surface*).test.ts',
    ],
    ...bundledServers,
  },
  // Ceph listens on fixed ports, and is heavy enough to starve another test's servers.
  { name: 'long:ceph', include: ['test/s3/!(minio*).test.ts'], fileParallelism: false, ...servers },
];

export default defineConfig({
  test: {
    maxWorkers: '100%',
    projects: projects.map(project => ({
      test: {
        pool: 'forks',
        ...shardOptions,
        ...timeouts,
        ...(project.name.startsWith('quick:') && quick),
        ...project,
      },
    })),
  },
});
