/** Keeps writing to the tenant `orders`, and compares the ledger with its rows after each event. */
import assert from 'node:assert/strict';
import { Ledger } from '../../src/lab/ledger.ts';
import { patienceMs, report } from './machine.ts';

export const password = 'orders-secret';

export async function startWrites(proxies = [{ name: 'proxy', sqlPort: 2883 }]) {
  const ledger = new Ledger(proxies, { user: 'root@orders', password }, 250);
  await ledger.prepare();
  ledger.start(1, 500);
  await ledger.nextAcknowledgement(patienceMs);
  return async function survives(event: string, cause: () => Promise<unknown>): Promise<void> {
    const startMs = performance.now();
    await cause();
    const pauseMs = await ledger.downtimeSince(startMs, patienceMs);
    await ledger.pause();
    const rows = await ledger.rows();
    assert.deepEqual(ledger.missingFrom(rows), [], `${event} lost acknowledged rows`);
    assert.deepEqual(ledger.inventedIn(rows), [], `${event} kept refused rows`);
    ledger.resume();
    report(
      `PASSED ${event}: all ${ledger.acknowledged.size} acknowledged rows; longest pause ${Math.round(pauseMs)} ms`,
    );
  };
}
