import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { expect, test } from 'vitest';
import { fileStoreError } from '../../../src/archive/file/errno.ts';
import { codeOf, isNoRoom } from '../../../src/platform/disk.ts';

/** The error as Node reports it, which is without a name where libuv has none. */
function systemError(name: string): Error {
  const errno = -constants.errno[name];
  return Object.assign(new Error('failed'), { errno, code: getSystemErrorName(errno) });
}

test.for(['ESTALE', 'EDQUOT', 'ENOENT'])('%s is known by its name', name => {
  expect(codeOf(systemError(name))).toBe(name);
});

test('an exceeded quota counts as a full disk', () => {
  expect(isNoRoom(systemError('EDQUOT'))).toBe(true);
  expect(fileStoreError('file:///a', systemError('EDQUOT')).code).toBe('OBS_ARCHIVE_FULL');
});
