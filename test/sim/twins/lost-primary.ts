/**
 * The twin worlds after the loss of the primary's site. Each story runs in both, and notes the results of its
 * commands, and after each command the state of every tenant at the sites that run.
 */
import type { OperationName } from '../../../src/api/operations.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { ObError } from '../../../src/base/errors.ts';
import type { Site } from '../clusters/server.ts';
import type { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';
import { comparable } from './comparable.ts';
import { aftermathMs, differencesOf, observe, refusal, show, stateOf } from './twins.ts';

interface Stage {
  readonly world: SiteRoles;
  /** Runs an operation at the surviving site, or at `site`. */
  readonly run: (operation: OperationName, input: object, site?: Site) => Promise<void>;
  /** Notes which tenants take a write at the site, and which acknowledged rows they lack there. */
  readonly use: (site: Site) => Promise<void>;
}

type Story = (stage: Stage) => Promise<void>;

/** How a story gives a role command: for each tenant alone, or once for the site. */
type Command = (stage: Stage, kind: string, options?: object, site?: Site) => Promise<void>;

const singly: Command = async ({ world, run }, kind, { planOnly, ...options } = {}, site) => {
  const plan = planOnly && (kind === 'failover' ? { verify: true } : { planOnly });
  for (const name of world.names) await run(kind, { name, ...plan, ...options }, site);
};
const siteWide: Command = ({ run }, kind, options, site) =>
  run('site-role-change', { kind, ...options }, site);

async function losePrimary(world: SiteRoles): Promise<void> {
  world.kill(world.a);
  await world.scheduler.sleep(30_000);
}

const down = { overrides: ['primary'] };

const thereAndBack =
  (command: Command): Story =>
  async stage => {
    const { world, run, use } = stage;
    const { a, b } = world;
    await losePrimary(world);
    for (const kind of ['rollback', 'resume', 'switchover']) await command(stage, kind);
    await command(stage, 'failover', { planOnly: true });
    await command(stage, 'failover', { ...down, maxLagMs: 0 });
    for (const options of [{}, down, down]) await command(stage, 'failover', options);
    for (const kind of ['rollback', 'resume']) await command(stage, kind);
    for (const name of world.names) await run('certificate', { name });
    await use(b);
    await world.start(a);
    await world.scheduler.sleep(30_000);
    for (const name of world.names) await run('certificate', { name });
    await use(a);
    await command(stage, 'failover', {}, a);
    await command(stage, 'switchover', {}, a);
    await use(a);
  };

const rolledBack =
  (command: Command): Story =>
  async stage => {
    const { world, use } = stage;
    await losePrimary(world);
    const away = new ObError('OBS_ARCHIVE_UNAVAILABLE', { dest: 'the archive', why: 'it is away' });
    const undo = applyPatches([
      wrap(
        EpochFence.prototype,
        it => it.claimEpoch,
        () => Promise.reject(away),
      ),
    ]);
    await command(stage, 'failover', down).finally(undo);
    for (const kind of ['rollback', 'resume']) await command(stage, kind);
    await use(world.b);
    await command(stage, 'failover', down);
    await use(world.b);
  };

const withoutArchive =
  (command: Command): Story =>
  async stage => {
    const { world, use } = stage;
    await losePrimary(world);
    world.archive.fail('denied', [world.b]);
    await command(stage, 'failover', down);
    await command(stage, 'rollback');
    await command(stage, 'failover', { overrides: ['primary', 'archive'] });
    await use(world.b);
  };

/** The standby lacks one commit of each tenant. The archive has that of the first. */
const afterLastCommits =
  (command: Command): Story =>
  async stage => {
    const { world, run, use } = stage;
    const { a, b, network, archive, scheduler } = world;
    network.partition(a.hosts, b.hosts);
    await world.mustWrite(a, 't0');
    await scheduler.sleep(aftermathMs);
    archive.fail('silent', [a]);
    await world.mustWrite(a, 't1');
    await losePrimary(world);
    network.heal();
    archive.heal();
    await command(stage, 'failover', down);
    await use(b);
    await world.start(a);
    await scheduler.sleep(30_000);
    for (const name of world.names) await run('certificate', { name });
    await command(stage, 'switchover', {}, a);
    await use(a);
  };

export const stories: Readonly<Record<string, Story>> = {
  'single failovers, and the way back': thereAndBack(singly),
  'a failover of the site, and the way back': thereAndBack(siteWide),
  'single failovers that are rolled back': rolledBack(singly),
  'a failover of the site that is rolled back': rolledBack(siteWide),
  'single failovers that lose a commit': afterLastCommits(singly),
  'a failover of the site that loses a commit': afterLastCommits(siteWide),
  'single failovers without the archive': withoutArchive(singly),
  'a failover of the site without the archive': withoutArchive(siteWide),
};

/** A cold standby words its advice for the whole site. */
const withAdviceCode = (info: TenantInfo): object => ({ ...stateOf(info), nextStep: info.nextStepCode });

/** Returns the differences. A failover of the site wakes one cold tenant, so there are two. */
export async function compareAfterLoss(story: Story): Promise<string[]> {
  const linesOf = async (cools: boolean): Promise<Set<string>> => {
    const lines: string[] = [];
    let steps = 0;
    await observe({ tenants: 2 }, cools, async world => {
      const { b, names, scheduler } = world;
      const note = (what: string, value: unknown): void =>
        void lines.push(...comparable(value, `${steps} ${what}`));
      const run: Stage['run'] = async (operation, input, site = b) => {
        steps += 1;
        const what = `${operation} ${JSON.stringify(input)}`;
        note(`${what}: result`, await world.call(site, operation, input).catch(refusal));
        await scheduler.sleep(aftermathMs);
        for (const each of world.sites.filter(({ servers }) => servers.every(({ serving }) => serving)))
          for (const name of names)
            note(
              `${what}: ${name} at ${each.name}`,
              await show(world, each, name).then(withAdviceCode, refusal),
            );
      };
      const use: Stage['use'] = async site => {
        steps += 1;
        for (const name of names)
          note(`use of ${name}`, {
            writes: await world.write(site, name),
            lacks: await world.missing(site, name),
          });
      };
      await story({ world, run, use });
    });
    // The refusal that a cold tenant shares with the woken one names it in one more field.
    const shared = lines.filter(line => !line.includes('.error.details.tenant:'));
    // A warm standby may have followed the archive before its failover. Both must end with the same rows.
    return new Set(shared.map(line => line.replace(/; read LSN # to # from archive \S+$/, '')));
  };
  return differencesOf(await linesOf(false), await linesOf(true));
}
