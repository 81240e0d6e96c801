import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { Vouching } from '../../../../src/ops/cold/vouching.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';

test('slow servers still vouch for a whole page, and one that is down is asked only once', async () => {
  const checksWithinTimeout = 100;
  const asked = [];
  const vouching = new Vouching({
    host: { self: 'root', logger: silentLogger },
    votersOf: () => ['slow', 'slower', 'down'],
    async ask(node, periods) {
      asked.push(node);
      if (node === 'down' || periods.length > checksWithinTimeout) throw new ObError('OBS_NODE_TIMEOUT');
      return periods.map(({ id }) => id);
    },
  });
  const page = Array.from({ length: 500 }, (_, id) => ({ id, number: 1 }));
  expect((await vouching.byMajority(page)).size).toBe(500);
  expect(asked.filter(node => node === 'down')).toHaveLength(1);
});
