/** The ledger's reads, against a stand-in for a server whose logins are slow. */
import { expect, test, vi } from 'vitest';
import { Ledger } from '../../../src/lab/ledger.ts';

vi.mock('mysql2/promise', () => ({
  async createConnection({ connectTimeout }: { connectTimeout: number }) {
    const loginMs = 5_000;
    if (connectTimeout < loginMs) throw new Error('connect ETIMEDOUT');
    return { query: async () => [[[1], [2]]], destroy: () => {} };
  },
}));

test('a read at one server waits for a slow login, because it can try no other', async () => {
  const ledger = new Ledger([{ name: 'a', sqlPort: 1 }], { user: 'root@app', password: '' });
  expect(await ledger.rowsAt(1)).toEqual(new Set([1, 2]));
});
