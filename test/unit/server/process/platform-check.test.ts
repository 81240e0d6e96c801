/** What a user of an older Linux is told. */
import { expect, test, vi } from 'vitest';
import { requireSupportedPlatform } from '../../../../src/server/process/platform-check.ts';

vi.mock('better-sqlite3', () => ({
  default: function load() {
    throw new Error("libc.so.6: version `GLIBC_2.34' not found\nRequire stack: …");
  },
}));

test('a binary that does not load is reported with its cause and the supported platforms', () => {
  expect(requireSupportedPlatform).toThrow(
    expect.objectContaining({
      code: 'OBS_SERVER_PLATFORM',
      message: expect.stringMatching(/GLIBC_2.34' not found$/),
      hint: expect.stringContaining('glibc 2.34'),
    }),
  );
});
