import { expect, test } from 'vitest';
import { defaultArchiveAdvice } from '../../../../src/ops/catalogue/default-archive-advice.ts';
import { parseArchiveDest } from '../../../../src/sys/archive-dest.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

/** The advice for a primary that archives to `location`, as text. */
function adviceFor(location: string, defaultArchive: string, entry: object): string {
  const dest = { ...parseArchiveDest(`LOCATION=${location}`), enabled: true };
  const store = {
    copies: [{ name: 'shop', incarnation: 'x', isPrimary: true, dest }],
    entry: () => ({ record: tenantRecordOf('x', {}), origin: null, ...entry }),
  };
  return JSON.stringify(
    defaultArchiveAdvice({ store, defaultArchive, configuredArchive: null, pairings: [] }),
  );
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

test('no move is suggested that would end an encryption, or undo what a role change has brought along', () => {
  expect(adviceFor('s3://own', 's3://new', {})).toContain('archive dest --all s3://new');
  expect(adviceFor('s3://own?key_file=/key', 's3://new', {})).toBe('[]');
  expect(adviceFor('s3://own', 's3://new', { previous: { origin: 'a' } })).toBe('[]');
});
