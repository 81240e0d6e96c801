/** Errors of automatic failover. */
import type { CatalogueRow } from '../error-kind.ts';

export const failoverErrors = {
  OBS_FAILOVER_LEASE_LOST: {
    kind: 'unknown',
    message:
      'tenant {tenant} cannot confirm the statement, because this site has lost its lease for automatic failover',
    hint: 'The other site may be primary now; see obstandby status. A write may have been committed: read back before you retry it.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_FAILOVER_NO_LEASE: {
    message:
      'tenant {tenant} would acknowledge nothing as primary here, because this site has no lease for automatic failover',
    hint: 'Wait until obstandby status shows the lease. If the observer and the other site are both down, run obstandby auto-failover disable --force first.',
  },
  OBS_FAILOVER_LEASE_HELD: {
    message:
      "tenant {tenant} was not promoted, because the lease of its primary's site cannot be revoked: {why}",
    hint: 'Bring the observer back and repeat the command. If the observer and that site are both down, run obstandby auto-failover disable --force first.',
  },
  OBS_FAILOVER_NO_CONSENT: {
    kind: 'unavailable',
    message: 'neither the observer nor the other site has agreed to {what}: {why}',
    hint: 'Bring one of them back. If both are down and the other site was not promoted, run obstandby auto-failover disable --force.',
  },
  OBS_FAILOVER_REPLACED: {
    kind: 'unavailable',
    message: 'cannot {what}: {site} has replaced this site, and has not given its lease back yet',
    hint: 'Restore the connection between the sites. With auto-failover disable --force, both would accept writes: use it only if {site} is gone for good.',
  },
  OBS_FAILOVER_NOT_ELIGIBLE: {
    message: 'tenant {tenant} was not promoted automatically: {why}',
    hint: 'Check what it would lose with obstandby failover {tenant} --plan.',
  },
  OBS_FAILOVER_REFUSED: {
    message: 'cannot {what}: {why}',
    hint: 'Next: {next}.',
  },
  OBS_FAILOVER_OBSERVER_UNREACHABLE: {
    kind: 'unavailable',
    message: 'the observer at {address} does not respond: {why}',
    hint: 'Start it with obstandby observer, and check that both sites can reach its port.',
  },
  OBS_FAILOVER_ARCHIVE_UNUSABLE: {
    kind: 'unavailable',
    message: 'the archive {dest} cannot act as the observer: {why}',
    hint: 'Repair the archive, or the network to it. If its folder leases is damaged or in cold storage, run obstandby auto-failover enable --observer archive again.',
  },
  OBS_FAILOVER_OBSERVER_REFUSED: {
    message: 'the observer at {address} refused the request: {why}',
    hint: 'Check the address, and run obstandby auto-failover enable with the observer.secret that is now in its data directory.',
  },
} as const satisfies Record<string, CatalogueRow>;

/** A failover's plan says this where the failover itself would be refused with OBS_ROLE_STOP_UNPROVEN. */
export const needsPrimaryDown = 'needs --primary-down, as the primary may still be running';
export const twoPrimariesRisk = 'If it still runs, both sites will accept writes.';

export const leaseWaitStep =
  'Wait: the failover continues once the other site has been silent for the threshold of automatic failover. ' +
  'Only if you are sure that it is down, end the wait with obstandby auto-failover disable.';
