/** Runs commands with `--json` at one simulated server, as a script would. */
import { expect } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { runCommand } from './cli.ts';
import type { Server } from './server.ts';

/** The command must print one line of JSON, and nothing else. */
export async function runJson({ serving }: Server, line: string | readonly string[]) {
  const words = typeof line === 'string' ? line.split(' ') : line;
  const { exitCode, output } = await runCommand(must(serving, 'a server that serves'), [...words, '--json']);
  expect(output.split('\n')).toHaveLength(1);
  return { exitCode, body: JSON.parse(output) };
}

export async function succeedJson(server: Server, line: string | readonly string[]) {
  const { exitCode, body } = await runJson(server, line);
  expect(exitCode, JSON.stringify(body)).toBe(0);
  return body;
}
