/** Registers all commands, in the order in which `--help` lists them. */

import type { CliCommand } from './cli-command.ts';
import { addArbiter } from './commands/arbiter.ts';
import { addArchive } from './commands/archive.ts';
import { addBackup } from './commands/backup.ts';
import { addBench } from './commands/bench.ts';
import { addCluster } from './commands/cluster.ts';
import { addCompletion } from './commands/completion.ts';
import { addDashboard } from './commands/dashboard.ts';
import { addDemo } from './commands/demo.ts';
import { addDoctor } from './commands/doctor.ts';
import { addDump } from './commands/dump.ts';
import { addEvents } from './commands/events.ts';
import { addInit } from './commands/init.ts';
import { addJobs } from './commands/jobs.ts';
import { addProtection } from './commands/protection.ts';
import { addProxy } from './commands/proxy.ts';
import { addRejoin } from './commands/rejoin.ts';
import { addRoleChanges } from './commands/role.ts';
import { addServer } from './commands/server.ts';
import { addSiteCommands } from './commands/site.ts';
import { addSql } from './commands/sql.ts';
import { addStandby } from './commands/standby.ts';
import { addStatus } from './commands/status.ts';
import { addTenant } from './commands/tenant.ts';
import { addToken } from './commands/token.ts';
import { addVerify } from './commands/verify.ts';

export function addEveryCommand(program: CliCommand): void {
  addInit(program);
  addServer(program);
  addArbiter(program);
  addProxy(program);
  addStatus(program);
  addDashboard(program);
  addDoctor(program);
  addEvents(program);
  addTenant(program);
  addSql(program);
  addCluster(program);
  addArchive(program);
  addStandby(program);
  addSiteCommands(program);
  addRoleChanges(program);
  addProtection(program);
  addRejoin(program);
  addBackup(program);
  addVerify(program);
  addJobs(program);
  addToken(program);
  addDump(program);
  addDemo(program);
  addBench(program);
  addCompletion(program);
}
