/** Says which module defines each command, so that running one command does not load the others. */
import type { CliCommand } from './cli-command.ts';

type AddCommands = (program: CliCommand) => void;
type Row = readonly [neededBy: readonly string[], load: () => Promise<AddCommands>];

const table: readonly Row[] = [
  [['dev'], async () => (await import('./commands/dev.ts')).addDev],
  [['init'], async () => (await import('./commands/init.ts')).addInit],
  [['server'], async () => (await import('./commands/server.ts')).addServer],
  [['adopt'], async () => (await import('./commands/adopt.ts')).addAdopt],
  [['invite'], async () => (await import('./commands/invite.ts')).addInvite],
  [['join'], async () => (await import('./commands/join.ts')).addJoin],
  [['arbiter'], async () => (await import('./commands/arbiter.ts')).addArbiter],
  [['proxy'], async () => (await import('./commands/proxy.ts')).addProxy],
  [['status'], async () => (await import('./commands/status.ts')).addStatus],
  [['dashboard'], async () => (await import('./commands/dashboard.ts')).addDashboard],
  [['doctor'], async () => (await import('./commands/doctor.ts')).addDoctor],
  [['events'], async () => (await import('./commands/events.ts')).addEvents],
  [['tenant'], async () => (await import('./commands/tenant.ts')).addTenant],
  [['sql'], async () => (await import('./commands/sql.ts')).addSql],
  [['cluster'], async () => (await import('./commands/cluster.ts')).addCluster],
  // `site.ts` adds subcommands to both of these, so the three modules are loaded together.
  [['archive', 'standby'], async () => (await import('./commands/archive.ts')).addArchive],
  [['archive', 'standby'], async () => (await import('./commands/standby.ts')).addStandby],
  [['archive', 'standby'], async () => (await import('./commands/site.ts')).addSiteCommands],
  [
    ['switchover', 'failover', 'history', 'resume', 'rollback'],
    async () => (await import('./commands/role.ts')).addRoleChanges,
  ],
  [['group'], async () => (await import('./commands/group.ts')).addGroup],
  [['protection'], async () => (await import('./commands/protection.ts')).addProtection],
  [['auto-failover'], async () => (await import('./commands/auto-failover.ts')).addAutoFailover],
  [['observer'], async () => (await import('./commands/observer.ts')).addObserver],
  [['reinstate', 'drill'], async () => (await import('./commands/rejoin.ts')).addRejoin],
  [['backup'], async () => (await import('./commands/backup.ts')).addBackup],
  [['restore'], async () => (await import('./commands/restore.ts')).addRestore],
  [['verify'], async () => (await import('./commands/verify.ts')).addVerify],
  [['jobs'], async () => (await import('./commands/jobs.ts')).addJobs],
  [['token'], async () => (await import('./commands/token.ts')).addToken],
  [['dump'], async () => (await import('./commands/dump.ts')).addDump],
  [['demo'], async () => (await import('./commands/demo.ts')).addDemo],
  [['bench'], async () => (await import('./commands/bench.ts')).addBench],
  // Its script describes the other commands, so it is never loaded alone.
  [[], async () => (await import('./commands/completion.ts')).addCompletion],
];

/** The functions that add this command. Empty if it is not in the table. */
export const loadCommand = (name: string): Promise<AddCommands[]> =>
  Promise.all(table.filter(([neededBy]) => neededBy.includes(name)).map(([, load]) => load()));

export const loadEveryCommand = (): Promise<AddCommands[]> => Promise.all(table.map(([, load]) => load()));
