/** The values that a level of defaults gives to the keys that a configuration leaves out. */
import { type DefaultsLevel, hasDefaults } from '../../base/defaults-level.ts';
import type { ServerConfig } from './schema.ts';

type Section = 'archive' | 'jobs' | 'log' | 'role' | 'tenant';

type LevelSetting = {
  [Name in Section]: {
    [Key in keyof ServerConfig[Name] & string]: {
      readonly path: `${Name}.${Key}`;
      readonly value: ServerConfig[Name][Key];
      readonly since: DefaultsLevel;
    };
  }[keyof ServerConfig[Name] & string];
}[Section];

export const levelSettings: readonly LevelSetting[] = [
  { path: 'archive.standbyLagTargetMs', value: 60_000, since: '0.5' },
  { path: 'archive.inlineLog', value: 'new', since: '0.5' },
  { path: 'archive.batchInDirectories', value: true, since: '0.5' },
  { path: 'archive.pruneManifests', value: 'new', since: '0.5' },
  { path: 'jobs.retentionMs', value: 14 * 86_400_000, since: '0.5' },
  { path: 'jobs.restoreTests', value: true, since: '0.5' },
  { path: 'role.inheritSettings', value: true, since: '0.5' },
  { path: 'log.quiesceAfterMs', value: 1, since: '0.5' },
  { path: 'tenant.collation', value: 'utf8mb4_0900_ai_ci', since: '0.5' },
  { path: 'tenant.coolAfterMs', value: 300_000, since: '0.5' },
];

/** Fills the keys that are not in `explicit`. */
export function withLevelSettings(config: ServerConfig, explicit: ReadonlySet<string>): ServerConfig {
  const filled = structuredClone(config);
  for (const { path, value, since } of levelSettings) {
    const [section, key] = path.split('.') as [Section, string];
    if (hasDefaults(config.defaults, since) && !explicit.has(path))
      Object.assign(filled[section], { [key]: value });
  }
  return filled;
}
