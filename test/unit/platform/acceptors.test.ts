import { connect } from 'node:net';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { openAcceptors } from '../../../src/platform/acceptors.ts';

const host = '127.0.0.1';

async function open(port, accept = socket => socket.destroy()) {
  const acceptors = await openAcceptors({ host, port }, 8, accept);
  onTestFinished(acceptors.close);
  return acceptors;
}

test('a burst of connections is accepted in fewer turns than it has connections', async () => {
  let accepted = 0;
  const { port } = await open(0, socket => {
    accepted += 1;
    socket.destroy();
  });
  for (let count = 0; count < 80; count++) connect(port, host).on('error', () => {});
  let turns = 0;
  for (let seen = 0; seen < 80; seen = accepted) {
    await turn();
    if (accepted > seen) turns += 1;
  }
  expect(turns).toBeLessThan(40);
});

test('a second server cannot share the port until the first has closed', async () => {
  const first = await open(0);
  await expect(open(first.port)).rejects.toMatchObject({ code: 'EADDRINUSE' });
  await first.close();
  expect((await open(first.port)).port).toBe(first.port);
});
