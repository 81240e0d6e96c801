import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { SlowDisk } from '../../src/lab/bench/slow-disk.ts';
import { isPresent } from '../support/requirement.ts';

const diskModule = new URL('../../src/platform/disk.ts', import.meta.url).href;

test.skipIf(!isPresent('the slow disk', ['cc']))(
  'counts every kind of flush of the disk port, and no ordinary write',
  () => {
    const directory = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const disk = new SlowDisk(directory, 'disk');
    const flushesOf = (statements: string): number => {
      const before = disk.flushes;
      disk.setDelay(1);
      const script = `const { nodeDisk } = await import('${diskModule}'); const bytes = new Uint8Array(8); ${statements}`;
      execFileSync(process.execPath, ['--input-type=module', '-e', script], {
        cwd: directory,
        env: disk.environment,
      });
      return disk.flushes - before;
    };
    const open = "const file = await nodeDisk.open('file', { create: false });";
    expect(flushesOf("await nodeDisk.replaceFile('file', bytes)")).toBe(2);
    expect(
      flushesOf(`${open} await file.write(0, bytes); await file.write(8, bytes); await file.sync()`),
    ).toBe(1);
    expect(
      flushesOf(`${open} await file.writeDurable(0, [bytes]); await file.writeDurable(0, [bytes, bytes])`),
    ).toBe(2);
    expect(disk.flushes).toBe(5);
  },
);
