/** With automatic failover, how soon commits go on after the loss of either site, and what is certified. */
import type { LossCertificate, TenantInfo } from '../../../src/api/tenant-types.ts';
import { attention } from '../../../src/api/status/tenant-attention.ts';
import { FailoverControl } from '../../../src/ops/auto-failover/failover-control.ts';
import { PromotionBatch } from '../../../src/replica/leader/promotion-batch.ts';
import { SiteLease } from '../../../src/replica/sites/site-lease.ts';
import { promotionBatch } from '../../../src/role/limits.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import type { Mutant } from '../mutation.ts';
import { misreport, wrap } from '../patch.ts';
import type { Cost } from './costs.ts';
import { SimObserver } from './observer.ts';
import { check, enable, mustKeep, protect, untilArmed } from './protected-runs.ts';
import { SiteRoles, type SiteRolesOptions } from './site-roles.ts';

const timeoutMs = 1_000;

const armedPair = (
  options: SiteRolesOptions,
  others: 'leave' | 'block',
  script: (world: SiteRoles) => Promise<void>,
) =>
  new SiteRoles(options, async world => {
    new SimObserver(world.scheduler);
    await protect(world, 'maximum-availability', timeoutMs);
    await enable(world, others);
    await untilArmed(world, world.b);
    await script(world);
  }).run();

async function mustTakeAtMost(world: SiteRoles, ms: number, what: string, work: () => Promise<unknown>) {
  const since = world.scheduler.now;
  await work();
  const tookMs = Math.round(world.scheduler.now - since);
  world.tell(`${what} took ${tookMs} ms`);
  check(tookMs <= ms, `${what} took ${tookMs} ms`);
}

/** The link stalls for a few seconds. One tenant is busy, and one is idle. */
const stalledLink = (seed = 1, trace?: (line: string) => void) =>
  armedPair({ tenants: 2, seed, trace }, 'leave', async world => {
    const { a, b, network, scheduler } = world;
    const levelOf = async (name: string) =>
      (await world.call<TenantInfo>(a, 'tenant-show', { name })).protection?.level;
    await world.mustWrite(a, 't0');
    network.partition(a.hosts, b.hosts);
    await mustTakeAtMost(world, timeoutMs + 150, 'X12: the commit', () => world.mustWrite(a, 't0'));
    await scheduler.sleep(2_000);
    check((await levelOf('t1')) === 'maximum-availability', 'X12: an idle tenant has degraded');
    network.heal();
    await mustTakeAtMost(world, 5_000, 'X12: rearming', () =>
      world.eventually('t0 is protected', async () => (await levelOf('t0')) === 'maximum-availability'),
    );
    await scheduler.sleep(500);
    world.kill(a);
    for (const name of world.names) await mustKeep(world, b, name, 'X2');
  });

/** One tenant degrades just before its site dies, which leaves the failover to an operator. */
export const operatorAfterDegrade = (cools: boolean, isOverridden = false) =>
  armedPair({ tenants: 3, cools }, 'block', async world => {
    const { a, b, network } = world;
    if (cools) await world.untilCold();
    await world.mustWrite(a, 't0');
    network.partition(a.hosts, b.hosts);
    await world.mustWrite(a, 't0');
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: isOverridden ? ['primary'] : [] });
    const { protection } = await world.call<LossCertificate>(b, 'certificate', { name: 't0' });
    check(protection?.verdict === 'uncertified', 'P1: a tenant that has degraded is certified');
    if (!isOverridden) for (const name of ['t1', 't2']) await mustKeep(world, b, name, 'P1');
  });

/** Kills the primary's site, and waits until the other one has promoted, claimed and archived every tenant. */
async function failOver(world: SiteRoles): Promise<void> {
  const { a, b, names, scheduler } = world;
  const concernsTenant = await world.concerns(names);
  world.kill(a);
  const costs = await scheduler.costs.during(async () => {
    await world.untilAll(b, 'are promoted', ({ role }) => role === 'PRIMARY');
    for (const name of names) await mustKeep(world, b, name, 'X2');
    await scheduler.sleep(promotionBatch.lullMs + 600);
  });
  const tenants = await world.call<TenantInfo[]>(b, 'tenant-list');
  const decidedMicros = Math.max(...tenants.map(({ failover }) => failover?.time ?? 0));
  const decidedAt = scheduler.now - (b.servers[0].serving.parts.host.clock.wall() - decidedMicros) / 1_000;
  const isEarly = ({ at, what }: Cost): boolean =>
    at < decidedAt + (what.startsWith('put') ? promotionBatch.lullMs / 2 : 0);
  const early = costs.find(cost => cost.kind === 'archive' && concernsTenant(cost) && isEarly(cost));
  check(early === undefined, `X13: ${early?.what} was requested before the promotions had ended`);
  for (const name of names) {
    const { epoch } = await (await world.fenceOf(b, name)).head();
    check(epoch === 2, `X13: the epoch of ${name} is not claimed`);
  }
  await mustTakeAtMost(world, 1_000, 'X13: archiving', () =>
    world.untilAll(b, 'are archived', ({ logMode }) => logMode === 'ARCHIVELOG'),
  );
}

