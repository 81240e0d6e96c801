import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { registerFunctions } from '../../../src/builtins/functions/registry.ts';

const database = new Database(':memory:');
registerFunctions(database);

test.each([
  ['member_named', '0'],
  ['member_named', "'[1]', 2"],
  ['find_collated', '0'],
  ['period_diff', '1e999, 1'],
  ['cast_time', '0, 1e999'],
])('%s(%s) fails its statement with a catalogued error, and so ends no worker', (name, values) => {
  expect(() => database.prepare(`SELECT obs_mysql_${name}(${values})`).get()).toThrow(
    expect.objectContaining({ code: 'OBS_SQL_ARGUMENT', message: `Incorrect arguments to ${name}` }),
  );
});
