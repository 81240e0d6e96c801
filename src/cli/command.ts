/** Shared by all commands that call a server: the target options, the connection and passwords. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isObError, ObError } from '../base/errors.ts';
import { decodeTextFile, whyUnreadable } from '../base/text-file.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { CliCommand, Exit } from './cli-command.ts';
import { usageError } from './exit-codes.ts';
import type { Output } from './output.ts';
import { configDefaultText } from './options/program-options.ts';
import { connectTarget, secretVariable, type TargetOptions } from './options/target.ts';
import { durationMs } from './options/times.ts';

const serverPollMs = 50;
const startingErrors = ['OBS_CLI_NOT_RUNNING', 'OBS_API_UNREACHABLE', 'OBS_SERVER_STARTING'] as const;

export interface CommonOptions extends TargetOptions {
  readonly json?: boolean;
  readonly wait?: string;
}

export interface CommandContext {
  readonly api: ApiClient;
  readonly output: Output;
}

export interface ServerCommand extends CliCommand {
  /** Like `run`, with a client for the server that the options name. */
  runOnServer<Rest extends unknown[]>(body: (context: CommandContext, ...rest: Rest) => Exit): void;
}

export function withTarget(command: CliCommand): ServerCommand {
  const runOnServer = <Rest extends unknown[]>(
    body: (context: CommandContext, ...rest: Rest) => Exit,
  ): void => {
    command.run(async (output, ...rest: Rest) =>
      body({ api: await connect(command.opts()), output }, ...rest),
    );
  };
  return Object.assign(command, { runOnServer })
    .option('-c, --config <file>', `configuration file of a local server (${configDefaultText('server')})`)
    .option('--data <dir>', 'data directory of a local server')
    .option('--server <url>', 'API address of a server (token: --token-file or $OBSTANDBY_TOKEN)')
    .option('--token-file <file>', 'file that contains the API token')
    .option('--ca-file <file>', 'PEM CA certificates to verify the server (default: $OBSTANDBY_CA_FILE)')
    .option('--json', 'print the result as one line of JSON');
}

/** With `--wait`, first waits until the server responds, and rejects with the last error if it does not. */
async function connect(options: CommonOptions): Promise<ApiClient> {
  if (options.wait === undefined) return connectTarget(options);
  const deadline = performance.now() + durationMs(options.wait);
  for (;;) {
    try {
      const api = connectTarget(options);
      if ((await api.about()).state === 'STARTING') throw new ObError('OBS_SERVER_STARTING');
      return api;
    } catch (error) {
      if (!isObError(error) || !startingErrors.some(code => code === error.code)) throw error;
      if (performance.now() > deadline) throw afterWait(error, options.wait);
    }
    await sleep(serverPollMs);
  }
}

/** The catalogue's hints advise the wait that has just ended. */
function afterWait({ code, details }: ObError, wait: string): ObError {
  const nextStep =
    code === 'OBS_SERVER_STARTING'
      ? `It has not finished within ${wait}. Its log says what it is doing.`
      : `None has responded within ${wait}. Check its log and the --config or --server option, or start it with obstandby server --config FILE.`;
  return new ObError(code, { ...details, nextStep });
}

/** A password from a file or the environment; never from an argument. Undefined when none was given. */
export function passwordFrom(options: { readonly passwordFile?: string | undefined }): string | undefined {
  const path = options.passwordFile;
  if (path === undefined) return secretVariable('OBSTANDBY_PASSWORD');
  let text: string;
  try {
    text = decodeTextFile(readFileSync(path));
  } catch (error) {
    throw usageError(`cannot read ${path}: ${whyUnreadable(error)}`, error);
  }
  // Spaces may belong to a password, so only blank lines are dropped.
  const lines = text.split(/\r\n?|\n/);
  const [password = lines[0], ...others] = lines.filter(line => line.trim() !== '');
  if (others.length > 0) throw usageError(`${path} has several lines; it must contain only the password`);
  return password;
}

/** For a call whose result a command can do without. */
export function nullOnObError(error: unknown): null {
  if (isObError(error)) return null;
  throw error;
}
