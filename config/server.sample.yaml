# obstandby server configuration. Generated from the schema; lists every key with its default.
# To change a value, remove the # before its key.
# Durations and sizes may have a unit, such as 2s, 1h30m or 8GiB.

# Name of this cluster. Remote sites display it, and clients may append it to the user name after #.
#clusterName: "obstandby"
# Zone (failure domain) of this server. Servers in one zone may fail together. LOCALITY refers to zones.
#zone: "zone1"
# Region that contains the zone. Shown in the views.
#region: "default_region"
# Directory for all data of this server, created with mode 0700. Each server needs its own.
dataDirectory: ./data
# File with the first password of root@sys. It is used only when the site is created; change it later with ALTER USER.
#sysPasswordFile: null

# Client connections (MySQL protocol).
sql:
  # Listen address for MySQL clients.
  #host: "127.0.0.1"
  # Port for MySQL clients; 0 selects a free port. (0 … 65535)
  #port: 2881
  # PEM certificate. If set, clients on other machines must use TLS, unless allowPlaintext is set.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # Serve other machines without TLS. Anyone on the network can then read and change the traffic. With a certificate, only a SQL port still does so. (true | false)
  #allowPlaintext: false
  # Refuse proxies that present no API token of this site, such as those that were not given this site. A site that has admitted an invited proxy always does. (true | false)
  #proxyTokenRequired: false
  # Let proxies hide a lost server: they find out whether a write has committed, and replay an open transaction. Each write through a proxy then also stores its result in a hidden table. (true | false)
  #continuity: true
  # Maximum number of client connections per tenant. (1 … 100000; reloadable)
  #connectionsPerTenantMax: 1000
  # Maximum number of rows that a statement may return. With 0, only a result that cannot be streamed is limited, to a million. (0 … 100000000; reloadable)
  #resultRowsMax: 0
  # Maximum size of a statement. (1024 … 1073741824; reloadable)
  #statementBytesMax: 67108864
  # A transaction that holds the writer or a REPEATABLE READ snapshot is rolled back if it is idle for longer than this. (100 … 86400000; reloadable)
  #idleInTransactionMs: 60000
  # How long a transaction waits for the write lock before it fails with error 1205. (1 … 3600000)
  #lockWaitMs: 50000

# Client connections (libSQL protocol over HTTP).
libsql:
  # Listen address for libSQL clients.
  #host: "127.0.0.1"
  # Port for libSQL clients, usually 2890; 0 selects a free port. If not set, the protocol is off. (0 … 65535)
  #port: null
  # PEM certificate. If set, the listener accepts only HTTPS.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # Serve other machines without TLS. Anyone on the network can then read and change the traffic. With a certificate, only a SQL port still does so. (true | false)
  #allowPlaintext: false
  # Maximum size of a request. Parsing a very large batch delays all other clients. (1024 … 67108864)
  #bodyBytesMax: 4194304
  # Maximum size of the results of one request. (1024 … 67108864)
  #responseBytesMax: 33554432
  # A stream that receives no request for this long is closed, and its transaction is rolled back. (100 … 3600000)
  #streamIdleMs: 10000

# Connections to remote sites, for log shipping and role changes.
peer:
  # Listen address for remote sites. It must be reachable from every other site, on a standby as well as on a primary.
  #host: "127.0.0.1"
  # Port for remote sites; 0 selects a free port. (0 … 65535)
  #port: 2882
  # host:port that remote sites connect to, if different. Required if host is 0.0.0.0 or :: and cluster.secretFile is not set.
  #advertise: null
  # host:port of another site. If this machine no longer has the IP address in host, the server listens on the address that leads there instead.
  #routeTo: null
  # PEM certificate for connections between sites. Without one, they use TLS with derived keys.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # PEM CA certificates used to verify remote sites, on both incoming and outgoing connections.
  #tlsCaFile: null

# Connections between the servers of this cluster.
cluster:
  # Listen address for the other servers of this cluster.
  #host: "127.0.0.1"
  # Port for the other servers of this cluster; 0 selects a free port. (0 … 65535)
  #port: 2885
  # host:port that the other servers connect to, if different. This address identifies the server.
  #advertise: null
  # File (mode 0600) with the secret that authenticates cluster members. Generate it with obstandby cluster secret. If not set, the server runs standalone.
  #secretFile: null
  # PEM certificate for connections between cluster members. Without one, they use TLS with a key from the secret.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # PEM CA certificates used to verify cluster members, on both incoming and outgoing connections.
  #tlsCaFile: null

# Consensus timing, which determines how quickly a failed leader is replaced.
palf:
  # Leader lease: how long a leader remains leader without a response from a majority. Use the same value on all servers; change it with a rolling restart. Values above 1940 are refused unless renewMs or canvassMs is lowered. (200 … 4000)
  #leaseMs: 1200
  # Interval between lease renewals. (20 … 1000)
  #renewMs: 300
  # Delay between successive candidates in an election. (10 … 1000)
  #canvassMs: 40
  # Log streams share one lease for each pair of servers. With off, each stream led here renews its own. (on | off)
  #quiescence: "on"

# The admin API, /metrics and the dashboard.
http:
  # Listen address for the admin API and metrics.
  #host: "127.0.0.1"
  # Port for the admin API and metrics; 0 selects a free port. (0 … 65535)
  #port: 2886
  # host:port that local commands and login URLs use, if different. With TLS, the host must be in the certificate.
  #advertise: null
  # PEM certificate. If set, the listener accepts only HTTPS.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # PEM CA certificates with which local commands verify this server. Not needed for a public CA or a self-signed certificate.
  #tlsCaFile: null
  # Serve other machines without TLS. Anyone on the network can then read and change the traffic. With a certificate, only a SQL port still does so. (true | false)
  #allowPlaintext: false
  # Only http.token may drop, erase, purge, or change retention, pairings, servers and other settings. Named tokens may not. (true | false)
  #restrictTokens: false

