/** How storing the outcome of a proxy's write treats the size limits. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { BenchTenant } from '../../../src/lab/bench/bench-tenant.ts';

test.each([
  ['no size limit', 0, 0],
  ['a distant size limit', 16_777_216, 0],
  ['no room left', 4096, 2],
])('a tenant with %s (%i bytes) changes its page limit %i times for an outcome', (_, limitBytes, changes) => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-outcomes-'));
  const tenant = new BenchTenant(directory, 'leader');
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await tenant.core.close();
    rmSync(directory, { recursive: true });
  });
  const { runner, sizeLimit } = tenant.core;
  const update = (sequence: number): void => {
    const request = { sql: 'UPDATE t SET n = n + 1', parameters: [], rowsMax: 0, internal: false };
    const statement = { ...request, requestId: { slot: 1, sequence } };
    expect(runner.write([{ statement, kind: 'write' }], true).outcomes).toMatchObject([{ kind: 'done' }]);
  };
  tenant.write('CREATE TABLE t AS SELECT 1 AS n', []);
  sizeLimit!.defaultBytes = limitBytes;
  sizeLimit!.forget();
  for (const sequence of [1, 2]) update(sequence);
  const pragma = vi.spyOn(Database.prototype, 'pragma');
  update(3);
  expect(pragma.mock.calls.filter(([text]) => text.startsWith('max_page_count'))).toHaveLength(changes);
});
