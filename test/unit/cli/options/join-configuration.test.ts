import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { existingConfig, unusedOptions } from '../../../../src/cli/options/join-configuration.ts';
import { image } from '../../../support/containers.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';

const [newFile, variablesAlone] = [undefined, null];
let data: string;

beforeEach(() => {
  data = join(temporaryDirectory(), 'data');
  for (const [name, value] of Object.entries({ ...image.environment, OBSTANDBY_DATA_DIRECTORY: data }))
    vi.stubEnv(name, value);
});
afterEach(() => {
  vi.unstubAllEnvs();
  return endAll();
});

test.each(['site', 'server', 'proxy', 'observer'])("a %s gets a file under the image's variables", kind => {
  expect(existingConfig({}, kind)).toBe(newFile);
  expect(existingConfig({ host: 'oslo' }, kind)).toBe(newFile);
});

test('variables that describe a site or a server remain its whole configuration', () => {
  vi.stubEnv('OBSTANDBY_PEER_ADVERTISE', 'oslo:2882');
  expect(existingConfig({}, 'site')).toBe(variablesAlone);
  expect(existingConfig({ archive: '/archive' }, 'site')).toBe(newFile);
  vi.stubEnv('OBSTANDBY_CLUSTER_SECRET_FILE', '/run/secret');
  expect(existingConfig({ host: 'oslo' }, 'server')).toBe(variablesAlone);
});

test('a site that has data gets no new settings', () => {
  mkdirSync(join(data, 'tenants'), { recursive: true });
  expect(existingConfig({ keep: '1d' }, 'site')).toBe(variablesAlone);
});

test('every option without an effect is named', () => {
  expect(unusedOptions({ host: 'oslo', data: '/other' }, 'site', true)).toEqual([
    'OBSTANDBY_DATA_DIRECTORY is set, and overrides --data.',
  ]);
  expect(unusedOptions({ keep: '1d', libsql: true }, 'site', false)).toEqual([
    'There is a configuration already, so it counts instead of --keep, --libsql.',
  ]);
});
