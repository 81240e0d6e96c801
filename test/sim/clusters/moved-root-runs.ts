/** The root service moves during a role change of a whole site (W27). The seed chooses the script and fault. */
import type { RoleChangeOutcome, SiteInfo } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { SiteCatalogue } from '../../../src/ops/catalogue/site-catalogue.ts';
import { RoleBatch } from '../../../src/ops/role-change/role-batch.ts';
import { SiteChange } from '../../../src/ops/role-change/site-change.ts';
import { SiteControl } from '../../../src/ops/site/site-control.ts';
import { namesOf } from '../../../src/ops/role-change/site-plan.ts';
import { SimRandom } from '../../support/sim/random.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, wrap } from '../patch.ts';
import { call } from './cli.ts';
import { Violation } from './history.ts';
import type { Server } from './server.ts';
import { SiteRoles } from './site-roles.ts';

type Script = (world: SiteRoles, random: SimRandom) => Promise<void>;

const rootOf = ({ b }: SiteRoles): Server =>
  must(
    b.servers.find(({ serving }) => serving !== null && serving.parts.cold.roles !== null),
    'the server of the root service',
  );

const callAt = <Result>({ serving }: Server, name: Parameters<typeof call>[1], input = {}): Promise<Result> =>
  call(must(serving, 'a server that serves'), name, input) as Promise<Result>;

function isolate({ b, network }: SiteRoles, server: Server): void {
  const hosts = Map.groupBy(b.hosts, (_, index) => b.servers[index] === server);
  network.partition(hosts.get(true) ?? [], hosts.get(false) ?? []);
}

/** Starts the command. Resolves when it is in the journal, and `ended` tenants have their outcomes. */
async function begin(
  { scheduler }: SiteRoles,
  caller: Server,
  kind: string,
  ended: number,
): Promise<{ readonly result: Promise<RoleChangeOutcome[] | string> }> {
  let countEnded = (): number => -1;
  const undo = applyPatches([
    wrap(
      SiteChange.prototype,
      it => it.run,
      function (real, plan) {
        undo();
        countEnded = () => plan.flatMap(namesOf).filter(name => !this.isPending(name)).length;
        return real(plan);
      },
    ),
  ]);
  const result = callAt<RoleChangeOutcome[]>(caller, 'site-role-change', {
    kind,
    parallel: 1,
    overrides: ['primary'],
  }).catch((error: unknown) => (isObError(error) ? error.code : Promise.reject(error)));
  do await scheduler.sleep(2);
  while (countEnded() < ended);
  return { result };
}

const moved =
  (kind: 'switchover' | 'failover', fault: 'crash' | 'isolation', ended: number): Script =>
  async (world, random) => {
    const { a, b, scheduler, names } = world;
    if (kind === 'failover') world.kill(a);
    const root = rootOf(world);
    const other = must(
      b.servers.find(each => each !== root),
      'another server',
    );
    const { result } = await begin(world, fault === 'isolation' ? root : other, kind, ended);
    await scheduler.sleep(random.between(0, 20));
    if (fault === 'crash') root.kill();
    else {
      isolate(world, root);
      await scheduler.sleep(random.between(5_000, 7_000));
      world.network.heal();
    }
    const outcomes = await result;
    world.tell(JSON.stringify(outcomes));
    if (typeof outcomes === 'string') throw new Violation(`W27: the ${kind} has ended with ${outcomes}`);
    const left = names.filter(name => outcomes.find(each => each.tenant === name)?.state !== 'done');
    if (left.length > 0) throw new Violation(`W27: the ${kind} does not report [${left.join()}] as done`);
    if ((await callAt<SiteInfo>(other, 'site-status')).interrupted !== null)
      throw new Violation(`W27: the ${kind} still counts as interrupted`);
    if (kind === 'failover') await world.start(a);
    for (const name of names) {
      await world.mustWrite(b, name);
      if (await world.write(a, name)) throw new Violation(`W1: ${name} takes writes at both sites`);
      if ((await world.missing(b, name)).length > 0) throw new Violation(`${name} has lost a commit`);
    }
    world.count(`continued ${kind}s`);
  };

