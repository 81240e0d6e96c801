/** obstandby's layouts and their events. The events run the commands that an operator would. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { archiveAsObserver } from '../../../api/site/auto-failover-types.ts';
import { must } from '../../../base/assert.ts';
import type { LocalCluster } from '../../local-cluster.ts';
import type { Minio } from '../../minio.ts';
import { isFollowing } from '../../paired-sites.ts';
import { runCommand } from '../tools.ts';
import type { Layout, PauseEvent } from './driver.ts';
import { type Member, pairOf, restartDelayMs, signalTrees, stopGraceMs } from './pair.ts';
import { firstOf, killSite, Sites, type Tenants, until } from './sites.ts';

const at = (site: LocalCluster, ...words: string[]): Promise<string> => runCommand(firstOf(site), words);

const archiveIn = (directory: string, name: string): string =>
  `${pathToFileURL(join(directory, name)).href}?create=true`;

const layoutOf = (
  sites: Sites,
  { busy }: Tenants,
  own: Pick<Layout, 'start' | 'recover' | 'events'>,
): Layout => ({
  ...own,
  busy,
  open: name => sites.open(name),
  [Symbol.asyncDispose]: () => sites[Symbol.asyncDispose](),
});

export const clusterEvents = ['restart', 'switchover', 'failover'] as const;

/** Three servers, an asynchronous standby site of one server, and a directory archive. */
export async function clusterLayout(directory: string, tenants: Tenants): Promise<Layout> {
  const sites = new Sites(directory, tenants);
  const archive = archiveIn(directory, 'archive');
  const [rome, oslo] = [await sites.add('rome', 3, archive), await sites.add('oslo', 1, archive)];
  let primary = rome;
  const switchTo = async (site: LocalCluster): Promise<void> => {
    if (primary !== site) await at(site, 'switchover', '--all');
    primary = site;
  };
  const events: Record<(typeof clusterEvents)[number], PauseEvent> = {
    restart: {
      prepare: () => switchTo(rome),
      async run() {
        await killSite(rome);
        await sleep(restartDelayMs);
        await rome.start();
      },
    },
    switchover: { prepare: () => switchTo(rome), run: () => switchTo(oslo) },
    failover: {
      prepare: () => switchTo(oslo),
      async run() {
        await killSite(oslo);
        await at(rome, 'failover', '--all', '--primary-down');
        primary = rome;
      },
      losesLastCommits: true,
    },
  };
  const hasReplicas = async (): Promise<boolean> => {
    const { survival } = await firstOf(rome).api.overview();
    return survival?.server.verdict === 'yes';
  };
  return layoutOf(sites, tenants, {
    events,
    async start() {
      await sites.pair(rome, oslo, false);
      await sites.serve(rome);
    },
    async recover() {
      if (oslo.running.length === 0) {
        await oslo.start();
        await until('the old primaries to be reinstated', async () => {
          await at(oslo, 'reinstate', '--all');
          return (await oslo.call('tenant-list', {})).every(info => info.name === 'sys' || isFollowing(info));
        });
      }
      const standby = primary === rome ? oslo : rome;
      await until(
        'every tenant to be protected',
        async () => (await sites.isProtected(primary, standby)) && hasReplicas(),
      );
    },
  });
}

/** Two servers with automatic failover, whose observer is their archive in a bucket. */
export async function pairLayout(directory: string, tenants: Tenants, minio: Minio): Promise<Layout> {
  const sites = new Sites(directory, tenants);
  const archive = minio.location('bench/rome');
  const [rome, oslo] = [await sites.add('rome', 1, archive), await sites.add('oslo', 1, archive)];
  const memberOf = (site: LocalCluster, other: LocalCluster): Member => ({
    start: () => site.start(),
    stop: () => firstOf(site).stop(stopGraceMs),
    kill: () => killSite(site),
    freeze: () => signalTrees([firstOf(site).pid], 'SIGSTOP'),
    takeOver: () => at(site, 'switchover', '--all'),
    isProtectedPrimary: async () => (await sites.wouldFailOver(site)) && sites.isProtected(site, other),
  });
  return layoutOf(sites, tenants, {
    ...pairOf([memberOf(rome, oslo), memberOf(oslo, rome)]),
    async start() {
      await sites.pair(rome, oslo, true);
      await sites.serve(rome);
      await until('automatic failover to be ready', () => sites.wouldFailOver(rome));
      // A failover within the default interval of ten minutes would need three thresholds of silence.
      const settings = { others: 'leave', reinstates: true, intervalMs: 1_000 } as const;
      await rome.call('auto-failover-enable', { observer: archiveAsObserver, ...settings });
    },
  });
}

/** Two pairs with automatic failover, each with a directory archive. One tenant moves back and forth. */
export async function moveLayout(directory: string, tenants: Tenants): Promise<Layout> {
  const sites = new Sites(directory, tenants);
  const addPair = async (first: string, second: string): Promise<[LocalCluster, LocalCluster]> => {
    const archive = archiveIn(directory, `${first}-archive`);
    return [await sites.add(first, 1, archive), await sites.add(second, 1, archive)];
  };
  let [from, to] = [await addPair('rome', 'oslo'), await addPair('paris', 'lyon')];
  const name = must(tenants.busy[0], 'a tenant');
  const file = join(directory, 'tenant.invitation');
  const move: PauseEvent = {
    async prepare() {
      const { invitation } = await to[0].call('invitation-create', { kind: 'tenant', invitee: name });
      writeFileSync(file, invitation, { mode: 0o600 });
    },
    async run() {
      await at(from[0], 'tenant', 'move', name, '--invitation-file', file);
      [from, to] = [to, from];
    },
  };
  return layoutOf(sites, tenants, {
    events: { move },
    async start() {
      await Promise.all([sites.pair(...from, true), sites.pair(...to, true)]);
      await sites.serve(from[0]);
    },
    recover: () =>
      until(
        'the tenant to be protected',
        async () => (await sites.wouldFailOver(from[0])) && sites.isProtected(...from),
      ),
  });
}
