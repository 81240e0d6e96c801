/** Values as people type them give the same result as their clean form. */
import { expect, test } from 'vitest';
import { splitAddresses } from '../../../src/base/address.ts';
import { locationUri } from '../../../src/base/location.ts';
import { parseSize } from '../../../src/base/size.ts';
import { parseRestoreSource } from '../../../src/standby/restore-source.ts';
import { parseArchiveDest } from '../../../src/sys/archive-dest.ts';

test.each([
  ['8GiB', 2 ** 33],
  ['8 gb', 2 ** 33],
  ['1.5k', 1_536],
  ['4096', 4_096],
  ['12 bytes', 12],
  ...['', 'GiB', '8Gbit', '1,5G', '-1k'].map(text => [text, null]),
])('size %j is %j', (text, bytes) => expect(parseSize(text)).toBe(bytes));

test.each([
  ['/mnt/night copies', 'file:///mnt/night%20copies'],
  ['/mnt/100%?create=true', 'file:///mnt/100%25?create=true'],
  ['/mnt/why?', 'file:///mnt/why%3F'],
  [' FILE:///mnt/night copies ', 'file:///mnt/night%20copies'],
  ['file:/mnt/a', 'file:///mnt/a'],
  ['file://localhost/mnt/a', 'file:///mnt/a'],
  ['S3://bucket/a', 's3://bucket/a'],
  ...['', '/', 'archive', 'file://mnt/a', '//host/share', 'host:2882', 'https://host/a'].map(text => [
    text,
    null,
  ]),
])('location %j is %j', (text, uri) => {
  expect(locationUri(text)).toBe(uri);
  expect(locationUri(uri ?? '')).toBe(uri);
});

test('addresses are separated by commas, semicolons or spaces', () => {
  expect(splitAddresses(' a:1, b:2;[::1]:3 c:4,')).toEqual(['a:1', 'b:2', '[::1]:3', 'c:4']);
});

test.each([
  'LOCATION=/mnt/night copies BINDING=Mandatory',
  'binding=mandatory location="file:///mnt/night copies"',
  '/mnt/night copies BINDING=Mandatory',
])('destination %j', text => {
  expect(parseArchiveDest(text)).toEqual(
    parseArchiveDest('LOCATION=file:///mnt/night%20copies BINDING=Mandatory'),
  );
});

test('a key without = is not part of the path before it', () => {
  expect(() => parseArchiveDest('LOCATION=/a BINDING Mandatory')).toThrow('at character 13');
});

test('a source may have spaces in its address list, location and delay', () => {
  expect(parseRestoreSource('SERVICE=a:1, b:2 USER=u@t PASSWORD=p LOCATION=/mnt/a b DELAY=1h 30m')).toEqual(
    parseRestoreSource('SERVICE=a:1;b:2 USER=u@t PASSWORD=p LOCATION=file:///mnt/a%20b DELAY=90m'),
  );
});
