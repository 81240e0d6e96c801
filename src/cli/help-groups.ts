/** Groups the commands of `obstandby --help` by task, from the first steps to the optional parts. */
import type { Command } from 'commander';

const otherGroup = 'Other:';
const groups: Readonly<Record<string, readonly string[]>> = {
  'First steps:': ['init', 'server', 'adopt', 'status', 'dashboard', 'doctor', 'dev', 'demo'],
  'Use tenants:': ['tenant', 'sql', 'token', 'proxy'],
  'Add sites and servers:': ['invite', 'join', 'standby', 'protection', 'cluster', 'observer'],
  'Change roles:': ['switchover', 'failover', 'auto-failover', 'resume', 'rollback', 'reinstate', 'drill'],
  'Back up and restore:': ['archive', 'backup', 'restore', 'jobs', 'verify'],
  'Investigate:': ['events', 'history', 'dump', 'bench'],
  [otherGroup]: ['completion'],
  'Optional, for tenant groups and arbiters:': ['group', 'arbiter'],
};
const order = Object.values(groups).flat();

export function groupCommands(program: Command): void {
  program.commandsGroup(otherGroup).helpCommand(true);
  for (const command of program.commands)
    command.helpGroup(
      Object.keys(groups).find(group => groups[group]?.includes(command.name())) ?? otherGroup,
    );
  const rank = (command: Command): number => order.indexOf(command.name()) + 1 || order.length + 1;
  // Commander lists groups and commands in the order of this array.
  (program.commands as Command[]).sort((one, other) => rank(one) - rank(other));
}
