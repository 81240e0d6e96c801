/**
 * `npm test` runs the `quick:` projects and `npm run test:long` the `long:` ones. The directory of a test
 * file decides which, except that a unit test file is long if `test/times.txt` lists it.
 */
import { globSync, readFileSync, statfsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { recordedSeconds, TimedSequencer } from './test/support/shards.ts';
import { deadlineMs } from './test/support/wait.ts';

// Without keys, the AWS SDK would ask the instance metadata service. No test may leave this machine.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

// The tests make their own CAs. With the machine's, every server would also scan and watch their directory.
for (const name of ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE', 'AWS_CA_BUNDLE']) delete process.env[name];
// Their stores listen on loopback, which the machine's HTTP proxy cannot reach.
process.env['no_proxy'] = `${process.env['no_proxy'] || process.env['NO_PROXY'] || ''},127.0.0.1,localhost`;

/** Generous: a slow machine must not fail a test, only a hang. */
const timeouts = { testTimeout: 300_000, hookTimeout: 300_000, expect: { poll: { timeout: deadlineMs } } };

/**
 * Worker threads and child processes load the sources again; with this cache they do not compile them again.
 */
const cached = {
  env: { NODE_COMPILE_CACHE: join(import.meta.dirname, 'node_modules/.cache/obstandby-test') },
};

/**
 * Node loads the modules itself. Vite turns each use of an import into a call of a getter, which slows the
 * simulators down. `vi.mock` and spies on a module's exports do not work in these projects.
 */
const native = { ...cached, experimental: { viteModuleRunner: false, nodeLoader: false } };

/** A simulation runs twice as fast once V8 has compiled it, so the files share a process. */
const warm = { ...native, isolate: false };

/** Simulations use virtual time, so they can yield the CPU to tests that have real leases and timeouts. */
const simulation = { ...warm, testTimeout: 3_000_000, setupFiles: ['test/support/low-priority.ts'] };

/** These tests lose no power, so their files stay in memory if it has room, where a flush costs nothing. */
const { bavail, bsize } = statfsSync('/dev/shm');
const inProcess = {
  ...native,
  env: { ...cached.env, ...(bavail * bsize > 2 ** 32 && { TMPDIR: '/dev/shm' }) },
  setupFiles: ['test/support/use-spare-pools.ts'],
};
const reportLogs = 'test/support/report-logs.ts';
const servers = { ...native, setupFiles: [reportLogs], globalSetup: ['test/support/compile-cache.ts'] };
const bundledServers = {
  ...native,
  globalSetup: ['test/support/bundle.ts'],
  setupFiles: ['test/support/use-bundle.ts', reportLogs],
};

/**
 * Loading the sources takes longer than most unit tests do, so their files share a process. A file gets its
 * own if it may change that process, or counts what the process has open.
 */
const needsProcess = [
  // Vitest removes spies after each file, but one on Node's own objects would see other files' calls.
  /\bvi\s*\.(?!(fn|spyOn|restoreAllMocks)\b)/,
  /spyOn\((fs|process|performance|Socket|MessagePort)\b/,
  /\bprocess\.(?!execPath\b|ts\b|cwd\b|env,|env\[\S+ \?\?)/,
  /support\/(descriptors|file-size)|mkfifo|\/proc\/self/,
];
const needsVite = /\bvi\s*\.(mock|doMock|resetModules)\b/;

const loaders = {
  unit: { ...inProcess, isolate: false },
  isolated: inProcess,
  // What a setup file loads could not be mocked.
  mocked: { ...inProcess, experimental: {}, setupFiles: [] },
};

function unitProjectOf(path: string): string {
  const run = recordedSeconds.has(path) ? 'long' : 'quick';
  const source = readFileSync(join(import.meta.dirname, path), 'utf8');
  if (needsVite.test(source)) return `${run}:mocked`;
  return needsProcess.some(pattern => pattern.test(source)) ? `${run}:isolated` : `${run}:unit`;
}

const unitTests = Map.groupBy(
  globSync('test/{unit,house}/**/*.test.ts', { cwd: import.meta.dirname }),
  unitProjectOf,
);

/**
 * Many of these tests wait for timers, so one more file than there are cores keeps the cores busy. Another
 * worker count needs its own group.
 */
const crowded = { maxWorkers: availableParallelism() + 1, sequence: { groupOrder: 1 } };

const unitProjects = ['quick', 'long'].flatMap(run =>
  Object.entries(loaders).map(([loader, options]) => {
    const name = `${run}:${loader}`;
    return { name, include: unitTests.get(name) ?? [], ...options, ...crowded };
  }),
);

/**
 * These assert that no unplanned election, degrade or failover happens, so no other servers run beside them.
 */
const leaseSensitive = [
  'test/compat/rolling-upgrade.test.ts',
  'test/process/arbitration-kill.test.ts',
  'test/process/auto-failover-faults.test.ts',
  'test/process/proxy-counts.test.ts',
];

export const projects = [
  { name: 'quick:sim', include: ['test/sim/*.test.ts'], ...warm, ...crowded, testTimeout: 900_000 },
  { name: 'quick:smoke', include: ['test/smoke/*.test.ts'], ...bundledServers, ...crowded },
  ...unitProjects,
  { name: 'long:sim', include: ['test/sim/long/*.test.ts'], ...simulation },
  { name: 'long:site', include: ['test/site/**/*.test.ts'], ...inProcess },
  { name: 'long:crash', include: ['test/crash/**/*.test.ts'], ...native },
  {
    name: 'long:real',
    include: ['test/{compat,mysql,process}/**/*.test.ts', 'test/s3/minio*.test.ts'],
    exclude: leaseSensitive,
    ...bundledServers,
  },
  { name: 'long:alone', include: leaseSensitive, fileParallelism: false, ...bundledServers },
  { name: 'long:nfs', include: ['test/nfs/*.test.ts'] },
  // Ceph listens on fixed ports, and is heavy enough to starve another test's servers.
  { name: 'long:ceph', include: ['test/s3/!(minio*).test.ts'], fileParallelism: false, ...servers },
];

export default defineConfig({
  test: {
    maxWorkers: '100%',
    sequence: { sequencer: TimedSequencer },
    projects: projects.map(project => ({
      test: {
        pool: 'forks',
        ...timeouts,
        ...project,
      },
    })),
  },
});
