/** Runs the programs that a benchmark needs, and finds out which of them are installed. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { promisify } from 'node:util';
import { ObError } from '../../base/errors.ts';
import { program } from '../local-process.ts';
import type { LocalSite } from '../local-site.ts';

export const isOnPath = (tool: string): boolean =>
  (process.env['PATH'] ?? '').split(delimiter).some(directory => existsSync(join(directory, tool)));

/** Returns the standard output. `variables` are added to the environment. */
export async function runTool(
  tool: string,
  words: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<string> {
  try {
    return (await promisify(execFile)(tool, words, { env: { ...process.env, ...variables } })).stdout;
  } catch (error) {
    const { message, stdout = '' } = error as Error & { stdout?: string };
    throw new ObError('OBS_BENCH_TOOL_FAILED', { tool, what: `${message}${stdout}`.trim() }, error);
  }
}

/** Runs an `obstandby` command against the site. The user's variables could name a real server instead. */
export function runCommand(
  site: LocalSite,
  words: readonly string[],
  variables?: NodeJS.ProcessEnv,
): Promise<string> {
  const users = Object.keys(process.env).filter(name => name.startsWith('OBSTANDBY_'));
  const env = { ...Object.fromEntries(users.map(name => [name, undefined])), ...variables };
  return runTool(process.execPath, [program, ...words, '--config', site.configFile], env);
}
