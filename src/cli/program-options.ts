/** The options of the commands that run a server, an arbiter or a proxy. */
import type { CliCommand } from './cli-command.ts';
import { usageError } from './exit-codes.ts';

export interface ProgramOptions {
  readonly config?: string;
  readonly check?: boolean;
  readonly sample?: boolean;
}

/** `variable` is the environment variable that names the default configuration file. */
export const withProgramOptions = (command: CliCommand, variable: string): CliCommand =>
  command
    .option('-c, --config <file>', `configuration file (default: $${variable})`)
    .option('--check', 'validate the configuration and exit')
    .option('--sample', 'print a sample configuration with every key');

export function configPath(options: ProgramOptions, variable: string): string {
  const path = options.config ?? process.env[variable];
  if (path === undefined) throw usageError('specify a configuration file with --config FILE');
  return path;
}
