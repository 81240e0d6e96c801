import { expect, test } from 'vitest';
import { keyPart, keyPartText } from '../../../../src/archive/layout.ts';
import {
  locationToRepeat,
  parseStoreLocation,
  printStoreLocation,
  publicLocation,
} from '../../../../src/archive/store/location.ts';

test('a directory is absolute, not the root, and may be created', () => {
  expect(parseStoreLocation('file:///backup/archive/?create=true', {})).toEqual({
    kind: 'file',
    directory: '/backup/archive',
    create: true,
    tenant: null,
  });
});

test('as_of is a time with a zone, for a bucket, and is shown', () => {
  const location = parseStoreLocation('s3://bucket/a?as_of=2026-12-18T17:13:00+02:00', {});
  expect(printStoreLocation(location)).toBe('s3://bucket/a?as_of=2026-12-18T15:13:00Z');
  for (const text of [
    's3://bucket?as_of=2026-12-18T15:13:00',
    's3://bucket?as_of=',
    '/a?as_of=2026-12-18T15:13:00Z',
  ])
    expect(() => parseStoreLocation(text, {})).toThrow('as_of');
});

test("OceanBase's words for endpoint and keys are understood", () => {
  const text = 's3://bucket/a/b?host=s3.example.com&access_id=AK&access_key=a+b/c%3D&s3_region=eu-1';
  const location = parseStoreLocation(text, {});
  expect(location).toEqual({
    kind: 's3',
    bucket: 'bucket',
    prefix: 'a/b',
    endpoint: 'https://s3.example.com',
    region: 'eu-1',
    credentials: { accessKeyId: 'AK', secretAccessKey: 'a+b/c=', sessionToken: null },
    create: false,
    tenant: null,
  });
  expect(printStoreLocation(location)).toBe('s3://bucket/a/b?endpoint=https://s3.example.com');
  expect(publicLocation(text)).toBe('s3://bucket/a/b?host=s3.example.com&s3_region=eu-1');
  expect(locationToRepeat(text)).toBe(`${publicLocation(text)}&access_id=ID&access_key=KEY`);
  expect(locationToRepeat('s3://bucket?access_key=SK&access_id=AK')).toBe(
    's3://bucket?access_id=ID&access_key=KEY',
  );
  expect(locationToRepeat('file:///archive?tenant=a')).toBe('file:///archive?tenant=a');
});

test('keys and region come from the environment where the location has none', () => {
  const location = parseStoreLocation('s3://bucket', {
    AWS_ACCESS_KEY_ID: 'AK',
    AWS_SECRET_ACCESS_KEY: 'SK',
    AWS_REGION: 'eu-2',
  });
  expect(location).toMatchObject({
    region: 'eu-2',
    credentials: { accessKeyId: 'AK', secretAccessKey: 'SK' },
  });
});

test("the environment's keys are for the environment's endpoint alone", () => {
  const keys = { AWS_ACCESS_KEY_ID: 'AK', AWS_SECRET_ACCESS_KEY: 'SK', AWS_SESSION_TOKEN: 'ST' };
  const own = { ...keys, AWS_ENDPOINT_URL_S3: 'http://store:9000' };
  for (const text of ['s3://bucket', 's3://bucket?endpoint=http://store:9000/'])
    expect(parseStoreLocation(text, own)).toMatchObject({ credentials: { accessKeyId: 'AK' } });
  for (const environment of [keys, own, {}]) {
    // Without keys at all the SDK would look for some on this machine, and find the same.
    expect(() => parseStoreLocation('s3://bucket?endpoint=http://other:9000', environment)).toThrow(
      expect.objectContaining({
        code: 'OBS_ARCHIVE_URI_INVALID',
        message: expect.stringContaining('AWS_ENDPOINT_URL'),
      }),
    );
    expect(parseStoreLocation('s3://bucket?host=other&access_id=A&access_key=S', environment)).toMatchObject({
      credentials: { accessKeyId: 'A', secretAccessKey: 'S', sessionToken: null },
    });
  }
});

test.each([
  'ftp://x/y',
  'file://relative/dir',
  'file:///',
  'file:///a/../b',
  'file:///a?color=red',
  's3://B',
  's3://bucket/pre fix',
  's3://bucket?access_id=only',
  's3://bucket?region=other.host/',
  's3://bucket?endpoint=http://user:password@host',
])('%s is refused with a reason', text => {
  expect(() => parseStoreLocation(text, {})).toThrow(
    expect.objectContaining({ code: 'OBS_ARCHIVE_URI_INVALID' }),
  );
});

test('a refused location is shown without its keys', () => {
  expect(() => parseStoreLocation('s3://B?access_id=AK1&access_key=SK1', {})).toThrow(
    expect.objectContaining({ message: expect.not.stringMatching(/AK1|SK1/) as unknown }),
  );
});

test.each([
  ['s3://b/p?access_id=A&secret_access_key=KEY&region=x', 's3://b/p?region=x'],
  ['s3://ID:KEY@bucket/p', 's3://bucket/p'],
  ['s3://ID:K/E/Y@bucket/p?create=true', 's3://bucket/p?create=true'],
  ['s3://bucket/p&access_key=KEY', 's3://bucket/p'],
  ['s3://bucket?endpoint=http://ID:KEY@host', 's3://bucket'],
  ['s3://bucket?endpoint=http://ID:KEY%40host&tenant=a', 's3://bucket?tenant=a'],
  ['S3://ID:KEY@bucket', 's3://bucket'],
  ['ID:KEY@bucket', 'bucket'],
  ['file:///mnt/a@b&c?create=true&password=KEY', 'file:///mnt/a@b&c?create=true'],
])('%s is shown without what may be a key', (text, shown) => {
  expect(publicLocation(text)).toBe(shown);
});

test('any tenant name makes a key part and comes back from it', () => {
  for (const name of ['t1', 'Größe', 'a/b', '..', 'x=y z', '租户'])
    expect([/^[A-Za-z0-9=_-]+$/.test(keyPart(name)), keyPartText(keyPart(name))]).toEqual([true, name]);
});
