/**
 * A process that must end while something does not return: a call to a disk, or a write to a log that nobody
 * reads.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, expect, test } from 'vitest';
import { must } from '../../../../src/base/assert.ts';
import { atEnd, endAll, temporaryDirectory } from '../../../support/lone-site.ts';

const source = (path: string): string =>
  JSON.stringify(new URL(`../../../../src/${path}`, import.meta.url).href);
afterEach(endAll);

test('a log that cannot be written ends nobody, and keeps nobody from ending', async () => {
  const script = `
    const { nodeLogger } = await import(${source('platform/logger.ts')});
    const { fatalExit } = await import(${source('server/process/fatal-exit.ts')});
    const logger = nodeLogger('info');
    for (let line = 0; line < 3; line += 1) logger.warn({ line }, 'the disk is full');
    process.stdout.write('goes on', () => fatalExit(logger, '/data', 'fatal error; the server is exiting')(new Error('x')));
    setInterval(() => {}, 1_000);`;
  const full = openSync('/dev/full', 'w');
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', 'pipe', full],
  });
  closeSync(full);
  atEnd(() => void child.kill('SIGKILL'));
  const [said, [, signal]] = await Promise.all([text(must(child.stdout, 'a pipe')), once(child, 'exit')]);
  expect(said).toBe('goes on');
  expect(signal).toBe('SIGKILL');
});

test('a process that must end says why and ends, though a call to a disk does not return', async () => {
  const pipe = join(temporaryDirectory(), 'pipe');
  execFileSync('mkfifo', [pipe]);
  const script = `
    const { nodeDisk } = await import(${source('platform/disk.ts')});
    const { nodeLogger } = await import(${source('platform/logger.ts')});
    const { fatalExit } = await import(${source('server/process/fatal-exit.ts')});
    void nodeDisk.readFile(${JSON.stringify(pipe)});
    await nodeDisk.readFile('/dev/null');
    fatalExit(nodeLogger('info'), '/data', 'fatal error; the server is exiting')(new Error('a broken invariant'));`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  atEnd(() => void child.kill('SIGKILL'));
  const [said] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  expect(JSON.parse(said)).toMatchObject({
    msg: 'fatal error; the server is exiting',
    code: 'OBS_BUG',
    dataDirectory: '/data',
  });
});

const asFirstProcess = ['--user', '--map-root-user', '--pid', '--kill-child'];

test.runIf(spawnSync('unshare', [...asFirstProcess, 'true']).status === 0)(
  'the first process of a container ends with the exit code of SIGKILL, though a call to a disk does not return',
  async () => {
    const pipe = join(temporaryDirectory(), 'pipe');
    execFileSync('mkfifo', [pipe]);
    const script = `
      const { readFile } = await import('node:fs/promises');
      const { exitNow } = await import(${source('server/process/fatal-exit.ts')});
      void readFile(${JSON.stringify(pipe)});
      await readFile('/dev/null');
      process.stdout.write(String(process.pid), exitNow);`;
    const child = spawn('unshare', [
      ...asFirstProcess,
      process.execPath,
      '--input-type=module',
      '-e',
      script,
    ]);
    atEnd(() => void child.kill('SIGKILL'));
    const ended = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
    expect(ended).toEqual(['1', '', [137, null]]);
  },
);

/**
 * Its standard error is a pipe that nobody reads yet; `script` has a logger, and a process of ours beside it.
 */
function unread(script: string) {
  const child = spawn(
    process.execPath,
    [
      '--input-type=module',
      '-e',
      `const { nodeLogger } = await import(${source('platform/logger.ts')});
      const { fatalExit } = await import(${source('server/process/fatal-exit.ts')});
      const { startProcess } = await import(${source('platform/process.ts')});
      const logger = nodeLogger('info');
      const beside = startProcess('./view-process', ${source('sql/views/view-engine.ts')});
      const log = lines => {
        for (let line = 0; line < lines; line += 1) logger.info({ line, text: 'x'.repeat(1_000) }, 'much');
      };
      ${script}`,
    ],
    { stdio: ['ignore', 'pipe', 'pipe'] },
  );
  atEnd(() => void child.kill('SIGKILL'));
  return child;
}

const linesOf = (said: string) =>
  said
    .trimEnd()
    .split('\n')
    .map(line => JSON.parse(line) as { msg: string; line?: number; lost?: number });

test('a reader of the log that stops holds up nobody, and learns how many lines it missed', async () => {
  const child = unread(`
    log(5_000);
    process.once('SIGTERM', () => process.exit());
    process.stdout.write('goes on');
    setInterval(() => {}, 1_000);`);
  const [answer] = (await once(child.stdout, 'data')) as [Buffer];
  expect(answer.toString()).toBe('goes on');
  const said = text(child.stderr);
  child.kill('SIGTERM');
  const lines = linesOf(await said);
  const lost = lines.reduce((sum, line) => sum + (line.lost ?? 0), 0);
  expect(lost).toBeGreaterThan(0);
  expect(lines.filter(({ msg }) => msg === 'much').length + lost).toBe(5_000);
});

test('a process that must end does not wait for a reader that stopped', async () => {
  const child = unread(`
    log(200);
    fatalExit(logger, '/data', 'fatal error; the server is exiting')(new Error('x'));`);
  const [, signal] = (await once(child, 'exit')) as [number | null, string | null];
  expect(signal).toBe('SIGKILL');
});

test('an ordinary exit writes all lines, though their reader is late', async () => {
  const child = unread(`
    log(500);
    beside.kill();
    process.stdout.write('done');`);
  await once(child.stdout, 'data');
  const lines = linesOf(await text(child.stderr));
  expect(lines.map(({ line }) => line)).toEqual(Array.from({ length: 500 }, (_, line) => line));
});
