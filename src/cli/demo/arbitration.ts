/**
 * The arbitration demo. Kills and restarts the follower, then the leader, under write load, and checks the
 * result against the clients' own ledger. Takes about a minute.
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { ArbitratedCluster, type ArbitratedShape } from '../../lab/arbitrated-cluster.ts';
import { Ledger } from '../../lab/ledger.ts';
import type { LocalSite } from '../../lab/local-site.ts';
import { waitFor } from '../../lab/wait.ts';
import type { Output } from '../output.ts';
import { onStage } from './stage.ts';

interface ArbitrationDemoEvent {
  readonly event: 'killed' | 'degraded' | 'restored' | 'upgraded';
  /** The time since the demo's clients started. */
  readonly atMs: number;
  readonly servers: readonly string[];
}

export interface ArbitrationDemoResult {
  readonly ok: boolean;
  readonly shape: ArbitratedShape;
  readonly commits: number;
  readonly lostCommits: number;
  readonly followerKill: { readonly gapMs: number; readonly upgradeMs: number };
  readonly leaderKill: { readonly gapMs: number; readonly upgradeMs: number };
  readonly events: readonly ArbitrationDemoEvent[];
}

const tenant = 'shop';
const writers = 8;
const phaseMs = 2_000;
const settleMs = 30_000;
const gapMsMax = 8_000;

export function runArbitrationDemo(shape: ArbitratedShape, output: Output): Promise<ArbitrationDemoResult> {
  return onStage(async stage => {
    const made = await ArbitratedCluster.make('rome', stage.directory, shape);
    stage.add([...made.cluster.servers, made.arbiter]);
    return play(made, output);
  });
}

async function play(made: ArbitratedCluster, output: Output): Promise<ArbitrationDemoResult> {
  const { cluster, arbiter, shape } = made;
  const password = randomBytes(12).toString('hex');
  output.note(`${shape}: ${cluster.servers.length} servers and an arbiter, which votes but stores no data`);
  await made.start();
  await made.createTenant(tenant, password);
  output.note(
    `  Arbiter ready in ${Math.round(arbiter.startMs)} ms; tenant ${tenant} has locality ${made.locality}`,
  );
  const ledger = new Ledger(cluster.servers, { user: `root@${tenant}`, password });
  await ledger.prepare();
  ledger.start(writers);
  const events: ArbitrationDemoEvent[] = [];
  const startedMs = performance.now();
  const record = (event: ArbitrationDemoEvent['event'], servers: readonly LocalSite[]): void => {
    const atMs = Math.round(performance.now() - startedMs);
    events.push({ event, atMs, servers: servers.map(({ name }) => name) });
  };
  try {
    await ledger.nextAcknowledgement(settleMs);
    await sleep(phaseMs);
    const leader = await cluster.leaderOf(tenant);
    const others = cluster.servers.filter(server => !made.siteOf(leader).includes(server));
    output.note(`Killing follower${others.length === 1 ? '' : 's'} ${namesOf(others)} (SIGKILL)`);
    const followerKill = await killAndRestore(made, ledger, output, others, record);
    await sleep(phaseMs);
    const led = made.siteOf(await cluster.leaderOf(tenant));
    output.note(`Killing ${namesOf(led)}, including the leader (SIGKILL)`);
    const leaderKill = await killAndRestore(made, ledger, output, led, record);
    await ledger.nextAcknowledgement(settleMs);
    await ledger.stop();
    const lostCommits = ledger.missingFrom(await ledger.rows()).length;
    const isQuick = [followerKill, leaderKill].every(({ gapMs }) => gapMs < gapMsMax);
    return {
      ok: lostCommits === 0 && isQuick,
      shape,
      commits: ledger.acknowledged.size,
      lostCommits,
      followerKill,
      leaderKill,
      events,
    };
  } finally {
    await ledger.stop();
  }
}

async function killAndRestore(
  made: ArbitratedCluster,
  ledger: Ledger,
  output: Output,
  victims: readonly LocalSite[],
  record: (event: ArbitrationDemoEvent['event'], servers: readonly LocalSite[]) => void,
): Promise<{ readonly gapMs: number; readonly upgradeMs: number }> {
  record('killed', victims);
  const killedAtMs = performance.now();
  await Promise.all(victims.map(server => server.kill()));
  await waitFor('the degrade of the killed replicas', settleMs, async () => {
    const leader = await made.leading(tenant).catch(() => undefined);
    return leader?.degraded.length === victims.length;
  });
  record('degraded', victims);
  await ledger.nextAcknowledgement(settleMs);
  const gapMs = Math.round(ledger.gapSince(killedAtMs)?.gapMs ?? 0);
  output.note(`  Degraded: the remaining replicas continue; writes were unavailable for ${gapMs} ms`);
  await sleep(phaseMs);
  await Promise.all(victims.map(server => server.start()));
  record('restored', victims);
  const upgradeMs = Math.round(await made.upgraded(tenant));
  record('upgraded', victims);
  output.note(`  Upgraded: ${namesOf(victims)} rejoined the quorum ${upgradeMs} ms after restarting`);
  return { gapMs, upgradeMs };
}

const namesOf = (servers: readonly LocalSite[]): string => servers.map(({ name }) => name).join(' and ');
