/**
 * Times whole `obstandby` commands, from the start of their process to its exit. The peer is the `sqlite3`
 * shell on the plain files that the tenants were adopted from.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import type { LocalSite } from '../../local-site.ts';
import type { BenchContext } from '../bench.ts';
import { rootPassword, startSite } from '../primary-site.ts';
import { runCommand, runTool } from '../tools.ts';
import { type Comparison, type Workload, measureComparison, type Outcome } from './comparison.ts';
import { ordersSummary, range, type Size, smallSize, tables } from './data.ts';

interface Setup {
  readonly site: LocalSite;
  readonly directory: string;
  /** In order. The first has the size's table, and the others a small one. */
  readonly tenants: readonly string[];
  readonly fileOf: (tenant: string) => string;
}

export interface CommandWork {
  readonly name: string;
  readonly workloads: (setup: Setup) => Pick<Comparison, 'ours' | 'peer'>;
}

interface ScriptReport {
  readonly tenants: { tenant: string; results: { rows: unknown[][] }[] }[];
}

const tenantOf = (index: number): string => `shop${String(index).padStart(2, '0')}`;
const countOrders = 'SELECT count(*) FROM orders WHERE customer = 7';

/** Each run overwrites the file. */
const exporter = (file: string, write: (file: string) => Promise<unknown>): Workload => ({
  run: () => write(file),
  effect: () => {
    const copy = new Database(file, { fileMustExist: true });
    const summary = copy.prepare(ordersSummary('orders')).get();
    copy.close();
    rmSync(file);
    return Promise.resolve(summary);
  },
});

export const commandWork: readonly CommandWork[] = [
  {
    name: 'sql-all',
    workloads: ({ site, tenants, fileOf }) => ({
      ours: {
        run: async () => {
          const printed = await runCommand(site, ['sql', '--all', '--json', '--execute', countOrders]);
          const rows = (JSON.parse(printed) as ScriptReport).tenants;
          return rows.map(({ tenant, results }) => [tenant, results[0]?.rows[0]?.[0]]);
        },
      },
      peer: {
        run: () =>
          Array.fromAsync(tenants, async tenant => [
            tenant,
            Number(await sqliteShell(fileOf(tenant), countOrders)),
          ]),
      },
    }),
  },
  {
    name: 'export',
    workloads: ({ site, directory, fileOf }) => ({
      ours: exporter(join(directory, 'exported.db'), file =>
        runCommand(site, ['tenant', 'export', tenantOf(1), '--to', file]),
      ),
      peer: exporter(join(directory, 'vacuumed.db'), file =>
        sqliteShell(fileOf(tenantOf(1)), `VACUUM INTO '${file.replaceAll("'", "''")}'`),
      ),
    }),
  },
  { name: 'status', workloads: ({ site }) => ({ ours: { run: () => runCommand(site, ['status']) } }) },
];

/** Without the user's own settings, which could change the output. */
const sqliteShell = (file: string, sql: string): Promise<string> =>
  runTool('sqlite3', ['-init', '/dev/null', file, sql]);

export async function measureCommands(
  context: BenchContext,
  allWork: readonly CommandWork[],
  size: Size,
  hasSqliteShell: boolean,
): Promise<Outcome[]> {
  const directory = join(context.directory, `commands-${size.name}`);
  const files = join(directory, 'files');
  mkdirSync(files, { recursive: true });
  const tenants = range(1, size.tenants).map(tenantOf);
  const fileOf = (tenant: string): string => join(files, `${tenant}.db`);
  context.note(`Adopting ${tenants.length} tenants for the commands`);
  for (const [index, tenant] of tenants.entries())
    new Database(fileOf(tenant))
      .exec(tables.orders('sqlite', index === 0 ? size : smallSize).join(';'))
      .close();
  await using site = await startSite('commands', directory);
  await runCommand(site, ['tenant', 'create', '--from-sqlite', files], { OBSTANDBY_PASSWORD: rootPassword });
  return await Array.fromAsync(allWork, ({ name, workloads }) => {
    const { ours, peer } = workloads({ site, directory, tenants, fileOf });
    const labels = { work: name, through: 'command', variant: size.name, operations: 1 } as const;
    return measureComparison(context, { ...labels, ours, peer: hasSqliteShell ? peer : undefined });
  });
}
