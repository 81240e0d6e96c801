import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { open, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, onTestFinished, test } from 'vitest';
import { SimProcess } from './clusters/process.ts';
import { Scheduler } from './clusters/scheduler.ts';

test('the files that a killed process was writing are not left to the garbage collector', async () => {
  const root = mkdtempSync(join(tmpdir(), 'obstandby-killed-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const directory = join(root, 'a1');
  mkdirSync(directory);
  const scheduler = new Scheduler();
  const killed = new SimProcess(scheduler, {}, directory, () => 1);
  killed.kill();
  await scheduler.settle();

  const [streaming, opened] = [Promise.withResolvers(), Promise.withResolvers()];
  async function* pieces() {
    streaming.resolve();
    yield await killed.io(async () => 'never');
  }
  void writeFile(join(directory, 'streamed'), pieces());
  void open(join(directory, 'opened'), 'w').then(async file => {
    opened.resolve();
    await killed.io(async () => 'never');
    await file.close();
  });
  await Promise.all([streaming.promise, opened.promise]);
  await setTimeout();
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  await setTimeout();

  const targetOf = name => {
    try {
      return readlinkSync(`/proc/self/fd/${name}`);
    } catch {
      return '';
    }
  };
  const files = readdirSync('/proc/self/fd').map(targetOf);
  expect(files.filter(path => path.startsWith(directory))).toHaveLength(2);
});
