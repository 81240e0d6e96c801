/** The entry point in `bin`, copied into a package whose command line is a small probe. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeEach, expect, onTestFinished, test } from 'vitest';

const pretendNode = (version: string) =>
  `data:text/javascript,Object.defineProperty(process.versions, 'node', { value: '${version}' })`;
const probe = 'process.exitCode = Number(process.argv[2]);';

let root = '';

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'obstandby-entry-'));
  cpSync(new URL('../../../bin', import.meta.url), join(root, 'bin'), {
    recursive: true,
    verbatimSymlinks: true,
  });
  write('package.json', '{"type":"module"}');
  write('dist/cli/main.js', probe);
  return () => rmSync(root, { recursive: true });
});

function write(path: string, content: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), content);
}

function launch(parameters: string[], { node = process.versions.node, entry = 'obstandby.js' } = {}) {
  const words = ['--import', pretendNode(node), join(root, 'bin', entry), ...parameters];
  const child = spawn(process.execPath, words, { env: {} });
  onTestFinished(() => void child.kill('SIGKILL'));
  return { child, errors: text(child.stderr), ended: once(child, 'close').then(([code]) => code) };
}

test.each(['obstandby', 'obstandby.js'])('%s runs the command line', async entry => {
  expect(await launch(['3'], { node: '26.0.0', entry }).ended).toBe(3);
});

test.each(['20.20.2', '25.9.0'])('Node %s is refused with the version to install', async node => {
  const { errors, ended } = launch(['0'], { node });
  expect(await ended).toBe(2);
  expect(await errors).toContain(`obstandby needs Node 26 or newer; this is ${node}.`);
});

test('sources take precedence over dist', async () => {
  write('src/cli/main.ts', 'process.exitCode = 4 as number;');
  expect(await launch(['0']).ended).toBe(4);
});

test('a package without code says how to get it', async () => {
  rmSync(join(root, 'dist'), { recursive: true });
  const { errors, ended } = launch([]);
  expect(await ended).toBe(2);
  expect(await errors).toContain('npm pack');
});

test('a command whose reader has left ends quietly, with its own exit code', async () => {
  write(
    'dist/cli/main.js',
    "process.stdin.on('data', text => process.stdout.write(text)); process.exitCode = 4;",
  );
  const { child, errors, ended } = launch([]);
  await once(child.stdout.destroy(), 'close');
  child.stdin.end('unread');
  expect([await ended, await errors]).toEqual([4, '']);
});

const cacheName = `obstandby-compile-cache-${process.geteuid!()}`;

function compileCacheAfter(prepare: (temporary: string) => void): string {
  write(
    'dist/cli/main.js',
    "console.log((await import('node:module')).getCompileCacheDir() ?? 'none', process.env.NODE_COMPILE_CACHE ?? 'none')",
  );
  const temporary = join(root, 'tmp');
  mkdirSync(temporary);
  chmodSync(temporary, 0o1777);
  prepare(temporary);
  const options = { env: { TMPDIR: temporary }, encoding: 'utf8' };
  const { stdout, stderr } = spawnSync(process.execPath, [join(root, 'bin/obstandby.js')], options);
  return (stdout + stderr).trim().replaceAll(temporary, 'TMPDIR');
}

test("the compile cache is in a directory of the user's own, which children inherit", () => {
  expect(compileCacheAfter(() => {})).toMatch(new RegExp(`^TMPDIR/${cacheName}/\\S+ TMPDIR/${cacheName}$`));
});

test.each<[string, (temporary: string) => void]>([
  ['is a link', temporary => symlinkSync(root, join(temporary, cacheName))],
  [
    'may be written by others',
    temporary => chmodSync(mkdirSync(join(temporary, cacheName), { recursive: true })!, 0o777),
  ],
  ['may be replaced by others', temporary => chmodSync(temporary, 0o777)],
  ['cannot be created', temporary => rmSync(temporary, { recursive: true })],
])('a command runs without a compile cache whose directory %s', (_, prepare) => {
  expect(compileCacheAfter(prepare)).toBe('none none');
});

test.runIf(process.geteuid!() === 0).each([cacheName, '.'])(
  'root uses no compile cache if another user owns %s in the temporary directory',
  name => {
    const giveAway = (temporary: string) => {
      mkdirSync(join(temporary, cacheName), { mode: 0o700 });
      chownSync(join(temporary, name), 65_534, 65_534);
    };
    expect(compileCacheAfter(giveAway)).toBe('none none');
  },
);
