/** The text of the configuration that `obstandby init` writes: production settings for one server. */
import { stringify } from 'yaml';
import { parseDuration } from '../../base/duration.ts';
import { retentionMsDefault } from './schema.ts';

export interface FirstSettings {
  readonly clusterName: string;
  readonly dataDirectory: string;
  readonly sysPasswordFile: string;
  readonly archive: string | null;
  readonly sharedKeyFile?: string | undefined;
  readonly clusterSecretFile?: string | undefined;
  readonly keep: string;
  readonly libsql: boolean;
  /** The address at which other machines reach this one. */
  readonly host: string;
  /** The site for which `host` was chosen, unless the operator chose it. */
  readonly routeTo?: string | undefined;
  readonly ports: Readonly<Record<'sql' | 'libsql' | 'peer' | 'cluster' | 'http', number>>;
}

const scalar = (text: string): string => stringify(text, { lineWidth: 0, blockQuote: false }).trimEnd();

const optionalKey = (key: string, value: string | undefined, comment: string): string =>
  value === undefined ? '' : `\n  # ${comment}\n  ${key}: ${scalar(value)}`;

/** The section is a comment too, because YAML would refuse the one that an operator appends. */
const notifySample = '# notify:\n#   url: https://chat.example.com/hooks/SECRET';

/** Changes only a text of `firstConfigText` that has no such section yet. */
export const withNotifyUrl = (text: string, url: string): string =>
  /^notify\b/m.test(text) ? text : text.replace(notifySample, () => `notify:\n  url: ${JSON.stringify(url)}`);

export function firstConfigText(settings: FirstSettings): string {
  const { clusterName, dataDirectory, sysPasswordFile, archive, keep, libsql, host, ports } = settings;
  const route = optionalKey(
    'routeTo',
    settings.routeTo,
    'If this machine loses that address, the server uses the one that leads to this site.',
  );
  const secret = optionalKey(
    'secretFile',
    settings.clusterSecretFile,
    'Invited servers receive this secret. The address above identifies this server, and cannot change.',
  );
  const key = optionalKey(
    'sharedKeyFile',
    settings.sharedKeyFile,
    'Invited servers and sites receive this key. Keep a copy elsewhere: a restore needs it.',
  );
  const isDefaultWindow = parseDuration(keep) === retentionMsDefault;
  return `# obstandby server configuration. obstandby server --sample lists every key.
# Paths are relative to this file. A variable such as OBSTANDBY_SQL_PORT overrides its key.

# docs/operate/deployment.md describes the defaults. Among them:
# - While a standby at another site has the log, the archive may lag by a minute (archive.standbyLagTargetMs).
#   If both sites are destroyed together, the commits of that time are lost.
# - Tenants that nobody has used lately close until their next use (tenant.warmMax).

# The name of this site.
clusterName: ${scalar(clusterName)}
# Put it on a local SSD.
dataDirectory: ${scalar(dataDirectory)}
# The first password of root@sys, the administrator.
sysPasswordFile: ${scalar(sysPasswordFile)}

# MySQL clients. Set tlsCertFile and tlsKeyFile before you open it to other machines.
sql:
  host: 127.0.0.1
  port: ${ports.sql}
# libSQL clients, with a token from obstandby token create. The same applies. Without a port, the protocol is off.
libsql:
  host: 127.0.0.1
  ${libsql ? '' : '# '}port: ${ports.libsql}
# The admin API, the dashboard and /metrics. The same applies.
http:
  host: 127.0.0.1
  port: ${ports.http}
# Standby sites.
peer:
  host: ${scalar(host)}
  port: ${ports.peer}${route}
# The other servers of this site, if you add any.
cluster:
  host: ${scalar(host)}
  port: ${ports.cluster}${secret}

archive:
  # Every tenant archives its log here and gets a base backup every day. Without it there are no backups.
  ${archive === null ? '# location: s3://bucket/prefix' : `location: ${scalar(archive)}`}${key}
jobs:
  # Any moment within this window can be restored. Older backups and log are deleted.
  ${isDefaultWindow ? '# ' : ''}retentionMs: ${scalar(keep)}
# Problems, role changes and a heartbeat are posted here. Invited servers and sites receive this secret.
${notifySample}
`;
}
