/** Follows the example of the manual's page on sign-up, in a network namespace where its ports are free. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isPresent } from '../support/requirement.ts';

const root = join(import.meta.dirname, '../..');
const isolated = ['--net', '--map-root-user', 'bash', '-c'];
const canIsolate = () => spawnSync('unshare', [...isolated, 'ip link set lo up']).status === 0;

const page = readFileSync(join(root, 'docs/applications/sign-up.md'), 'utf8');
const blocks = [...page.matchAll(/^```(?:sh|js|bash)\n(.*?)^```$/gms)].map(match => match[1]);
const proxyPage = readFileSync(join(root, 'docs/applications/proxy.md'), 'utf8');

/** The lines of output that a page shows. */
const outputIn = (text: string): string[] =>
  [...text.matchAll(/^```text\n(.*?)\n```$/gms)].flatMap(match => match[1].split('\n'));

/** What a reader does by looking at `status`. */
const untilCaughtUp = `
until obstandby sql --all -e 'SELECT done FROM notes' --config oslo/obstandby.yaml 2>&1 | grep -qE '^acme +done'; do sleep 1; done`;

/** The checkout has no `dist`, so the application gets the library's source under the package's name. */
function installPackages(directory: string) {
  const own = join(directory, 'node_modules/obstandby');
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, 'package.json'), JSON.stringify({ exports: { './client': './client.mjs' } }));
  writeFileSync(join(own, 'client.mjs'), `export * from '${root}/src/client/library/entry.ts';`);
  symlinkSync(join(root, 'node_modules/@libsql'), join(directory, 'node_modules/@libsql'));
}

test.runIf(isPresent('the example of a sign-up', ['a network namespace'], canIsolate))(
  'an application signs a customer up, is migrated, and continues after a failover',
  { timeout: 600_000 },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'obstandby-sign-up-'));
    const [setUp, application, migrate, failOver] = blocks;
    const debug = blocks.find(block => block.includes('acme-debug'));
    installPackages(directory);
    writeFileSync(join(directory, 'app.mjs'), application);
    const script = [
      'exec 2>&1; ip link set lo up',
      `trap 'echo "failed: $BASH_COMMAND"; tail -n 20 *.log; kill -9 0' ERR`,
      setUp,
      `until grep -qs '^ready' app.log; do kill -0 $!; sleep 1; done`,
      migrate,
      untilCaughtUp,
      failOver,
      'export OBSTANDBY_CONFIG=oslo/obstandby.yaml',
      debug,
      `obstandby sql acme-debug -e "SELECT 'copied ' || count(*) FROM notes"`,
      'kill -9 0',
    ].join('\n');
    const path = [join(root, 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter);
    // The shell leads its own process group, so that its servers end with it.
    const shell = spawn('unshare', [...isolated, script], {
      cwd: directory,
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
      env: { ...process.env, PATH: path, TMPDIR: directory, NO_COLOR: '1' },
    });
    let transcript = '';
    shell.stdout.setEncoding('utf8').on('data', text => (transcript += text));
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') console.error(transcript);
      const isRunning = shell.signalCode === null && shell.exitCode === null;
      if (isRunning && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    });
    await once(shell, 'close');

    expect(transcript.match(/^(acme|globex) \[.*/gm)).toEqual(outputIn(page));
    expect(readFileSync(join(directory, 'app.log'), 'utf8').match(/^ready.*/gm)).toEqual(outputIn(proxyPage));
    expect(transcript).toContain('copied 2');
  },
);
