/** The primaries that have no copy elsewhere. */
import type { TenantInfo } from '../tenant-types.ts';

export const isUnprotected = ({ role, roleEpoch, followers, archive }: TenantInfo): boolean =>
  role === 'PRIMARY' &&
  roleEpoch > 0 &&
  !followers.some(({ connected }) => connected) &&
  archive?.state !== 'DOING';

export const unprotectedText = (names: readonly string[]): string =>
  `Unprotected (no connected standby and no archive): ${names.join(', ')}`;
