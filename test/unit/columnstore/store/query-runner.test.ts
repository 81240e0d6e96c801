import { DuckDBInstance } from '@duckdb/node-api';
import { expect, onTestFinished, test, vi } from 'vitest';
import { QueryRunner } from '../../../../src/columnstore/store/query-runner.ts';

test('memory that other work in the process takes fails a small query, and the next one runs', async () => {
  const instance = await DuckDBInstance.create(':memory:', { threads: '1' });
  const connection = await instance.connect();
  await connection.run('CREATE SCHEMA __obs_state; CREATE TABLE __obs_state.snapshot AS SELECT 7');
  const limit = 2 ** 27;
  vi.spyOn(process, 'kill').mockReturnValue(true);
  vi.spyOn(process.memoryUsage, 'rss')
    .mockReturnValueOnce(0)
    .mockReturnValue(2 * limit);
  onTestFinished(() => {
    vi.restoreAllMocks();
    connection.closeSync();
    instance.closeSync();
  });
  const runner = new QueryRunner(instance, limit, () => []);
  const sum = (rows: number) =>
    runner.run(1, { sql: `SELECT sum(range) FROM range(${rows})`, parameters: [], rowsMax: 1 });
  await expect(sum(1e12)).rejects.toMatchObject({ code: 'OBS_COLUMNSTORE_MEMORY' });
  expect(await sum(3)).toMatchObject({ scn: 7 });
});
