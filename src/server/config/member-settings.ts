/** The part of its configuration that a server sends to an invited one, because all must have the same. */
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
      tenant: { collation: tenant.collation, coolAfterMs: tenant.coolAfterMs },
    }),
  };
}
