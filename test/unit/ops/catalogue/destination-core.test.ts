import { expect, test } from 'vitest';
import { encryptedName } from '../../../../src/archive/store/location.ts';
import {
  destinationFields,
  isOutdated,
  planDestination,
  settingOf,
  withCredentials,
} from '../../../../src/ops/catalogue/destination-core.ts';
import { parseArchiveDest } from '../../../../src/sys/archive-dest.ts';

const siteWith = (defaultArchive: string | null, reportedArchive: string) => ({
  defaultArchive,
  pairings: [{ site: 'a', secret: 'secret', archive: null, reportedArchive }],
});
const destAt = (text: string, enabled = true) => ({
  ...parseArchiveDest(`LOCATION=${text}`),
  enabled,
  deferred: false,
});

test.each([
  // The tenant's location, the default there, the default here, and the result.
  ['s3://a', 's3://a', 's3://b', 's3://b'],
  ['s3://own', 's3://a', 's3://b', 's3://own'],
  ['s3://own', 's3://a', null, 's3://own'],
  ['s3://a?key_file=/k', 's3://a', 's3://a', 's3://a?key_file=/k'],
  ['s3://a?key_file=/k', 's3://a?key_file=/k', 's3://b', 's3://a?key_file=/k'],
  ['s3://a?key_file=/k', 's3://a?key_file=/k', 's3://b?key_file=/other', 's3://b?key_file=/other'],
])('%s, from a site with the default %s to one with %s, goes to %s', (location, there, here, expected) => {
  const setting = settingOf({ archives: ['s3://former', location] });
  expect(planDestination(siteWith(here, there), setting, 'a', here)?.location).toBe(expected);
});

test('an archive that must not be continued still requires a key', () => {
  const setting = { location: 's3://own?key_file=/k', options: '', isStopped: false, use: 'key' };
  const at = (fallback: string) => planDestination(siteWith(fallback, 's3://a'), setting, null, fallback);
  expect(at('s3://b')).toMatchObject({ location: null });
  expect(at('s3://b?key_file=/k')).toMatchObject({ location: 's3://b?key_file=/k' });
});

test('a standby gives up an encrypted destination for a plain one only after an explicit order', () => {
  const [site, dest] = [siteWith(null, 's3://a'), destAt('s3://own?key_file=/k')];
  expect(isOutdated(site, dest, { archives: ['s3://a'] }, 'a')).toBe(false);
  expect(isOutdated(site, dest, { archives: ['s3://a'], isUnencrypted: true }, 'a')).toBe(true);
});

test('a record has a stopped destination without its credentials, and the next site adds its own', () => {
  const dest = destAt('s3://own?key_file=/k&access_id=me&access_key=hunter2 LAG_TARGET=2s', false);
  const setting = settingOf({ archives: ['s3://a'], ...destinationFields(dest, undefined, true) });
  expect(setting).toEqual({
    location: 's3://own?key_file=/k',
    options: 'LAG_TARGET=2000ms',
    isStopped: true,
  });
  const known = ['s3://other?access_id=x&access_key=y', 's3://own?access_id=you&access_key=z'];
  expect(withCredentials(setting.location, known)).toBe('s3://own?key_file=/k&access_id=you&access_key=z');
});

test.each([
  ['s3://own?access_id=me&access_key=hunter2&key_file=/k&tenant=t', 's3://own?key_file=/k'],
  ['/mnt/own?key_file=/etc/shop@rome.key', 'file:///mnt/own?key_file=/etc/shop@rome.key'],
  ['s3://own?tenant=key_file=', null],
])('the encrypted archive of %s is %s', (location, name) => {
  expect(encryptedName(location)).toBe(name);
});
