/** The part of its configuration that a server sends to an invited one, because all must have the same. */
import { hasDefaults } from '../../base/defaults-level.ts';
import { configuredLevel, withoutImplied } from './level-settings.ts';
import type { ServerConfig } from './schema.ts';

export function memberSettings(config: ServerConfig): object {
  const { fallbackDefaults, palf, role, jobs, log, tenant } = config;
  const { sharedKeyFile: _ownPath, ...archive } = config.archive;
  const defaults = configuredLevel(config);
  return {
    ...(defaults !== null && { defaults }),
    ...(fallbackDefaults !== null && { fallbackDefaults }),
    ...withoutImplied(config, {
      palf,
      role,
      archive,
      jobs,
      log: { quiesceAfterMs: log.quiesceAfterMs },
      tenant: {
        collation: tenant.collation,
        coolAfterMs: tenant.coolAfterMs,
        // A release before 0.6.0 rejects these keys, so they are sent only where they have an effect.
        ...((tenant.warmMax > 0 || hasDefaults(defaults, '0.6')) && {
          warmMax: tenant.warmMax,
          coolOthersAfterMs: tenant.coolOthersAfterMs,
        }),
      },
    }),
  };
}
