/** `obstandby adopt`: makes a tenant of every SQLite database in a folder, and continues an earlier run. */
import { statSync } from 'node:fs';
import { Option } from 'commander';
import { batchParallelDefault } from '../../api/tenant-batch.ts';
import type { AdoptOptions } from '../batch/adoption.ts';
import { parallelOf, type SelectionOptions } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { foreignKeysOption } from '../options/foreign-keys.ts';
import { withPlacement } from '../options/placement.ts';

interface FolderOptions extends AdoptOptions, SelectionOptions {
  readonly prefix?: string;
  readonly exclude?: readonly string[];
  readonly plan?: boolean;
}

const addPattern = (pattern: string, earlier: readonly string[] = []): string[] => [
  ...earlier,
  pattern.replaceAll(/^\.\/|\/$/g, ''),
];

export const excludeOption = (): Option =>
  new Option(
    '--exclude <pattern>',
    "leave out the paths below the folder that match, such as 'old' or '*.bak'; may be repeated",
  ).argParser(addPattern);

export function addAdopt(program: CliCommand): void {
  withPlacement(withTarget(program.command('adopt')))
    .argument('<folder>', 'its subfolders are searched too: customers/42/app.db becomes customers_42_app')
    .option('--plan', 'only list the files with their tenant names')
    .option('--prefix <text>', 'put this before every name')
    .addOption(excludeOption())
    .addOption(
      new Option(
        '--dialect <name>',
        "SQL dialect of the tenants (default: an exported tenant's own, or sqlite)",
      ).choices(['sqlite', 'mysql']),
    )
    .addOption(foreignKeysOption())
    .option(
      '--password-file <file>',
      "file containing the password of each tenant's root user (default: $OBSTANDBY_PASSWORD)",
    )
    .option('--parallel <count>', `files to work on at a time (default: ${batchParallelDefault})`)
    .option('--wait <duration>', 'first wait this long for a server that is starting')
    .description('Create a tenant from every SQLite database and dump in a folder; run it again to continue')
    .examples('adopt /srv/customers --plan', "adopt /srv/customers --foreign-keys on --exclude '*.bak'")
    .runOnServer(async (context, folder: string, options: FolderOptions) => {
      const parallel = parallelOf(options);
      if (statSync(folder, { throwIfNoEntry: false })?.isDirectory() !== true)
        throw usageError(
          `${folder} is not a folder; for one file, use obstandby tenant create --from-sqlite`,
        );
      (await import('../../server/process/platform-check.ts')).requireSupportedPlatform();
      const { filesBelow } = await import('../../server/sqlite/sqlite-folder.ts');
      const { adoptAll } = await import('../batch/adoption.ts');
      const files = filesBelow(folder, options.prefix ?? '', options.exclude ?? []);
      return adoptAll(context, files, options, { ifExists: 'compare', parallel, plan: options.plan });
    });
}
