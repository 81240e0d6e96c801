/**
 * A site's failover while clients wait for every tenant (Z19), and its switchover on a busy processor (Z20).
 * Even seeds fail over to a cluster.
 */
import { mustSucceed } from '../../../src/lab/paired-sites.ts';
import { SiteChange } from '../../../src/ops/role-change/site-change.ts';
import { SwitchoverPace } from '../../../src/ops/role-change/switchover-pace.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, wrap } from '../patch.ts';
import { totals } from './costs.ts';
import { Violation } from './history.ts';
import { SiteRoles } from './site-roles.ts';

const tenants = 24;
/** A promotion then takes longer than it takes the root service to hear of the clients. */
const archiveLatencyMs = 50;

/** Returns how many promotions had begun when the first one ended. */
async function promotionsTogether(failover: () => Promise<unknown>): Promise<number> {
  let begun = 0;
  let together: number | undefined;
  const undo = applyPatches([
    wrap(
      TenantHandlers.prototype,
      it => it.activateStandby,
      (real, ...request) => {
        begun += 1;
        return real(...request).finally(() => (together ??= begun));
      },
    ),
  ]);
  await failover().finally(undo);
  return together ?? 0;
}

/** The counts include `commits in sys`, from the command's start until every client has written. */
export async function runDemand(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  let commits = 0;
  const world = new SiteRoles({ tenants, sizes: [1, seed % 2 === 0 ? 3 : 1], seed, trace }, async () => {
    const { a, b, names, scheduler } = world;
    world.kill(a);
    await scheduler.sleep(5_000);
    world.archive.latencyMs = archiveLatencyMs;
    const client = async (name: string): Promise<void> => {
      while (!(await world.write(b, name))) await scheduler.sleep(20);
    };
    const command = () =>
      world.changeRoles(b, { kind: 'failover', overrides: ['primary'], parallel: 1 }).then(mustSucceed);
    const stopCosts = scheduler.costs.record();
    const together = await promotionsTogether(() => Promise.all([command(), ...names.map(client)]));
    commits = totals(stopCosts()).sysCommit;
    if (together < tenants)
      throw new Violation(`Z19: ${together} of ${tenants} tenants in demand were promoted together`);
    await world.start(a);
    for (const name of names) {
      if (await world.write(a, name)) throw new Violation(`Z2: ${name} takes writes at both sites`);
      if ((await world.missing(b, name)).length > 0) throw new Violation(`${name} has lost a commit`);
    }
    world.count('failovers');
  });
  return { ...(await world.reversed(isReversed).run()), 'commits in sys': commits };
}

/** Each switchover needs this much time of one processor, which they all share. */
const switchoverCpuMs = 600;

function switchOverOnOneProcessor(seed: number): Promise<Record<string, number>> {
  const world = new SiteRoles({ tenants: 8, seed }, async () => {
    let [running, together] = [0, 0];
    const undo = applyPatches([
      wrap(
        TenantHandlers.prototype,
        it => it.switchover,
        async (real, ...request) => {
          running += 1;
          together = Math.max(together, running);
          for (let leftMs = switchoverCpuMs; leftMs > 0; leftMs -= 50 / running)
            await world.scheduler.sleep(50);
          return real(...request).finally(() => (running -= 1));
        },
      ),
    ]);
    await world.changeRoles(world.b, { kind: 'switchover' }).then(mustSucceed).finally(undo);
    if (together !== 2) throw new Violation(`Z20: ${together} switchovers shared one processor`);
  });
  return world.run();
}

export const demandMutants: readonly Mutant[] = [
  {
    mistake: 'a tenant that clients ask for waits for one of the slots of the command',
    patches: [
      wrap(
        SiteChange.prototype,
        it => it.startEarly,
        () => null,
      ),
    ],
    caughtBy: /Z19/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'more tenants switch over at a time, however long each takes',
    patches: [
      wrap(
        SwitchoverPace.prototype,
        it => it.switched,
        real => real(0),
      ),
    ],
    caughtBy: /Z20/,
    script: switchOverOnOneProcessor,
    seed: 1,
    seedsMax: 1,
  },
];
