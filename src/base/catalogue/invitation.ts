/** Errors of invitations. */
import type { CatalogueRow } from '../error-kind.ts';

export const invitationErrors = {
  OBS_INVITATION_MALFORMED: {
    message: 'the invitation is incomplete or mistyped',
    hint: 'Copy the whole line that obstandby invite printed. It begins with obinv_.',
  },
  OBS_INVITATION_EXPIRED: {
    message: 'the invitation expired at {at}',
    hint: 'Create another at the inviting site: obstandby invite {kind} {invitee}',
  },
  OBS_INVITATION_USED: {
    message: 'the invitation has already been used',
    hint: 'Create another at the inviting site with obstandby invite. If you did not use this one, find out who did: obstandby events --module audit',
  },
  OBS_INVITATION_UNKNOWN: {
    message: 'the inviting site has no invitation {id}; it may have been revoked',
    hint: 'At that site, see obstandby invite list, or create another with obstandby invite.',
  },
  OBS_INVITATION_WRONG_KIND: {
    message: 'the invitation is for a {kind}, but {why}',
    hint: 'Run obstandby join in an empty directory, or create another kind: obstandby invite site for a standby site, invite server for a server of the same cluster, invite proxy or invite observer.',
  },
  OBS_INVITATION_REFUSED: {
    message: 'the invitation is not possible: {why}',
    hint: 'To continue, {next}.',
  },
  OBS_INVITATION_LOCAL_ADDRESS: {
    message: 'site {site} listens at {address}, which no other machine can reach',
    hint: 'On its servers, set {keys} to an address that this machine can reach, and restart them. Then {next}.',
  },
  OBS_INVITATION_UNREACHABLE: {
    kind: 'unavailable',
    message: 'site {site} cannot be reached at {address}: {why}',
    hint: 'Check that it runs, that its peer.host is not a loopback address, and that no firewall blocks the port. Then repeat the command.',
  },
  OBS_INVITATION_SITE_PENDING: {
    kind: 'unavailable',
    message: 'the proxy is to serve site {site} too, which is invited and has not joined yet',
    hint: 'Run obstandby join there, and then repeat this command. To do without it, run obstandby invite revoke at the inviting site, or obstandby standby unfollow if that invitation was used.',
  },
  OBS_SITE_KEY_NOT_ROTATED: {
    retry: ['slowly'],
    message: 'the site keeps its TLS key: {why}',
    hint: 'Every server of this site must be up. See obstandby cluster status, and repeat the command.',
  },
} as const satisfies Record<string, CatalogueRow>;
