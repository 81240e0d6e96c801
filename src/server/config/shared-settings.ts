/** What a running server reports of its configuration, so that `status` can compare servers and sites. */
import type { SharedSettings } from '../../archive/catalogue/records.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { configKeys, type ServerConfig } from './schema.ts';

export class ServerSettings {
  /** The values in force. A reload replaces the object. */
  shared: SharedSettings;
  /** Why the configuration file is not wholly in force. */
  unapplied: string | null = null;
  /** It is a secret, so only its presence is shared. */
  notifyUrl: string | null;
  readonly #archive: string;

  constructor(config: ServerConfig) {
    this.shared = sharedSettings(config);
    this.notifyUrl = config.notify.url;
    this.#archive =
      config.archive.location === null ? presence(null) : publicLocation(config.archive.location);
  }

  /** The servers of one site also share its archive. */
  get compared(): SharedSettings {
    return { ...this.shared, 'archive.location': this.#archive };
  }

  reload(config: ServerConfig): void {
    const reloadable = new Set(configKeys().flatMap(key => (key.reloadable ? key.path : [])));
    const taken = Object.entries(sharedSettings(config)).filter(([key]) => reloadable.has(key));
    this.shared = { ...this.shared, ...Object.fromEntries(taken) };
    this.notifyUrl = config.notify.url;
  }
}

/** The keys that should be the same wherever a tenant may be primary. None is secret. */
const sharedSettings = ({
  sql,
  libsql,
  http,
  log,
  tenant,
  archive,
  jobs,
  notify,
}: ServerConfig): SharedSettings => ({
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
  'jobs.retentionMs': jobs.retentionMs,
  'jobs.eventRetentionMs': jobs.eventRetentionMs,
  'notify.url': presence(notify.url),
});

/** For a key whose value belongs to the machine. */
const presence = (value: unknown): string => (value === null ? 'not set' : 'set');
