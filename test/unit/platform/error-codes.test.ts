import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { expect, test } from 'vitest';
import { orFull } from '../../../src/archive/deletion.ts';
import { fileStoreError, preflightError } from '../../../src/archive/file/errno.ts';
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

test.for(['ENOSPC', 'EDQUOT'])(
  'a preflight check that meets %s keeps its code, and says to purge',
  async name => {
    const error = preflightError({ dest: 'file:///a', call: 'link', path: '/a/b' }, systemError(name));
    expect(error).toMatchObject({
      code: 'OBS_ARCHIVE_PREFLIGHT_FAILED',
      message: expect.stringContaining('has no space left'),
      hint: expect.stringContaining('archive purge'),
    });
    expect(await orFull(Promise.reject(error))).toBe('full');
  },
);
