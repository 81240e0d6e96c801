import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { firstConfigText } from '../../../../src/server/config/first-config.ts';
import { readConfig } from '../../../../src/server/config/server-config.ts';
import { inheritNotifyUrl, keepNotifyUrl } from '../../../../src/server/joining/inherited-url.ts';

const first = firstConfigText({
  clusterName: 'oslo',
  dataDirectory: 'data',
  sysPasswordFile: 'sys.password',
  archive: null,
  keep: '14d',
  libsql: false,
  host: '127.0.0.1',
  ports: { sql: 1, peer: 2, cluster: 3, http: 4, libsql: 5 },
});
const [inherited, own] = ['https://chat.example/$&: #inherited', 'https://chat.example/own'];

test.each([
  ['that join has written', first, inherited],
  ['to which the operator has appended the section', `${first}notify:\n  url: ${own}\n`, own],
  ['that turns the key off', `${first}notify: { url: null }\n`, null],
  ["of the operator's own", 'dataDirectory: data\n', null],
])('after an invitation, a configuration %s has the right notify.url', async (_, text, url) => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-inherited-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'obstandby.yaml');
  writeFileSync(path, text);
  const config = readConfig(path);
  await keepNotifyUrl(config, inherited);
  await inheritNotifyUrl(config, path);
  expect(readConfig(path).notify.url).toBe(url);
  expect(readdirSync(config.dataDirectory)).toEqual([]);
});
