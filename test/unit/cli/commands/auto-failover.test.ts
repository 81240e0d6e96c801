/** The `auto-failover` commands against a server that gives a fixed answer. */
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { program } from '../../../../src/lab/local-process.ts';
import { close, listen } from '../../../../src/server/auxiliary/http.ts';

const secret = 'c'.repeat(64);
const enable = ['enable', '--observer', 'obs1:2889'];
const planned = { kind: 'result', value: { site: 'oslo', others: 'leave', takeovers: [], findings: [] } };

async function run(reply: object, words: string[], { input = '', variables = {} } = {}) {
  const requests: unknown[] = [];
  const server = createServer((request, response) => {
    void json(request).then(body => {
      requests.push(body);
      response.end(`${JSON.stringify(reply)}\n`);
    });
  });
  const port = await listen(server, { host: '127.0.0.1', port: 0 });
  const env = { ...process.env, OBSTANDBY_TOKEN: 'x', ...variables };
  const all = [program, 'auto-failover', ...words, '--server', `127.0.0.1:${port}`];
  const ended = await new Promise<{ code: number; text: string }>(resolve => {
    execFile(process.execPath, all, { env }, (failure, output, errors) =>
      resolve({ code: Number(failure?.code ?? 0), text: output + errors }),
    ).stdin?.end(input);
  });
  await close(server);
  return { ...ended, requests };
}

test('enable sends its options, with the secret from standard input or the environment', async () => {
  const options = [
    '--others',
    'leave',
    '--threshold',
    '5s',
    '--min-interval',
    '1h',
    '--reinstate',
    '--plan',
    '--json',
  ];
  const [piped, inherited] = await Promise.all([
    run(planned, [...enable, ...options, '--secret-file', '-'], { input: `${secret}\r\n` }),
    run(planned, [...enable, '--others', 'block', '--observe-only', '--site', 'oslo'], {
      variables: { OBSTANDBY_OBSERVER_SECRET: secret },
    }),
  ]);
  const common = { observer: 'obs1:2889', secret };
  expect(piped.requests).toEqual([
    {
      ...common,
      others: 'leave',
      thresholdMs: 5_000,
      intervalMs: 3_600_000,
      reinstates: true,
      observeOnly: false,
      site: null,
      planOnly: true,
    },
  ]);
  expect(JSON.parse(piped.text)).toMatchObject({ ok: true, planOnly: true, ready: false, site: 'oslo' });
  expect(inherited.requests).toEqual([
    {
      ...common,
      others: 'block',
      intervalMs: 600_000,
      reinstates: false,
      observeOnly: true,
      site: 'oslo',
      planOnly: false,
    },
  ]);
});

test.each([
  [[], /--others block: .*--others leave: .*--others promote: /s],
  [['--others', 'leave', '--threshold', '1s'], /from 2s to 1h/],
  [['--others', 'leave', '--secret-file', secret], /cannot read the file of --secret-file: ENOENT/],
])('enable %j is a usage error, and sends nothing', async (words, expected) => {
  const { code, text, requests } = await run(planned, [...enable, ...words]);
  expect({ code, requests }).toEqual({ code: 2, requests: [] });
  expect(text).toMatch(expected);
  expect(text).not.toContain(secret);
});

test('disable ends with 4 if the other site has not confirmed', async () => {
  const value = { wasEnabled: true, site: 'oslo', isPeerDone: false };
  const { code, text, requests } = await run({ kind: 'result', value }, ['disable', '--force']);
  expect({ code, requests }).toEqual({ code: 4, requests: [{ force: true, planOnly: false }] });
  expect(text).toMatch(/disabled at this site\.\noslo has not confirmed.*both sites accept writes/s);
});
