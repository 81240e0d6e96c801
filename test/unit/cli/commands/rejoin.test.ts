/** `reinstate` of several tenants is incomplete if the SQL file of one lacks something. */
import { expect, test } from 'vitest';
import { reinstateMany } from '../../../../src/cli/commands/rejoin.ts';
import { createOutput } from '../../../../src/cli/output.ts';

test.each([
  [[], 0, 'done'],
  [undefined, 0, 'done'],
  [[{ name: 'note', reason: 'its rows differ' }], 4, 'incomplete'],
])('with the differences %j, the exit code is %i', async (differences, code, state) => {
  const saved = { database: 'a.db', report: 'a.sql', comparedWith: 'fork', changedRows: 1, differences };
  const responses = {
    'tenant-list': [
      { name: 'acme', status: 'NORMAL', role: 'STANDBY', fenced: true, standby: { source: 'b:1' } },
    ],
    'tenant-list-missing': [],
    reinstate: { action: 'rewind', primary: 'b:1', lostTransactions: 1, transferredBytes: 1, saved },
  };
  const results: unknown[] = [];
  const context = {
    api: { call: async (operation: keyof typeof responses) => responses[operation] },
    output: { ...createOutput(true), result: (json: unknown) => void results.push(json) },
  };
  expect(await reinstateMany(context as never, { kind: 'many', pattern: '*', parallel: 1 }, false)).toBe(
    code,
  );
  const detail = expect.stringMatching(code === 0 ? /rows: 1\)$/ : /not restored: note \(its rows differ\)$/);
  expect(results).toMatchObject([{ tenants: [{ state, detail, saved }] }]);
});
