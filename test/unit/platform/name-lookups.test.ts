import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

/**
 * Replaces the system's resolver in a process and its children. Only good.test is answered, and only once.
 */
const resolver = `
import dns from 'node:dns';
const system = dns.lookup;
globalThis.asked = [];
dns.lookup = (host, options, done) => {
  if (host === '127.0.0.1') return system(host, options, done);
  if (host === 'good.test' && !asked.includes(host)) done(null, [{ address: '127.0.0.1', family: 4 }]);
  asked.push(host);
};`;

const program = `
import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { connect } from 'node:net';
import { shareLookups } from '${new URL('../../../src/platform/name-lookups.ts', import.meta.url).href}';
shareLookups();
const server = createServer((request, response) => response.end()).listen(0, '127.0.0.1');
await once(server, 'listening');
const { port } = server.address();
for (let n = 0; n < 100; n++) connect(port, 'hangs-' + (n % 20) + '.test');
const { status } = await fetch('http://good.test:' + port);
const [{ statusCode }] = await once(get('http://good.test:' + port), 'response');
await once(connect(port, 'good.test'), 'connect');
console.log(JSON.stringify({ status, statusCode, asked }));
process.exit();`;

test('hanging lookups take two threads at most, and stop no fetch, HTTP request or socket to another name', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
    env: { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(resolver)}` },
  });
  expect(JSON.parse(stdout)).toEqual({
    status: 200,
    statusCode: 200,
    asked: ['hangs-0.test', 'hangs-1.test'],
  });
});
