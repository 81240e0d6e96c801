/**
 * The faults and the operator's commands of the whole-product test. A new one is a row in one of the two
 * tables.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SimRandom } from '../../support/sim/random.ts';
import { type Deployment, type Layout, thresholdMs } from './deployment.ts';
import { rehearse } from './rehearsal.ts';
import { hostOf, type Site } from './site.ts';

export interface Scene {
  readonly deployment: Deployment;
  readonly random: SimRandom;
  /** The tenant that this round is about, and its sites at the start of the round. */
  readonly tenant: string;
  readonly primary: Site;
  readonly standby: Site;
  /** One of the two, drawn for this event. */
  readonly site: Site;
}

export interface Event {
  readonly weight: number;
  readonly needs?: (layout: Layout) => boolean;
  run(scene: Scene): unknown;
}

const withObserver = ({ hasObserver }: Layout) => hasObserver;
const dayMs = 86_400_000;

function setLinkBetweenSites({ primary, standby }: Scene, change: object): void {
  primary.setLink(standby.name, change);
  standby.setLink(primary.name, change);
}

function pause({ site }: Scene): void {
  for (const server of site.cluster.running) server.pause();
}

const start = ({ cluster }: Site) => Promise.all(cluster.servers.map(server => server.start()));

/** A server loses its disk and starts empty, as the runbook says. A second loss would take the majority. */
async function replaceServer({ deployment, site, random }: Scene): Promise<void> {
  const { cluster } = site.cluster.servers.length > 1 ? site : deployment.otherThan(site);
  if (deployment.hasLostDisk) return;
  deployment.hasLostDisk = true;
  const server = random.pick(cluster.servers);
  await server.kill();
  server.wipe();
  await server.start();
}

async function stepClock({ site }: Scene, clockStepMs: number): Promise<void> {
  site.setHost({ clockStepMs });
  await sleep(3_000);
  site.setHost({ clockStepMs: 0 });
}

/** Apart from a restart and a clock step, a fault lasts until the end of its round. */
export const faults: Record<string, Event> = {
  kill: { weight: 2, run: ({ site }) => site.cluster.kill() },
  pause: { weight: 2, run: pause },
  restart: { weight: 2, run: ({ site }) => site.cluster.kill().then(() => start(site)) },
  'replace a server': {
    weight: 4,
    needs: ({ servers }) => servers.some(count => count > 1),
    run: replaceServer,
  },
  'new address': {
    weight: 2,
    async run({ deployment, site }) {
      // If both sites move before they have met again, neither can find the other.
      if (deployment.moved === deployment.otherThan(site)) return;
      deployment.moved = site;
      await site.cluster.stop();
      await deployment.move(site);
      await start(site);
    },
  },
  'slow link': { weight: 3, run: scene => setLinkBetweenSites(scene, { roundTripMs: 1_200 }) },
  'silent link': { weight: 2, run: scene => setLinkBetweenSites(scene, { isSilent: true }) },
  'slow lookups': {
    weight: 2,
    run: ({ deployment, site }) =>
      site.setHost({
        lookupMs: { [hostOf(deployment.otherThan(site).name)]: 5_050, [hostOf('observer')]: 5_050 },
      }),
  },
  'hanging lookup of the observer': {
    weight: 1,
    needs: withObserver,
    run: ({ site }) => site.setHost({ lookupMs: { [hostOf('observer')]: dayMs } }),
  },
  'silent link to the observer': {
    weight: 1,
    needs: withObserver,
    run: ({ site }) => site.setLink('observer', { isSilent: true }),
  },
  'kill the observer': {
    weight: 1,
    needs: withObserver,
    run: ({ deployment }) => deployment.observer.kill(),
  },
  'clock a day ahead': { weight: 2, run: scene => stepClock(scene, dayMs) },
  'clock a day behind': { weight: 1, run: scene => stepClock(scene, -dayMs) },
};

async function runIfUp({ deployment }: Scene, site: Site, command: string): Promise<void> {
  if (site.isUp) await deployment.run(site, command);
}

function changeRole(scene: Scene, verb: string, options = ''): Promise<void> {
  const one = scene.tenant === 'busy' ? `group ${verb} pair` : `${verb} ${scene.tenant}`;
  return runIfUp(scene, scene.standby, scene.random.pick([one, `${verb} --all`]) + options);
}

async function failOver(scene: Scene): Promise<void> {
  const { deployment, primary, standby } = scene;
  const { hasObserver, hasArchive } = deployment.layout;
  const isCutOff = primary.isPaused || (primary.isUp && standby.isCutOffFrom(primary.name) && !hasArchive);
  if (isCutOff && !hasObserver)
    for (const history of deployment.histories) history.mayHaveTwoPrimaries = true;
  await changeRole(scene, 'failover', isCutOff || !primary.isUp ? deployment.primaryDown : '');
  // A second primary needs time to show.
  await sleep(3_000);
}

