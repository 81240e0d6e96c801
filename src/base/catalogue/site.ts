/** Errors of operations on a whole site: selections of tenants, site-wide role changes and pairing. */
import type { CatalogueRow } from '../error-kind.ts';

export const siteErrors = {
  OBS_SITE_NO_MATCH: {
    retry: ['slowly'],
    message: "no tenant matches '{pattern}'",
    hint: 'List the tenants with obstandby status. In a pattern, * matches any text and ? one character; quote it for the shell.',
  },
  OBS_SITE_BUSY: {
    kind: 'unavailable',
    retry: ['slowly'],
    message: 'a {kind} of many tenants is already running at this site',
    hint: 'Wait for it to end; it continues even if its command was interrupted. Commands for a single tenant still work.',
  },
  OBS_SITE_SOURCE_SILENT: {
    kind: 'unavailable',
    retry: ['slowly'],
    message: 'the primary site at {address} does not respond',
    hint: 'A switchover needs both sites. If that site is lost: obstandby failover --all --plan',
  },
  OBS_SITE_PAIRING_INVALID: {
    retry: ['slowly'],
    message: 'the pairing is not possible: {why}',
    hint: 'See obstandby standby follow --help.',
  },
  OBS_SITE_CREDENTIAL_REFUSED: {
    retry: ['slowly'],
    message: 'the site at {address} refuses the site credential',
    hint: 'It may have been revoked. Run obstandby standby credential there and obstandby standby follow here, or end the pairing with obstandby standby unfollow.',
  },
  OBS_SITE_TENANT_DROPPED: {
    retry: ['slowly'],
    message: "tenant '{tenant}' was dropped or replaced at its primary site, or is moving to another pair",
    hint: 'After a move, first see whether the other pair serves it. To delete this copy: obstandby tenant drop {tenant} --yes. To open it anyway: obstandby failover {tenant} --force',
  },
  OBS_SITE_TENANT_SUPERSEDED: {
    message:
      "a newer tenant has taken the name '{tenant}'; the earlier one here is closed, and the newer has no standby here",
    hint: 'Save its rows: obstandby tenant export {tenant} --to {tenant}.db. Then make room for the standby: obstandby tenant drop {tenant} --force',
  },
  OBS_SITE_TAKING_OVER: {
    kind: 'unavailable',
    message: 'a {kind} of many tenants is running at this site, and may bring a tenant of this name',
    hint: 'No tenant was created. Try again when it has ended.',
  },
  OBS_SITE_REMOVAL_REFUSED: {
    retry: ['slowly'],
    message: "cannot {what} tenant '{tenant}': {why}",
    hint: 'Next: {next}.',
  },
  OBS_SITE_REMOVAL_PENDING: {
    kind: 'unavailable',
    retry: ['slowly'],
    message: 'its data is not yet removed from {left}',
    hint: 'The site keeps trying. If that place is gone for good: obstandby tenant erase {tenant} --incarnation {incarnation} --abandon',
  },
  OBS_SITE_RESTORE_REFUSED: {
    retry: ['slowly'],
    message: 'a whole site cannot be restored here: {why}',
    hint: 'Use an empty server or cluster and the URI of the whole archive, or repeat the earlier command. For one tenant: obstandby restore NAME --from URI',
  },
  OBS_SITE_ARCHIVE_IN_USE: {
    retry: ['slowly'],
    message: 'another site still writes tenant {tenant} to {dest}',
    hint: 'Stop that site, and repeat the command. To fence it while it runs, and lose its last commits, add --force.',
  },
  OBS_SITE_TENANT_NOT_ARCHIVED: {
    retry: ['slowly'],
    message: '{dest} lacks data of {tenant}: {why}',
    hint: 'If it has a standby or another archive, recover it from there.',
  },
  OBS_SITE_READ_ONLY: {
    message: 'a read-only site cannot {what}',
    hint: 'Run the command at a site of the pair. For a site that can take over, run obstandby invite site NAME there.',
  },
  OBS_SITE_NAME_TAKEN: {
    message: "{at} already knows another site named '{site}'",
    hint: 'If that site is gone, run obstandby standby unfollow {site} at {at}.',
  },
  OBS_SITE_PARTNER_SILENT: {
    kind: 'unavailable',
    message: "this site does not know '{site}', and cannot ask {partner} whether it is a third site: {why}",
    hint: 'Check the name with obstandby status. If it is right, run the command at {partner} first, or repeat it when {partner} responds.',
  },
  OBS_SITE_NOT_PAIRED: {
    retry: ['slowly'],
    message: "this site is not paired with '{site}'",
    hint: 'List the pairings with obstandby status.',
  },
} as const satisfies Record<string, CatalogueRow>;

/** For a standby that has read the drop of its tenant only in an archive. */
export const closedCopyStep = (name: string): string =>
  `To keep it, if no other site serves it: obstandby failover ${name} --force. To delete it: obstandby tenant drop ${name} --force`;
