/**
 * Two sites as `init` and `join` leave them: only the first has a default archive. Odd seeds move the tenants to
 * the joined site first. Every script must hold in both directions.
 */
import type { SiteRoleChange } from '../../../src/api/site/site-types.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { ObError } from '../../../src/base/errors.ts';
import { ArchiveExchange } from '../../../src/ops/catalogue/archive-exchange.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { RoleBatch } from '../../../src/ops/role-change/role-batch.ts';
import { SiteStore } from '../../../src/ops/site/site-store.ts';
import { SimRandom } from '../../support/sim/random.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, wrap } from '../patch.ts';
import { Violation } from './history.ts';
import { codeOf, signUp } from './name-runs.ts';
import { paceScratchWork } from './scratch-pace.ts';
import type { Site } from './server.ts';
import { findings, run } from './site-commands.ts';
import { SiteRoles } from './site-roles.ts';

interface Roles {
  readonly primary: Site;
  readonly standby: Site;
}

type Script = (world: SiteRoles, roles: Roles) => Promise<void>;

function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

export async function untilBackedUp(world: SiteRoles, site: Site, name: string): Promise<void> {
  await world.eventually(`${name} has a backup`, async () => !!(await world.call(site, 'backup', { name })));
  await world.scheduler.sleep(5_000);
}

/** Gives only the first site a default archive, in a world without one, and makes `primary` the primary site. */
export async function joinSites(world: SiteRoles, primary: Site): Promise<void> {
  await world.call(world.a, 'archive-default', { dest: world.archive.location });
  for (const name of world.names) await untilBackedUp(world, world.a, name);
  if (primary !== world.a) await world.changeRoles(primary, { kind: 'switchover' });
  await world.untilAll(primary, 'are archived', ({ logMode }) => logMode === 'ARCHIVELOG');
  await world.scheduler.sleep(5_000);
}

/** While the standby's site is down, a customer signs up, tenants are dropped, and the primary's site is lost. */
async function loseAfterSignUp(world: SiteRoles, { primary, standby }: Roles, dropped: readonly string[]) {
  world.kill(standby);
  await signUp(world, primary, 'acme');
  await world.mustWrite(primary, 'acme');
  for (const name of dropped) await world.call(primary, 'tenant-drop', { name, withStandbys: true });
  await untilBackedUp(world, primary, 'acme');
  world.kill(primary);
}

async function mustTakeCustomer(world: SiteRoles, site: Site, dropped: readonly string[]): Promise<void> {
  const outcomes = await world.changeRoles(site, { kind: 'failover', overrides: ['primary'] });
  const stateOf = (name: string) => outcomes.find(({ tenant }) => tenant === name)?.state;
  check(stateOf('acme') === 'done', 'W28: the failover has not taken a customer from the archive');
  check(stateOf('(new tenants)') === undefined, 'W28: the failover doubts an archive that it has read');
  await world.mustWrite(site, 'acme');
  check((await world.missing(site, 'acme')).length === 0, 'W28: the customer lacks an archived row');
  for (const name of dropped)
    check(!(await world.write(site, name)), `W28: the failover has opened the dropped tenant ${name}`);
  world.count(`failovers at the ${site === world.a ? 'first' : 'joined'} site`);
}

const archivedCustomer: Script = async (world, roles) => {
  await loseAfterSignUp(world, roles, ['t1']);
  await world.start(roles.standby);
  const repeat = await codeOf(world.call(roles.standby, 'tenant-create', { name: 'acme' }));
  await mustTakeCustomer(world, roles.standby, ['t1']);
  check(repeat === 'OBS_SERVER_TENANT_EXISTS', `W21: the name of an archived tenant gave ${repeat}`);
};

/** No tenant is left that has changed roles, or that both sites have. */
const onlyCustomer: Script = async (world, roles) => {
  await loseAfterSignUp(world, roles, world.names);
  await world.start(roles.standby);
  await mustTakeCustomer(world, roles.standby, world.names);
};

const unreadArchive =
  (state: 'silent' | 'empty'): Script =>
  async (world, roles) => {
    const { standby } = roles;
    await loseAfterSignUp(world, roles, []);
    world.archive.fail(state, [standby]);
    await world.start(standby);
    const outcomes = await world.changeRoles(standby, {
      kind: 'failover',
      overrides: ['primary', 'archive'],
    });
    check(
      outcomes.some(({ tenant, state }) => tenant === '(new tenants)' && state === 'incomplete'),
      'W28: the failover has not said that it could read no archive',
    );
    const statusSays = async (text: string): Promise<boolean> => {
      await world.scheduler.sleep(60_000);
      return (await findings(world, standby)).some(({ subject, problem }) =>
        `${subject}: ${problem}`.includes(text),
      );
    };
    check(
      await statusSays('its archive was not read'),
      'W28: status does not say that the archive is unread',
    );
    world.archive.heal();
    check(await statusSays('acme: this tenant of'), 'W28: status does not name the customer in the archive');
    await mustTakeCustomer(world, standby, []);
  };

/** Runs a promotion of all tenants, each of which must then serve if its outcome says so. */
async function mustReportTruly(world: SiteRoles, site: Site, kind: SiteRoleChange['kind']): Promise<void> {
  const overrides = kind === 'resume' ? ['primary' as const] : [];
  for (const { tenant, state } of await world.changeRoles(site, { kind, overrides }))
    if (state === 'done' || state === 'skipped')
      check(await world.write(site, tenant), `W29: ${tenant} is ${state}, and takes no write`);
}

