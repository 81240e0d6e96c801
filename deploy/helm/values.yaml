# See docs/operate/kubernetes.md. The release's name is the site's name.

# Required. Build deploy/Dockerfile, and push the image to your registry.
image: ""
imagePullSecrets: []
# site or observer
role: site
# A Secret with the key "invitation". It makes a site the standby of the inviting one. An observer needs it.
invitationSecret: ""
# A Secret with the keys cluster-secret, sys-password, admin-token, tls.crt and tls.key. By default the chart
# makes one. The certificate must name RELEASE.NAMESPACE.svc and 127.0.0.1, and include its authority.
# Set it if a tool renders the chart with helm template, which would make new secrets every time.
existingSecret: ""
# Default: the cluster's default class.
storageClass: ""

archive:
  # s3://bucket/prefix. Without it there are no backups. A standby site inherits the other site's.
  location: ""
  # A Secret with AWS_* variables.
  secret: ""
  # Encrypts with ARCHIVE_KEY of that Secret: 32 bytes in hex, the same at both sites.
  encrypted: false

# In each part, env holds configuration variables, whose values may contain $(POD).
server:
  storage: 20Gi
  # No two servers share a value of this node label.
  topologyKey: kubernetes.io/hostname
  # Set no CPU limit: a throttled server misses its leases. The memory also serves the worker processes:
  # see docs/operate/kubernetes.md, "Memory", before you set a limit.
  resources:
    requests: { cpu: "1", memory: 1Gi }
  # An existing service account, for example one with a cloud role for the archive.
  serviceAccountName: ""
  podAnnotations: {}
  # Overrides keys of the pod's securityContext, such as runAsUser, runAsGroup and fsGroup (all 1000).
  securityContext: {}
  env: {}
  nodeSelector: {}
  tolerations: []

proxy:
  replicas: 2
  serviceType: ClusterIP
  # One of these two is required. A Secret of the type kubernetes.io/tls, for the proxies' clients.
  tlsSecret: ""
  # Serves clients without TLS. Anyone on the network can then read and change their traffic.
  allowPlaintext: false
  resources:
    requests: { cpu: 100m, memory: 256Mi }
  env:
    OBSTANDBY_PROXY_WORKERS: "1"
  nodeSelector: {}
  tolerations: []

observer:
  # The name at which both sites reach it. Default: that of its Service.
  host: ""
  serviceType: ClusterIP
  resources:
    requests: { cpu: 50m, memory: 128Mi }
  env: {}
  nodeSelector: {}
  tolerations: []
