/**
 * The main demo. Runs two sites on loopback, each a cluster of three servers, with a sample database under
 * write load. Kills the leader, switches over and back, kills a whole site, then checks the loss certificate
 * against the clients' own ledger. The failover is automatic, with a process or the archive as its observer.
 * One more client, which never retries, goes through the proxy. Takes about a minute.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LossCertificate } from '../../api/tenant-types.ts';
import { must } from '../../base/assert.ts';
import { certificateText } from '../../client/certificate-text.ts';
import { startBackgroundLoad } from '../../lab/background-load.ts';
import { Ledger } from '../../lab/ledger.ts';
import { LocalCluster } from '../../lab/local-cluster.ts';
import { LocalObserver } from '../../lab/local-observer.ts';
import { LocalProxy } from '../../lab/local-proxy.ts';
import { untilFollowing } from '../../lab/paired-sites.ts';
import { type ClientView, PlainClient, plainWriter } from '../../lab/plain-client.ts';
import { holdsWithin } from '../../lab/wait.ts';
import type { Output } from '../output.ts';
import { ForeignKeyChoice } from '../options/foreign-keys.ts';
import { adopt } from '../transfer.ts';
import { type ArchiveKind, archiveLocation } from './archive.ts';
import { enableAutoFailover } from './auto-failover.ts';
import { loadChinook } from './chinook.ts';
import { LagWatch } from './lag-watch.ts';
import { onStage } from './stage.ts';
import { type ClientReport, clientText, databaseDigest, isClientUnharmed, judge } from './verdict.ts';
import type { Lines } from '../text/printable.ts';

export interface DemoOptions {
  readonly archive: ArchiveKind | undefined;
  readonly small: boolean;
  readonly keep: boolean;
  /** The user's own SQLite file, instead of the sample. */
  readonly database?: string | undefined;
}

export interface DemoResult {
  readonly ok: boolean;
  readonly commits: number;
  readonly lostCommits: number;
  readonly leaderKill: { readonly gapMs: number };
  readonly switchover: { readonly gapMs: number };
  readonly failover: {
    readonly automatic: boolean;
    readonly gapMs: number;
    readonly certificateExact: boolean;
    readonly certifiedLost: number;
  };
  readonly lag: { readonly p50Ms: number; readonly p99Ms: number };
  readonly sitesEqual: boolean;
  readonly proxyClient: ClientReport;
}

const serversPerSite = 3;
const writers = 8;
const phaseMs = 3000;
const settleMs = 30_000;
const pollMs = 50;
/** Shorter than an election or a restart may take, so it is enabled only after the leader was killed. */
const thresholdMs = 3_000;
/** The hold must outlast the restart of a single server on a slow machine. */
const proxySettings = { workers: 1, holdMs: 2 * settleMs };

type Sites = readonly [LocalCluster, LocalCluster];

/** The ledger's writers connect to the servers and retry. The plain client goes through the proxy. */
interface Clients {
  readonly ledger: Ledger;
  readonly plain: PlainClient;
}

interface Outage {
  /** The ledger's longest time without a commit. */
  readonly gapMs: number;
  readonly plain: ClientView;
}

export function runDemo(options: DemoOptions, output: Output): Promise<DemoResult> {
  return onStage(async stage => {
    const { directory } = stage;
    const servers = options.small ? 1 : serversPerSite;
    const make = (name: string): Promise<LocalCluster> => LocalCluster.make(name, directory, { servers });
    const sites: Sites = [await make('site-a'), await make('site-b')];
    for (const site of sites) stage.add(site.servers);
    const proxy = new LocalProxy(directory, proxySettings);
    const observer = options.archive === undefined ? new LocalObserver('observer', directory) : null;
    const others = observer === null ? [proxy] : [proxy, observer];
    stage.add(others);
    const result = await play(options, output, directory, sites, proxy, observer);
    if (options.keep) {
      stage.keep();
      for (const kept of [...sites, ...others]) kept.detach();
    }
    return result;
  });
}

