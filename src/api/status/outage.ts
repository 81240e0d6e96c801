/** What the rules that recognise outages take and return. */
import { countText } from '../../base/quantities.ts';
import type { ClusterInfo } from '../cluster/cluster-types.ts';
import type { TenantInfo } from '../tenant-types.ts';
import type { AutoFailoverSummary } from './auto-failover-summary.ts';
import type { Finding, SiteFacts } from './findings.ts';
import type { ProxySummary } from './overview-types.ts';
import type { CauseCode, Problem } from './problem.ts';

export interface OutageFacts extends Pick<SiteFacts, 'tenants' | 'site' | 'siteNames'> {
  readonly cluster: Pick<ClusterInfo, 'servers' | 'silent' | 'tenants' | 'isArbiterActive'>;
  readonly proxies: readonly Pick<ProxySummary, 'name' | 'isSilent'>[];
  readonly findings: readonly Finding[];
  readonly autoFailover: AutoFailoverSummary | undefined;
}

export interface Outage extends Pick<Problem, 'problem' | 'nextStep'> {
  readonly cause: CauseCode;
  /** The error behind it, as a store or a library has worded it. */
  readonly detail?: string | undefined;
  readonly since?: number | undefined;
  /** The tenants that show its symptoms. */
  readonly tenants: readonly TenantInfo[];
  /** Those of them whose clients it refuses. */
  readonly refused?: readonly TenantInfo[];
  /** Present if it refuses clients in a way that the tenants' status does not show. */
  readonly refusal?: string | undefined;
  /** The tenants for which `refusal` says that no site takes writes. Some may have no copy here. */
  readonly unwritten?: readonly string[];
  readonly risks?: readonly string[];
  /** Selects its symptoms among the findings that are not of the area `tenant`. */
  readonly explains: (finding: Finding) => boolean;
  /** The outage of the restart check names this one, and has the only step to take. */
  readonly isAwaited?: boolean;
  /** An archive's storage fails, as seen by any component of either site. */
  readonly isStorage?: boolean;
  /** Its step also says what to do about the outages with these causes, which then give none. */
  readonly covers?: readonly CauseCode[];
}

export const isPrimary = ({ role }: TenantInfo): boolean => role === 'PRIMARY';

export const restartRisk = (closing: readonly TenantInfo[]): string[] =>
  closing.length === 0 ? [] : [`A restart here could leave ${countText(closing.length, 'tenant')} closed.`];

export const latest = (times: readonly (number | null | undefined)[]): number | undefined =>
  times.reduce<number>((last, time) => Math.max(last, time ?? 0), 0) || undefined;

const listedMax = 5;

export const listText = (names: readonly string[]): string =>
  `${names.slice(0, listedMax).join(', ')}${names.length > listedMax ? ` and ${names.length - listedMax} more` : ''}`;

export const namesOf = (tenants: readonly TenantInfo[]): string[] => tenants.map(({ name }) => name);

export const namesText = ([first, ...more]: readonly TenantInfo[]): string =>
  `${first?.name}${more.length === 0 ? '' : ` and ${more.length} more`}`;
