/** A command that prints a secret leaves the file of its standard output private. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, closeSync, openSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { program } from '../../../src/lab/local-process.ts';
import { close, listen } from '../../../src/server/auxiliary/http.ts';
import { endAll, temporaryDirectory } from '../../support/lone-site.ts';

const path = join(temporaryDirectory(), 'output');
afterAll(endAll);

async function runInto(words: readonly string[]): Promise<void> {
  const output = openSync(path, 'w');
  chmodSync(path, 0o644);
  const env = { ...process.env, OBSTANDBY_TOKEN: 'x' };
  await once(
    spawn(process.execPath, [program, ...words], { env, stdio: ['ignore', output, 'ignore'] }),
    'exit',
  );
  closeSync(output);
}

const mode = (): number => statSync(path).mode & 0o777;

test.each([
  ['invite site oslo', 0o600],
  ['standby credential oslo', 0o600],
  ['token create app --scope read', 0o600],
  ['token create app --all-tenants --json', 0o600],
  ['tenant create acme --template starter', 0o600],
  ['tenant export acme --to -', 0o600],
  ['proxy add web app1', 0o600],
  ['dashboard', 0o600],
  ['token list', 0o644],
])('the file of %s has its mode before the server is asked', async (line, expected) => {
  const modes = new Set<number>();
  const server = createServer((_, response) => {
    modes.add(mode());
    response.destroy();
  });
  const port = await listen(server, { host: '127.0.0.1', port: 0 });
  await runInto([...line.split(' '), '--server', `127.0.0.1:${port}`]);
  await close(server);
  expect([...modes]).toEqual([expected]);
});

test('a new cluster secret lands in a private file', async () => {
  await runInto(['cluster', 'secret']);
  expect([mode(), statSync(path).size > 0]).toEqual([0o600, true]);
});
