/** Decides whether a site may raise its level of defaults, and what remains to do at a server. Pure. */
import { z } from 'zod';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { type DefaultsLevel, defaultsLevels, lowerDefaults } from '../../base/defaults-level.ts';
import { ObError } from '../../base/errors.ts';
import { isOlderRelease } from '../../cluster/topology.ts';

/** A later release may report a later level, which includes the newest that this one knows. */
const level = z
  .enum(defaultsLevels)
  .nullable()
  .catch(() => defaultsLevels.at(-1) ?? null);

export const serverLevelsSchema = z.object({
  /** The key `defaults`, as last read. */
  configured: level,
  /** What the data directory records, or else the key `fallbackDefaults`. */
  site: level,
  /** What the server started with. */
  inEffect: level,
});
export type ServerLevels = z.output<typeof serverLevelsSchema>;

export interface ServerRelease {
  readonly address: string;
  readonly version: string;
}

/** A paired site's servers, or `older` for a release that cannot list them, or why it did not respond. */
export type PartnerRelease =
  | { readonly site: string; readonly kind: 'listed'; readonly servers: readonly ServerRelease[] }
  | { readonly site: string; readonly kind: 'older' }
  | { readonly site: string; readonly kind: 'unreachable'; readonly why: string }
  | { readonly site: string; readonly kind: 'no-address' };

const refusal = (level: DefaultsLevel, why: string, next: string): ObError =>
  new ObError('OBS_SITE_DEFAULTS_NOT_RAISED', { level, why, next });

/** `responding` has the addresses of the servers that have reported their levels. */
export function serverRefusal(
  level: DefaultsLevel,
  servers: readonly ServerRelease[],
  responding: readonly string[],
): ObError | null {
  const older = servers.find(({ version }) => isOlderRelease(version, level));
  if (older !== undefined)
    return refusal(level, `server ${older.address} runs release ${older.version}`, 'Upgrade that server');
  const silent = servers.find(({ address }) => !responding.includes(address));
  return silent === undefined
    ? null
    : refusal(level, `server ${silent.address} does not respond`, 'Start or remove that server');
}

export function partnerRefusal(level: DefaultsLevel, partner: PartnerRelease): ObError | null {
  const name = `the paired site ${partner.site}`;
  if (partner.kind === 'no-address') return null;
  if (partner.kind === 'older') return refusal(level, `${name} runs an earlier release`, 'Upgrade that site');
  if (partner.kind === 'unreachable')
    return refusal(
      level,
      `${name} cannot be asked for its release: ${partner.why}`,
      `Bring that site back, or run obstandby standby unfollow ${partner.site} if it is gone for good`,
    );
  const older = partner.servers.find(({ version }) => isOlderRelease(version, level));
  return older === undefined
    ? null
    : refusal(
        level,
        `server ${older.address} of ${name} runs release ${older.version}`,
        'Upgrade that server',
      );
}

/** Null if the configuration, the data directory and the running server have the same level. */
export function levelAdvice({
  configured,
  site,
  inEffect,
}: ServerLevels): Omit<SiteFinding, 'subject'> | null {
  const running = `it runs with ${inEffect === null ? 'no level' : `level ${inEffect}`} of defaults`;
  const next = lowerDefaults(configured, site);
  if (next !== configured)
    return {
      problem: `${running}, although its configuration names ${configured}: an existing site keeps its level`,
      nextStep: 'See what the newer level changes: obstandby cluster raise-defaults --plan',
    };
  if (next !== site)
    return {
      problem: `${running}, because its configuration does not name the site's level ${site}`,
      nextStep: `Set defaults: '${site}' in its configuration, and restart it.`,
    };
  return next === inEffect
    ? null
    : {
        problem: `${running} until it restarts`,
        nextStep: 'Restart the servers of this site, one at a time.',
      };
}
