/** Errors of the protection modes. */
import type { CatalogueRow } from '../error-kind.ts';

export const protectionErrors = {
  OBS_PROTECTION_STANDBY_TIMEOUT: {
    kind: 'unknown',
    message: 'tenant {tenant} is in {mode} and standby site {site} did not confirm within {waitMs} ms',
    hint: 'Bring the standby back, or run obstandby protection {tenant} maximum-performance. A write may have been committed: read back before you retry it.',
    mysql: { number: 4012, sqlState: 'HY000' },
  },
  OBS_PROTECTION_NOT_PRIMARY: {
    message: 'tenant {tenant} is not the primary at this site',
    hint: 'Set the protection mode at the primary; its standbys copy it.',
  },
  OBS_PROTECTION_NO_STANDBY: {
    message: 'tenant {tenant} has no standby that commits can wait for: {why}',
    hint: 'The standby must follow this site over the network, without a delay, and have caught up. Check it with obstandby status {tenant}.',
  },
  OBS_PROTECTION_NO_PAIRING: {
    message: 'a protection policy belongs to one pairing over the network, and {why}',
    hint: 'Name the paired site with --standby SITE; obstandby status lists the pairings. To pair a site, run obstandby invite site NAME.',
  },
  OBS_PROTECTION_LAG_BOUND: {
    message: 'bounded-rpo needs a maximum lag, and the synchronous modes take none',
    hint: 'For example: obstandby protection {tenant} bounded-rpo --max-lag 2s',
  },
  OBS_PROTECTION_DEST_INVALID: {
    message: 'SYNC_STANDBY_DEST is not valid: {why}',
    hint: 'Use SERVICE=host:port [NET_TIMEOUT=30s], with an address that obstandby status lists for the standby.',
  },
  OBS_PROTECTION_STANDBY_IN_USE: {
    message: "the primary's commits wait for standby {tenant}, so it cannot {what}",
    hint: 'First run obstandby protection {tenant} maximum-performance at the primary.',
  },
  OBS_PROTECTION_LEASE_HELD: {
    kind: 'unavailable',
    message: 'tenant {tenant} could not record that the lease of standby site {site} has ended',
    hint: 'Check obstandby cluster status, then run obstandby resume {tenant}.',
  },
} as const satisfies Record<string, CatalogueRow>;