# The commit log.
log:
  # Size of one clog block file. (262144 … 1073741824)
  #blockBytes: 16777216
  # Maximum clog size per tenant; writes are rejected above it. Log that every replica, standby and archive has is recycled after each checkpoint. Log for one that is away is kept up to 80 % of this size, while 1 GiB of disk space is free. Reserve this much for each tenant whose standby or archive may lag for long. (1048576 … 1099511627776; reloadable)
  #diskBytesMax: 8589934592

# The SQLite engine.
tenant:
  # Number of worker processes that run SQLite and are shared by the tenants. (1 … 64)
  #workerThreads: 2
  # Further worker processes that are started for tenants with long statements or a heavy load. With 0, load moves no tenant. (0 … 64)
  #dedicatedThreadsMax: 8
  # A statement is ended shortly before it has run for this long. If it cannot be interrupted, its worker process is ended. (1000 … 86400000)
  #stuckMs: 120000
  # WAL size that triggers a checkpoint. (65536 … 1073741824)
  #checkpointWalBytes: 4194304
  # Maximum time between checkpoints, if anything was written. (100 … 3600000)
  #checkpointIntervalMs: 300000
  # Idle time after which a database is closed until it is needed again. 0: never. (0 … 86400000)
  #closeAfterMs: 240000
  # Time without connections after which a tenant becomes cold. Use the same on all servers. 0: never. (0 … 604800000)
  #coolAfterMs: 129600000
  # How many of its most recently used tenants a site keeps warm. One with a protection mode must be in the most recent quarter. 0: tenants cool by time alone, which is the default if you set coolAfterMs. (0 … 20000)
  #warmMax: 200
  # With warmMax: the time without connections after which any other tenant becomes cold. (1000 … 86400000)
  #coolOthersAfterMs: 300000
  # Size beyond which a database refuses to grow, unless obstandby tenant limit gave it its own. 0: no limit. (0 … 17592186044416)
  #sizeBytesMax: 0
  # SQLite page size of new tenants: a power of two from 512 to 65536. (512 | 1024 | 2048 | 4096 | 8192 | 16384 | 32768 | 65536)
  #pageBytes: 4096
  # Default collation of tenants that are created empty and name none. null: text compares as bytes. (utf8mb4_bin | utf8mb4_general_ci | utf8mb4_unicode_ci | utf8mb4_unicode_520_ci | utf8mb4_0900_ai_ci | utf8mb4_0900_as_ci)
  #collation: "utf8mb4_0900_ai_ci"

# Columnstore (C) replicas on this server.
columnstore:
  # DuckDB's memory limit for each columnstore replica. (67108864 … 1099511627776)
  #memoryBytes: 1073741824
  # Threads with which each columnstore replica runs its queries. (1 … 1024)
  #threads: 4

# Log archiving.
archive:
  # Every primary without a destination archives here and gets a first base backup: a directory or s3://bucket/prefix. Use the same value on all servers. obstandby archive default overrides it.
  #location: null
  # An archive key that invited servers and sites receive. A server that accepts an invitation stores the key here. To encrypt with it, name it as key_file in the location.
  #sharedKeyFile: null
  # Default target for the maximum archive lag. (10 … 7200000)
  #lagTargetMs: 1000
  # If not 0, the lag target of an archive while standbys at other sites confirm the log. It saves requests. A destination with its own LAG_TARGET keeps that. (0 … 7200000)
  #standbyLagTargetMs: 60000

# Background jobs. A schedule from obstandby jobs schedule overrides these defaults.
jobs:
  # Maximum number of jobs that run at once at this site. Use the same value on all servers. (1 … 64)
  #concurrency: 2
  # If not 0, a daily job deletes the backups and log that no restore within this window needs. Use the same value on all servers. A site that deleted nothing before an upgrade keeps everything until you set this key. (0 … 315360000000)
  #retentionMs: 1209600000
  # How long the archive keeps this site's audit records, role changes, drills and restore tests, or 0 for ever. They are kept at least as long as the backups there. Use the same value on all servers. (0 … 315360000000)
  #eventRetentionMs: 34560000000
  # If set, the servers share jobs through BullMQ in this Redis: redis://[[user]:password@]host[:port][/database], or rediss://… for TLS. If not, the leader of the sys tenant runs them.
  #redisUrl: null

# Role changes.
role:
  # How long a switchover or leader transfer lets running transactions finish. (10 … 600000; reloadable)
  #drainMs: 5000
  # How long a switchover waits for the standby to catch up. (100 … 3600000; reloadable)
  #catchUpMs: 30000
  # How long an interrupted switchover waits for a command, once both sites respond, before it finishes or rolls back by itself. A promotion that failed after its decision is retried as often. 0 turns both off. (0 … 600000)
  #recoverMs: 5000
  # How long a failover tries to reach the primary. (50 … 60000; reloadable)
  #probeMs: 2000

# Notifications to a chat webhook or any other receiver.
notify:
  # If set, the site posts JSON here when its problems or roles change, and every five minutes. It is a secret. Invited servers and sites receive it. (reloadable)
  #url: null
# Minimum level of the log records written to standard error as JSON lines. (debug | info | warn | error | silent; reloadable)
#logLevel: "info"
