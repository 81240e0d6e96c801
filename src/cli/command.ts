/**
 * Shared by all commands that call a server: target options, `--json`, and the mapping of errors to exit codes. A
 * command body receives an API client and an output, and returns its exit code (0 by default).
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { isObError, ObError } from '../base/errors.ts';
import { decodeTextFile } from '../base/text-file.ts';
import type { ApiClient } from '../client/api-client.ts';
import { runLocal } from './local.ts';
import type { Output } from './output.ts';
import { connectTarget, type TargetOptions } from './target.ts';
import { durationMs } from './times.ts';

const serverPollMs = 50;

export interface CommonOptions extends TargetOptions {
  readonly json?: boolean;
  /** first wait for the server, at most this long */
  readonly wait?: string;
}

export interface CommandContext {
  readonly api: ApiClient;
  readonly output: Output;
}

/** Adds the options that name a server, and `--json`. */
export function withTarget(command: Command): Command {
  return command
    .option('-c, --config <file>', 'configuration file of a local server (default: $OBSTANDBY_CONFIG)')
    .option('--data <dir>', 'data directory of a local server')
    .option('--server <url>', 'API address of a server (token: --token-file or $OBSTANDBY_TOKEN)')
    .option('--token-file <file>', 'file that contains the API token')
    .option('--ca-file <file>', 'PEM CA certificates to verify the server (default: $OBSTANDBY_CA_FILE)')
    .option('--json', 'print the result as one line of JSON');
}

/** Runs a command body against a server; prints errors and sets the exit code. */
export async function runOnServer(
  options: CommonOptions,
  body: (context: CommandContext) => Promise<number | undefined>,
): Promise<void> {
  await runLocal(options, async output => {
    if (options.wait !== undefined) await waitForServer(options, durationMs(options.wait));
    return body({ api: connectTarget(options), output });
  });
}

/** Resolves when the server responds; rejects with the last error after `waitMs`. */
async function waitForServer(options: TargetOptions, waitMs: number): Promise<void> {
  const deadline = performance.now() + waitMs;
  for (;;) {
    try {
      const { state } = await connectTarget(options).about();
      if (state === 'STARTING') throw new ObError('OBS_SERVER_STARTING');
      return;
    } catch (error) {
      const isStarting =
        isObError(error, 'OBS_CLI_NOT_RUNNING') ||
        isObError(error, 'OBS_API_UNREACHABLE') ||
        isObError(error, 'OBS_SERVER_STARTING');
      if (!isStarting || performance.now() > deadline) throw error;
    }
    await sleep(serverPollMs);
  }
}

/** A password from a file or the environment; never from an argument. Undefined when none was given. */
export function passwordFrom(options: { readonly passwordFile?: string | undefined }): string | undefined {
  const path = options.passwordFile;
  if (path === undefined) return process.env['OBSTANDBY_PASSWORD'];
  let text: string;
  try {
    text = decodeTextFile(readFileSync(path));
  } catch (error) {
    throw new ObError('OBS_CLI_USAGE', { what: `cannot read ${path}` }, error);
  }
  // Spaces may belong to a password, so only blank lines are dropped.
  const lines = text.split(/\r\n?|\n/);
  const [password = lines[0], ...others] = lines.filter(line => line.trim() !== '');
  if (others.length > 0)
    throw new ObError('OBS_CLI_USAGE', {
      what: `${path} has several lines; it must contain only the password`,
    });
  return password;
}
