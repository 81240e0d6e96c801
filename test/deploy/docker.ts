/** A Docker engine, with local stand-ins for the images that it would pull. */
import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import type { Machine } from './machine.ts';

export async function startDocker(machine: Machine): Promise<void> {
  machine.start('docker', 'dockerd --ip6tables=false --dns 127.0.0.1 --ip-forward=false');
  await machine.until('docker info');
  const [, base] = /^FROM (\S+)/m.exec(readFileSync('deploy/Dockerfile', 'utf8'));
  const minio = parse(readFileSync('deploy/compose.yaml', 'utf8')).services.minio.image;
  const variables = 'ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin AWS_EC2_METADATA_DISABLED=true';
  await machine.run(`docker ps --all --quiet | xargs --no-run-if-empty docker rm --force
    docker volume prune --all --force; docker network prune --force
    cmp --silent {/opt/cache,/var/lib/docker}/base.stamp && exit
    tar -cC /opt/cache/base . | docker import --change '${variables}' - ${base}
    printf '%s\\n' 'FROM ${base}' 'COPY minio /' 'ENTRYPOINT ["/minio"]' | docker build -qt ${minio} -f - /opt/cache/programs/bin
    cp /opt/cache/base.stamp /var/lib/docker`);
}

/** The command that builds a stand-in for the next release: the same code with a higher version. */
export const buildNextRelease = (
  from: string,
  tag: string,
): string => `docker build --quiet --tag ${tag} - <<'END'
FROM ${from}
USER 0
RUN sed -i 's/"version": ".*"/"version": "99.0.0"/' /opt/obstandby/package.json
USER 1000:1000
END`;
