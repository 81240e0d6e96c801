import { expect, onTestFinished, test, vi } from 'vitest';
import { adopt } from '../../../src/cli/transfer.ts';

test('an adoption without a writable temporary directory names it, and the variable that moves it', async () => {
  vi.stubEnv('TMPDIR', '/dev/null/tmp');
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(adopt(null, 'shop.db', { name: 'shop', dialect: 'sqlite' }, () => {})).rejects.toMatchObject({
    code: 'OBS_ADOPT_TEMPORARY_DIRECTORY',
    message: expect.stringContaining('/dev/null/tmp'),
    hint: expect.stringContaining('TMPDIR'),
  });
});