/** Starts a switchover, and interrupts it at a drawn moment after a site has reported it. */
async function interruptSwitchover(scene: Scene, interrupt: () => unknown): Promise<void> {
  const { deployment, random, standby, tenant } = scene;
  const delayMs = random.between(0, 300);
  let hasEnded = !standby.isUp;
  const command = changeRole(scene, 'switchover').finally(() => {
    hasEnded = true;
  });
  const hasBegun = async () =>
    hasEnded || (await standby.cluster.call('tenant-show', { name: tenant })).switchoverStatus !== 'NORMAL';
  while (!(await hasBegun().catch(() => true))) await sleep(10);
  await sleep(delayMs);
  deployment.note('  interrupt');
  await Promise.all([interrupt(), command]);
}

async function stall(scene: Scene): Promise<void> {
  const paused = scene.site.cluster.running;
  pause(scene);
  await sleep(thresholdMs + 2_000);
  for (const server of paused) server.resume();
}

async function rewind({ deployment, primary, tenant }: Scene): Promise<void> {
  const period = { fromMs: performance.now(), toMs: Number.POSITIVE_INFINITY };
  const info = primary.isUp
    ? await primary.cluster.call('tenant-show', { name: tenant }).catch(() => null)
    : null;
  if (info?.role !== 'PRIMARY' || info.writesRefused !== null) return;
  deployment.histories.find(history => history.tenant === tenant)?.rewound.push(period);
  const { code } = await deployment.run(primary, `tenant rewind ${tenant} --until-scn ${info.syncScn}`);
  // After an unknown outcome, the period lasts until the next audit.
  if (code !== 5) period.toMs = performance.now();
}

/** The migration would fail if any tenant ran it twice. */
async function migrate({ deployment, primary }: Scene): Promise<void> {
  if (!primary.isUp) return;
  const result = await deployment.run(primary, 'sql --all --migration once -e', 'CREATE TABLE once (n INT)');
  assert.doesNotMatch(JSON.stringify(result), /OBS_SQL_TABLE_EXISTS/);
}

/** A tenant of its own comes and goes. Any step may be refused, but an erase leaves nothing to bring back. */
async function dropAndErase({ deployment, primary, random }: Scene): Promise<void> {
  const name = `brief-${random.between(0, 1_000_000)}`;
  const succeeds = async (command: string) => (await deployment.run(primary, `tenant ${command}`)).code === 0;
  if (!primary.isUp || !(await succeeds(`create ${name}`))) return;
  if (await succeeds(`drop ${name} --yes`)) await succeeds(`undrop ${name}`);
  if (await succeeds(`erase ${name} --yes`)) assert.equal(await succeeds(`undrop ${name}`), false);
}

/** None has an override, and any may be refused. */
export const commands: Record<string, Event> = {
  failover: { weight: 6, run: failOver },
  switchover: { weight: 2, run: scene => changeRole(scene, 'switchover') },
  'switchover and a kill': {
    weight: 2,
    run: scene => interruptSwitchover(scene, () => scene.site.cluster.kill()),
  },
  'switchover and a stall': { weight: 1, run: scene => interruptSwitchover(scene, () => stall(scene)) },
  resume: { weight: 1, run: scene => runIfUp(scene, scene.site, 'resume --all') },
  rollback: { weight: 1, run: scene => runIfUp(scene, scene.site, 'rollback --all') },
  reinstate: { weight: 1, run: scene => runIfUp(scene, scene.site, 'reinstate --all') },
  backup: {
    weight: 1,
    needs: ({ hasArchive }) => hasArchive,
    run: scene => runIfUp(scene, scene.primary, `backup ${scene.tenant}`),
  },
  'protection policy': {
    weight: 1,
    run(scene) {
      const mode = scene.random.pick(['maximum-availability', 'maximum-performance']);
      return runIfUp(scene, scene.site, `protection --all ${mode} --standby-timeout 5s`);
    },
  },
  rewind: { weight: 1, needs: ({ hasArchive }) => hasArchive, run: rewind },
  'drop, undrop and erase': { weight: 1, needs: ({ hasObserver }) => !hasObserver, run: dropAndErase },
  rehearsal: { weight: 1, needs: ({ hasArchive }) => hasArchive, run: rehearse },
  migration: { weight: 1, run: migrate },
  'size limit': { weight: 1, run: scene => runIfUp(scene, scene.primary, 'tenant limit --all --size 1GiB') },
  balance: { weight: 1, run: scene => runIfUp(scene, scene.site, 'cluster balance') },
  'wait for the observer': { weight: 2, needs: withObserver, run: () => sleep(thresholdMs + 3_000) },
};
