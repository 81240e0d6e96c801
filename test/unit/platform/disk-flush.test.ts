/** The system calls behind a durable write. macOS is only pretended: the calls go to this system. */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { nodeDisk } from '../../../src/platform/disk.ts';

vi.mock('node:fs', async original => ({
  ...(await original()),
  fdatasync: (_, callback) => callback(new Error('the flush failed')),
}));

test.each([
  ['linux', 'durable'],
  ['darwin', 'the flush failed'],
])('only macOS depends on a flush after the write: %s', async (platform, outcome) => {
  const root = fs.mkdtempSync(join(tmpdir(), 'obstandby-flush-'));
  const file = await nodeDisk.open(join(root, 'log'), { create: true });
  const pretence = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
  onTestFinished(async () => {
    pretence.mockRestore();
    await file.close();
    fs.rmSync(root, { recursive: true });
  });
  const written = file.writeDurable(0, [Buffer.from('commit')]).then(() => 'durable');
  expect(await written.catch(error => error.message)).toBe(outcome);
});
