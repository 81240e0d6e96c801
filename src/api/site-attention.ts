/** What needs an operator in a site as a whole, as `status` and the dashboard both report it. */
import { countText } from '../base/quantities.ts';
import type { SiteInfo } from './site-types.ts';
import type { TenantInfo } from './tenant-types.ts';

export const isUnprotected = ({ role, roleEpoch, followers, archive }: TenantInfo): boolean =>
  role === 'PRIMARY' &&
  roleEpoch > 0 &&
  !followers.some(({ connected }) => connected) &&
  archive?.state !== 'DOING';

export const unprotectedText = (names: readonly string[]): string =>
  `Unprotected (no connected standby and no archive): ${names.join(', ')}`;

export const siteSteps = ({ interrupted, findings }: SiteInfo): string[] => [
  ...(interrupted === null
    ? []
    : [
        `A ${interrupted.kind} of ${countText(interrupted.tenants, 'tenant')} is unfinished. Finish it: obstandby resume --all; or cancel the rest: obstandby rollback --all`,
      ]),
  ...findings.map(({ subject, problem, nextStep }) => `${subject}: ${problem}. ${nextStep}`),
];