/** The primary's site dies, and returns. */
export const lostPrimary = (sizes: readonly [number, number] = [1, 1], trace?: (line: string) => void) =>
  armedPair({ tenants: 3, sizes, trace }, 'leave', async world => {
    await failOver(world);
    await world.start(world.a);
    await mustTakeAtMost(world, 5_000, 'X6: rearming', () => untilArmed(world, world.a));
  });

/** The archive has a commit that the standby lacks, and that was therefore never acknowledged. */
export const archiveAhead = (trace?: (line: string) => void) =>
  armedPair({ tenants: 1, trace }, 'leave', async world => {
    const { a, b, scheduler } = world;
    world.network.partition(a.hosts, b.hosts);
    const writing = world.write(a, 't0');
    await scheduler.sleep(100);
    const { archive, log } = a.servers[0].serving.parts.registry.get('t0');
    await archive.flushTo(log.state().end.lsn, 500);
    await failOver(world);
    check(!(await writing), 'P2: a commit was acknowledged without the standby');
    const promoted = b.servers[0].serving.parts.registry.get('t0');
    const { lsn, checksum } = promoted.log.state().end;
    await promoted.archive.inspectAndFlushTo(lsn, 5_000);
    const { end } = await (await world.fenceOf(b, 't0')).head();
    check(end?.checksum === checksum, 'X13: the archive does not end with the new history');
    const info = await world.call<TenantInfo>(b, 'tenant-show', { name: 't0' });
    check(!/archive/.test(attention(info)), `X13: ${attention(info)}`);
  });

/** Both sites are lost, a third one takes a tenant from the archive, and the standby's site returns. */
const overtakenStandby = () =>
  armedPair({ tenants: 2 }, 'leave', async world => {
    const { a, b, scheduler } = world;
    world.kill(b);
    world.kill(a);
    await scheduler.sleep(60_000);
    await world.start(b);
    await world.untilAll(b, 'are open', ({ standby }) => standby !== null);
    await world.claimAsThirdSite(b, 't0');
    await mustKeep(world, b, 't1', 'X2');
    const { failover } = await world.call<TenantInfo>(b, 'tenant-show', { name: 't0' });
    check(failover === undefined, "X13: t0 has opened over a third site's claim");
  });

const once = { seed: 1, seedsMax: 1 };

export const promptMutants: readonly Mutant[] = [
  {
    mistake: 'a stalled standby gets as long as an idle one',
    patches: [
      wrap(
        PrimaryCore.prototype,
        it => it.stallLeftMs,
        () => Number.POSITIVE_INFINITY,
      ),
    ],
    script: () => stalledLink(),
    caughtBy: /^X12: the commit/,
    ...once,
  },
  {
    mistake: 'an idle standby gets no longer than a stalled one',
    patches: [
      misreport(
        PrimaryCore.prototype,
        it => it.graceMs,
        (_, core) => core.record.timeoutMs,
      ),
    ],
    script: () => stalledLink(),
    caughtBy: /^X12: an idle/,
    ...once,
  },
  {
    mistake: "an operator's failover certifies from a promise that is waived",
    patches: [
      wrap(
        FailoverControl.prototype,
        it => it.areKept,
        async (_, promises) => promises.map(() => true),
      ),
    ],
    script: () => operatorAfterDegrade(false),
    caughtBy: /^P1/,
    ...once,
  },
  {
    mistake: 'claims and archivers do not wait for the other promotions',
    patches: [
      wrap(
        PromotionBatch.prototype,
        it => it.noteStep,
        () => Promise.resolve(),
      ),
    ],
    script: () => lostPrimary(),
    caughtBy: /^X13.*requested/,
    ...once,
  },
  {
    mistake: 'a failover that is long overdue does not read the archive',
    patches: [
      misreport(
        SiteLease.prototype,
        it => it.held,
        grant => grant && { ...grant, failoverMs: 3_600_000 },
      ),
    ],
    script: overtakenStandby,
    caughtBy: /^X13.*third site/,
    ...once,
  },
];
