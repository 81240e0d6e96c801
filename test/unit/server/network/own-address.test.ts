import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, expect, test } from 'vitest';
import { endProcess, program } from '../../../../src/lab/local-process.ts';
import { firstConfigText } from '../../../../src/server/config/first-config.ts';
import { parseConfig } from '../../../../src/server/config/server-config.ts';
import { withOwnAddress } from '../../../../src/server/network/own-address.ts';
import { atEnd, endAll, temporaryDirectory } from '../../../support/lone-site.ts';

afterEach(endAll);

/** Reserved for documentation, so no machine has it. It is only bound, never dialled. */
const gone = '203.0.113.77';
const settings = {
  clusterName: 'b',
  dataDirectory: 'data',
  sysPasswordFile: 'sys.password',
  archive: null,
  keep: '14d',
  libsql: false,
  ports: { sql: 1, libsql: 2, peer: 3, cluster: 4, http: 5 },
};
const configOf = (host: string, routeTo?: string) =>
  parseConfig(firstConfigText({ ...settings, host, routeTo }), '/');

test('a joined site whose address is gone takes the one that leads to the inviting site', async () => {
  expect((await withOwnAddress(configOf(gone, '127.0.0.1:9'))).peer.host).toBe('127.0.0.1');
});

test('an address stays while it exists, and if the operator chose it', async () => {
  for (const config of [configOf('127.0.0.1', '127.0.0.1:9'), configOf(gone)])
    expect(await withOwnAddress(config)).toBe(config);
});

test('a joined observer whose address is gone starts at the one that leads to the inviting site', async () => {
  const variables = {
    OBSTANDBY_OBSERVER_DATA_DIRECTORY: temporaryDirectory(),
    OBSTANDBY_OBSERVER_LISTEN_HOST: gone,
    OBSTANDBY_OBSERVER_LISTEN_PORT: '0',
    OBSTANDBY_OBSERVER_LISTEN_ROUTE_TO: '127.0.0.1:9',
    OBSTANDBY_OBSERVER_HTTP_PORT: '0',
  };
  const child = spawn(process.execPath, [program, 'observer'], { env: variables });
  atEnd(() => endProcess(child, 'SIGKILL'));
  expect(String(await once(child.stderr, 'data'))).toContain('cannot reach the observer');
  expect(String(await once(child.stdout, 'data'))).toContain('ready: sites on 127.0.0.1:');
});
