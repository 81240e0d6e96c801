/**
 * Levels of defaults. A level is named after a release, and stands for the settings and the opt-in behaviour
 * that the release recommends. A released level never changes. Null is no level: the schema's own defaults.
 */

/** Oldest first. */
export const defaultsLevels = ['0.5', '0.6'] as const;
export type DefaultsLevel = (typeof defaultsLevels)[number];

export const newestDefaults: DefaultsLevel = '0.6';

/** Whether `level` includes what the level `since` introduced. */
export const hasDefaults = (level: DefaultsLevel | null | undefined, since: DefaultsLevel): boolean =>
  level !== null && level !== undefined && defaultsLevels.indexOf(level) >= defaultsLevels.indexOf(since);
