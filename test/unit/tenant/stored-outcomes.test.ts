/** How storing the outcome of a proxy's write treats the size limits, and how its rows expire. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test, vi } from 'vitest';
import { BenchTenant } from '../../../src/lab/bench/bench-tenant.ts';
import { outcomeRowsMs } from '../../../src/tenant/limits.ts';
import { resolveOutcome } from '../../../src/tenant/stored-outcomes.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rows, run, TenantSite } from '../../support/tenant-site.ts';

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

test.each(['goes on', 'restarts', 'is demoted and promoted'])(
  'returned rows expire without a further write if the leader %s, and the outcomes stay known',
  async event => {
    const clock = new ManualClock();
    const site = await TenantSite.open({ engine: { clock } });
    onTestFinished(() => site.close());
    const client = site.engine.openSession();
    const write = (slot: number, sql: string) =>
      client.execute({ sql, parameters: [], rowsMax: 10, requestId: { slot, sequence: 1 } });
    await run(client, 'CREATE TABLE t (word)');
    await write(1, "INSERT INTO t VALUES ('old') RETURNING word");
    await write(2, "INSERT INTO t VALUES ('recent') RETURNING word");
    await write(3, 'DELETE FROM t');
    if (event === 'restarts') await site.engine.close().then(() => site.openEngine());
    if (event === 'is demoted and promoted') await site.engine.demote().then(() => site.engine.promote());
    const internal = site.engine.openSession({ internal: true });
    const age = (slots: string) =>
      run(internal, `UPDATE __obs_outcome SET used_ms = used_ms - ${outcomeRowsMs} WHERE slot IN (${slots})`);
    const slotsWithRows = async () => {
      clock.advance(outcomeRowsMs);
      return (await rows(internal, `SELECT slot FROM __obs_outcome WHERE results LIKE '%word%'`)).flat();
    };
    await age('1, 3');
    await expect.poll(slotsWithRows).toEqual([2]);
    await age('2');
    await expect.poll(slotsWithRows).toEqual([]);
    const outcomeOf = async (slot: number) =>
      (await resolveOutcome(internal, { slot, sequence: 1 }, 0)).outcome;
    expect([await outcomeOf(1), await outcomeOf(3)]).toEqual(['committed without results', 'committed']);
  },
);