/** The old site restarts after a failover, and an operator switches back before it has heard of that. */
const earlySwitchBack =
  (isCutOff: boolean): Script =>
  async (world, { primary, standby }) => {
    const { network, archive } = world;
    world.kill(primary);
    await world.changeRoles(standby, { kind: 'failover', overrides: ['primary'] });
    await world.mustWrite(standby, 't0');
    if (isCutOff) {
      network.partition(primary.hosts, standby.hosts);
      archive.fail('silent', [primary]);
    }
    await world.start(primary);
    for (const kind of ['switchover', 'failover'] as const)
      await world.eventually(`the ${kind} is accepted`, () =>
        mustReportTruly(world, primary, kind).then(() => true),
      );
    world.count('switches back to a replaced primary');
  };

/** The link fails after the old site has given its cold tenants up, and before its response arrives. */
const lostHandover: Script = async (world, { primary, standby }) => {
  const { network } = world;
  const cut = wrap(
    ColdRoles.prototype,
    it => it.give,
    async (real, site, request) => {
      const tokens = await real(site, request);
      if (tokens.length > 0) network.partition(primary.hosts, standby.hosts);
      return tokens;
    },
  );
  const undo = applyPatches([cut]);
  const first = await run(standby, 'switchover --all').finally(undo);
  check(first.exitCode === 5, `W29: an interrupted handover has exited with ${first.exitCode}`);
  for (const line of ['switchover t0', 'resume t0', 'rollback t0', 'resume --all', 'rollback --all']) {
    const { exitCode, output } = await run(standby, line);
    check(exitCode === 5, `W29: ${line} has exited with ${exitCode} during a handover: ${output}`);
  }
  network.heal();
  for (const name of world.names) await world.mustWrite(standby, name);
  world.count('interrupted handovers');
};

/** An operator rolls back one tenant of an interrupted failover, and resumes the rest. */
const singleRollback: Script = async (world, { primary, standby }) => {
  world.kill(primary);
  const refusal = new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'the archive', why: 'it is away' });
  const undo = applyPatches([
    wrap(
      EpochFence.prototype,
      it => it.claimEpoch,
      () => Promise.reject(refusal),
    ),
  ]);
  const { exitCode } = await run(standby, 'failover --all --primary-down').finally(undo);
  check(exitCode === 5, `W29: a failover that stopped at its claim has exited with ${exitCode}`);
  await world.call(standby, 'rollback', { name: 't0' });
  await mustReportTruly(world, standby, 'resume');
  check(!(await world.write(standby, 't0')), 'W27: resume has promoted a tenant that was rolled back');
  await world.mustWrite(standby, 't1');
};

const returnInReach = earlySwitchBack(false);

const scripts = [
  archivedCustomer,
  onlyCustomer,
  unreadArchive('silent'),
  unreadArchive('empty'),
  earlySwitchBack(true),
  returnInReach,
  lostHandover,
  singleRollback,
];

/** The first seeds run each script in both directions on the fewest servers. Later ones draw the rest. */
export function runEqualSites(seed: number, trace?: (line: string) => void): Promise<Record<string, number>> {
  const random = new SimRandom(seed);
  const script = scripts[Math.floor((seed - 1) / 2) % scripts.length] ?? archivedCustomer;
  const isDrawn = seed > 2 * scripts.length;
  const size = (): number => (isDrawn && random.chance(3, 10) ? 3 : 1);
  const needsCold = script === lostHandover || script === returnInReach;
  const cools = needsCold || (isDrawn && script !== singleRollback && random.chance(1, 2));
  const options = { tenants: 2, sizes: [size(), size()] as const, cools, hasArchive: false, seed, trace };
  const sites = new SiteRoles(options, async world => {
    const [primary, standby] = seed % 2 === 1 ? [world.b, world.a] : [world.a, world.b];
    await joinSites(world, primary);
    if (cools) await world.untilCold();
    await script(world, { primary, standby });
  });
  return sites.run().finally(paceScratchWork(sites));
}

export const equalSitesMutants: readonly Mutant[] = [
  {
    mistake: 'a failover reads only the archive that the other site has reported',
    patches: [
      wrap(
        ArchiveExchange.prototype,
        it => it.refresh,
        async (real, pairing, retry) => (pairing.reportedArchive === null ? undefined : real(pairing, retry)),
      ),
    ],
    caughtBy: /^W28: the failover has not taken a customer/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'a failover takes an unread archive for one without news',
    patches: [
      wrap(
        ArchiveExchange.prototype,
        it => it.whyUnread,
        () => null,
      ),
    ],
    caughtBy: /^W28: the failover has not said/,
    seed: 5,
    seedsMax: 1,
  },
  {
    mistake: 'a role change skips every tenant whose role is primary',
    patches: [
      wrap(
        RoleBatch.prototype,
        it => it.run,
        async (real, ...call) =>
          (await real(...call)).map(each =>
            each.detail.startsWith('it takes no writes') ? { ...each, state: 'skipped' } : each,
          ),
      ),
    ],
    caughtBy: /^W29: t0 is skipped/,
    seed: 9,
    seedsMax: 1,
  },
  {
    mistake: 'a resumed command does not notice that a tenant was rolled back',
    patches: [
      wrap(
        SiteStore.prototype,
        it => it.undoneAt,
        async () => 0,
      ),
    ],
    caughtBy: /^W27: resume has promoted/,
    seed: 15,
    seedsMax: 1,
  },
];