/** An operator cancels the command after the next root service has accepted it, and before it continues. */
const cancelled: Script = async world => {
  const { b, scheduler } = world;
  const root = rootOf(world);
  const other = must(
    b.servers.find(each => each !== root),
    'another server',
  );
  const { result } = await begin(world, root, 'switchover', 1);
  let isHeld = true;
  const undo = applyPatches([
    wrap(
      SiteCatalogue.prototype,
      it => it.account,
      async (real, request, change) => {
        while (isHeld && request.kind === 'switchover') await scheduler.sleep(100);
        return real(request, change);
      },
    ),
  ]);
  isolate(world, root);
  await scheduler.sleep(7_000);
  world.network.heal();
  await scheduler.sleep(30_000);
  undo();
  await callAt(other, 'site-role-change', { kind: 'rollback' });
  isHeld = false;
  const outcome = await result;
  const tenants = await callAt<TenantInfo[]>(other, 'tenant-list');
  // The first had switched, and the second may have begun. The other warm tenant and the cold ones had not.
  const primaries = tenants.filter(({ name, role }) => name !== 'sys' && role === 'PRIMARY').length;
  if (primaries > 2) throw new Violation(`W27: ${primaries} tenants of a cancelled command have switched`);
  if (outcome !== 'OBS_CLUSTER_OUTCOME_UNKNOWN')
    throw new Violation(`W27: a cancelled command has ended with ${JSON.stringify(outcome)}`);
  world.count('cancelled commands');
};

const scripts = [
  moved('failover', 'isolation', 1),
  cancelled,
  moved('failover', 'crash', 1),
  moved('switchover', 'isolation', 1),
  moved('switchover', 'crash', 2),
  moved('failover', 'crash', 0),
];

/** Three tenants are in use, and three are cold. */
export function runMovedRoot(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  return new SiteRoles({ tenants: 6, cools: true, sizes: [1, 3], seed, trace }, async world => {
    await world.untilCold();
    for (const server of world.servers) server.coolAfter(600_000);
    for (const name of world.names.slice(0, 3)) await world.mustWrite(world.a, name);
    await world.scheduler.sleep(2_000);
    await scripts[(seed - 1) % scripts.length](world, new SimRandom(seed));
  })
    .reversed(isReversed)
    .run();
}

const accepted = new WeakSet<object>();

export const movedRootMutants: readonly Mutant[] = [
  {
    mistake: 'the next root service does not recognise the command in the journal',
    patches: [
      wrap(
        SiteControl.prototype,
        it => it.changeRoles,
        (real, request, progress) =>
          real(request.isResent === true ? { ...request, commandId: 'another' } : request, progress),
      ),
    ],
    caughtBy: /W27: the failover has ended with/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'a command that was cancelled starts again at the next root service',
    patches: [
      wrap(
        SiteControl.prototype,
        it => it.changeRoles,
        (real, request, progress) => real({ ...request, isResent: false }, progress),
      ),
    ],
    caughtBy: /W27: \d tenants of a cancelled command/,
    seed: 2,
    seedsMax: 1,
  },
  {
    mistake: 'a resent command is looked up in the journal only when it arrives',
    patches: [
      wrap(
        RoleBatch.prototype,
        it => it.mustAccept,
        (real, command) => {
          if (!accepted.has(command)) real(command);
          accepted.add(command);
        },
      ),
    ],
    caughtBy: /W27: \d tenants of a cancelled command/,
    seed: 2,
    seedsMax: 1,
  },
  {
    mistake: 'a former root service goes on starting role changes',
    patches: [
      wrap(
        RoleBatch.prototype,
        it => it.stop,
        () => {},
      ),
    ],
    caughtBy: /W27: \d tenants of a cancelled command/,
    seed: 2,
    seedsMax: 1,
  },
];
