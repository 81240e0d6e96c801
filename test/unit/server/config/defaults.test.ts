import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { memberSettings } from '../../../../src/server/config/member-settings.ts';
import { parseConfig } from '../../../../src/server/config/server-config.ts';

function read(text: string, variables = {}) {
  const advice: string[] = [];
  const environment = { variables, onRetired: line => advice.push(line), onUnknown: expect.unreachable };
  return { config: parseConfig(`dataDirectory: d\n${text}`, '/etc/o', environment), advice };
}

test('a configuration without keys has the recommended values', () => {
  expect(read('').config).toMatchObject({
    sql: { continuity: true },
    archive: { standbyLagTargetMs: 60_000 },
    jobs: { retentionMs: 14 * 86_400_000 },
    tenant: { collation: 'utf8mb4_0900_ai_ci', coolAfterMs: 36 * 3_600_000, warmMax: 200 },
  });
});

test.each([
  ['defaults', "defaults: '0.6'"],
  ['defaults', 'defaults: null'],
  ['fallbackDefaults', 'fallbackDefaults: 0.4'],
  ['archive.inlineLog', 'archive: { inlineLog: inherit }'],
  ['archive.pruneManifests', 'archive: { pruneManifests: all }'],
  ['archive.batchInDirectories', 'archive: { batchInDirectories: false }'],
  ['jobs.restoreTests', 'jobs: { restoreTests: false }'],
  ['log.keepAliveMs', 'log: { keepAliveMs: 2s }'],
  ['log.quiesceAfterMs', 'log: { quiesceAfterMs: 0 }'],
  ['role.inheritSettings', 'role: { inheritSettings: false }'],
  ['role.restartFencing', 'role: { restartFencing: off }'],
])('the retired key %s is ignored, with the advice to delete it', (path, text) => {
  const advice = [`${path} is retired and has no effect; delete its line`];
  expect(read(text)).toEqual({ config: read('').config, advice });
});

test.each(['OBSTANDBY_DEFAULTS', 'OBSTANDBY_ROLE_RESTART_FENCING_FILE'])('so is the variable %s', name => {
  expect(read('', { [name]: 'off' })).toEqual({
    config: read('').config,
    advice: [expect.stringContaining(name)],
  });
});

test('a retired key does not hide a mistake beside it', () => {
  expect(() => read('role: { restartFencing: off, drain: 1s }')).toThrow('role.drain: unknown key');
  expect(() => read('role: off')).toThrow('role:');
});

test.each([
  'jobs: { retentionMs: 0 }\ntenant: { collation: null }',
  'tenant: { coolAfterMs: 1h }',
  'tenant: { coolAfterMs: 1h, warmMax: 200 }',
  '',
])("an invited server gets its inviter's keys, and no others: %j", text => {
  const { config } = read(text);
  expect(read(stringify(memberSettings(config))).config).toEqual(config);
});
