/** Runs the `sh` blocks of the getting-started page as a reader would, with free ports in place of theirs. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePort, reservePort } from '../../src/lab/free-port.ts';
import { isPresent } from '../support/requirement.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const portPattern = /\b[23]\d8[12356]\b/g;
const withoutTimes = (text: string): string => text.replaceAll(/since [^(]+\([^)]+\)/g, 'since');

/** A server's other ports are at fixed distances from its SQL port. */
async function freeRange(): Promise<number> {
  for (let tries = 0; tries < 100; tries += 1) {
    const first = await freePort();
    const others = await Promise.all([1, 4, 5].map(distance => reservePort(first + distance)));
    if (others.every(Boolean)) return first;
  }
  throw new Error('no range of ports is free');
}

async function blocksOf(page: string) {
  const text = readFileSync(join(root, page), 'utf8');
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(match => match[1] ?? '');
  const ports = new Map<string, string>();
  for (const port of new Set(blocks.join('').match(portPattern))) ports.set(port, String(await freeRange()));
  return {
    ports,
    /** For each `sh` block, the `text` block after it, which is a part of its output. */
    excerpts: text
      .split(/^```sh$/m)
      .slice(1)
      .map(part => /^```text\n(.*?)^```$/ms.exec(part)?.[1] ?? ''),
    blocks: blocks.map(block => block.replaceAll(portPattern, port => ports.get(port) ?? port)),
  };
}

/**
 * Runs the blocks in one shell. `failures` has each command that failed outside a condition, as `EXIT-CODE
 * COMMAND`.
 */
async function run(page: string) {
  const { ports, blocks, excerpts } = await blocksOf(page);
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-manual-'));
  const script = [
    'exec 2>&1',
    `trap 'echo "@failed $? $BASH_COMMAND"' ERR`,
    ...blocks.map(block => `echo @block\n${block}`),
  ].join('\n');
  const path = [join(root, 'bin'), dirname(process.execPath), process.env['PATH']].join(delimiter);
  // The shell leads its own process group, so that its servers can be stopped with it.
  const shell = spawn('bash', ['-c', script], {
    cwd: directory,
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
    env: { ...process.env, PATH: path, TMPDIR: directory, NO_COLOR: '1' },
  });
  let transcript = '';
  let closed = false;
  shell.stdout.setEncoding('utf8').on('data', (text: string) => (transcript += text));
  onTestFinished(({ task }) => {
    if (task.result?.state === 'fail') console.error(transcript);
    if (!closed && shell.pid !== undefined) process.kill(-shell.pid, 'SIGKILL');
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  });
  // The servers inherit the pipe, so it closes only when the page has stopped all of them.
  await once(shell, 'close');
  closed = true;
  const outputs = transcript.split('@block\n').slice(1);
  return {
    ports,
    excerpts,
    outputs,
    failures: [...transcript.matchAll(/^@failed (.*)$/gm)].map(match => match[1] ?? ''),
    /** The output of the first block that contains `command`. */
    outputOf: (command: string) => outputs[blocks.findIndex(block => block.includes(command))],
  };
}

describe.skipIf(!isPresent('the examples of the manual', ['bash', 'sqlite3']))('the manual', () => {
  test('the tour undoes a DELETE, and writes to one address through a switchover, a failover and a lost server', async () => {
    const { ports, excerpts, outputs, failures, outputOf } = await run('docs/start/getting-started.md');
    // A status command exits with 4 while work is in progress.
    expect(failures.filter(line => !line.startsWith('4 obstandby status '))).toEqual([]);
    for (const [index, excerpt] of excerpts.entries())
      expect.soft(withoutTimes(outputs[index] ?? '')).toContain(withoutTimes(excerpt));
    expect(outputOf('obstandby dashboard')).toContain(`http://127.0.0.1:${Number(ports.get('2881')) + 5}/`);
    expect(outputOf('2>>oslo.log')).toContain('STANDBY');
  });
});
