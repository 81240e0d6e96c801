/** The options and the configuration lookup of a server, an arbiter, an observer and a proxy. */
import { existsSync } from 'node:fs';
import type { Environment } from '../../server/config/file.ts';
import { type Program, prefixes, variableOf } from '../../server/config/variables.ts';
import type { CliCommand } from '../cli-command.ts';
import { usageError } from '../exit-codes.ts';
import type { Output } from '../output.ts';

export interface ProgramOptions {
  readonly config?: string | undefined;
  readonly check?: boolean;
  readonly sample?: boolean;
}

/** Read from the working directory if no other file is named. */
export const defaultFiles = {
  server: 'obstandby.yaml',
  proxy: 'proxy.yaml',
  arbiter: 'arbiter.yaml',
  observer: 'observer.yaml',
} as const;
/** Without a file, the environment must set this key. */
const requiredKeys = {
  server: 'dataDirectory',
  proxy: 'sites',
  arbiter: 'dataDirectory',
  observer: 'dataDirectory',
} as const;

export const configDefaultText = (program: Program): string =>
  `default: $${prefixes[program]}CONFIG or ./${defaultFiles[program]}`;

export const withProgramOptions = (command: CliCommand, program: Program): CliCommand =>
  command
    .option('-c, --config <file>', `configuration file (${configDefaultText(program)})`)
    .option('--check', 'validate the configuration and exit')
    .option('--sample', 'print a sample configuration with every key');

/** Null if the environment is the whole configuration, and undefined if there is none. */
export function findConfig({ config }: ProgramOptions, program: Program): string | null | undefined {
  const named = config ?? (process.env[`${prefixes[program]}CONFIG`] || undefined);
  if (named !== undefined) return named;
  if (existsSync(defaultFiles[program])) return defaultFiles[program];
  const required = variableOf(program, requiredKeys[program]);
  return process.env[required] || process.env[`${required}_FILE`] ? null : undefined;
}

/** As `findConfig`, for a command that talks to a server. The last resort is the one of `--systemd`. */
export function findServerConfig(options: ProgramOptions): string | null | undefined {
  const found = findConfig(options, 'server');
  return found === undefined && existsSync('/etc/systemd/system/obstandby.service.d/installed.conf')
    ? `/var/lib/obstandby/${defaultFiles.server}`
    : found;
}

/** Null if the environment is the whole configuration. Throws OBS_CLI_USAGE. */
export function configPath(options: ProgramOptions, program: Program): string | null {
  const path = findConfig(options, program);
  if (path !== undefined) return path;
  const init = {
    server: 'run obstandby init, ',
    proxy: 'run obstandby proxy init, ',
    arbiter: '',
    observer: '',
  }[program];
  throw usageError(
    `there is no configuration; ${init}specify a file with --config FILE, or set ${variableOf(program, requiredKeys[program])}`,
  );
}

/** Unknown variables get a warning in the form of a log record, since the log shares standard error. */
export const processEnvironment: Environment = {
  variables: process.env,
  onUnknown: variables =>
    console.error(
      JSON.stringify({
        level: 40,
        time: new Date().toISOString(),
        variables,
        msg: 'these environment variables match no configuration key, and are ignored',
      }),
    ),
};

/** Reads the configuration to run with. Returns undefined if it has answered `--sample` or `--check`. */
export async function configToRun<Config>(
  output: Output,
  options: ProgramOptions,
  program: Program,
  sample: () => string,
  read: (path: string | null, environment: Environment) => Config | Promise<Config>,
): Promise<Config | undefined> {
  if (options.sample === true) return void process.stdout.write(sample());
  const path = configPath(options, program);
  if (options.check !== true) return read(path, processEnvironment);
  const advice: string[] = [];
  await read(path, { ...processEnvironment, onRetired: line => advice.push(line) });
  const text = [`${path ?? 'The configuration'} is valid`, ...advice];
  output.result({ ok: true, config: path, ...(advice.length > 0 && { advice }) }, text);
  return undefined;
}

/** The end of a server's or a proxy's ready line. */
export const libsqlText = ({ libsqlAddress }: { readonly libsqlAddress?: string }): string =>
  libsqlAddress === undefined ? '' : `, libSQL on ${libsqlAddress}`;
