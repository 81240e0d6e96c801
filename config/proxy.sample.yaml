# obstandby proxy configuration. Generated from the schema; lists every key with its default.
# To change a value, remove the # before its key.
# Durations and sizes may have a unit, such as 2s, 1h30m or 8GiB.

# Written by obstandby proxy init: for each site its id, config servers, read token and proxy key. The last two are secrets, so other users must not be able to read this file. The first site can manage the proxy. obstandby join --add appends the sites of another pair, and marks them with the same value of pair. (list)
sites: [{ id: SITE-ID, urls: ["http://127.0.0.1:2886"], token: TOKEN, key: "0000000000000000000000000000000000000000000000000000000000000000" }]
# Number of worker processes; 0 means one per processor core. (0 … 256)
#workers: 0
# Name of this proxy in a fleet. Default: its host name and SQL port.
#name: null
# Directory with a subdirectory for each installed version that obstandby proxy upgrade may select.
#versionsDirectory: null
# File that caches the route table. Default: routes.json in systemd's state directory, or this file's name plus .routes.json, or without a file routes.json.
#cacheFile: null
# true: at startup, use the cache only for sites that do not respond. false: start from the cache without waiting. (true | false)
#ignoreLocalConfig: true
# How long a stopping or restarting proxy lets open transactions finish. (0 … 600000)
#drainMs: 10000
# Maximum number of client connections per worker. (1 … 1000000)
#connectionsMax: 10000
# How long a statement or a login waits for a leader. Unless this is below the default, it waits longer while the tenant wakes or recovers from a restart, until an automatic failover would have begun, and while a failover or a switchover runs. (0 … 600000)
#holdMs: 10000
# Maximum number of waiting statements and logins, per tenant and worker. (0 … 1000000)
#holdMax: 5000
# Interval between probes of a server. (10 … 60000)
#probeIntervalMs: 500
# A server that does not answer a probe for this long is blocklisted. (10 … 600000)
#probeTimeoutMs: 1000
# Request analysis lists the statements that take at least this long. (1 … 3600000)
#slowMs: 500
# Send plain autocommit SELECTs to replicas too. They see the session's own writes. (true | false)
#splitReads: false
# Replicas that lag by more than this serve no reads. (0 … 86400000)
#readLagMsMax: 5000
# Preferred zones for reads, best first, each as zone or cluster/zone. (list)
#readZones: []
# Share of reads by host:port, cluster/zone or zone. The default is 1; 0 means none. (map)
#readWeights: {}
# Minimum level of the log records written to standard error as JSON lines. (debug | info | warn | error | silent)
#logLevel: "info"

# Client connections.
sql:
  # Listen address for MySQL clients.
  #host: "127.0.0.1"
  # Port for MySQL clients; 0 selects a free port. (0 … 65535)
  #port: 2883
  # PEM certificate. If set, clients on other machines must use TLS, unless allowPlaintext is set.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # Serve other machines without TLS. Anyone on the network can then read and change the traffic. With a certificate, only a SQL port still does so. (true | false)
  #allowPlaintext: false

# Client connections (libSQL protocol over HTTP).
libsql:
  # Listen address for libSQL clients.
  #host: "127.0.0.1"
  # Port for libSQL clients, usually 2891; 0 selects a free port. If not set, the protocol is off. (0 … 65535)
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

# Connections to the sites.
servers:
  # Use TLS for all MySQL connections to servers. Config servers use TLS if their URLs say https. A site whose URLs have a pin always uses TLS. (true | false)
  #tls: false
  # PEM CA certificates used to verify servers and config servers. Default: Node's own list.
  #tlsCaFile: null

# Monitoring.
http:
  # Listen address for /health and /metrics.
  #host: "127.0.0.1"
  # HTTP port; 0 selects a free port. (0 … 65535)
  #port: 2884
  # File with a bearer token that /metrics then requires. Required unless host is a loopback address.
  #tokenFile: null
