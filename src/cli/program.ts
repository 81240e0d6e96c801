/** Parses the command line and runs the command. Commands are defined in `commands/`. */
import { fileURLToPath } from 'node:url';
import { type Command, CommanderError } from 'commander';
import { shareLookups } from '../server/network/lookups.ts';
import { ownVersion } from '../server/process/package-version.ts';
import { extraAuthorities } from '../server/security/authorities.ts';
import { CliCommand } from './cli-command.ts';
import { loadCommand } from './command-table.ts';
import { exitCodes, usageError } from './exit-codes.ts';
import { applyValueRules } from './options/option-values.ts';
import { createOutput } from './output.ts';

shareLookups();

extraAuthorities();

const program = new CliCommand('obstandby')
  .description(
    'High availability and disaster recovery for people who run a SQLite database for each customer',
  )
  .version(ownVersion)
  .addHelpText(
    'after',
    `
After a mistake or a failure:
  obstandby tenant rewind  undo a mistaken DELETE, UPDATE or migration
  obstandby tenant undrop  bring back a dropped tenant
  Runbooks: ${fileURLToPath(new URL('../../docs/emergencies/runbooks.md', import.meta.url))}`,
  )
  .addHelpText(
    'after',
    '\nExit codes:\n  0  success\n  1  failed; nothing was changed\n  2  usage error\n  3  refused by a safety check\n  4  incomplete; the output says what remains\n  5  outcome unknown; for a role change, run obstandby resume',
  );

const named = await loadCommand(process.argv[2] ?? '');
for (const add of named) add(program);
if (named.length === 0) (await import('./every-command.ts')).addEveryCommand(program);

// Commander exits the process itself only where we cannot set the exit code first.
const everyCommand = (command: Command): Command[] => [command, ...command.commands.flatMap(everyCommand)];
const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;
const isJson = process.argv.includes('--json');
for (const command of everyCommand(program)) {
  command.exitOverride();
  command.showHelpAfterError(`For usage, run: ${pathOf(command)} --help`);
  applyValueRules(command);
  if (isJson) command.configureOutput({ writeErr: () => {} });
}

try {
  await program.parseAsync();
} catch (error) {
  if (!(error instanceof CommanderError)) throw error;
  process.exitCode = error.exitCode === 0 ? exitCodes.done : exitCodes.usage;
  // With --json, usage errors are printed as a JSON line too.
  if (isJson && error.exitCode !== 0) {
    const what = error.code === 'commander.help' ? 'no command was given' : error.message;
    createOutput(true).error(usageError(what.replace(/^error: /, '')));
  }
}
