# obstandby observer configuration. Generated from the schema; lists every key with its default.
# To change a value, remove the # before its key.
# Durations and sizes may have a unit, such as 2s, 1h30m or 8GiB.

# Directory for the journal and observer.secret, created with mode 0700. Each observer needs its own.
dataDirectory: ./data

# Connections from the sites. They always use TLS, with a key derived from observer.secret.
listen:
  # Listen address. Every server of both sites must reach it.
  #host: "127.0.0.1"
  # Port for the sites; 0 selects a free port. The observer opens no outgoing connections. (0 … 65535)
  #port: 2889
  # host:port of a site. If this machine no longer has the IP address in host, the observer listens on the address that leads there instead.
  #routeTo: null

# Monitoring: JSON status and /metrics (bearer token from <dataDirectory>/http.token).
http:
  # Listen address for /health, /status and /metrics.
  #host: "127.0.0.1"
  # HTTP port; 0 selects a free port. (0 … 65535)
  #port: 2892
# Minimum level of the log records written to standard error as JSON lines. (debug | info | warn | error | silent)
#logLevel: "info"
