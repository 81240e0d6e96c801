/**
 * Automatic failover under every partition of its three parties, and with a primary site that is paused or
 * killed.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isPresent } from '../support/requirement.ts';

/** The primary and the standby site call each other, and both call the observer. */
const links = ['P>S', 'S>P', 'P>O', 'S>O'];
const partitions = Array.from({ length: 2 ** links.length - 1 }, (_, index) =>
  links.filter((_link, bit) => (index + 1) & (1 << bit)).join(','),
);
const faults = ['kill', 'pause', ...partitions];

const isolated = ['--net', '--map-root-user', 'bash', '-c'];
const canIsolate = () =>
  spawnSync('unshare', [...isolated, 'ip link add name one type veth peer name two']).status === 0;

test.skipIf(!isPresent('partitions', ['a network namespace'], canIsolate))(
  'two sites never both acknowledge writes, and no acknowledged commit is lost',
  { timeout: 1_800_000 },
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'obstandby-partitions-'));
    const script = `exec 2>&1; "$@" && echo @finished || tail -n 40 "$3"/*/*.log; kill -9 0`;
    const command = [
      process.execPath,
      join(import.meta.dirname, 'auto-failover/faults.ts'),
      directory,
      ...faults,
    ];
    // The shell leads its own process group, so that the servers end with it.
    const shell = spawn('unshare', [...isolated, script, 'faults', ...command], {
      detached: true,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let transcript = '';
    shell.stdout.setEncoding('utf8').on('data', text => (transcript += text));
    onTestFinished(({ task }) => {
      if (task.result?.state === 'fail') console.error(transcript);
      if (shell.signalCode === null && shell.exitCode === null) process.kill(-Number(shell.pid), 'SIGKILL');
      rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
    });
    await once(shell, 'close');
    const marks = transcript.match(/^@.*/gm) ?? [];
    console.log(marks.join('\n'));
    expect(marks.map(mark => mark.split(':')[0])).toEqual([...faults, 'finished'].map(each => `@${each}`));
  },
);
