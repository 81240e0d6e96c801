# obstandby arbiter configuration. Generated from the schema; lists every key with its default.
# To change a value, remove the # before its key.
# Durations and sizes may have a unit, such as 2s, 1h30m or 8GiB.

# Directory for the journal, created with mode 0700. Each arbiter needs its own.
dataDirectory: ./data
# Clusters that this arbiter votes for. Each has a name (its clusterName) and a secretFile (a copy of its cluster.secretFile, mode 0600). (list)
clusters: [{ name: obstandby, secretFile: ./cluster.secret }]

# Connections from cluster servers.
listen:
  # Listen address for cluster servers.
  #host: "127.0.0.1"
  # Port for cluster servers; 0 selects a free port. The arbiter opens no outgoing connections. (0 … 65535)
  #port: 2887
  # PEM certificate. If set, all connections use TLS, and the servers must be configured for TLS too.
  #tlsCertFile: null
  # PEM private key of the certificate.
  #tlsKeyFile: null
  # PEM CA certificates used to verify the servers.
  #tlsCaFile: null

# Monitoring: JSON status and /metrics (bearer token from <dataDirectory>/http.token).
http:
  # Listen address for /health, /status and /metrics.
  #host: "127.0.0.1"
  # HTTP port; 0 selects a free port. (0 … 65535)
  #port: 2888
# Minimum level of the log records written to standard error as JSON lines. (debug | info | warn | error | silent)
#logLevel: "info"
