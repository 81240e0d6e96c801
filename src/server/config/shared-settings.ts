/** What a running server reports of its configuration, so that `status` can compare servers and sites. */
import type { SettingChange } from '../../api/site/defaults-operations.ts';
import type { SharedSettings } from '../../archive/catalogue/records.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { type DefaultsLevel, hasDefaults } from '../../base/defaults-level.ts';
import type { ServerLevels } from '../../ops/site/defaults-core.ts';
import type { DataDirectory } from '../directory/data-directory.ts';
import { atLevel, configuredLevel, effectiveConfig, levelKeys, siteLevel } from './level-settings.ts';
import { configKeys, type ServerConfig } from './schema.ts';
import { valueAt } from './values.ts';

type RecordedLevel = Pick<DataDirectory, 'defaults' | 'recordDefaults'>;

export class ServerSettings {
  /** The values in force. A reload replaces the object. */
  shared: SharedSettings;
  /** Why the configuration file is not wholly in force. */
  unapplied: string | null = null;
  readonly #archive: string;
  readonly #started: ServerConfig;
  readonly #directory: RecordedLevel;
  /** The configuration as it was last read. */
  #latest: ServerConfig;

  constructor(config: ServerConfig, directory: RecordedLevel) {
    this.#started = config;
    this.#latest = config;
    this.#directory = directory;
    this.shared = sharedSettings(config);
    this.#archive =
      config.archive.location === null ? presence(null) : publicLocation(config.archive.location);
  }

  /** The servers of one site also share its archive. */
  get compared(): SharedSettings {
    return { ...this.shared, 'archive.location': this.#archive };
  }

  get levels(): ServerLevels {
    return {
      configured: configuredLevel(this.#latest),
      site: siteLevel(this.#latest, this.#directory.defaults),
      inEffect: this.#started.defaults,
    };
  }

  /** Notes a configuration that was read again, and returns the values that a restart would run with. */
  reread(config: ServerConfig): ServerConfig {
    this.#latest = config;
    return effectiveConfig(config, this.#directory.defaults);
  }

  changesAt(level: DefaultsLevel): SettingChange[] {
    const raised = atLevel(this.#latest, level);
    return levelKeys
      .map(path => ({ key: path, from: valueAt(this.#started, path), to: valueAt(raised, path) }))
      .filter(({ from, to }) => from !== to) as SettingChange[];
  }

  async raise(level: DefaultsLevel): Promise<void> {
    if (!hasDefaults(this.#directory.defaults, level)) await this.#directory.recordDefaults(level);
  }

  reload(config: ServerConfig): void {
    const reloadable = new Set(configKeys().flatMap(key => (key.reloadable ? key.path : [])));
    const taken = Object.entries(sharedSettings(config)).filter(([key]) => reloadable.has(key));
    this.shared = { ...this.shared, ...Object.fromEntries(taken) };
  }
}

/** The keys that should be the same wherever a tenant may be primary. None is secret. */
const sharedSettings = ({
  defaults,
  sql,
  libsql,
  http,
  log,
  tenant,
  archive,
  jobs,
  role,
}: ServerConfig): SharedSettings => ({
  defaults: defaults ?? presence(null),
  'sql.connectionsPerTenantMax': sql.connectionsPerTenantMax,
  'sql.resultRowsMax': sql.resultRowsMax,
  'sql.statementBytesMax': sql.statementBytesMax,
  'sql.idleInTransactionMs': sql.idleInTransactionMs,
  'sql.lockWaitMs': sql.lockWaitMs,
  'sql.proxyTokenRequired': sql.proxyTokenRequired,
  'sql.tlsCertFile': presence(sql.tlsCertFile),
  'libsql.port': presence(libsql.port),
  'libsql.tlsCertFile': presence(libsql.tlsCertFile),
  'libsql.bodyBytesMax': libsql.bodyBytesMax,
  'libsql.responseBytesMax': libsql.responseBytesMax,
  'libsql.streamIdleMs': libsql.streamIdleMs,
  'http.restrictTokens': http.restrictTokens,
  'log.diskBytesMax': log.diskBytesMax,
  'tenant.stuckMs': tenant.stuckMs,
  'tenant.coolAfterMs': tenant.coolAfterMs,
  'tenant.warmMax': tenant.warmMax,
  'tenant.coolOthersAfterMs': tenant.coolOthersAfterMs,
  'tenant.sizeBytesMax': tenant.sizeBytesMax,
  'tenant.pageBytes': tenant.pageBytes,
  'tenant.collation': tenant.collation ?? presence(null),
  'archive.lagTargetMs': archive.lagTargetMs,
  'archive.standbyLagTargetMs': archive.standbyLagTargetMs,
  'archive.batchInDirectories': archive.batchInDirectories,
  'jobs.retentionMs': jobs.retentionMs,
  'jobs.restoreTests': jobs.restoreTests,
  'role.restartFencing': role.restartFencing,
  'role.inheritSettings': role.inheritSettings,
});

/** For a key whose value belongs to the machine. */
const presence = (value: unknown): string => (value === null ? 'not set' : 'set');
