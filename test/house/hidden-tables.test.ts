/** A new hidden table must state what a rewind, an export and a copy do with it. */
import { expect, test } from 'vitest';
import { hiddenTables } from '../../src/tenant/hidden-tables.ts';
import { filesBelow, readSource } from './source-tree.ts';

const namesIn = (paths: readonly string[]): Set<string> =>
  new Set(paths.flatMap(path => readSource(path).match(/__obs_[a-z_]+/g) ?? []));

/** Savepoints, functions, aliases and prefixes, and tables that are never committed to a tenant. */
const otherNames =
  'check last_insert_id list other probe requote rows seen session_ state statement token_ transaction vector_ view';

test('the list of hidden tables has exactly those that the source uses in a user tenant', () => {
  const ofSysTenant = namesIn([...filesBelow('src/sys'), ...filesBelow('src/cluster/root')]);
  const used = namesIn(filesBelow('src').filter(path => !path.endsWith('/hidden-tables.ts')));
  for (const name of otherNames.split(' ')) used.delete(`__obs_${name}`);
  // Only earlier releases created this one.
  used.add('__obs_refuse_differences');
  const tables = [...used].filter(name => name in hiddenTables || !ofSysTenant.has(name));
  expect(tables.toSorted()).toEqual(Object.keys(hiddenTables).toSorted());
});
