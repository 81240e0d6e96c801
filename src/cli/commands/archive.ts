/** `obstandby archive dest|start|stop|defer|enable|status|list|verify|copy|purge`: log archiving. */
import type { OperationResult } from '../../api/operations.ts';
import { isGlob } from '../../api/tenant-batch.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { momentText } from '../../base/moment.ts';
import { bytesText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { publicLocation, verifyLocation } from '../../server/entry.ts';
import { awakeTenant } from '../awake-tenant.ts';
import { parallelOf, type SelectionOptions, withSelection } from '../batch/batch.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { onEachTenant } from '../batch/each-tenant.ts';
import { exitCodeOf, usageError } from '../exit-codes.ts';
import { type Output, table } from '../output.ts';
import { connectTarget } from '../options/target.ts';
import { durationMs } from '../options/times.ts';
import type { Lines } from '../text/printable.ts';

export function addArchive(program: CliCommand): void {
  const archive = program
    .command('archive')
    .description('Archive the log of a tenant to a directory or an S3 bucket');

  withSelection(withTarget(archive.command('dest')))
    .argument('[uri]', "file:///dir or s3://bucket/prefix; '' clears the destination")
    .option(
      '--binding <kind>',
      'Optional never blocks writes; Mandatory blocks writes rather than lose unarchived log',
      'Optional',
    )
    .option('--piece-switch-interval <time>', 'time span of one archive piece', '1d')
    .option('--lag-target <time>', 'how far the archive may lag (default: as in the configuration)')
    .option('--unencrypted', 'end the encryption of a tenant whose archive has had a key')
    .description('Set the archive destination (LOG_ARCHIVE_DEST)')
    .examples('archive dest orders file:///mnt/archive/orders --config site-a.yaml')
    .runOnServer(
      async (
        context,
        first: string | undefined,
        second: string | undefined,
        options: SelectionOptions & {
          binding: string;
          pieceSwitchInterval: string;
          lagTarget?: string;
          unencrypted?: boolean;
        },
      ) => {
        const [given, uri] =
          options.all === true && second === undefined ? [undefined, first] : [first, second];
        if (uri === undefined) throw usageError('specify a tenant, a pattern or --all, and the destination');
        const lag = options.lagTarget === undefined ? '' : ` LAG_TARGET=${durationMs(options.lagTarget)}ms`;
        const encryption = options.unencrypted === true ? ' ENCRYPTION=None' : '';
        const destAt = (location: string): string =>
          uri === ''
            ? ''
            : `LOCATION=${location} BINDING=${options.binding} PIECE_SWITCH_INTERVAL=${options.pieceSwitchInterval}${lag}${encryption}`;
        const setDest = onEachTenant(async ({ api, output }, name) => {
          await api.call('archive-dest', { name, dest: destAt(uri) });
          output.result(
            { ok: true, tenant: name, dest: destAt(publicLocation(uri)) },
            uri === ''
              ? `Archive destination of ${name} cleared`
              : `Archive destination of ${name} set. To start archiving: obstandby archive start ${name}`,
          );
        });
        return setDest(context, given, options);
      },
    );

  const simple = (
    command: string,
    run: (api: ApiClient, name: string) => Promise<void>,
    description: string,
    done: string,
  ): void => {
    withSelection(withTarget(archive.command(command)))
      .description(description)
      .examples(`archive ${command} orders --config site-a.yaml`)
      .runOnServer(
        onEachTenant(
          async ({ api, output }, name) => {
            await run(api, name);
            output.result({ ok: true, tenant: name }, `${name}: ${done.replace('TENANT', name)}`);
          },
          { skips: ['OBS_ARCHIVE_ALREADY_ON', 'OBS_ARCHIVE_ALREADY_OFF'] },
        ),
      );
  };
  simple(
    'start',
    (api, name) => api.call('archive-start', { name }),
    'Start archiving (ARCHIVELOG)',
    'archiving started. A restore also needs a base backup: obstandby backup TENANT',
  );
  simple(
    'stop',
    (api, name) => api.call('archive-stop', { name }),
    'Stop archiving (NOARCHIVELOG)',
    'archiving stopped',
  );
  simple(
    'defer',
    (api, name) => api.call('archive-state', { name, state: 'DEFER' }),
    'Pause archiving without ending the current round',
    'archiving paused',
  );
  simple(
    'enable',
    (api, name) => api.call('archive-state', { name, state: 'ENABLE' }),
    'Resume paused archiving',
    'archiving resumed',
  );

  withSelection(withTarget(archive.command('status')))
    .description('Show the archive state, round, piece and lag')
    .examples('archive status orders --config site-a.yaml')
    .runOnServer(
      onEachTenant(async ({ api, output }, name) => {
        const info = await awakeTenant(api, name);
        output.result(info.archive, archiveText(info));
      }),
    );

  withSelection(withTarget(archive.command('list')))
    .option('--from <uri>', 'list the tenants of this archive without a server')
    .description('Show the base backups and the time ranges that can be restored')
    .examples('archive list orders --config site-a.yaml', 'archive list --from s3://backups/site-a')
    .run((output, name: string | undefined, options: InspectOptions) =>
      options.from === undefined
        ? listOnServer({ api: connectTarget(options), output }, name, options)
        : inspectLocation('list', output, options.from, name, options),
    );

  withSelection(withTarget(archive.command('verify')))
    .option('--from <uri>', 'verify this archive without a server: file:///dir or s3://bucket/prefix')
    .description('Read a whole archive and report gaps and damage')
    .examples('archive verify orders --config site-a.yaml', 'archive verify --all --from file:///mnt/archive')
    .run(async (output, name: string | undefined, options: InspectOptions) => {
      const { from, all = false } = options;
      if (from === undefined ? name === undefined && !all : name !== undefined && !isGlob(name))
        throw usageError('specify either a tenant or --from URI');
      if (from === undefined) return verifyOnServer({ api: connectTarget(options), output }, name, options);
      try {
        if (name === undefined && !all) return printAudit(output, await verifyLocation(from, output.note));
      } catch (error) {
        if (!isObError(error, 'OBS_ARCHIVE_TENANT_AMBIGUOUS')) throw error;
      }
      return inspectLocation('verify', output, from, name, options);
    });

  archive
    .command('copy')
    .requiredOption('--from <uri>', 'an archive that is not in use, or a versioned bucket with as_of=TIME')
    .requiredOption('--to <uri>', 'an empty location; repeat the command to continue')
    .option('--json', 'print the result as one line of JSON')
    .description('Copy a whole archive, or a past state of its bucket, without a server')
    .examples("archive copy --from 's3://backups/site-a?as_of=2026-12-18T15:13:00Z' --to s3://backups/site-c")
    .run(async (output, { from, to }: { from: string; to: string }) => {
      const { copyLocation } = await import('../../server/archive-location.ts');
      const { objects, bytes } = await copyLocation(from, to, copied => {
        if (copied.objects % 1_000 === 0)
          output.note(`${copied.objects} objects, ${bytesText(copied.bytes)}`);
      });
      output.result(
        { ok: true, objects, bytes },
        `Copied ${objects} objects (${bytesText(bytes)}) to ${publicLocation(to)}`,
      );
      return 0;
    });

  withSelection(withTarget(archive.command('purge')))
    .requiredOption('--keep <time>', 'retention window: any point within it stays restorable, e.g. 7d')
    .option('--plan', 'show what would be deleted without deleting it')
    .description('Delete base backups and log outside the retention window')
    .examples('archive purge orders --keep 7d --plan --config site-a.yaml')
    .runOnServer(
      onEachTenant(async ({ api, output }, name, options: { keep: string; plan?: boolean }) => {
        const planOnly = options.plan === true;
        const value = { name, keepMs: durationMs(options.keep), planOnly };
        const purge = await api.call('archive-purge', value);
        output.result({ ok: true, tenant: name, planOnly, ...purge }, purgeText(name, purge, planOnly));
      }),
    );
}

type InspectOptions = CommonOptions & SelectionOptions & { readonly from?: string };

async function inspectLocation(
  kind: 'list' | 'verify',
  output: Output,
  uri: string,
  pattern: string | undefined,
  options: SelectionOptions,
): Promise<number> {
  const { inspectAll } = await import('../batch/whole-archive.ts');
  return inspectAll(output, uri, { pattern: pattern ?? '*', parallel: parallelOf(options) }, kind);
}

const listOnServer = onEachTenant(
  async ({ api, output }, name) => {
    output.nameSites(await api.about());
    const listing = await api.call('archive-list', { name });
    output.result({ tenant: name, ...listing }, listingText(name, listing));
  },
  { lines: /^(Restorable|Nothing|No base) / },
);

const verifyOnServer = onEachTenant(async ({ api, output }, name) =>
  printAudit(output, await api.call('archive-verify', { name }, output.progress)),
);

/** Prints an audit. Damage is reported as OBS_ARCHIVE_UNSOUND, on the same line in JSON. */
function printAudit(output: Output, audit: OperationResult<'archive-verify'>): number {
  const { head, manifests, segments, logBytes, holes, backups, unread, problems } = audit;
  const [first] = problems;
  const tenant = head.tenant.name;
  const error =
    first === undefined
      ? null
      : new ObError('OBS_ARCHIVE_UNSOUND', { tenant, count: problems.length, first });
  const { begin, end } = head;
  const summary = { tenant, begin, end, manifests, segments, logBytes, holes, backups, unread, problems };
  const lines = [
    `${tenant}: ${manifests} manifests, ${segments} segments, ${bytesText(logBytes)} of log from LSN ${begin?.lsn ?? 0} to ${end?.lsn ?? 0}${backups === undefined ? '' : `, ${backups} intact base backups`}`,
    ...holes.map(({ from, to }) => `  no log from LSN ${from.lsn} to ${to.lsn}`),
    ...(unread === undefined
      ? []
      : [`  not read, because they are in cold storage: ${unread} manifests, segments and backups`]),
    ...problems.map(problem => `  damaged: ${problem}`),
  ];
  output.result(
    { ok: error === null, ...summary, ...(error === null ? {} : { error: error.toJSON() }) },
    lines,
  );
  if (error === null) return 0;
  if (!output.json) output.error(error);
  return exitCodeOf(error);
}

function listingText(tenant: string, listing: OperationResult<'archive-list'>): Lines {
  const { dest, backups, omittedBackups, ranges } = listing;
  const rows = backups.map(backup => [
    backup.backupId,
    momentText(backup.time),
    bytesText(backup.fileBytes),
    bytesText(backup.storedBytes),
    backup.restorable ? 'yes' : 'no',
    backup.site,
  ]);
  return [
    `${tenant}: ${dest}`,
    ...ranges.map(({ fromScn, toScn }) => `Restorable from ${momentText(fromScn)} to ${momentText(toScn)}`),
    ...(ranges.length === 0 ? ['Nothing can be restored'] : []),
    '',
    ...(omittedBackups === 0 ? [] : [`${omittedBackups} older backups are not shown`]),
    rows.length === 0
      ? `No base backups. To take one: obstandby backup ${tenant}`
      : table(['BACKUP', 'COMPLETED', 'DATABASE', 'STORED', 'RESTORABLE', 'SITE'], rows),
  ];
}

function purgeText(tenant: string, purge: OperationResult<'archive-purge'>, planOnly: boolean): Lines {
  if (purge.keptBackup === null)
    return `${tenant}: nothing to delete, because no base backup predates the retention window. To take one: obstandby backup ${tenant}`;
  const { backups, backupBytes, segments, segmentBytes } = purge;
  const what = `${backups.length} base backups (${bytesText(backupBytes)}) and ${segments} log segments (${bytesText(segmentBytes)})`;
  const { abandonedPieces = 0, keepsVersions = false, wasFull = false } = purge;
  const fate = wasFull
    ? 'were deleted at once, because the archive was full'
    : 'will be deleted within minutes';
  return [
    `${tenant}: ${what} ${planOnly ? 'would be deleted' : fate}; the oldest retained backup is ${purge.keptBackup}`,
    ...(abandonedPieces === 0 ? [] : [`The same goes for ${abandonedPieces} pieces of abandoned backups.`]),
    ...(keepsVersions
      ? [
          `The bucket is versioned, so these ${bytesText(backupBytes + segmentBytes)} stay as noncurrent versions until a lifecycle rule expires them.`,
        ]
      : []),
  ];
}

function archiveText({ name, archive, log, nextStep }: TenantInfo): Lines {
  if (archive === null) return `${name} has no archive destination`;
  const { dest, state, roundId, pieceId, archivedLsn, comment } = archive;
  const reached =
    archivedLsn === null
      ? ''
      : `, round ${roundId}, piece ${pieceId}, ${bytesText(log.endLsn - archivedLsn)} behind`;
  const step = archive.fault === undefined || nextStep === null ? [] : nextStep;
  return [`${dest}: ${state}${reached}${comment === '' ? '' : `; ${comment}`}`, step];
}
