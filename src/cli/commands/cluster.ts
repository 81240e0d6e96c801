/** `obstandby cluster …`: bootstrap, status, server membership and cluster parameters. */
import { setTimeout as sleep } from 'node:timers/promises';
import { splitAddresses } from '../../base/address.ts';
import type { ParameterName } from '../../api/cluster/parameters.ts';
import { type ApiClient, isClusterActive } from '../../client/api-client.ts';
import { clusterSecret, nextSteps } from '../../server/entry.ts';
import type { CliCommand } from '../cli-command.ts';
import { clusterText, serversText } from '../text/cluster-text.ts';
import { type CommonOptions, withTarget } from '../command.ts';
import { exitCodes } from '../exit-codes.ts';
import { connectTarget } from '../options/target.ts';
import { durationMs } from '../options/times.ts';
import { makeOutputPrivate } from '../private-output.ts';
import { addArbiterOf } from './cluster-arbiter.ts';
import { addBalance } from './cluster-balance.ts';
import { addResetPassword } from './cluster-password.ts';
import { addRecover } from './cluster-recover.ts';
import { addReplicate } from './cluster-replicate.ts';

const pollMs = 100;

export function addCluster(program: CliCommand): void {
  const cluster = program.command('cluster').description('Create, inspect and change a cluster of servers');

  cluster
    .command('secret')
    .option('--tls', 'has no effect: every secret makes the servers and the arbiter use TLS')
    .option('--json', 'print the result as one line of JSON')
    .description('Generate a cluster secret for the cluster.secretFile of every server')
    .addHelpText('after', '\nExample:\n  (umask 077; obstandby cluster secret > cluster.secret)')
    .run(async output => {
      makeOutputPrivate();
      const secret = clusterSecret();
      output.result({ ok: true, secret }, secret);
    });

  withTarget(cluster.command('bootstrap'))
    .requiredOption(
      '--servers <addresses>',
      'cluster addresses of all servers, including this one: host:port,…',
    )
    .option('--wait <time>', 'how long to wait for the cluster to become available', '60s')
    .description('Form a new cluster from waiting servers; safe to run again if interrupted')
    .examples('cluster bootstrap --servers 10.0.0.1:2885,10.0.0.2:2885,10.0.0.3:2885 --config server-1.yaml')
    .run(async (output, options: CommonOptions & { servers: string; wait: string }) => {
      const api = connectTarget(options);
      const servers = splitAddresses(options.servers);
      const report = await api.call('cluster-bootstrap', { servers }, output.progress);
      const serves = await untilServes(api, durationMs(options.wait));
      const missing =
        report.missing.length === 0 ? '' : `; ${report.missing.join(', ')} will join when reachable`;
      const text = serves
        ? `Cluster ${report.clusterId} is available with ${servers.length} servers${missing}`
        : `Cluster ${report.clusterId} was created but is not available yet${missing}. Check it with obstandby cluster status`;
      output.result({ ok: true, serves, ...report }, text);
      return serves && report.missing.length === 0 ? exitCodes.done : exitCodes.incomplete;
    });

  withTarget(cluster.command('status'))
    .option('--wait <time>', 'wait up to this long for the server to respond, e.g. 30s')
    .description('Show servers, leaders, replica lag and required actions')
    .examples('cluster status --config server-1.yaml')
    .runOnServer(async ({ api, output }) => {
      const info = await api.call('cluster-status', {});
      const steps = nextSteps(info);
      output.result({ ...info, nextSteps: steps }, clusterText(info));
      return steps.length === 0 ? exitCodes.done : exitCodes.incomplete;
    });

  withTarget(cluster.command('servers'))
    .description('List the servers of the cluster')
    .examples('cluster servers --config server-1.yaml')
    .runOnServer(async ({ api, output }) => {
      const info = await api.call('cluster-status', {});
      output.result(info.servers, serversText(info));
    });

  withTarget(cluster.command('add-server'))
    .argument('<host:port>', 'cluster address of the new server, which must be running and waiting to join')
    .option('--zone <zone>', 'zone of the new server; must match its configuration')
    .description('Add a waiting server to this cluster')
    .examples('cluster add-server 10.0.0.4:2885 --config server-1.yaml')
    .runOnServer(async ({ api, output }, server: string, options: { zone?: string }) => {
      const value = { server, ...(options.zone === undefined ? {} : { zone: options.zone }) };
      await api.call('cluster-add-server', value, output.progress);
      output.result({ ok: true, server }, `Server ${server} added`);
    });

  addRecover(cluster);
  addResetPassword(cluster);
  addSet(cluster);
  addReplicate(cluster);
  addBalance(cluster);
  addAcceptClock(cluster);

  for (const [name, description, done] of [
    [
      'remove-server',
      'Move the replicas of a server to other servers in its zone, then remove it',
      'removed',
    ],
    [
      'stop-server',
      'Move all leaders off a server for maintenance; its replicas keep running',
      'no longer hosts any leaders',
    ],
    [
      'start-server',
      'Allow a stopped server to host leaders again, or cancel its removal',
      'can host leaders again',
    ],
  ] as const) {
    withTarget(cluster.command(name))
      .argument('<host:port>', 'cluster address of the server')
      .description(description)
      .examples(`cluster ${name} 10.0.0.3:2885 --config server-1.yaml`)
      .runOnServer(async ({ api, output }, server: string) => {
        await api.call(`cluster-${name}`, { server }, output.progress);
        output.result({ ok: true, server }, `Server ${server} ${done}`);
      });
  }

  cluster.commandsGroup('Optional, for arbiters:');
  addArbiterOf(cluster);
}

function addAcceptClock(cluster: CliCommand): void {
  withTarget(cluster.command('accept-clock'))
    .argument('[host:port]', 'cluster address of the server (default: the server that receives the command)')
    .description(
      'Confirm that the system clock of a server is right after a step; SCNs and retention follow it',
    )
    .examples('cluster accept-clock --config server-1.yaml')
    .runOnServer(async ({ api, output }, server: string | undefined) => {
      await api.call('cluster-accept-clock', { server: server ?? null });
      output.result({ ok: true, server }, 'The server follows its system clock');
    });
}

function addSet(cluster: CliCommand): void {
  withTarget(cluster.command('set'))
    .argument('<parameter>', 'arbitration_timeout or arbitration_degradation_policy')
    .argument('<value>')
    .option('--tenant <name>', 'apply to this tenant only (default: all tenants)')
    .description('Set a cluster or tenant parameter')
    .examples(
      'cluster set arbitration_timeout 30d --config server-1.yaml',
      'cluster set arbitration_degradation_policy CLUSTER_POLICY --config server-1.yaml',
    )
    .runOnServer(
      async ({ api, output }, parameter: ParameterName, value: string, options: { tenant?: string }) => {
        const tenant = options.tenant === undefined ? {} : { tenant: options.tenant };
        await api.call('cluster-set', { parameter, value, ...tenant });
        output.result({ ok: true, parameter, value, ...tenant }, `${parameter} set to ${value}`);
      },
    );
}

async function untilServes(api: ApiClient, waitMs: number): Promise<boolean> {
  const deadline = performance.now() + waitMs;
  while (!(await isClusterActive(api))) {
    if (performance.now() > deadline) return false;
    await sleep(pollMs);
  }
  return true;
}
