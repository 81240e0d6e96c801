/** `obstandby tenant create --from-sqlite` and `obstandby tenant export`: SQLite files in and out. */
import { statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { batchParallelDefault } from '../../api/tenant-batch.ts';
import { ObError } from '../../base/errors.ts';
import type { AdoptOptions } from '../batch/adoption.ts';
import { forEachTenant, type SelectionOptions, selectionOf, withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommandContext, type CommonOptions, withTarget } from '../command.ts';
import { exitCodes, usageError } from '../exit-codes.ts';
import { connectTarget } from '../options/target.ts';
import { type UntilOptions, untilScnOf } from '../options/times.ts';
import { makeOutputPrivate } from '../private-output.ts';
import { orWholePrefix } from '../whole-prefix.ts';

interface ExportOptions extends CommonOptions, UntilOptions, SelectionOptions {
  readonly site?: string;
  readonly to: string;
  readonly from?: string;
  readonly salvage?: boolean;
}

export async function adoptFiles(
  context: CommandContext,
  given: string | undefined,
  source: string,
  options: AdoptOptions & { readonly ifNotExists?: boolean },
): Promise<number> {
  const { api, output } = context;
  const { adopt } = await import('../transfer.ts');
  const { adoptAll, takenNames, tenantSettings } = await import('../batch/adoption.ts');
  const { filesIn, tenantNameOf } = await import('../../server/sqlite/sqlite-folder.ts');
  if (source === '-' && given === undefined) throw usageError('--from-sqlite - needs a name for the tenant');
  if (statSync(source, { throwIfNoEntry: false })?.isDirectory() === true) {
    const files = filesIn(source, given === undefined ? '' : `${given}_`);
    if (files.length === 0)
      throw new ObError('OBS_ADOPT_SOURCE', { path: source, why: 'it has no database' });
    const ifExists = options.ifNotExists === true ? 'skip' : 'refuse';
    return adoptAll(context, files, options, { ifExists, parallel: batchParallelDefault });
  }
  const tenant = given ?? tenantNameOf(basename(source));
  const settings = { name: tenant, ...tenantSettings(context, options) };
  const exists = (await takenNames(context)).has(tenant);
  if (exists && options.ifNotExists !== true) throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant });
  const warnings = exists ? [] : await adopt(api, source, settings, output.progress);
  output.result(
    { ok: true, tenant, warnings: warnings.map(warning => `${source}: ${warning}`) },
    exists
      ? `Tenant ${tenant} already exists`
      : `Tenant ${tenant} is ready. To connect: obstandby sql ${tenant}`,
  );
  return exitCodes.done;
}

export function addExport(tenant: CliCommand): void {
  withSelection(withTarget(tenant.command('export')))
    .requiredOption(
      '--to <file>',
      'the SQLite file to create, or - for standard output; for many tenants, the folder of their files',
    )
    .option('--from <uri>', 'read this archive instead of a server')
    .option(
      '--site <names>',
      'with --all and --from: only the tenants of these sites (names or ids, separated by commas)',
    )
    .option('--until-scn <scn>', 'export the state at this SCN; needs an archive')
    .option(
      '--until-time <time>',
      'export the state at this time, e.g. 2026-12-18T15:13:00Z; needs an archive',
    )
    .option(
      '--salvage',
      'keep the file even if deleted rows cannot be removed from it, as from a damaged tenant',
    )
    .description('Write a tenant to a plain SQLite file')
    .examples('tenant export orders --to orders.db --config site-a.yaml', 'tenant export --all --to copies')
    .run(async (output, given: string | undefined, options: ExportOptions) => {
      const { exportTenant, makeFolder, streamExport } = await import('../transfer.ts');
      const selection = selectionOf(given, options);
      const untilScn = untilScnOf(options);
      const isSalvage = options.salvage === true;
      const isStream = options.to === '-';
      if (isStream && (selection.kind === 'many' || output.json || process.stdout.isTTY))
        throw usageError('--to - writes one tenant to a pipe or a redirected file, and excludes --json');
      if (options.site !== undefined && (selection.kind !== 'many' || options.from === undefined))
        throw usageError('--site requires --from, and --all or a pattern');
      if (selection.kind === 'many') {
        if (options.from !== undefined) {
          const { exportAll } = await import('../batch/whole-archive.ts');
          return exportAll(
            output,
            options.from,
            selection,
            untilScn ?? null,
            options.to,
            options.site?.split(','),
            isSalvage,
          );
        }
        const api = connectTarget(options);
        makeFolder(options.to);
        return forEachTenant({ api, output }, selection, async ({ name }) => {
          const file = join(options.to, `${basename(name)}.db`);
          const warnings = await exportTenant(api, name, untilScn, file, isSalvage);
          return { state: 'done', detail: [file, ...warnings].join('; ') };
        });
      }
      const { name } = selection;
      const { to: file } = options;
      const source = options.from ?? connectTarget(options);
      if (isStream) {
        makeOutputPrivate();
        const streamed = await orWholePrefix(untilScn, until =>
          streamExport(path => exportTenant(source, name, until, path, isSalvage)),
        );
        return streamed.exitCode;
      }
      const { result: warnings, exitCode } = await orWholePrefix(untilScn, until =>
        exportTenant(source, name, until, file, isSalvage),
      );
      const bytes = statSync(file).size;
      output.result(
        { ok: true, tenant: name, file, bytes, warnings },
        `Exported ${name} to ${file} (${bytes} bytes)`,
      );
      return exitCode;
    });
}
