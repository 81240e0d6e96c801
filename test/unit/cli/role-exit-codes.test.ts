/**
 * What a role command ends with when the server tells it of a failure: scripts act on the exit code alone.
 */
import { execFile } from 'node:child_process';
import { createServer } from 'node:http';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { type ErrorDetails, ObError } from '../../../src/base/errors.ts';

const program = fileURLToPath(new URL('../../../bin/obstandby.js', import.meta.url));

/** Runs the command line against a server that answers each verb with this error. */
const endsWith = (error: ObError, ...parameters: string[]) =>
  runWith({ kind: 'error', error }, ...parameters);

async function runWith(reply: object, ...parameters: string[]): Promise<{ code: number; errors: string }> {
  const server = createServer((request, response) => {
    const line = request.method === 'GET' ? { siteNames: {} } : reply;
    response.end(`${JSON.stringify(line)}\n`);
  });
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as { port: number };
  const env = { ...process.env, OBSTANDBY_TOKEN: 'x' };
  const all = [program, ...parameters, '--server', `127.0.0.1:${port}`];
  const ended = await new Promise<{ code: number; errors: string }>(resolve => {
    execFile(process.execPath, all, { env }, (failure, _, errors) =>
      resolve({ code: failure === null ? 0 : Number(failure.code), errors }),
    );
  });
  server.close();
  return ended;
}

const unreachable = (more: ErrorDetails): ObError =>
  new ObError('OBS_PEER_UNREACHABLE', { address: 'a:1', why: 'gone', ...more });

test('a role change that stopped half way ends with 5, whatever stopped it, and names the ways out', async () => {
  const stopped = unreachable({ stoppedAt: 'T1', canRollBack: true });
  const verbs = ['switchover', 'failover', 'resume', 'rollback'];
  for (const { code, errors } of await Promise.all(verbs.map(verb => endsWith(stopped, verb, 'orders')))) {
    expect(code).toBe(5);
    expect(errors).toMatch(/step T1: OBS_PEER_UNREACHABLE.*\n.*obstandby resume orders.*rollback orders/);
  }
  const decided = await endsWith(unreachable({ stoppedAt: 'O6', canRollBack: false }), 'resume', 'orders');
  expect(decided.code).toBe(5);
  expect(decided.errors).not.toContain('rollback');
});

test('a role change whose server stopped meanwhile ends with 5, one that never began with 1 or 3', async () => {
  const codeOf = async (error: ObError) => (await endsWith(error, 'switchover', 'orders')).code;
  expect(await codeOf(new ObError('OBS_ROLE_STOPPED', { tenant: 'orders' }))).toBe(5);
  expect(await codeOf(unreachable({}))).toBe(1);
  expect(await codeOf(new ObError('OBS_ROLE_NO_SOURCE', { tenant: 'orders' }))).toBe(3);
});

test.each(['failover', 'switchover'])('%s ends with 4 if the new primary has a damaged page', async verb => {
  const damage = { code: 'OBS_TENANT_PAGE_DAMAGED', message: 'page 7 is damaged', hint: 'Check the disk' };
  // One value serves as the outcome and as the tenant's status.
  const value = { steps: [], certificate: null, damage, settling: false, nextStep: damage.hint };
  const { code, errors } = await runWith({ kind: 'result', value }, verb, 'orders');
  expect(code).toBe(4);
  expect(errors).toMatch(/page 7 is damaged.*Check the disk/s);
});
