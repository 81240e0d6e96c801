/** A Kubernetes cluster of three nodes, with RBAC, DNS, Services and local volumes. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { stringify } from 'yaml';
import { ip, Machine, ownAddress, shared } from './machine.ts';

const numbers = [1, 2, 3];
const access = '--kubeconfig /srv/kubeconfig';
const write = (name: string, content: object): void => writeFileSync(`${shared}/${name}`, stringify(content));
// The zeros leave the kernel's settings alone.
const kubeProxy = `kube-proxy ${access} --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 --oom-score-adj 0`;

/** The nodes load the images of /srv/images.tar, which must include localhost/pause. */
export async function startKubernetes(control: Machine): Promise<Machine[]> {
  await startControlPlane(control);
  write('kubelet.yaml', {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    failCgroupV1: false,
    failSwapOn: false,
    oomScoreAdj: 0,
    clusterDomain: 'cluster.local',
    clusterDNS: [ownAddress],
    authentication: { x509: { clientCAFile: '/srv/tls.crt' } },
    evictionHard: { 'nodefs.available': '1Gi' },
    imageGCHighThresholdPercent: 100,
  });
  const nodes = await Promise.all(numbers.map(startNode));
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'disk', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  };
  const volumes = nodes.flatMap(({ name }) => Array.from({ length: 8 }, (_, n) => volume(name, n)));
  write('storage.yaml', { apiVersion: 'v1', kind: 'List', items: [storageClass, ...volumes] });
  await control.run('kubectl create --filename /srv/storage.yaml >/dev/null');
  await control.until('kubectl wait --for condition=Ready node node1 node2 node3');
  return nodes;
}

async function startControlPlane(control: Machine): Promise<void> {
  // One certificate is the authority, the server and the administrator.
  const [certificate, key] = ['/srv/tls.crt', '/srv/tls.key'];
  await control.run(`openssl req -quiet -x509 -noenc -newkey rsa -keyout ${key} -out ${certificate} \
    -subj /O=system:masters/CN=admin -addext subjectAltName=IP:${ownAddress},DNS:kubernetes.default.svc`);
  const name = 'test';
  write('kubeconfig', {
    'current-context': name,
    contexts: [{ name, context: { cluster: name, user: name } }],
    clusters: [
      { name, cluster: { server: `https://${ownAddress}:6443`, 'certificate-authority': certificate } },
    ],
    users: [{ name, user: { 'client-certificate': certificate, 'client-key': key } }],
  });
  control.variables['KUBECONFIG'] = '/srv/kubeconfig';
  control.start('etcd', 'etcd --data-dir /run/etcd');
  control.start(
    'api',
    `kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address ${ownAddress} --authorization-mode RBAC \
      --{tls-cert-file,client-ca-file,kubelet-client-certificate,service-account-key-file}=${certificate} \
      --{tls-private-key-file,kubelet-client-key,service-account-signing-key-file}=${key} \
      --service-account-issuer test --service-cluster-ip-range 10.2.0.0/24`,
  );
  await control.until('kubectl get --raw /readyz');
  const alone = `${access} --leader-elect=false --secure-port 0`;
  control.start('controllers', `kube-controller-manager ${alone} --root-ca-file ${certificate}`);
  control.start('scheduler', `kube-scheduler ${alone}`);
  writeFileSync(
    `${shared}/Corefile`,
    '. {\n kubernetes cluster.local {\n  kubeconfig /srv/kubeconfig\n }\n}\n',
  );
  control.start('dns', 'coredns -conf /srv/Corefile');
  ip('route add 10.2.0.0/24 dev switch');
  control.start('kube-proxy', `${kubeProxy} --bind-address ${ownAddress}`);
}

async function startNode(n: number): Promise<Machine> {
  const node = await new Machine(`node${n}`, `10.0.1.${n}`).boot();
  const routeTo = (other: number): string => `route add 10.1.${other}.0/24 via 10.0.1.${other}`;
  ip(routeTo(n));
  for (const other of numbers) if (other !== n) ip(`-netns ${node.name} ${routeTo(other)}`);
  const ipam = { type: 'host-local', subnet: `10.1.${n}.0/24`, routes: [{ dst: '10.0.0.0/8' }] };
  const network = { cniVersion: '1.0.0', name: 'pods', type: 'ptp', ipam };
  node.start(
    'containerd',
    `mkdir -p /etc/cni/net.d /opt/cni; ln -s /usr/lib/cni /opt/cni/bin
    echo '${JSON.stringify(network)}' >/etc/cni/net.d/pods.conf
    containerd config default | sed -E 's/(sandbox_image =).*/\\1 "localhost\\/pause:latest"/
      s/(restrict_oom_score_adj|disable_apparmor) = false/\\1 = true/' >/etc/containerd/config.toml
    containerd`,
  );
  await node.until('ctr --namespace k8s.io images import /srv/images.tar');
  // A kubelet insists on these settings. They belong to the host, so it reads them from private files.
  const expected = { 'kernel/panic': 10, 'kernel/panic_on_oops': 1, 'vm/overcommit_memory': 1 };
  for (const [path, value] of Object.entries(expected))
    await node.run(`file=$(mktemp); echo ${value} >$file; mount --bind $file /proc/sys/${path}`);
  await node.run('ln -s null /dev/kmsg');
  node.start('kubelet', `kubelet ${access} --config /srv/kubelet.yaml --node-ip ${node.address}`);
  node.start('kube-proxy', kubeProxy);
  return node;
}

function volume(node: string, n: number): object {
  const name = `${node}-${n}`;
  mkdirSync(`${shared}/${name}`);
  const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [node] }];
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name },
    spec: {
      storageClassName: 'disk',
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '20Gi' },
      local: { path: `/srv/${name}` },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    },
  };
}
