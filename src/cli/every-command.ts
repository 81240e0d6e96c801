/** Loads and registers all commands, for `--help`, completion and the suggestion after a typo. */
import type { CliCommand } from './cli-command.ts';
import { loadEveryCommand } from './command-table.ts';
import { groupCommands } from './help-groups.ts';

const everyCommand = await loadEveryCommand();

export function addEveryCommand(program: CliCommand): void {
  for (const add of everyCommand) add(program);
  groupCommands(program);
}
