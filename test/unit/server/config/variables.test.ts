import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { rename, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { connectTarget } from '../../../../src/cli/options/target.ts';
import { arbiterKeys, readArbiterConfig } from '../../../../src/server/arbiter/config.ts';
import { observerKeys } from '../../../../src/server/observer/config.ts';
import { configKeys } from '../../../../src/server/config/schema.ts';
import { parseConfig, readConfig } from '../../../../src/server/config/server-config.ts';
import { overridesOf, variableOf } from '../../../../src/server/config/variables.ts';
import { watchConfig } from '../../../../src/server/config/watch.ts';
import { proxyKeys, readProxyConfig } from '../../../../src/server/proxy/config.ts';

const directory = mkdtempSync(join(tmpdir(), 'obstandby-variables-'));
afterAll(() => rmSync(directory, { recursive: true }));
afterEach(() => vi.unstubAllEnvs());

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

const parsed = (variables: Record<string, string>, source = 'dataDirectory: d') =>
  parseConfig(source, '/etc/o', { variables });

function problemsOf(read: () => unknown): string {
  try {
    read();
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error('the configuration was accepted');
}

test.each([
  ['server', configKeys()],
  ['proxy', proxyKeys()],
  ['arbiter', arbiterKeys()],
  ['observer', observerKeys()],
] as const)('every key of the %s has a variable and a file variable of its own', (program, keys) => {
  const file = fileWith('value', '7\n');
  for (const { path } of keys.filter(key => !key.isSection))
    for (const [suffix, value] of [
      ['', '7'],
      ['_FILE', file],
    ]) {
      const { values, problems } = overridesOf(program, keys, {
        [variableOf(program, path) + suffix]: value,
      });
      expect([values.map(each => each.path), problems]).toEqual([[path], []]);
    }
});

test('variables override the file, and have its units', () => {
  const config = parsed(
    {
      OBSTANDBY_SQL_PORT: '3306',
      OBSTANDBY_LOG_DISK_BYTES_MAX: '2GiB',
      OBSTANDBY_SQL_PROXY_TOKEN_REQUIRED: 'yes',
      OBSTANDBY_CLUSTER_NAME: '007',
      OBSTANDBY_ZONE: '',
      OBSTANDBY_TENANT_COLLATION: 'null',
      OBSTANDBY_CLUSTER_SECRET_FILE: 'secret',
      OBSTANDBY_ARCHIVE_LOCATION: './archive',
    },
    'dataDirectory: d\nzone: z\nsql: { port: 1, host: a }\nlog:\ntenant: { collation: utf8mb4_0900_ai_ci }',
  );
  expect(config).toMatchObject({
    dataDirectory: '/etc/o/d',
    clusterName: '007',
    zone: 'z',
    sql: { port: 3306, host: 'a', proxyTokenRequired: true },
    log: { diskBytesMax: 2 ** 31 },
    tenant: { collation: null },
    cluster: { secretFile: resolve('secret') },
    archive: { location: `file://${resolve('archive')}` },
  });
});

test('each program starts without a file, and reads only its own variables', () => {
  const site = { id: 's', urls: ['http://127.0.0.1:1'], token: 't', key: 'a'.repeat(64) };
  const variables = {
    OBSTANDBY_DATA_DIRECTORY: '/data',
    OBSTANDBY_PROXY_SITES_FILE: fileWith('sites', JSON.stringify([site])),
    OBSTANDBY_PROXY_READ_ZONES: 'a, rome/b',
    OBSTANDBY_PROXY_READ_WEIGHTS: '{a: 2}',
    OBSTANDBY_PROXY_SQL_PORT: '3306',
    OBSTANDBY_ARBITER_DATA_DIRECTORY: '/votes',
    OBSTANDBY_ARBITER_CLUSTERS: '[{name: rome, secretFile: s}]',
  };
  const environment = { variables, onUnknown: vi.fn() };
  expect(readConfig(null, environment)).toEqual(parsed({}, 'dataDirectory: /data'));
  expect(readProxyConfig(null, environment)).toMatchObject({
    sites: [site],
    readZones: ['a', 'rome/b'],
    readWeights: { a: 2 },
    sql: { port: 3306 },
  });
  expect(readArbiterConfig(null, environment).clusters).toEqual([{ name: 'rome', secretFile: resolve('s') }]);
  expect(environment.onUnknown).not.toHaveBeenCalled();
});

test.each([
  [{ OBSTANDBY_SQL_PORT: 'many' }, 'sql.port (OBSTANDBY_SQL_PORT): must be a whole number'],
  [{ OBSTANDBY_SQL_PORT: '2882' }, 'sql.port (OBSTANDBY_SQL_PORT), peer.port, http.port'],
  [{ OBSTANDBY_PALF_LEASE_MS: '4s' }, 'palf (OBSTANDBY_PALF_LEASE_MS): replacing'],
  [{ OBSTANDBY_SQL_CONTINUITY: 'maybe' }, '(OBSTANDBY_SQL_CONTINUITY): must be true or false'],
  [{ OBSTANDBY_JOBS_RETENTION_MS: '14' }, '(OBSTANDBY_JOBS_RETENTION_MS): must be 0 or at least 1h'],
  [{ OBSTANDBY_SQL_HOST: '"0.0.0.0"' }, 'OBSTANDBY_SQL_HOST: remove the quotes'],
  [{ OBSTANDBY_SQL_PROT: '1' }, 'OBSTANDBY_SQL_PROT: unknown variable; did you mean OBSTANDBY_SQL_PORT?'],
  [{ OBSTANDBY_DATADIRECTORY: 'd' }, 'did you mean OBSTANDBY_DATA_DIRECTORY?'],
  [{ obstandby_log_level: 'warn' }, 'did you mean OBSTANDBY_LOG_LEVEL?'],
  [{ OBSTANDBY_SYS_PASSWORD: 'x' }, 'did you mean OBSTANDBY_SYS_PASSWORD_FILE?'],
  [{ OBSTANDBY_ZONE: 'a', OBSTANDBY_ZONE_FILE: 'b' }, 'OBSTANDBY_ZONE, OBSTANDBY_ZONE_FILE: set only one'],
  [{ OBSTANDBY_ZONE_FILE: '/no/such/file' }, 'OBSTANDBY_ZONE_FILE: cannot read the file: ENOENT'],
])('%o is refused by name', (variables, message) => {
  expect(problemsOf(() => parsed(variables))).toContain(message);
});

test('a required key names its variable', () => {
  expect(problemsOf(() => parsed({}, ''))).toContain('with OBSTANDBY_DATA_DIRECTORY');
});

test('the variables of Kubernetes services and of commands are ignored, and other unknown ones are reported', () => {
  const variables = Object.fromEntries(
    ['', '_SQL', '_HTTP', '_CLUSTER', '_PEER', '_0'].flatMap(service => [
      [`OBSTANDBY${service}_SERVICE_HOST`, '10.0.0.1'],
      [`OBSTANDBY${service}_SERVICE_PORT`, '2881'],
      [`OBSTANDBY${service}_SERVICE_PORT_SQL`, '2881'],
      [`OBSTANDBY${service}_PORT`, 'tcp://10.0.0.1:2881'],
      [`OBSTANDBY${service}_PORT_2881_TCP`, 'tcp://10.0.0.1:2881'],
      [`OBSTANDBY${service}_PORT_2881_TCP_PORT`, '2881'],
    ]),
  );
  const others = { OBSTANDBY_TOKEN: 't', OBSTANDBY_PASSWORD_FILE: 'f', OBSTANDBY_HOME: '/opt' };
  const onUnknown = vi.fn();
  expect(
    parseConfig('dataDirectory: d', '/etc/o', { variables: { ...variables, ...others }, onUnknown }),
  ).toEqual(parsed({}));
  expect(onUnknown.mock.calls).toEqual([[['OBSTANDBY_HOME']]]);
});

test.each([
  ['OBSTANDBY_JOBS_REDIS_URL', 'redis://:hunter2@host?x'],
  ['OBSTANDBY_JOBS_REDIS_URL_FILE', 'redis://:hunter2@host'],
  ['OBSTANDBY_ARCHIVE_LOCATION', 's4://b/p?access_key=hunter2'],
  ['OBSTANDBY_PROXY_SITES', '[{token:hunter2}]'],
  ['OBSTANDBY_PROXY_SITES', '[{token: *hunter2}]'],
])('an invalid %s is not quoted', (name, value) => {
  const variables = { OBSTANDBY_DATA_DIRECTORY: 'd', [name]: value };
  const message = problemsOf(() =>
    (name.includes('PROXY') ? readProxyConfig : readConfig)(null, { variables }),
  );
  expect(message).toContain(name);
  expect(message).not.toContain('hunter2');
});

test.each([true, false])('a reload keeps the overrides (with a file: %s)', async hasFile => {
  const path = hasFile ? fileWith('reload.yaml', 'logLevel: warn') : null;
  vi.stubEnv('OBSTANDBY_DATA_DIRECTORY', '/data');
  vi.stubEnv('OBSTANDBY_LOG_LEVEL', 'debug');
  vi.stubEnv('OBSTANDBY_ROLE_DRAIN_MS_FILE', fileWith('drain', '1s'));
  const onChange = vi.fn();
  const stop = watchConfig(
    path,
    readConfig(path),
    { info: vi.fn(), warn: vi.fn(), error: vi.fn() },
    onChange,
  );
  fileWith('drain', '2s');
  process.listeners('SIGHUP').at(-1)?.('SIGHUP');
  await stop();
  expect(onChange.mock.calls).toMatchObject([[{ logLevel: 'debug', role: { drainMs: 2000 } }]]);
});

test('changes are noticed after the directory of the file has been replaced', async () => {
  const write = (folder: string, level: string) =>
    fileWith(`${folder}/server.yaml`, `dataDirectory: /data\nlogLevel: ${level}`);
  for (const folder of ['etc', 'next']) mkdirSync(join(directory, folder));
  const [path, onChange] = [write('etc', 'info'), vi.fn()];
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  onTestFinished(watchConfig(path, readConfig(path), logger, onChange));
  const applied = () => expect.poll(() => onChange.mock.lastCall?.[0].logLevel, { timeout: 20_000 });
  // The first poll, which finds nothing to compare with, is asynchronous.
  await stat(path);
  write('next', 'debug');
  await rename(join(directory, 'etc'), join(directory, 'previous'));
  await rename(join(directory, 'next'), join(directory, 'etc'));
  await applied().toBe('debug');
  write('etc', 'warn');
  await applied().toBe('warn');
});

test('an edit that was made while the server started is applied', async () => {
  const write = (level: string) => fileWith('early.yaml', `dataDirectory: /data\nlogLevel: ${level}`);
  const [initial, onChange] = [readConfig(write('info')), vi.fn()];
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  onTestFinished(watchConfig(write('debug'), initial, logger, onChange));
  await expect.poll(() => onChange.mock.lastCall?.[0].logLevel, { timeout: 20_000 }).toBe('debug');
});

test('an edit that needs a restart is reported until it is undone', async () => {
  const edit = (text: string) => fileWith('edited.yaml', `dataDirectory: /data\n${text}`);
  const [path, onUnapplied] = [edit(''), vi.fn()];
  const logger = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const stop = watchConfig(path, readConfig(path), logger, () => {}, onUnapplied);
  for (const text of [
    'jobs: {retentionMs: 90d}',
    'jobs: {retentionMs: 90d}\nlogLevel: warn',
    'jobs: [',
    '',
  ]) {
    edit(text);
    process.listeners('SIGHUP').at(-1)?.('SIGHUP');
  }
  await stop();
  const waiting = 'a restart is required for jobs.retentionMs';
  expect(onUnapplied.mock.calls.flat()).toEqual([
    waiting,
    waiting,
    'the file is invalid or unreadable',
    null,
  ]);
});

test('a command finds the local server by its variable, and refuses a file that names another', () => {
  fileWith('server.json', '{"httpAddress": "127.0.0.1:9"}');
  fileWith('http.token', 'token');
  vi.stubEnv('OBSTANDBY_DATA_DIRECTORY', directory);
  expect(connectTarget({}).url).toBe('http://127.0.0.1:9');
  expect(connectTarget({ config: fileWith('a.yaml', 'dataDirectory: unused') }).url).toBe(
    'http://127.0.0.1:9',
  );
  vi.stubEnv('OBSTANDBY_DATA_DIRECTORY', '/elsewhere');
  expect(() => connectTarget({ config: fileWith('b.yaml', 'dataDirectory: .') })).toThrow(
    'different servers',
  );
});
