import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd } from '../../support/whole-front-end.ts';

const program = join(import.meta.dirname, '../../../bin/obstandby.js');
const pastDriversLimitMs = 10_500;

test('obstandby sql waits for a login that is held, as a proxy holds it in a failover', async () => {
  const server = await startWholeFrontEnd();
  const relay = createServer(client => {
    const upstream = connect(server.port, '127.0.0.1').on('error', () => {});
    client.on('error', () => {}).pipe(upstream);
    upstream.once('data', greeting => {
      client.write(greeting);
      upstream.pause();
      setTimeout(() => upstream.pipe(client), pastDriversLimitMs);
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(async () => {
    relay.close();
    await server.stop();
  });
  await once(relay, 'listening');
  const address = `127.0.0.1:${relay.address().port}`;
  const words = [program, 'sql', 'acme', '--address', address, '-e', 'SELECT 6 * 7'];
  const env = { ...process.env, OBSTANDBY_PASSWORD: rootPassword };
  expect((await promisify(execFile)(process.execPath, words, { env })).stdout).toContain('42');
});
