import { expect, test } from 'vitest';
import { isObError } from '../../../../src/base/errors.ts';
import { parseConfig, sampleConfig } from '../../../../src/server/config/server-config.ts';

const problemsOf = (source: string): string => {
  try {
    parseConfig(source, '/etc/obstandby');
  } catch (error) {
    if (isObError(error, 'OBS_CONFIG_INVALID')) return error.message;
    throw error;
  }
  throw new Error('the configuration was accepted');
};

test('the sample file is itself a valid configuration with every default', () => {
  const minimal = parseConfig('dataDirectory: ./data', '/etc/obstandby');
  expect(parseConfig(sampleConfig(), '/etc/obstandby')).toEqual(minimal);
  expect([...minimal.explicit]).toEqual(['dataDirectory']);
  const uncommented = parseConfig(
    sampleConfig().replaceAll(/^( *)#([a-z]\w*: )/gm, '$1$2'),
    '/etc/obstandby',
  );
  expect(uncommented).toEqual({ ...minimal, explicit: expect.anything() });
  expect(uncommented.explicit).toContain('jobs.retentionMs');
});

test('relative paths are relative to the file', () => {
  expect(parseConfig('dataDirectory: d', '/etc/obstandby').dataDirectory).toBe('/etc/obstandby/d');
});

test('every problem is listed at once, each with its path', () => {
  const message = problemsOf('sql: { port: 70000, colour: red }\nlogLevel: loud\nhttp: { host: 7 }');
  for (const path of ['dataDirectory:', 'sql.port:', 'sql.colour: unknown key', 'logLevel:', 'http.host:'])
    expect(message).toContain(path);
  expect(message).toContain('5 problem(s)');
});

test('relations between keys are checked', () => {
  const message = problemsOf(
    'dataDirectory: d\nsql: { port: 4000, tlsCertFile: c.pem }\nhttp: { port: 4000 }\nlog: { blockBytes: 1073741824, diskBytesMax: 1073741824 }',
  );
  expect(message).toContain('3 problem(s)');
});

test('timing that could not keep the promise of a leader in 8 s is refused with the sum', () => {
  expect(problemsOf('dataDirectory: d\npalf: { leaseMs: 4000 }')).toContain(
    'palf: replacing a failed leader could take 14160 ms',
  );
  expect(problemsOf('dataDirectory: d\npalf: { leaseMs: 800 }')).toContain(
    'palf.renewMs: must be at most a third',
  );
});

test('a server of a cluster has a port of its own for the others', () => {
  expect(problemsOf('dataDirectory: d\ncluster: { secretFile: s, port: 2882 }')).toContain('must differ');
  expect(problemsOf('dataDirectory: d\ncluster: { secretFile: s, port: 0 }')).toContain('cluster.port:');
  expect(parseConfig('dataDirectory: d\ncluster: { secretFile: s }', '/etc/o').cluster.secretFile).toBe(
    '/etc/o/s',
  );
});

test('a server of a cluster has an address that the others can connect to', () => {
  const of = (cluster: string) => problemsOf(`dataDirectory: d\ncluster: { secretFile: s, ${cluster} }`);
  for (const address of ['x:99999', '::1:2885', 'x', ':2885', 'a b:2885'])
    expect(of(`advertise: '${address}'`)).toContain('cluster.advertise: must be host:port');
  expect(of("host: '0.0.0.0'")).toContain('cluster.advertise: required');
  expect(of("host: '::'")).toContain('cluster.advertise: required');
  expect(of("host: 'a b'")).toContain('cluster.host:');
  const accepted = (cluster: string) =>
    parseConfig(`dataDirectory: d\ncluster: { secretFile: s, ${cluster} }`, '/etc/o').cluster;
  expect(accepted("host: '::1'").host).toBe('::1');
  expect(accepted("host: '0.0.0.0', advertise: 'oslo-1:2885'").advertise).toBe('oslo-1:2885');
  expect(accepted("advertise: '[::1]:2885'").advertise).toBe('[::1]:2885');
});

test('a server of its own that listens everywhere says where other sites reach it', () => {
  for (const host of ['0.0.0.0', '::'])
    expect(problemsOf(`dataDirectory: d\npeer: { host: '${host}' }`)).toContain('peer.advertise: required');
  const accepted = (text: string) => parseConfig(`dataDirectory: d\n${text}`, '/etc/o').peer;
  expect(accepted("peer: { host: '0.0.0.0', advertise: 'oslo:2882' }").advertise).toBe('oslo:2882');
  expect(accepted("peer: { host: '0.0.0.0' }\ncluster: { secretFile: s }").advertise).toBeNull();
});

test('a file that is not YAML is an invalid configuration, not a crash', () => {
  expect(problemsOf('sql: [')).toContain('(file)');
});

test('a star that YAML reads as an alias is a mistake of the file like any other', () => {
  for (const host of ['*all', '*:2881', '*'])
    expect(problemsOf(`dataDirectory: d\nsql: { port: 2881 }\nhttp:\n  host: ${host}`)).toContain('(file): ');
});

test.each([
  'notify: {url:https://chat.example/s3cret}',
  'notify:\n  url:https://chat.example/s3cret',
  'notify:\n  url: chat.example/s3cret',
  'notify:\n  url: "https://chat.example/s3cret',
  'notify:\n  url: ""https://chat.example/s3cret',
  'notify:\nurl: https://chat.example/s3cret',
  'notify: {}\n  https://chat.example/s3cret',
  'notify: {}}https://chat.example/s3cret',
])('the error for %j does not show the URL', text => {
  expect(problemsOf(`dataDirectory: d\n${text}`)).not.toContain('s3cret');
});
