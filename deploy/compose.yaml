# Two sites, a proxy for both, and MinIO as their archive, on one machine. See docs/operate/deployment.md.
#   export SYS_PASSWORD=... MINIO_PASSWORD=...
#   docker compose -f deploy/compose.yaml up --build --detach
name: obstandby

x-image: &image
  # The tag makes Compose build a new image for a new file. An older image would ignore newer variables.
  image: obstandby:0.9.0
  pull_policy: never
  init: true
  restart: unless-stopped
  # A server that stops may hand its primaries over, finishes its transactions and archives its last commits.
  stop_grace_period: 90s

x-site: &site
  OBSTANDBY_PEER_HOST: 0.0.0.0
  # The client ports have no TLS, so they are published only on this machine's loopback.
  OBSTANDBY_HTTP_HOST: 0.0.0.0
  OBSTANDBY_HTTP_ALLOW_PLAINTEXT: "true"
  OBSTANDBY_SYS_PASSWORD_FILE: /run/secrets/sys-password
  OBSTANDBY_ARCHIVE_LOCATION: s3://obstandby/archive?create=true
  AWS_ENDPOINT_URL_S3: http://minio:9000
  AWS_REGION: us-east-1
  AWS_ACCESS_KEY_ID: obstandby
  AWS_SECRET_ACCESS_KEY: ${MINIO_PASSWORD:?choose a password of 8 or more characters}

services:
  minio:
    image: quay.io/minio/minio:RELEASE.2025-09-07T16-13-09Z
    restart: unless-stopped
    command: [server, /data, --address, "0.0.0.0:9000"]
    environment:
      MINIO_ROOT_USER: obstandby
      MINIO_ROOT_PASSWORD: ${MINIO_PASSWORD:?choose a password of 8 or more characters}
      MINIO_BROWSER: "off"
      MINIO_UPDATE: "off"
    volumes:
      - minio:/data

  site-a:
    <<: *image
    build:
      context: ..
      dockerfile: deploy/Dockerfile
    env_file: kubernetes/production.env
    environment:
      <<: *site
      OBSTANDBY_CLUSTER_NAME: site-a
      OBSTANDBY_PEER_ADVERTISE: site-a:2882
    secrets: [sys-password]
    ports:
      - 127.0.0.1:2886:2886
    volumes:
      - site-a:/var/lib/obstandby
    depends_on: [minio]

  # Runs beside site-a, with its admin token, and writes the two invitations once.
  invite:
    <<: *image
    restart: "no"
    network_mode: service:site-a
    entrypoint: [sh, -ec]
    command:
      - |
        umask 077
        test -s /invitations/site-b || obstandby invite site site-b --valid 1d > /invitations/site-b
        test -s /invitations/proxy || obstandby invite proxy proxy --valid 1d > /invitations/proxy
    healthcheck:
      disable: true
    volumes:
      - site-a:/var/lib/obstandby:ro
      - invitations:/invitations
    depends_on:
      site-a:
        condition: service_healthy

  site-b:
    <<: *image
    command: [join]
    env_file: kubernetes/production.env
    environment:
      <<: *site
      OBSTANDBY_CLUSTER_NAME: site-b
      OBSTANDBY_PEER_ADVERTISE: site-b:2882
      OBSTANDBY_INVITATION_FILE: /invitations/site-b
    secrets: [sys-password]
    ports:
      - 127.0.0.1:3886:2886
    volumes:
      - site-b:/var/lib/obstandby
      - invitations:/invitations:ro
    depends_on:
      invite:
        condition: service_completed_successfully

  proxy:
    <<: *image
    command: [join, --wait, 2m]
    environment:
      OBSTANDBY_INVITATION_FILE: /invitations/proxy
      OBSTANDBY_PROXY_SQL_HOST: 0.0.0.0
      OBSTANDBY_PROXY_SQL_ALLOW_PLAINTEXT: "true"
      OBSTANDBY_PROXY_WORKERS: "2"
    healthcheck:
      test: [CMD, node, -e, "fetch('http://127.0.0.1:2884/health').then(response => process.exit(response.ok ? 0 : 1))"]
    ports:
      - 127.0.0.1:2883:2883
    volumes:
      - proxy:/var/lib/obstandby
      - invitations:/invitations:ro
    depends_on:
      site-b:
        condition: service_healthy

secrets:
  sys-password:
    environment: SYS_PASSWORD

volumes:
  minio:
  site-a:
  site-b:
  proxy:
  invitations:
