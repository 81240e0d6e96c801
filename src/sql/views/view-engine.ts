/**
 * Runs queries over the oceanbase.* views: collects the rows that the session may see and sends them, with
 * the query, to the view process. That process starts with the first query and exits when idle. SQLite cannot
 * be interrupted, so a process that does not respond in time is killed and replaced.
 */
import type { LossCertificate, TenantInfo } from '../../api/tenant-types.ts';
import type { Cell } from '../../base/cell.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import { type TenantId, tenantId } from '../../base/scalars.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { JobPool } from '../../platform/job-pool.ts';
import { processRunner, startProcess } from '../../platform/process.ts';
import { viewIdleMs, viewQueriesWaitingMax } from '../limits.ts';
import type { RowsAnswer, ViewContext } from '../plan.ts';
import { viewTables } from './view-definitions.ts';
import type { ViewReply, ViewRequest } from './view-messages.ts';
import type { ServerRow, ViewInput, ViewTable } from './view-types.ts';

const sysTenantId = tenantId(1);

export interface ViewEngineOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** Returns the server as the views show it, or null while that is unknown. */
  readonly server: () => ServerRow | null;
}

export class ViewEngine {
  readonly #options: ViewEngineOptions;
  readonly #pool: JobPool<ViewRequest, ViewReply>;
  #closed = false;

  constructor(options: ViewEngineOptions) {
    this.#options = options;
    this.#pool = new JobPool<ViewRequest, ViewReply>({
      clock: options.clock,
      runnersMax: 1,
      runnersPerOwnerMax: 1,
      idleMs: viewIdleMs,
      start: events => processRunner(startProcess('./view-process', import.meta.url), events),
      lost: why => new ObError('OBS_SQL_VIEW_BUSY', {}, new Error(why)),
    });
  }

  /** Throws what the query throws, OBS_SQL_VIEW_TIMEOUT, OBS_SQL_VIEW_BUSY. */
  async run(sql: string, parameters: readonly Cell[], context: ViewContext): Promise<RowsAnswer> {
    const named = namedViews(sql, context);
    const input = await viewInput(named, context, this.#options.server());
    const tables = named.map(table => ({
      name: table.name.toLowerCase(),
      rows: table.rows(inputFor(table, input, context)),
    }));
    // All sessions share one queue, whose limit includes the running query.
    if (this.#closed || this.#pool.count('all') + 1 >= viewQueriesWaitingMax)
      throw new ObError('OBS_SQL_VIEW_BUSY');
    const { clock, timeoutMs } = this.#options;
    let timer: Timer | undefined;
    const job = this.#pool.run('all', { sql, parameters, tables, rowsMax: context.rowsMax }, () => {
      timer = clock.after(timeoutMs, () =>
        job.cancel(new ObError('OBS_SQL_VIEW_TIMEOUT', { seconds: timeoutMs / 1000 })),
      );
    });
    const reply = await job.answer.finally(() => timer?.cancel());
    if (reply.kind === 'error') throw reviveError(reply.error);
    return reply;
  }

  /** Ends the process; queries that run are answered with OBS_SQL_VIEW_BUSY. */
  close(): void {
    this.#closed = true;
    void this.#pool.close(new ObError('OBS_SQL_VIEW_BUSY'));
  }
}

/** Returns the views named in the query. A name inside a literal only causes unused rows to be built. */
function namedViews(sql: string, context: ViewContext): readonly ViewTable[] {
  const words = new Set(sql.toLowerCase().match(/[a-z_$][\w$]*/g) ?? []);
  return [...viewTables]
    .filter(([name, table]) => words.has(name) && (context.sys || !table.sysOnly))
    .map(([, table]) => table);
}

async function viewInput(
  named: readonly ViewTable[],
  context: ViewContext,
  server: ServerRow | null,
): Promise<ViewInput> {
  const nothing = { tenants: [], sessions: [], certificates: [], jobs: [], events: [] };
  if (named.length === 0) return { ...nothing, server, cluster: null, arbitration: null };
  const { operations } = context;
  const tenants = await tenantsFor(named, context);
  const wantsCertificates = named.some(table => table.name === 'DBA_OB_LOSS_CERTIFICATES');
  const certificates = wantsCertificates ? await certificatesOf(tenants, context) : [];
  const sessions = context.sessions().filter(session => context.sys || session.tenant === context.tenant);
  const cluster = named.some(({ needs }) => needs === 'cluster') ? await operations.cluster() : null;
  const jobs = named.some(({ needs }) => needs === 'jobs') ? await operations.tenantJobs() : [];
  const wantsArbitration = named.some(({ needsArbitration }) => needsArbitration);
  const arbitration = wantsArbitration ? await operations.arbitration() : null;
  const events = named.some(({ needs }) => needs === 'events') ? await operations.serverEvents() : [];
  const input = { tenants, sessions, server, certificates, cluster, jobs, arbitration, events };
  return context.sys ? input : ofTenant(input, tenants[0]?.tenantId);
}

/** Views of the cluster alone need no word from every tenant's leader. */
function tenantsFor(named: readonly ViewTable[], { sys, tenant, operations }: ViewContext) {
  if (!sys) return operations.tenant(tenant).then(info => [info]);
  return named.every(({ needs }) => needs !== null) ? Promise.resolve([]) : operations.tenants();
}

/** What the session of one tenant may see of it. */
function ofTenant(input: ViewInput, id: TenantId | undefined): ViewInput {
  const { cluster, jobs, arbitration, events } = input;
  const isOwn = ({ tenantId }: { readonly tenantId: TenantId }): boolean => tenantId === id;
  return {
    ...input,
    cluster: cluster && {
      ...cluster,
      tenants: cluster.tenants.filter(isOwn),
      replicas: cluster.replicas.filter(isOwn),
    },
    jobs: jobs.filter(isOwn),
    arbitration: arbitration && {
      ...arbitration,
      tenants: arbitration.tenants.filter(isOwn),
      tasks: arbitration.tasks.filter(isOwn),
      streams: arbitration.streams.filter(isOwn),
    },
    events: events.filter(isOwn),
  };
}

async function certificatesOf(
  tenants: readonly TenantInfo[],
  context: ViewContext,
): Promise<readonly LossCertificate[]> {
  const found: LossCertificate[] = [];
  for (const { name } of tenants) {
    const certificate = await context.operations.lossCertificate(name);
    if (certificate !== null) found.push(certificate);
  }
  return found;
}

function inputFor(table: ViewTable, input: ViewInput, context: ViewContext): ViewInput {
  if (!table.ownOnly) return input;
  const tenants = input.tenants.filter(tenant => tenant.name === context.tenant);
  return { ...ofTenant(input, context.sys ? sysTenantId : tenants[0]?.tenantId), tenants };
}
