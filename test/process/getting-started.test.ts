/** Runs the `sh` blocks of the getting-started page as a reader would, with free ports in place of theirs. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../src/lab/free-port.ts';
import { isPresent } from '../support/requirement.ts';

const root = fileURLToPath(new URL('../../', import.meta.url));
const portPattern = /\b[23]\d8[12356]\b/g;
const withoutLsns = (text: string): string => text.replaceAll(/LSN \d+/g, 'LSN');

async function blocksOf(page: string) {
  const text = readFileSync(join(root, page), 'utf8');
  const blocks = [...text.matchAll(/^```sh\n(.*?)^```$/gms)].map(match => match[1] ?? '');
  const ports = new Map<string, string>();
  for (const port of new Set(blocks.join('').match(portPattern))) ports.set(port, String(await freePort()));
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

describe.skipIf(!isPresent('the examples of the manual', ['bash']))('the manual', () => {
  test('the tour writes to one address, without retries, through a leader kill, a switchover and a failover', {
    tags: 'shard1',
  }, async () => {
    const { ports, excerpts, outputs, failures, outputOf } = await run('docs/start/getting-started.md');
    // A status command exits with 4 while work is in progress. The only other failure is the strong read at a
    // follower.
    expect(failures.filter(line => !/^4 obstandby (cluster )?status /.test(line))).toEqual([
      `1 obstandby sql orders --address 127.0.0.1:${ports.get('2281')} -e "SELECT * FROM t"`,
    ]);
    for (const [index, excerpt] of excerpts.entries())
      expect(withoutLsns(outputs[index] ?? '')).toContain(withoutLsns(excerpt));
    const refusal = outputOf(`:${ports.get('2281')} -e "SELECT`);
    expect(refusal).toContain('error 4038');
    expect(refusal).toContain(`serves clients at 127.0.0.1:${ports.get('2181')}`);
    expect(outputOf('from the next leader')).toMatch(/1 +hello\n2 +from the next leader\n/);
    expect(outputOf('orders#oslo')).toMatch(/1 +hello\n2 +from the next leader\n/);
    expect(outputOf('obstandby dashboard')).toContain(`http://127.0.0.1:${ports.get('3886')}/`);
    expect(outputOf("'WEAK'")).toMatch(/ +written in oslo\n/);
    expect(outputOf('failover')).toMatch(/certificate/i);
    expect(outputOf('failover')).toMatch(/3 +written in oslo\n4 +held during the failover\n/);
    expect(outputOf('2>>$server.log')).toContain('STANDBY');
  });
});
