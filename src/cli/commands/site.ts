/** `standby follow|credential|unfollow` and `archive default|accept`, which concern a whole site. */
import type { AcceptedArchive } from '../../api/site/site-types.ts';
import { countText } from '../../base/quantities.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { publicLocation } from '../../server/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { usageError } from '../exit-codes.ts';
import { connectTarget, readSecretFile } from '../options/target.ts';
import { makeOutputPrivate } from '../private-output.ts';
import type { Lines } from '../text/printable.ts';

interface FollowOptions extends CommonOptions {
  readonly from?: string;
  readonly fromConfig?: string;
  readonly credentialFile?: string;
  readonly match: string;
  readonly archive?: string;
}

export function addSiteCommands(program: CliCommand): void {
  const parent = (name: string): CliCommand =>
    program.commands.find(command => command.name() === name) as CliCommand;
  addPairing(parent('standby'));

  withTarget(parent('archive').command('default'))
    .argument('<uri>', "file:///dir or s3://bucket/prefix; '' clears the default")
    .description('Give every primary without an archive, now and in future, this one and a first base backup')
    .examples('archive default file:///mnt/archive --config site-a.yaml')
    .runOnServer(async ({ api, output }, uri: string) => {
      await api.call('archive-default', { dest: uri === '' ? null : uri });
      const configured = uri === '' ? (await api.call('site-status', {})).defaultArchive : null;
      if (configured !== null) output.note(`archive.location of the configuration applies: ${configured}`);
      output.result(
        { ok: true, dest: uri === '' ? null : publicLocation(uri) },
        uri === ''
          ? 'Default archive cleared. Tenants that archive continue to do so.'
          : [
              'Default archive set. Archiving starts in the background; to watch it: obstandby status',
              'A tenant that has an archive keeps it. To move that, use obstandby archive dest at each of its sites.',
            ],
      );
    });

  withTarget(parent('archive').command('accept'))
    .argument(
      '<uri>',
      'a location that is empty, holds another archive or another site’s tenants, or has been repaired',
    )
    .option('--yes', 'confirm that the former archive is lost for good, and is not just unmounted')
    .description('Use a location as it is now, in place of the archive that this site knew there')
    .examples('archive accept file:///mnt/archive --yes --config site-a.yaml')
    .runOnServer(async ({ api, output }, uri: string, options: { yes?: boolean }) => {
      if (options.yes !== true)
        throw usageError(
          'this gives up the archive that the site knew there; check that it is not just unmounted, and add --yes',
        );
      const [dest, accepted] = [publicLocation(uri), await api.call('archive-accept', { dest: uri })];
      output.result({ ok: true, dest, ...accepted }, acceptanceText(dest, accepted));
    });
}

function acceptanceText(
  dest: string,
  { id, formerId, hadFailedTest, acceptedSites }: AcceptedArchive,
): Lines {
  const changes = [
    id !== formerId &&
      `This site now uses ${dest} as it is (id ${id}). Next, at the primary site: obstandby backup --all`,
    hadFailedTest && `${dest} has passed the test of conditional writes, and its earlier failure is cleared.`,
    acceptedSites &&
      `This site shares ${dest} with ${acceptedSites.join(', ')}, which status no longer reports.`,
  ].filter(line => typeof line === 'string');
  return changes.length === 0
    ? `${dest} is the archive that this site knows (id ${id}). Nothing has changed.`
    : [...changes, 'Repeat this command at each other site whose status reports the location.'];
}

function addPairing(standby: CliCommand): void {
  withTarget(standby.command('follow'))
    .option('--from <host:port>', 'peer address of the primary site; separate several with ";"')
    .option('--credential-file <file>', 'file containing the output of standby credential at that site')
    .option(
      '--from-config <file>',
      'configuration file of a server of that site, which then issues the credential',
    )
    .option('--match <pattern>', 'follow only the tenants that match', '*')
    .option('--archive <uri>', 'archive of that site: the fallback, or the only source')
    .description('Make this site the standby of every matching tenant of another site, now and in future')
    .examples(
      'standby follow --from-config site-a.yaml --config site-b.yaml',
      "standby follow --from 10.0.0.1:2882 --credential-file site-b.credential --match 'shop-*' --config site-b.yaml",
      'standby follow --archive file:///mnt/archive --config site-b.yaml',
    )
    .runOnServer(async ({ api, output }, options: FollowOptions) => {
      const request = {
        ...(await loginOf(api, options)),
        pattern: options.match,
        archive: options.archive ?? null,
      };
      const { site, tenants } = await api.call('standby-follow', request);
      output.result(
        { ok: true, site, tenants },
        `Following ${site}, which has ${countText(tenants.length, 'matching tenant')}. Standbys are created in the background; to watch them: obstandby status`,
      );
    });

  withTarget(standby.command('credential'))
    .argument('<site>', 'name of the site that will follow this one')
    .description(
      'Print the secret with which another site can follow, and take over, every tenant of this site',
    )
    .examples('standby credential site-b --config site-a.yaml > site-b.credential')
    .runOnServer(async ({ api, output }, site: string) => {
      makeOutputPrivate();
      const { secret, from } = await api.call('standby-credential', { site });
      output.result({ ok: true, site, secret, from }, secret);
      output.note(
        `At ${site}: obstandby standby follow --from '${from ?? 'HOST:PORT'}' --credential-file FILE`,
      );
    });

  withTarget(standby.command('unfollow'))
    .argument('<site>', 'the paired site, as obstandby status names it')
    .description('End a pairing and revoke its credential at this site; no tenant is dropped')
    .examples('standby unfollow site-b --config site-a.yaml')
    .runOnServer(async ({ api, output }, site: string) => {
      await api.call('standby-unfollow', { site });
      output.result(
        { ok: true, site },
        `Pairing with ${site} ended; this site no longer accepts its credential`,
      );
    });
}

async function loginOf(
  api: ApiClient,
  { from, fromConfig, credentialFile, archive }: FollowOptions,
): Promise<{ from: string | null; secret: string | null }> {
  if (fromConfig !== undefined) {
    if (credentialFile !== undefined)
      throw usageError('specify only one of --from-config and --credential-file');
    const own = await api.about();
    const primary = connectTarget({ config: fromConfig });
    if ((await primary.about()).siteId === own.siteId)
      throw usageError('--from-config names this site itself');
    const issued = await primary.call('standby-credential', { site: own.clusterName });
    return { secret: issued.secret, from: from ?? issued.from };
  }
  if (from === undefined) {
    if (archive === undefined) throw usageError('specify --from, --from-config or --archive');
    return { from: null, secret: null };
  }
  if (credentialFile === undefined)
    throw usageError(
      '--from requires --credential-file; create the file with obstandby standby credential at that site',
    );
  return { from, secret: readSecretFile('--credential-file', credentialFile).trim() };
}
