# One image for a server, a proxy, an arbiter or an observer. In the root of a checkout:
#   docker build -f deploy/Dockerfile -t obstandby .
# For columnstore replicas, add --build-arg DUCKDB=true.
FROM node:26-bookworm-slim AS build
WORKDIR /opt/obstandby
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
ARG DUCKDB=false
RUN npm run build && mkdir kept \
  && if [ "$DUCKDB" = true ]; then cp -r node_modules/@duckdb node_modules/detect-libc kept; fi \
  && npm prune --omit=dev --omit=optional --ignore-scripts --no-audit --no-fund \
  && cp -r kept/. node_modules && rm -r src kept

FROM node:26-bookworm-slim
COPY --from=build /opt/obstandby /opt/obstandby
# A new named volume takes the owner of its mount point.
RUN ln -s /opt/obstandby/bin/obstandby.js /usr/local/bin/obstandby \
  && install -d -o 1000 -g 1000 -m 700 /var/lib/obstandby /invitations
USER 1000:1000
WORKDIR /var/lib/obstandby
VOLUME /var/lib/obstandby
ENV OBSTANDBY_DATA_DIRECTORY=/var/lib/obstandby/data
# Every port is on the container's loopback until its host is set, with a certificate or allowPlaintext.
ENV OBSTANDBY_HTTP_ADVERTISE=127.0.0.1:2886
EXPOSE 2881 2882 2883 2885 2886
HEALTHCHECK --interval=10s --timeout=5s --start-period=5m \
  CMD ["node", "-e", "fetch('http://127.0.0.1:2886/ready').then(response => process.exit(response.ok ? 0 : 1))"]
ENTRYPOINT ["obstandby"]
CMD ["server"]
