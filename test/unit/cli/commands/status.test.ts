/** `status` against a server that only says what it is, and answers nothing else. */
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { program } from '../../../../src/lab/local-process.ts';
import { close, listen } from '../../../../src/server/auxiliary/http.ts';

test('a stuck disk is reported without a request that would wait for it', async () => {
  const about = { state: 'SERVING', clusterName: 'rome', pid: 7, siteNames: {}, isDiskHung: true };
  const server = createServer((request, response) =>
    request.method === 'GET' ? response.end(JSON.stringify(about)) : response.destroy(),
  );
  const port = await listen(server, { host: '127.0.0.1', port: 0 });
  const env = { ...process.env, OBSTANDBY_TOKEN: 'x' };
  const words = [program, 'status', '--server', `127.0.0.1:${port}`];
  const ended = await promisify(execFile)(process.execPath, words, { env }).catch(failure => failure);
  await close(server);
  expect(ended).toMatchObject({ code: 4, stdout: expect.stringMatching(/^CRITICAL: .*disk.* rome /) });
});
