/**
 * Runs queries over the oceanbase.* views: collects the rows that the session may see and sends them, with the query, to the
 * view process. That process starts with the first query and exits when idle. SQLite cannot be interrupted, so a process
 * that does not respond in time is killed and replaced.
 */
import type { ChildProcess } from 'node:child_process';
import type { LossCertificate, TenantInfo } from '../../api/tenant-types.ts';
import type { Cell } from '../../base/cell.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import { type TenantId, tenantId } from '../../base/scalars.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import { startProcess } from '../../platform/process.ts';
import { viewIdleMs, viewQueriesWaitingMax } from '../limits.ts';
import type { RowsAnswer, ViewContext } from '../plan.ts';
import { viewTables } from './view-definitions.ts';
import type { ViewReply, ViewRequest } from './view-messages.ts';
import type { ServerRow, ViewInput, ViewTable } from './view-types.ts';

const sysTenantId = tenantId(1);

export interface ViewEngineOptions {
  readonly clock: Clock;
  readonly timeoutMs: number;
  /** the server as the views show it; null while it is not known */
  readonly server: () => ServerRow | null;
}

interface Waiting {
  readonly request: ViewRequest;
  readonly resolve: (answer: RowsAnswer) => void;
  readonly reject: (error: unknown) => void;
}

export class ViewEngine {
  readonly #options: ViewEngineOptions;
  #process: ChildProcess | null = null;
  /** the first is running, the others wait */
  #waiting: Waiting[] = [];
  /** ends the process: of the query that runs, or for want of one */
  #timer: Timer | null = null;
  #nextId = 1;
  #closed = false;

  constructor(options: ViewEngineOptions) {
    this.#options = options;
  }

  /** Throws what the query throws, OBS_SQL_VIEW_TIMEOUT, OBS_SQL_VIEW_BUSY. */
  async run(sql: string, parameters: readonly Cell[], context: ViewContext): Promise<RowsAnswer> {
    const named = namedViews(sql, context);
    const input = await viewInput(named, context, this.#options.server());
    const tables = named.map(table => ({
      name: table.name.toLowerCase(),
      rows: table.rows(inputFor(table, input, context)),
    }));
    if (this.#closed || this.#waiting.length >= viewQueriesWaitingMax) throw new ObError('OBS_SQL_VIEW_BUSY');
    const request = { id: this.#nextId++, sql, parameters, tables, rowsMax: context.rowsMax };
    return new Promise((resolve, reject) => {
      this.#waiting.push({ request, resolve, reject });
      if (this.#waiting.length === 1) this.#start();
    });
  }

  /** Ends the process; queries that run are answered with OBS_SQL_VIEW_BUSY. */
  close(): void {
    this.#closed = true;
    this.#end();
    for (const { reject } of this.#waiting.splice(0)) reject(new ObError('OBS_SQL_VIEW_BUSY'));
  }

  #start(): void {
    this.#timer?.cancel();
    const { clock, timeoutMs } = this.#options;
    const [running] = this.#waiting;
    if (running === undefined) {
      this.#timer = clock.after(viewIdleMs, () => this.#end());
      return;
    }
    this.#timer = clock.after(timeoutMs, () =>
      this.#fail(new ObError('OBS_SQL_VIEW_TIMEOUT', { seconds: timeoutMs / 1000 })),
    );
    try {
      this.#process ??= this.#openProcess();
      this.#process.send(running.request);
    } catch (error) {
      // No room for another process at this moment.
      this.#fail(new ObError('OBS_SQL_VIEW_BUSY', {}, error));
    }
  }

  #openProcess(): ChildProcess {
    const opened = startProcess('./view-process', import.meta.url);
    const onEnd = (error?: unknown): void => {
      if (opened === this.#process) this.#fail(new ObError('OBS_SQL_VIEW_BUSY', {}, error));
    };
    opened.on('message', (reply: ViewReply) => {
      if (opened === this.#process) this.#onReply(reply);
    });
    opened.on('error', onEnd);
    opened.on('exit', () => onEnd());
    return opened;
  }

  #onReply(reply: ViewReply): void {
    const done = this.#waiting.shift();
    if (done === undefined || done.request.id !== reply.id)
      throw new ObError('OBS_BUG', { what: 'unexpected response from the view process' });
    if (reply.kind === 'rows') done.resolve({ kind: 'rows', columns: reply.columns, rows: reply.rows });
    else done.reject(reviveError(reply.error));
    this.#start();
  }

  /** The query that runs has no answer; the next one gets a new process. */
  #fail(error: ObError): void {
    this.#end();
    this.#waiting.shift()?.reject(error);
    this.#start();
  }

  #end(): void {
    this.#timer?.cancel();
    const ended = this.#process;
    this.#process = null;
    ended?.kill('SIGKILL');
  }
}

/** Views whose name stands in the query: a name in a literal costs rows nobody reads, and nothing else. */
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
