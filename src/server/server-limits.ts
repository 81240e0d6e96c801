/** Collects what one server has near a limit or an expiry. Every server also reports the site's own. */
import {
  certificateWarnings,
  countWarnings,
  type LimitWarning,
  tokenWarnings,
} from '../api/status/limit-warnings.ts';
import type { TokenInfo } from '../api/cluster/token-types.ts';
import { apiTokensMax } from '../base/limits.ts';
import { namedTenantsMax, tenantsMax } from '../cluster/limits.ts';
import type { MysqlFrontEnd } from '../sql/front-end.ts';
import type { Renewable } from './security/certificates.ts';

interface ServerUsage {
  readonly address: string;
  readonly tenants: number;
  readonly tokens: readonly TokenInfo[];
  readonly certificates: readonly (Renewable | null)[];
  readonly frontEnd: Pick<MysqlFrontEnd, 'connectionCount' | 'connectionsOfTenant' | 'limits'>;
}

export function serverWarnings(usage: ServerUsage, now: number): LimitWarning[] {
  const { address, tenants, tokens, certificates, frontEnd } = usage;
  const { connectionsMax, tenantConnectionsMax } = frontEnd.limits;
  const raise = (key: string): string =>
    `Use smaller connection pools, or raise ${key} in its configuration.`;
  return [
    ...countWarnings(
      'Tenants of this site',
      tenants,
      tenantsMax,
      'Drop unused ones, or create new ones at another site.',
    ),
    ...countWarnings(
      'API tokens',
      tokens.length,
      apiTokensMax,
      'Revoke those that are unused or expired; see obstandby token list',
    ),
    ...tokenWarnings(
      tokens.map(({ name, expireTime = Number.POSITIVE_INFINITY }) => ({ name, expireTime })),
      now,
    ),
    ...certificates.flatMap(each => (each === null ? [] : rejectionWarnings(each, address))),
    ...certificates.flatMap(
      each =>
        each?.validities?.flatMap(validity =>
          certificateWarnings({ listener: each.listener, address }, validity, now),
        ) ?? [],
    ),
    ...countWarnings(
      `SQL connections at ${address}`,
      frontEnd.connectionCount,
      connectionsMax,
      raise('sql.connectionsMax'),
    ),
    ...[...frontEnd.connectionsOfTenant]
      .flatMap(([tenant, count]) =>
        countWarnings(
          `SQL connections to ${tenant} at ${address}`,
          count,
          tenantConnectionsMax,
          raise('sql.connectionsPerTenantMax'),
        ),
      )
      .slice(0, namedTenantsMax),
  ];
}

function rejectionWarnings({ listener, rejection = [] }: Renewable, address: string): LimitWarning[] {
  if (rejection.length === 0) return [];
  return [
    {
      problem: `${address} cannot use its changed ${listener} certificate files, and would not start with them: ${rejection.join('; ')}`,
      nextStep:
        'Correct the files, or put the earlier ones back. Until then, the server uses those that it has loaded.',
      isUrgent: true,
    },
  ];
}

/** The copy of a template up to this size is rewritten in less time than a process needs to start. */
export const templateInlineBytesMax = 1_048_576;
/** How long a process may take to rewrite such a copy: two minutes, and a second for each megabyte. */
export const templateRewriteMsMax = (bytes: number): number => 120_000 + Math.ceil(bytes / 1_000);
