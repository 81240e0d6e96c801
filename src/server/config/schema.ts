/**
 * The server's configuration schema. The parser, the sample file and the reference table are all derived from
 * it.
 *
 * Every key has a default or is required, and has a range, a unit in its name, a description and a
 * `reloadable` flag that says whether a running server applies a new value. Unknown keys are errors, so that
 * a typo cannot silently select a default.
 */
import { z } from 'zod';
import { tenantCollations } from '../../base/collations.ts';
import { eventRetentionMsDefault, leaseMsMax } from '../../base/limits.ts';
import {
  address,
  type ConfigKey,
  filePath,
  host,
  keysOf,
  logLevel,
  notes,
  place,
  port,
  section,
  text,
  whole,
} from './keys.ts';
import { libsqlSection } from './libsql-section.ts';
import { allowPlaintext } from './plaintext.ts';

/** The Redis client throws on a malformed percent escape, and takes query parameters for options. */
const isRedisUrl = (text: string): boolean =>
  URL.canParse(text) && /^rediss?:\/\/([^\s/?#%]|%[0-7][0-9a-fA-F])+(\/\d*)?$/.test(text);

/** Each warm tenant makes a failover slower. */
export const warmMaxDefault = 200;
export const retentionMsDefault = 14 * 86_400_000;

export const configSchema = z.strictObject({
  clusterName: z
    .string()
    .regex(/^[A-Za-z0-9_.-]{1,64}$/, 'must be 1 to 64 letters, digits, "_", "." or "-"')
    .default('obstandby')
    .register(notes, {
      description:
        'Name of this cluster. Remote sites display it, and clients may append it to the user name after #.',
    }),
  zone: place(
    'zone1',
    'Zone (failure domain) of this server. Servers in one zone may fail together. LOCALITY refers to zones.',
  ),
  region: place('default_region', 'Region that contains the zone. Shown in the views.'),
  dataDirectory: text(
    'Directory for all data of this server, created with mode 0700. Each server needs its own.',
  ),
  sysPasswordFile: filePath(
    'File with the first password of root@sys. It is used only when the site is created; change it later with ALTER USER.',
  ),

  sql: section(
    {
      host: host('Listen address for MySQL clients.'),
      port: port(2881, 'Port for MySQL clients; 0 selects a free port.'),
      tlsCertFile: filePath(
        'PEM certificate. If set, clients on other machines must use TLS, unless allowPlaintext is set.',
      ),
      tlsKeyFile: filePath('PEM private key of the certificate.'),
      allowPlaintext: allowPlaintext(),
      proxyTokenRequired: z
        .boolean()
        .default(false)
        .register(notes, {
          description:
            'Refuse proxies that present no API token of this site, such as those that were not given this site. ' +
            'A site that has admitted an invited proxy always does.',
        }),
      continuity: z.boolean().default(true).register(notes, {
        description:
          'Let proxies hide a lost server: they find out whether a write has committed, and replay an open transaction. Each write through a proxy then also stores its result in a hidden table.',
      }),
      connectionsPerTenantMax: whole(
        1,
        100_000,
        1000,
        'Maximum number of client connections per tenant.',
        true,
      ),
      resultRowsMax: whole(
        0,
        100_000_000,
        0,
        'Maximum number of rows that a statement may return. With 0, only a result that cannot be streamed is limited, to a million.',
        true,
      ),
      statementBytesMax: whole(1024, 1_073_741_824, 67_108_864, 'Maximum size of a statement.', true),
      idleInTransactionMs: whole(
        100,
        86_400_000,
        60_000,
        'A transaction that holds the writer or a REPEATABLE READ snapshot is rolled back if it is idle for longer than this.',
        true,
      ),
      lockWaitMs: whole(
        1,
        3_600_000,
        50_000,
        'How long a transaction waits for the write lock before it fails with error 1205.',
      ),
    },
    'Client connections (MySQL protocol).',
  ),

  libsql: libsqlSection(2890),

  peer: section(
    {
      host: host(
        'Listen address for remote sites. It must be reachable from every other site, on a standby as well as on a primary.',
      ),
      port: port(2882, 'Port for remote sites; 0 selects a free port.'),
      advertise: address(
        'host:port that remote sites connect to, if different. Required if host is ' +
          '0.0.0.0 or :: and cluster.secretFile is not set.',
      ),
      routeTo: address(
        'host:port of another site. If this machine no longer has the IP address in host, the server ' +
          'listens on the address that leads there instead.',
      ),
      tlsCertFile: filePath(
        'PEM certificate for connections between sites. Without one, they use TLS with derived keys.',
      ),
      tlsKeyFile: filePath('PEM private key of the certificate.'),
      tlsCaFile: filePath(
        'PEM CA certificates used to verify remote sites, on both incoming and outgoing connections.',
      ),
    },
    'Connections to remote sites, for log shipping and role changes.',
  ),

  cluster: section(
    {
      host: host('Listen address for the other servers of this cluster.'),
      port: port(2885, 'Port for the other servers of this cluster; 0 selects a free port.'),
      advertise: address(
        'host:port that the other servers connect to, if different. This address identifies the server.',
      ),
      secretFile: filePath(
        'File (mode 0600) with the secret that authenticates cluster members. Generate it with ' +
          'obstandby cluster secret. If not set, the server runs standalone.',
      ),
      tlsCertFile: filePath(
        'PEM certificate for connections between cluster members. Without one, they use TLS with a key from the secret.',
      ),
      tlsKeyFile: filePath('PEM private key of the certificate.'),
      tlsCaFile: filePath(
        'PEM CA certificates used to verify cluster members, on both incoming and outgoing connections.',
      ),
    },
    'Connections between the servers of this cluster.',
  ),

  palf: section(
    {
      leaseMs: whole(
        200,
        leaseMsMax,
        1200,
        'Leader lease: how long a leader remains leader without a response from a majority. Use ' +
          'the same value on all servers; change it with a rolling restart. Values above 1940 are refused unless ' +
          'renewMs or canvassMs is lowered.',
      ),
      renewMs: whole(20, 1000, 300, 'Interval between lease renewals.'),
      canvassMs: whole(10, 1000, 40, 'Delay between successive candidates in an election.'),
      quiescence: z.enum(['on', 'off']).default('on').register(notes, {
        description:
          'Log streams share one lease for each pair of servers. With off, each stream led here renews its own.',
      }),
    },
    'Consensus timing, which determines how quickly a failed leader is replaced.',
  ),

  http: section(
    {
      host: host('Listen address for the admin API and metrics.'),
      port: port(2886, 'Port for the admin API and metrics; 0 selects a free port.'),
      advertise: address(
        'host:port that local commands and login URLs use, if different. With TLS, the host must be in the certificate.',
      ),
      tlsCertFile: filePath('PEM certificate. If set, the listener accepts only HTTPS.'),
      tlsKeyFile: filePath('PEM private key of the certificate.'),
      tlsCaFile: filePath(
        'PEM CA certificates with which local commands verify this server. Not needed for a public CA or a self-signed certificate.',
      ),
      allowPlaintext: allowPlaintext(),
      restrictTokens: z.boolean().default(false).register(notes, {
        description:
          'Only http.token may drop, erase, purge, or change retention, pairings, servers and other settings. Named tokens may not.',
      }),
    },
    'The admin API, /metrics and the dashboard.',
  ),

  log: section(
    {
      blockBytes: whole(262_144, 1_073_741_824, 16_777_216, 'Size of one clog block file.'),
      diskBytesMax: whole(
        1_048_576,
        1_099_511_627_776,
        8_589_934_592,
        'Maximum clog size per tenant; writes are rejected above it. Log that every replica, standby and archive has is ' +
          'recycled after each checkpoint. Log for one that is away is kept up to 80 % of this size, while 1 GiB of disk ' +
          'space is free. Reserve this much for each tenant whose standby or archive may lag for long.',
        true,
      ),
    },
    'The commit log.',
  ),

  tenant: section(
    {
      workerThreads: whole(
        1,
        64,
        2,
        'Number of worker processes that run SQLite and are shared by the tenants.',
      ),
      dedicatedThreadsMax: whole(
        0,
        64,
        8,
        'Further worker processes that are started for tenants with long statements or a heavy load. With 0, load moves no tenant.',
      ),
      stuckMs: whole(
        1_000,
        86_400_000,
        120_000,
        'A statement is ended shortly before it has run for this long. If it cannot be interrupted, its ' +
          'worker process is ended.',
      ),
      checkpointWalBytes: whole(65_536, 1_073_741_824, 4_194_304, 'WAL size that triggers a checkpoint.'),
      checkpointIntervalMs: whole(
        100,
        3_600_000,
        300_000,
        'Maximum time between checkpoints, if anything was written.',
      ),
      // Only a closed database cools, so the default is below the five minutes after which tenants may cool.
      closeAfterMs: whole(
        0,
        86_400_000,
        240_000,
        'Idle time after which a database is closed until it is needed again. 0: never.',
      ),
      coolAfterMs: whole(
        0,
        604_800_000,
        36 * 3_600_000,
        'Time without connections after which a tenant becomes cold. Use the same on all servers. 0: never.',
      ),
      warmMax: whole(
        0,
        20_000,
        warmMaxDefault,
        'How many of its most recently used tenants a site keeps warm. One with a protection mode must be in the most recent quarter. 0: tenants cool by time alone, which is the default if you set coolAfterMs.',
      ),
      coolOthersAfterMs: whole(
        1_000,
        86_400_000,
        300_000,
        'With warmMax: the time without connections after which any other tenant becomes cold.',
      ),
      sizeBytesMax: whole(
        0,
        17_592_186_044_416,
        0,
        'Size beyond which a database refuses to grow, unless obstandby tenant limit gave it its own. 0: no limit.',
      ),
      pageBytes: z
        .union([512, 1024, 2048, 4096, 8192, 16_384, 32_768, 65_536].map(size => z.literal(size)))
        .default(4096)
        .register(notes, {
          description: 'SQLite page size of new tenants: a power of two from 512 to 65536.',
        }),
      collation: z.enum(tenantCollations).nullable().default('utf8mb4_0900_ai_ci').register(notes, {
        description:
          'Default collation of tenants that are created empty and name none. null: text compares as bytes.',
      }),
    },
    'The SQLite engine.',
  ),

  columnstore: section(
    {
      memoryBytes: whole(
        67_108_864,
        1_099_511_627_776,
        1_073_741_824,
        "DuckDB's memory limit for each columnstore replica.",
      ),
      threads: whole(1, 1024, 4, 'Threads with which each columnstore replica runs its queries.'),
    },
    'Columnstore (C) replicas on this server.',
  ),

  archive: section(
    {
      location: filePath(
        'Every primary without a destination archives here and gets a first base backup: a directory or s3://bucket/prefix. ' +
          'Use the same value on all servers. obstandby archive default overrides it.',
      ),
      sharedKeyFile: filePath(
        'An archive key that invited servers and sites receive. A server that accepts an invitation stores the key here. ' +
          'To encrypt with it, name it as key_file in the location.',
      ),
      lagTargetMs: whole(10, 7_200_000, 1000, 'Default target for the maximum archive lag.'),
      standbyLagTargetMs: whole(
        0,
        7_200_000,
        60_000,
        'If not 0, the lag target of an archive while standbys at other sites confirm the log. It saves requests. ' +
          'A destination with its own LAG_TARGET keeps that.',
      ),
    },
    'Log archiving.',
  ),

  jobs: section(
    {
      concurrency: whole(
        1,
        64,
        2,
        'Maximum number of jobs that run at once at this site. Use the same value on all servers.',
      ),
      retentionMs: whole(
        0,
        315_360_000_000,
        retentionMsDefault,
        'If not 0, a daily job deletes the backups and log that no restore within this window needs. Use the same value on all servers. ' +
          'A site that deleted nothing before an upgrade keeps everything until you set this key.',
      ),
      eventRetentionMs: whole(
        0,
        315_360_000_000,
        eventRetentionMsDefault,
        "How long the archive keeps this site's audit records, role changes, drills and restore tests, or 0 for ever. " +
          'They are kept at least as long as the backups there. Use the same value on all servers.',
      ),
      redisUrl: z
        .string()
        .refine(isRedisUrl, 'must be redis://[[user]:password@]host[:port][/database], or rediss://… for TLS')
        .nullable()
        .default(null)
        .register(notes, {
          description:
            'If set, the servers share jobs through BullMQ in this Redis: redis://[[user]:password@]host[:port][/database], ' +
            'or rediss://… for TLS. If not, the leader of the sys tenant runs them.',
        }),
    },
    'Background jobs. A schedule from obstandby jobs schedule overrides these defaults.',
  ),

  role: section(
    {
      drainMs: whole(
        10,
        600_000,
        5000,
        'How long a switchover or leader transfer lets running transactions finish.',
        true,
      ),
      catchUpMs: whole(
        100,
        3_600_000,
        30_000,
        'How long a switchover waits for the standby to catch up.',
        true,
      ),
      recoverMs: whole(
        0,
        600_000,
        5000,
        'How long an interrupted switchover waits for a command, once both sites respond, before it finishes ' +
          'or rolls back by itself. A promotion that failed after its decision is retried as often. 0 turns both off.',
      ),
      probeMs: whole(50, 60_000, 2000, 'How long a failover tries to reach the primary.', true),
    },
    'Role changes.',
  ),

  notify: section(
    {
      url: z
        .string()
        .max(4096)
        .refine(
          text => /^https?:$/.test(URL.parse(text)?.protocol ?? ''),
          'must be an http:// or https:// URL',
        )
        .nullable()
        .default(null)
        .register(notes, {
          description:
            'If set, the site posts JSON here when its problems or roles change, and every five minutes. ' +
            'It is a secret. Invited servers and sites receive it.',
          reloadable: true,
        }),
    },
    'Notifications to a chat webhook or any other receiver.',
  ),

  logLevel: logLevel(true),
});

export type ServerConfig = z.output<typeof configSchema> & {
  /** The paths of the keys that the file or a variable sets. */
  readonly explicit?: ReadonlySet<string>;
};

/** Keys that no longer have an effect. A file or a variable may still set them, to any value. */
export const retiredKeys: readonly string[] = [
  'defaults',
  'fallbackDefaults',
  'archive.batchInDirectories',
  'archive.inlineLog',
  'archive.pruneManifests',
  'jobs.restoreTests',
  'log.keepAliveMs',
  'log.quiesceAfterMs',
  'role.inheritSettings',
  'role.restartFencing',
];

/** Every key of the schema, sections before their keys, in the order of the file. */
export const configKeys = (): ConfigKey[] => keysOf(configSchema.shape);
