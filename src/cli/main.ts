/** The CLI entry point. Commands are defined in `commands/` and registered by `every-command.ts`. */
import { type Command, CommanderError } from 'commander';
import { shareLookups } from '../server/network/lookups.ts';
import { ownVersion } from '../server/process/package-version.ts';
import { extraAuthorities } from '../server/security/authorities.ts';
import { CliCommand } from './cli-command.ts';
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
  .showHelpAfterError()
  .addHelpText(
    'after',
    '\nExit codes:\n  0  success\n  1  failed; nothing was changed\n  2  usage error\n  3  refused by a safety check\n  4  incomplete; the output says what remains\n  5  outcome unknown; for a role change, run obstandby resume',
  );

// An arbiter and an observer must start quickly and stay small, so they do not load the other commands.
if (process.argv[2] === 'arbiter') (await import('./commands/arbiter.ts')).addArbiter(program);
else if (process.argv[2] === 'observer') (await import('./commands/observer.ts')).addObserver(program);
else (await import('./every-command.ts')).addEveryCommand(program);

// Commander exits the process itself only where we cannot set the exit code first.
const everyCommand = (command: Command): Command[] => [command, ...command.commands.flatMap(everyCommand)];
const isJson = process.argv.includes('--json');
for (const command of everyCommand(program)) {
  command.exitOverride();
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
