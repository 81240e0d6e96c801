# Scrapes obstandby. See docs/operate/monitoring.md.
#
# Use one job for each site, because a token is valid in one cluster, and list every server of the site: each reports only its own
# replicas. The alerts and the Grafana dashboard need the `site` label and job names that start with "obstandby".
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alerts.yml

scrape_configs:
  - job_name: obstandby-site-a
    authorization:
      # obstandby token create prometheus --scope read --config site-a.yaml > site-a.token
      credentials_file: site-a.token
    static_configs:
      - targets: ["a1.example.com:2886", "a2.example.com:2886", "a3.example.com:2886"]
        labels: { site: site-a }

  - job_name: obstandby-site-b
    authorization:
      credentials_file: site-b.token
    # If the servers have http.tlsCertFile:
    # scheme: https
    # tls_config: { ca_file: ca.pem }
    static_configs:
      - targets: ["b1.example.com:2886", "b2.example.com:2886", "b3.example.com:2886"]
        labels: { site: site-b }

  # If you run an arbiter. Its token is a copy of http.token in its data directory, and can only read.
  # - job_name: obstandby-arbiter
  #   authorization:
  #     credentials_file: arbiter.token
  #   static_configs:
  #     - targets: ["arbiter.example.com:2888"]

  # If you run an observer. Its token is a copy of http.token in its data directory.
  # - job_name: obstandby-observer
  #   authorization:
  #     credentials_file: observer.token
  #   static_configs:
  #     - targets: ["observer.example.com:2892"]

  # If you run proxies. The token is the content of their http.tokenFile.
  # - job_name: obstandby-proxy
  #   authorization:
  #     credentials_file: proxy.token
  #   static_configs:
  #     - targets: ["proxy1.example.com:2884", "proxy2.example.com:2884"]