async function play(
  options: DemoOptions,
  output: Output,
  directory: string,
  [a, b]: Sites,
  proxy: LocalProxy,
  observer: LocalObserver | null,
): Promise<DemoResult> {
  const tenant = options.database === undefined ? 'chinook' : 'demo';
  const password = randomBytes(12).toString('hex');
  const credentials = { user: `root@${tenant}`, password };
  const { progress } = output;
  const archive = archiveLocation(options.archive ?? 'file', directory);

  const size = options.small ? 'one server each' : `${a.servers.length} servers each`;
  output.note(`Starting two sites of ${size} in ${directory}`);
  await Promise.all([a.start(), b.start(), observer?.start()]);
  const about = await Promise.all(
    [a, b].flatMap(({ servers }) => servers.slice(0, 1).map(({ api }) => api.about())),
  );
  output.nameSites({
    siteNames: Object.fromEntries(about.map(({ siteId, clusterName }) => [siteId, clusterName])),
  });
  const load = async (): Promise<string> => {
    const created = { name: tenant, rootPassword: password };
    if (options.database !== undefined) {
      // The demo's clients write MySQL's dialect, and change none of the file's tables.
      await adopt(
        must(a.servers[0], 'a server').api,
        options.database,
        { ...created, dialect: 'mysql', foreignKeys: new ForeignKeyChoice('off') },
        progress,
      );
      return options.database;
    }
    await a.call('tenant-create', created);
    const statements = await loadChinook((await a.leaderOf(tenant)).sqlPort, credentials);
    return `the Chinook sample database (${statements} statements)`;
  };
  if (observer === null) await a.call('archive-default', { dest: archive });
  const loaded = await load();
  await proxy.start([a, b]);
  output.note(`Loaded ${loaded}; creating the standby`);
  const { invitation } = await a.call('invitation-create', { kind: 'site', invitee: b.name });
  await b.call('standby-follow', { secret: invitation });
  await untilFollowing({ api: b }, 1);

  const lag = new LagWatch(tenant, text => {
    if (process.stderr.isTTY && !output.json) process.stderr.write(`\r${text}\u001b[K`);
  });
  const ledger = new Ledger([...a.servers, ...b.servers], credentials);
  await ledger.prepare();
  const plain = await PlainClient.connect(proxy.sqlPort, credentials, ledger);
  const clients = { ledger, plain };
  output.note(
    `Writing with ${writers} clients that retry, and with one that does not, through the proxy on port ${proxy.sqlPort}`,
  );
  ledger.start(writers);
  plain.start();
  lag.watch(b);
  try {
    await sleep(phaseMs);
    const leaderKill = await killLeader(clients, output, a, tenant);
    await sleep(phaseMs / 2);

    const there = await changeRoles(clients, lag, output, 'Switchover to site-b', a, () =>
      b.call('switchover', { name: tenant }, progress),
    );
    await sleep(phaseMs / 2);
    const back = await changeRoles(clients, lag, output, 'Switchover back to site-a', b, () =>
      a.call('switchover', { name: tenant }, progress),
    );
    await sleep(phaseMs / 2);

    await Promise.all([ledger.pause(), plain.stop()]);
    const replicas = [...a.servers, ...b.servers];
    const sitesEqual = await areEqual(replicas.map(server => server.dataDirectory));
    output.note(
      `Compared all ${replicas.length} databases page by page: ${sitesEqual ? 'identical' : 'NOT identical'}`,
    );
    output.note(
      `Enabling maximum availability, and automatic failover with ${observer === null ? 'the archive as the observer' : 'an observer'} and a threshold of ${thresholdMs / 1_000} s`,
    );
    await enableAutoFailover({ primary: a, tenant, observer, thresholdMs });
    ledger.resume();
    plain.start();
    await sleep(phaseMs / 2);

    lag.watch(undefined);
    output.note(
      'Killing all servers of site-a (SIGKILL); no command follows, and site-b takes over by itself',
    );
    const failover = await measure(clients, output, () => a.kill());
    await sleep(phaseMs / 3);
    await Promise.all([ledger.stop(), plain.stop()]);
    const duringEvents = new Set([leaderKill, there, back, failover].flatMap(outage => outage.plain.errors));
    const proxyClient: ClientReport = {
      commits: plain.commits,
      connectionLost: !plain.isConnected,
      leaderKill: leaderKill.plain,
      switchover: there.plain,
      switchoverBack: back.plain,
      failover: failover.plain,
      otherErrors: plain.errors.filter(error => !duringEvents.has(error)),
    };

    output.note('Restarting site-a, which must detect that it is no longer the primary');
    await a.start();
    const certificate = await completedCertificate(a, b, tenant);
    const [oldPort, newPort] = [(await a.leaderOf(tenant)).sqlPort, (await b.leaderOf(tenant)).sqlPort];
    const [old, kept] = [await ledger.rowsAt(oldPort), await ledger.rowsAt(newPort)];
    const repeated = Number(await ledger.wasRepeated(plainWriter, oldPort, newPort));
    const verdict = judge(ledger, kept, old, certificate, repeated);
    output.note(certificateText(certificate).split('\n'));
    const result: DemoResult = {
      ok: verdict.ok && verdict.certifiedLost === 0 && sitesEqual && isClientUnharmed(proxyClient),
      commits: verdict.commits,
      lostCommits: verdict.lostCommits,
      leaderKill: { gapMs: leaderKill.gapMs },
      switchover: { gapMs: Math.max(there.gapMs, back.gapMs) },
      failover: {
        automatic: true,
        gapMs: failover.gapMs,
        certificateExact: verdict.certificateExact,
        certifiedLost: verdict.certifiedLost,
      },
      lag: lag.percentiles(),
      sitesEqual,
      proxyClient,
    };
    if (options.keep && result.ok) {
      output.note(
        'Reinstating site-a as the standby, and enabling automatic failover with the default threshold',
      );
      await a.call('reinstate', { name: tenant }, progress);
      await enableAutoFailover({ primary: b, tenant, observer });
      if (observer !== null) {
        await b.call('archive-dest', { name: tenant, dest: `LOCATION=${archive}` });
        await b.call('archive-start', { name: tenant });
      }
      await b.call('job-schedule', { kind: 'backup', schedule: { when: '1m' } });
      await b.call('job-schedule', { kind: 'retention', schedule: { when: '5m', keepMs: 900_000 } });
    }
    if (options.keep) output.note(await leaveRunning(a, b, proxy, observer, tenant, credentials));
    return result;
  } finally {
    lag.stop();
    plain.close();
    await ledger.stop();
  }
}

