import { expect, test } from 'vitest';
import { archiveDifferences } from '../../../../src/ops/catalogue/archive-differences.ts';
import { parseArchiveDest } from '../../../../src/sys/archive-dest.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

/** The advice for a primary that archives to `location`, as text. */
function adviceFor(location: string, defaultArchive: string, entry: object, pairings: object[] = []): string {
  const dest = { ...parseArchiveDest(`LOCATION=${location}`), enabled: true };
  const store = {
    copies: [{ name: 'shop', incarnation: 'x', isPrimary: true, dest }],
    entry: () => ({ record: tenantRecordOf('x', {}), origin: null, ...entry }),
  };
  return JSON.stringify(archiveDifferences({ store, defaultArchive, configuredArchive: null, pairings }));
}

test('a tenant is named when the default has left it, but not when it has left the default', () => {
  const entry = { defaultLocation: 's3://old' };
  expect(adviceFor('s3://old', 's3://new', entry)).toContain('archive dest --all s3://new');
  expect(adviceFor('s3://old', 's3://old?key_file=/key', entry)).toContain('cannot change its key');
  expect(adviceFor('s3://old', 's3://old?create=true', entry)).toBe('[]');
  expect(adviceFor('s3://own', 's3://old', entry)).toBe('[]');
});

test('outdated credentials are named, and not shown', () => {
  const [old, next] = ['hunter1', 'hunter2'].map(key => `s3://bucket?access_id=me&access_key=${key}`);
  const advice = adviceFor(old, next, { defaultLocation: old });
  expect(advice).toContain('other credentials');
  expect(advice).not.toContain('hunter');
});

test('each site may have its own default, unless that ends the encryption', () => {
  const after = (location: string): string =>
    adviceFor('s3://b', 's3://b', { previous: { origin: 'a', archive: { location, options: '' } } }, [
      { site: 'a', archive: null, reportedArchive: location },
    ]);
  expect(after('s3://a')).toBe('[]');
  expect(after('s3://a?key_file=/key')).toContain('s3://a?key_file=/key at a, but s3://b here');
});
