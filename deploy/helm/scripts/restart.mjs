/**
 * Replaces the outdated pods of each of $STATEFUL_SETS in turn, after an upgrade or a rollback. A rolling
 * update would stop a second server while one is down, and would never finish while there is no majority.
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const account = '/var/run/secrets/kubernetes.io/serviceaccount';
const stuckMs = 60_000;

/** The pod to replace now, if any. */
export function nextPod(pods, replicas) {
  const outdated = pods.filter(pod => !pod.isCurrent && !pod.isEnding);
  const down = outdated.find(pod => !pod.isStarted);
  if (down !== undefined) return down;
  if (pods.length < replicas || pods.some(pod => pod.isEnding || !pod.isStarted)) return undefined;
  // One tenant without a leader makes all pods unready, while the other tenants still need their majority.
  if (pods.every(pod => !pod.isReady && pod.unchangedMs >= stuckMs)) return outdated[0];
  return outdated.find(pod => pods.every(other => other === pod || other.isReady));
}

function describe({ metadata, status }, revision) {
  const ready = status.conditions?.find(({ type }) => type === 'Ready');
  const [container] = status.containerStatuses ?? [];
  const changes = [ready?.lastTransitionTime, container?.state.running?.startedAt];
  return {
    name: metadata.name,
    resourceVersion: metadata.resourceVersion,
    isCurrent: metadata.labels['controller-revision-hash'] === revision,
    isEnding: metadata.deletionTimestamp !== undefined,
    isStarted: container?.started === true,
    isReady: ready?.status === 'True',
    unchangedMs: Date.now() - Math.max(...changes.map(Date.parse)),
  };
}

async function request(method, group, path, body) {
  const read = name => readFileSync(`${account}/${name}`, 'utf8');
  const response = await fetch(`https://kubernetes.default.svc/${group}/namespaces/${read('namespace')}/${path}`, {
    method,
    headers: { authorization: `Bearer ${read('token')}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(30_000),
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return response.json();
}

/** Takes one step, and says which. Returns null when every pod is current and ready. */
async function advance(set) {
  const { metadata, spec, status } = await request('GET', 'apis/apps/v1', `statefulsets/${set}`);
  if (status.observedGeneration !== metadata.generation) return `Waiting for the new revision of ${set}`;
  const labels = Object.entries(spec.selector.matchLabels).map(label => label.join('='));
  const { items } = await request('GET', 'api/v1', `pods?labelSelector=${encodeURIComponent(labels.join())}`);
  const pods = items.map(pod => describe(pod, status.updateRevision));
  const ready = pods.filter(pod => pod.isReady && !pod.isEnding);
  if (ready.filter(pod => pod.isCurrent).length === spec.replicas) return null;
  const next = nextPod(pods, spec.replicas);
  if (next === undefined) return `Waiting: ${ready.length} of ${spec.replicas} pods of ${set} are ready`;
  const { name, resourceVersion } = next;
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
  // The budget guards against a drain at the same time, but it would also refuse a repair.
  if (next.isReady) await request('POST', 'api/v1', `pods/${name}/eviction`, eviction);
  else await request('DELETE', 'api/v1', `pods/${name}`, { preconditions: { resourceVersion } });
  return `Replacing ${name}`;
}

// The Job's deadline bounds these loops.
for (const set of process.env.STATEFUL_SETS?.split(' ') ?? []) {
  for (let last; ; await sleep(2_000)) {
    const step = await advance(set).catch(error => `${error.message} ${error.cause ?? ''}`);
    if (step === null) break;
    if (step !== last) console.log(step);
    last = step;
  }
}
