/** Large log messages wait for the connection, tenant by tenant, and small ones pass them. */
import { expect, test } from 'vitest';
import { BulkQueue } from '../../../src/rpc/bulk-queue.ts';
import { bulkPollMs, bulkTurnBytes } from '../../../src/rpc/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('each tenant keeps its order, and none waits for all the log of another', () => {
  const clock = new ManualClock();
  const sent: string[] = [];
  let queuedBytes = 0;
  const queue = new BulkQueue(clock, {
    queuedBytes: () => queuedBytes,
    send(_, [name], bytes) {
      sent.push(name);
      queuedBytes += bytes;
    },
  });
  const send = (name: string, bytes: number) =>
    queue.take({ tenantId: name.charCodeAt(0), stream: 1 }, [name], bytes) || sent.push(name);
  for (const name of ['a1', 'a2', 'a3', 'b1']) send(name, bulkTurnBytes);
  send('a4', 10);
  send('c1', 10);
  clock.advance(10 * bulkPollMs);
  expect(sent).toEqual(['a1', 'c1']);
  while (queue.bytes > 0) {
    queuedBytes = 0;
    clock.advance(bulkPollMs);
  }
  expect(sent).toEqual(['a1', 'c1', 'a2', 'b1', 'a3', 'a4']);
});
