/** `obstandby tenant create --from-sqlite` and `obstandby tenant export`: SQLite files in and out. */
import { statSync } from 'node:fs';
import { parse } from 'node:path';
import type { TenantPlacement } from '../../api/cluster-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, type CommonOptions, passwordFrom, withTarget } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { placementOf } from '../placement.ts';
import { connectTarget } from '../target.ts';
import { type UntilOptions, untilScnOf } from '../times.ts';

interface AdoptOptions extends TenantPlacement {
  readonly dialect?: 'mysql' | 'sqlite';
  readonly ifNotExists?: boolean;
  readonly passwordFile?: string;
}

interface ExportOptions extends CommonOptions, UntilOptions {
  readonly to: string;
  readonly from?: string;
}

const nameOf = (path: string): string => parse(path).name.replaceAll(/[^\w-]/g, '_');

export async function adoptFiles(
  { api, output }: CommandContext,
  given: string | undefined,
  source: string,
  options: AdoptOptions,
): Promise<number> {
  const { adopt } = await import('../transfer.ts');
  const { databasesIn } = await import('../../server/sqlite-files.ts');
  const rootPassword = passwordFrom(options) ?? '';
  const existing = new Set((await api.call('tenant-list', {})).map(({ name }) => name));
  const warnings: string[] = [];
  const adoptOne = async (name: string, path: string): Promise<string> => {
    if (existing.has(name) && options.ifNotExists === true) return `Tenant ${name} already exists`;
    if (existing.has(name)) throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: name });
    const tenant = { name, rootPassword, dialect: options.dialect ?? 'sqlite', ...placementOf(options) };
    const found = await adopt(api, path, tenant, output.progress);
    warnings.push(...found.map(warning => `${path}: ${warning}`));
    return `Tenant ${name} is ready. To connect: obstandby sql ${name}`;
  };
  if (rootPassword === '')
    output.note('root gets no password, so anyone who can reach the SQL port can log in.');
  if (statSync(source, { throwIfNoEntry: false })?.isDirectory() !== true) {
    const tenant = given ?? nameOf(source);
    output.result({ ok: true, tenant, warnings }, await adoptOne(tenant, source));
    return exitCodes.done;
  }
  const paths = databasesIn(source);
  if (paths.length === 0) throw new ObError('OBS_ADOPT_SOURCE', { path: source, why: 'it has no database' });
  const tenants = [];
  for (const file of paths) {
    const tenant = given === undefined ? nameOf(file) : `${given}_${nameOf(file)}`;
    try {
      tenants.push({ tenant, file, ok: true, detail: await adoptOne(tenant, file) });
    } catch (error) {
      if (!isObError(error)) throw error;
      tenants.push({ tenant, file, ok: false, detail: `${error.code}: ${error.message}` });
    }
  }
  const ok = tenants.every(each => each.ok);
  output.result({ ok, tenants, warnings }, tenants.map(({ detail }) => detail).join('\n'));
  if (ok) return exitCodes.done;
  return tenants.some(each => each.ok) ? exitCodes.incomplete : exitCodes.failed;
}

export function addExport(tenant: CliCommand): void {
  withTarget(tenant.command('export'))
    .argument('<name>')
    .requiredOption('--to <file>', 'the SQLite file to create')
    .option('--from <archive>', 'read this archive instead of a server')
    .option('--until-scn <scn>', 'export the state at this SCN; needs an archive')
    .option(
      '--until-time <time>',
      'export the state at this time, e.g. 2026-12-18T15:13:00Z; needs an archive',
    )
    .description('Write a tenant to a plain SQLite file')
    .examples('tenant export orders --to orders.db --config site-a.yaml')
    .run(async (output, name: string, options: ExportOptions) => {
      const { exportTenant } = await import('../transfer.ts');
      const { to: file } = options;
      const warnings = await exportTenant(
        options.from ?? connectTarget(options),
        name,
        untilScnOf(options),
        file,
      );
      const bytes = statSync(file).size;
      output.result(
        { ok: true, tenant: name, file, bytes, warnings },
        `Exported ${name} to ${file} (${bytes} bytes)`,
      );
    });
}
