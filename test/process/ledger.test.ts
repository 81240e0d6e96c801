/**
 * The ledger measures how long clients were without a leader: it must not take an old answer for a new one.
 */
import { expect, test } from 'vitest';
import { withTwoSites } from '../support/two-sites.ts';
import { deadlineMs } from '../support/wait.ts';

const neverMs = 200;

test('the answer to a commit that was on its way already is not the next acknowledgement', async () => {
  await withTwoSites({ withoutStandby: true }, async ({ ledger }) => {
    ledger.start(1);
    await ledger.nextAcknowledgement(deadlineMs);
    // The writer has sent its next row, and sends no other.
    const before = ledger.acknowledged.size;
    await Promise.all([
      ledger.pause(),
      expect(ledger.nextAcknowledgement(neverMs)).rejects.toThrow('waiting for an acknowledged commit'),
    ]);
    expect(ledger.acknowledged.size).toBe(before + 1);
    ledger.resume();
    await ledger.nextAcknowledgement(deadlineMs);
  });
});