async function measure(
  { ledger, plain }: Clients,
  output: Output,
  event: () => Promise<unknown>,
): Promise<Outage> {
  const startedMs = performance.now();
  const finish = plain.observe();
  await event();
  await ledger.nextAcknowledgement(settleMs);
  const gapMs = Math.round(ledger.gapSince(startedMs)?.gapMs ?? 0);
  const view = await finish();
  output.note(`  Writes were unavailable for ${gapMs} ms`);
  output.note(`  Through the proxy: ${clientText(view)}`);
  return { gapMs, plain: view };
}

/** Kills the tenant's leader under load. A single server is restarted; a cluster elects a new leader. */
async function killLeader(
  clients: Clients,
  output: Output,
  site: LocalCluster,
  tenant: string,
): Promise<Outage> {
  const leader = await site.leaderOf(tenant);
  output.note(`Killing the leader, ${leader.name} (SIGKILL)`);
  const outage = await measure(clients, output, async () => {
    await leader.kill();
    if (site.servers.length === 1) await leader.start();
  });
  const next = await site.leaderOf(tenant);
  output.note(`  ${next.name} is the leader`);
  if (!leader.isRunning) await leader.start();
  return outage;
}

/** Runs a role change under load; the standby to watch afterwards is the site that was primary. */
async function changeRoles(
  clients: Clients,
  lag: LagWatch,
  output: Output,
  title: string,
  nextStandby: LocalCluster,
  change: () => Promise<unknown>,
): Promise<Outage> {
  output.note(title);
  lag.watch(undefined);
  const outage = await measure(clients, output, change);
  lag.watch(nextStandby);
  return outage;
}

/** True when the databases in all data directories become byte-identical. Writes must be paused. */
const areEqual = (dataDirectories: readonly string[]): Promise<boolean> =>
  holdsWithin(settleMs, () => new Set(dataDirectories.map(databaseDigest)).size === 1, pollMs);

/** Waits until the old primary was fenced and its lost suffix counted. */
async function completedCertificate(
  old: LocalCluster,
  current: LocalCluster,
  tenant: string,
): Promise<LossCertificate | null> {
  const deadline = performance.now() + settleMs;
  for (;;) {
    for (const site of [current, old]) {
      const certificate = await site
        .call('certificate', { name: tenant })
        // A cluster that was just started has no leader yet.
        .catch(() => null);
      if (certificate !== null && certificate.lostTransactions !== null) return certificate;
    }
    if (performance.now() > deadline) return current.call('certificate', { name: tenant });
    await sleep(pollMs);
  }
}

async function leaveRunning(
  a: LocalCluster,
  b: LocalCluster,
  proxy: LocalProxy,
  observer: LocalObserver | null,
  tenant: string,
  credentials: { user: string; password: string },
): Promise<Lines> {
  const servers = [...b.servers, ...a.servers];
  const load = startBackgroundLoad({ port: proxy.sqlPort, ...credentials });
  const [primary, standby] = [await b.leaderOf(tenant), await a.leaderOf(tenant)];
  return [
    `${b.name} is primary; both sites and the proxy keep running under a small load, with a backup every minute:`,
    `  Dashboard of ${a.name}: ${(await standby.api.loginUrl()).url}`,
    `  Dashboard of ${b.name}: ${(await primary.api.loginUrl()).url}`,
    `  Connect through the proxy: mysql -h 127.0.0.1 -P ${proxy.sqlPort} -u ${credentials.user} -p${credentials.password}`,
    ...servers.map(server => `  obstandby status --config ${server.configFile}`),
    `  To stop them: kill ${[load, ...[proxy, observer ?? [], servers].flat().map(({ pid }) => pid)].join(' ')}`,
  ];
}
