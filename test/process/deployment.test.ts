/** The files in `deploy`, read by the real tools and run as plain processes. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { connectTarget } from '../../src/cli/options/target.ts';
import { endProcess } from '../../src/lab/local-process.ts';
import { Containers, image } from '../support/containers.ts';
import { isPresent } from '../support/requirement.ts';

const root = join(import.meta.dirname, '../..');
const manual = readFileSync(join(root, 'docs/operate/deployment.md'), 'utf8');
const slowly = { interval: 1_000 };

const has = (...programs: string[]): boolean => isPresent('a test of the deployment files', programs);

function containersFor(hosts: readonly string[]): Containers {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-deploy-'));
  const containers = new Containers(directory, hosts);
  onTestFinished(async () => {
    await containers.stop();
    rmSync(directory, { recursive: true, force: true });
  });
  return containers;
}

async function succeeds({ ended }): Promise<string> {
  const { code, output } = await ended;
  expect(code, output).toBe(0);
  return output;
}

test('init prints what the manual shows', async () => {
  const [, command, shown] = /^\$ (obstandby init .*?)\n(.*?)^```$/ms.exec(manual);
  const containers = containersFor(['rome']);
  const mounts = { [image.directory]: containers.volume('site') };
  const init = containers.run({ host: 'rome', mounts, environment: {} }, command.split(' '));
  expect(await succeeds(init)).toBe(shown);
});

test('the image does not run as root', () => {
  expect(image.user).toMatch(/^[1-9]\d*:[1-9]\d*$/);
});

test('restart.sh replaces all pods when none is ready, and none becomes ready without a majority', async () => {
  const containers = containersFor(['operator']);
  // An evicted pod has a file, and is ready once two have one.
  const kubectl = `#!/bin/sh
    case "$*" in
      *'get pods'*) printf 'False,%s,obstandby-%s\\n' true 0 true 1 false 2 ;;
      *eviction*) touch "$(basename "$(dirname "$5")")" ;;
      *Ready*) [ "$(ls | wc -l)" -ge 2 ] && echo 'new True' ;;
      *started*) [ -e "$5" ] && echo 'new true' ;;
      *) echo old ;;
    esac`;
  writeFileSync(join(containers.volume('bin'), 'kubectl'), kubectl, { mode: 0o700 });
  const mounts = { [image.directory]: containers.volume('pods') };
  const script = ['sh', join(root, 'deploy/kubernetes/restart.sh'), 'rome'];
  const output = await succeeds(containers.run({ host: 'operator', mounts, environment: {} }, script));
  expect(output).toMatch(/obstandby-2\n.*obstandby-0\n.*obstandby-1\n/);
  expect(readdirSync(containers.volume('pods'))).toEqual(['obstandby-0', 'obstandby-1', 'obstandby-2']);
});

test.runIf(has('docker-compose', 'minio'))(
  'compose: the second site and the proxy join, and a session outlasts a switchover',
  { timeout: 600_000 },
  async () => {
    const given = { SYS_PASSWORD: 'sys-secret', MINIO_PASSWORD: 'minio-secret' };
    const { services, secrets } = JSON.parse(
      execFileSync('docker-compose', ['--file', 'deploy/compose.yaml', 'config', '--format', 'json'], {
        cwd: root,
        env: { ...process.env, ...given },
      }),
    );
    const containers = containersFor(Object.keys(services));
    for (const [name, { environment }] of Object.entries(secrets))
      writeFileSync(join(containers.volume('secrets'), name), given[environment]);
    const run = (name, words) => {
      const service = services[name];
      const volumes = service.volumes.map(({ source, target }) => [target, containers.volume(source)]);
      const mounts = {
        ...Object.fromEntries(volumes),
        ...(service.secrets && { '/run/secrets': containers.volume('secrets') }),
      };
      const host = service.network_mode?.replace('service:', '') ?? name;
      // The listeners that the files leave on 127.0.0.1 move to the container's address too.
      const own =
        name === 'proxy' ? { OBSTANDBY_PROXY_HTTP_HOST: '127.0.0.1' } : { OBSTANDBY_SQL_HOST: '127.0.0.1' };
      const environment = { ...image.environment, ...own, ...service.environment };
      return containers.run({ host, mounts, environment }, words);
    };
    const running = {};
    const isHealthy = async name => {
      const check = services[name].healthcheck?.test.slice(1) ?? image.healthCheck;
      const health = async () =>
        (await run(name, check).ended).code === 0 ? 'healthy' : running[name].output();
      await expect.poll(health, slowly).toBe('healthy');
    };
    const up = async name => {
      const { entrypoint, command, depends_on: needs = {} } = services[name];
      for (const [other, { condition }] of Object.entries(needs)) {
        if (running[other] === undefined) await up(other);
        if (condition === 'service_healthy') await isHealthy(other);
        if (condition === 'service_completed_successfully') await succeeds(running[other]);
      }
      const first = entrypoint ?? (name === 'minio' ? ['minio'] : image.entrypoint);
      running[name] = run(name, [...first, ...(command ?? image.command)]);
    };
    await up('proxy');
    await isHealthy('proxy');
    expect(running.proxy.output()).toContain('for site-a, site-b');
    expect(Object.keys(running).sort()).toEqual(Object.keys(services).sort());

    const [a, b] = ['site-a', 'site-b'].map(site =>
      connectTarget({ data: join(containers.volume(site), 'data') }),
    );
    await a.call('tenant-create', { name: 'orders', rootPassword: 'secret' });
    await expect
      .poll(() => a.call('tenant-show', { name: 'orders' }), slowly)
      .toMatchObject({ archive: { lastBackupTime: expect.any(Number) } });
    await expect
      .poll(() => b.call('tenant-list', {}), slowly)
      .toMatchObject([{ standby: { syncStatus: 'NORMAL' } }]);
    const login = {
      host: containers.addressOf('proxy'),
      port: 2883,
      user: 'root@orders',
      password: 'secret',
    };
    const client = await createConnection(login);
    onTestFinished(() => client.destroy());
    await client.query('CREATE TABLE t (id INT PRIMARY KEY)');
    await b.call('switchover', { name: 'orders' });
    await client.query('INSERT INTO t VALUES (1)');

    // The same commands start the containers again, without the site that invited them.
    client.destroy();
    await succeeds(run('invite', [...services.invite.entrypoint, ...services.invite.command]));
    await Promise.all(['site-a', 'proxy'].map(name => endProcess(running[name].child, 'SIGTERM')));
    running.proxy = run('proxy', [...image.entrypoint, ...services.proxy.command]);
    await isHealthy('proxy');
    const again = await createConnection(login);
    onTestFinished(() => again.destroy());
    expect((await again.query('SELECT id FROM t'))[0]).toEqual([{ id: 1 }]);
  },
);

test.runIf(has('kustomize', 'openssl'))(
  'Kubernetes: three pods become ready after the documented bootstrap',
  async () => {
    const built = execFileSync('kustomize', ['build', 'deploy/kubernetes'], { cwd: root, encoding: 'utf8' });
    const objects = parseAllDocuments(built).map(document => document.toJS());
    const [set, service, budget, settings] = [
      'StatefulSet',
      'Service',
      'PodDisruptionBudget',
      'ConfigMap',
    ].map(kind => objects.find(object => object.kind === kind));
    const { metadata, spec: pod } = set.spec.template;
    expect(service.metadata.name).toBe(set.spec.serviceName);
    expect(set.spec.updateStrategy).toEqual({ type: 'OnDelete' });
    expect(service.spec.selector).toEqual(metadata.labels);
    expect(budget.spec).toEqual({
      maxUnavailable: 1,
      unhealthyPodEvictionPolicy: 'AlwaysAllow',
      selector: { matchLabels: metadata.labels },
    });

    const steps = readFileSync(join(root, 'deploy/kubernetes/README.md'), 'utf8');
    const [, namespace, bootstrap] = /^kubectl -n (\w+) exec obstandby-0 -- (.*)$/m.exec(steps);
    const names = Array.from({ length: set.spec.replicas }, (_, index) => `${set.metadata.name}-${index}`);
    const hostOf = name => `${name}.${service.metadata.name}.${namespace}.svc`;
    const containers = containersFor(names.map(hostOf));
    const [server] = pod.containers;
    expect(server.envFrom).toContainEqual({ configMapRef: { name: settings.metadata.name } });
    const run = (name, container, words) => {
      const fields = { 'metadata.name': name, 'metadata.namespace': namespace };
      const hasSettings = container.envFrom?.some(each => each.configMapRef?.name === settings.metadata.name);
      const environment = { ...image.environment, ...(hasSettings && settings.data) };
      for (const { name: variable, value, valueFrom } of container.env ?? [])
        environment[variable] =
          value?.replaceAll(/\$\((\w+)\)/g, (_, other) => environment[other]) ??
          fields[valueFrom.fieldRef.fieldPath];
      const mounts = container.volumeMounts
        .filter(({ mountPath }) => mountPath !== '/tmp')
        .map(each => [
          each.mountPath,
          containers.volume(each.name === 'secrets' ? each.name : `${name}-${each.name}`),
        ]);
      return containers.run({ host: hostOf(name), mounts: Object.fromEntries(mounts), environment }, words);
    };
    const secret = await succeeds(run(names[0], server, ['obstandby', 'cluster', 'secret']));
    // The containers' addresses take the place of the README's 127.0.0.1.
    const addresses = names.map(name => `IP:${containers.addressOf(hostOf(name))}`).join();
    const certify = /^openssl req .*$/m.exec(steps)[0].replace('IP:127.0.0.1', addresses);
    execFileSync('sh', ['-c', certify], { cwd: containers.volume('secrets'), stdio: 'ignore' });
    const ca = readFileSync(join(containers.volume('secrets'), 'tls.crt'));
    for (const [name, text] of Object.entries({ 'cluster-secret': secret, 'sys-password': 'sys-secret' }))
      writeFileSync(join(containers.volume('secrets'), name), text, {
        mode: pod.volumes.find(each => each.secret).secret.defaultMode,
      });

    for (const name of names)
      for (const each of pod.initContainers) await succeeds(run(name, each, each.command));
    const running = names.map(name => run(name, server, [...image.entrypoint, ...server.args]));
    const probe = ({ httpGet: { path, port } }) => {
      const { containerPort } = server.ports.find(({ name }) => name === port);
      const ask = (name, index) =>
        new Promise(resolve =>
          get({ host: containers.addressOf(hostOf(name)), port: containerPort, path, ca }, response =>
            resolve(response.resume().statusCode),
          ).on('error', () => resolve(running[index].output())),
        );
      return Promise.all(names.map(ask));
    };
    await expect.poll(() => probe(server.startupProbe), slowly).toEqual([200, 200, 200]);
    expect(await probe(server.livenessProbe)).toEqual([200, 200, 200]);
    expect(await probe(server.readinessProbe)).toEqual([503, 503, 503]);
    await succeeds(run(names[0], server, bootstrap.split(' ')));
    await expect.poll(() => probe(server.readinessProbe), slowly).toEqual([200, 200, 200]);
    const api = connectTarget({ data: join(containers.volume(`${names[0]}-data`), 'data') });
    const { tenants } = await api.call('cluster-status', {});
    expect(tenants[0].replicas).toHaveLength(3);
    const { output } = await run(names[0], server, ['obstandby', 'doctor']).ended;
    expect(output).toContain('the secrets are private');
  },
);
