import { existsSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObjectDirectory } from '../../../../src/archive/file/object-directory.ts';

vi.mock('node:fs/promises', async original => {
  const real = await original();
  return { ...real, mkdir: vi.fn(real.mkdir) };
});

test('a write does not make the archive again if that goes away just after its check', async () => {
  const parent = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const root = join(parent, 'archive');
  const directory = new ObjectDirectory(root);
  await directory.preflight('begin', true);
  await directory.put('one/two/first', Buffer.from('1'));
  expect(existsSync(join(root, 'one/two/first'))).toBe(true);

  vi.mocked(mkdir).mockImplementationOnce((...call) => {
    renameSync(root, `${root}.away`);
    return mkdir(...call);
  });
  await expect(directory.put('three/four/second', Buffer.from('2'))).rejects.toMatchObject({
    code: 'ENOENT',
  });
  expect(existsSync(root)).toBe(false);
});
