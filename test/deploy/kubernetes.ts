/** The manual's Helm commands on three real kubelets. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { TcpProxy } from '../support/tcp-proxy.ts';
import { buildNextRelease, startDocker } from './docker.ts';
import { startKubernetes } from './kubernetes-cluster.ts';
import { Machine, shared, startBucket } from './machine.ts';
import { blocksOf } from './manual.ts';
import { password, startWrites } from './writes.ts';

const blocks = (heading: string): string[] =>
  blocksOf('docs/operate/kubernetes.md', heading).map(code =>
    code.replaceAll('…', password).replaceAll('registry.example.com', 'localhost'),
  );
const [values] = blocks('A site');
const [, image] = /^image: (.*)/.exec(values);

const builder = await new Machine('builder', '10.0.4.1').boot();
await startDocker(builder);
await builder.run(`cd /opt/checkout; docker build --quiet -f deploy/Dockerfile -t ${image} .
  ${buildNextRelease(image, 'localhost/obstandby:NEW')}
  printf '%s\\n' 'FROM ${image}' 'ENTRYPOINT ["sleep", "infinity"]' | docker build -qt localhost/pause -
  docker save --output /srv/images.tar localhost/obstandby localhost/pause`);
await builder.powerOff();

const control = await new Machine('control').boot();
const nodes = await startKubernetes(control);
const bucket = Object.entries(startBucket(control)).map(([name, value]) => `${name}=${value}\n`);
writeFileSync(`${shared}/archive.env`, bucket.join(''));
// Two sites must fit on a small machine.
writeFileSync(
  `${shared}/site.yaml`,
  `${values.replace(/^proxy:.*$/m, '')}\nserver: { resources: { requests: { cpu: 500m } } }\nproxy: { replicas: 1, allowPlaintext: true }\n`,
);
const run = (script: string) => control.run(`cd /srv; ${script}`);
async function follow(heading: string): Promise<void> {
  for (const line of blocks(heading).at(-1).split('\n')) await run(line);
}
const untilWhole = () =>
  control.until(
    'kubectl wait --for condition=Ready pod rome-{0,1,2}; kubectl exec rome-0 -- obstandby cluster status',
  );
async function signal(pod: string, name: string): Promise<void> {
  const fields = '{.spec.nodeName}/{.status.containerStatuses[0].containerID}';
  const [host, , , id] = (await run(`kubectl get pod ${pod} --output 'jsonpath=${fields}'`)).split('/');
  await nodes.find(node => node.name === host).run(`ctr --namespace k8s.io task kill --signal ${name} ${id}`);
}
async function relayTo(service: string) {
  const host = await run(`kubectl get service ${service} --output jsonpath={.spec.clusterIP}`);
  const relay = await new TcpProxy({ host, port: 2883 }).start();
  return { name: service, sqlPort: relay.address.port };
}

await run(
  'ln -s /opt/checkout/deploy; kubectl label namespace default pod-security.kubernetes.io/enforce=restricted',
);
await follow('A site');
const proxies = [await relayTo('rome-proxy')];
const survives = await startWrites(proxies);

await survives('a killed server', async () => {
  await signal('rome-0', 'KILL');
  await untilWhole();
});

await survives('a lost volume', async () => {
  await follow('A lost volume');
  await untilWhole();
});

const setLogLevel = 'helm upgrade rome deploy/helm --reuse-values --set server.env.OBSTANDBY_LOG_LEVEL';
await survives('a faulty upgrade', async () => {
  await run(`! ${setLogLevel}=wrong --timeout 10s`);
  await control.until('kubectl logs rome-0 --previous | grep OBSTANDBY_LOG_LEVEL');
  assert.equal(await run('kubectl logs job/rome-restart | grep Replacing'), 'Replacing rome-0');
});

await survives('the repair of a release without a ready server', async () => {
  await run(`kubectl delete pod rome-1 rome-2; ${setLogLevel}=info --timeout 15m`);
  await untilWhole();
});

await survives('a new standby site', () => follow('A standby site and an observer'));
proxies.push(await relayTo('oslo-proxy'));

await survives('an upgrade', async () => {
  await follow('Upgrades');
  for (const pod of ['oslo-2', 'rome-2', 'rome-proxy-0', 'obs1-0'])
    await run(`kubectl exec ${pod} -- obstandby --version | grep 99.0.0`);
  await control.until('kubectl exec rome-0 -- obstandby auto-failover | grep "enabled, and ready"');
});

await survives('an automatic failover', async () => {
  // Frozen servers cannot hand anything over before they are killed.
  await Promise.all([0, 1, 2].map(n => signal(`rome-${n}`, 'STOP')));
  await run('helm uninstall rome; kubectl wait --for delete --timeout 5m pod rome-{0,1,2} rome-proxy-0');
});
await control.until('kubectl exec oslo-0 -- obstandby backup orders');
process.exit(0);
