import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { amendRecords, runOnTenants } from '../../../../src/cli/batch/sql-batch.ts';

const all = { kind: 'many', pattern: '*', parallel: 1 } as const;

/** A site whose tenants have recorded these texts for one migration. */
function siteWith(texts: Record<string, string | undefined>) {
  const operations = {
    'tenant-list': () => Object.keys(texts).map(name => ({ name, role: 'PRIMARY' })),
    'tenant-list-missing': () => [],
    'tenant-migrations': ({ name }) => ({ dialect: 'sqlite', migrations: texts[name] ? ['m'] : [] }),
    'tenant-script': ({ name, sql, migration }) => {
      const wasApplied = texts[name] !== undefined;
      if ((texts[name] ??= sql) !== sql)
        throw new ObError('OBS_MIGRATION_CHANGED', { tenant: name, migration });
      return { wasApplied, changes: 0, results: [] };
    },
    'tenant-migration-amend': ({ name, sql }) => ({ wasRecorded: Boolean((texts[name] &&= sql)) }),
  };
  const call = async (operation, input) => operations[operation](input);
  return { api: { call }, output: { json: true, result: () => {} } };
}

test('a second text of a migration runs nowhere, until the records of the first are replaced', async () => {
  const texts = { a: undefined, b: 'SELECT 1', c: undefined };
  const site = siteWith(texts);
  const options = { migration: 'm', execute: 'SELECT 2' };
  expect(await runOnTenants(site, all, options)).toBe(1);
  expect(texts).toEqual({ b: 'SELECT 1' });
  expect(await amendRecords(site, all, 'm', options)).toBe(0);
  expect(texts).toEqual({ b: 'SELECT 2' });
  expect(await runOnTenants(site, all, options)).toBe(0);
  expect(Object.values(texts)).toEqual(['SELECT 2', 'SELECT 2', 'SELECT 2']);
});
