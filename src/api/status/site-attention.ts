/** The primaries that have no copy elsewhere. */
import type { TenantInfo } from '../tenant-types.ts';
import { knowsRole } from './tenant-state.ts';

export const isUnprotected = (info: TenantInfo): boolean =>
  knowsRole(info) &&
  info.role === 'PRIMARY' &&
  !info.followers.some(({ connected }) => connected) &&
  info.archive?.state !== 'DOING';

export const unprotectedText = (names: readonly string[]): string =>
  `Unprotected (no connected standby and no archive): ${names.join(', ')}`;
