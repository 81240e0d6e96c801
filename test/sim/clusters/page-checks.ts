/** What must hold for every overview, whatever has happened to its site. */
import { expect } from 'vitest';
import type { Overview } from '../../../src/api/status/overview-types.ts';
import { commandsIn } from '../../../src/api/status/step-commands.ts';
import { CliCommand } from '../../../src/cli/cli-command.ts';
import { addEveryCommand } from '../../../src/cli/every-command.ts';
import { exitCodes } from '../../../src/cli/exit-codes.ts';
import { overviewAt } from './overview.ts';
import type { Site } from './server.ts';
import { run } from './site-commands.ts';
import type { SiteRoles } from './site-roles.ts';

type Page = Omit<Overview, 'time' | 'intervalMs'>;

/** The pairs of statements on the page that cannot both be true. */
function contradictionsIn(page: Page): string[] {
  const { causes = [], autoFailover, tenants, remoteSites, logPaths = [], inProgress } = page;
  const has = (...codes: string[]): boolean => causes.some(({ code }) => codes.includes(code));
  const isCalm = causes.length === 0 && inProgress === undefined;
  const rules = {
    'failover is ready without a lease or an observer':
      autoFailover?.state === 'ready' && has('lease', 'observer'),
    'all tenants are served, but some are named as refused':
      causes.some(({ service }) => /^All .* served\./.test(service ?? '')) &&
      causes.some(({ names }) => names),
    'a tenant whose archiving fails can be restored': tenants.some(
      ({ cause = -1, survival }) =>
        causes[cause]?.problem.startsWith('Archiving') && survival.mistake.verdict === 'yes',
    ),
    'an unreachable site is connected': remoteSites.some(
      ({ name, connected, tenants: all }) =>
        connected === all && causes.some(({ problem }) => problem.startsWith(`${name} has been unreachable`)),
    ),
    'the network is down without a cause':
      isCalm && logPaths.some(({ direct }) => direct?.health === 'critical'),
    'a tenant is critical without a cause':
      causes.length === 0 && tenants.some(each => each.health === 'critical'),
    'a passing state has advice': tenants.some(({ isPassing, nextStep }) => isPassing && nextStep !== null),
    'a headline quotes an error': causes.some(({ problem }) => /\bOBS_|\bE[A-Z]{4,}\b/.test(problem)),
    'two causes have one headline': new Set(causes.map(({ problem }) => problem)).size < causes.length,
  };
  return Object.entries(rules).flatMap(([what, isBroken]) => (isBroken ? what : []));
}

class Parsed extends Error {}

async function mustParse(args: readonly string[]): Promise<void> {
  const program = new CliCommand('obstandby').exitOverride();
  addEveryCommand(program);
  program.hook('preAction', () => Promise.reject(new Parsed()));
  await expect(program.parseAsync(args, { from: 'user' }), args.join(' ')).rejects.toBeInstanceOf(Parsed);
}

/** These change nothing, so the story can go on after them. */
const onlyLooks = /^(status|auto-failover$|cluster status|archive (status|list)|jobs (list|history))|--plan$/;

/** Returns the page of a site whose state has settled. */
export async function checkedPage(site: Site): Promise<Page> {
  const page = await overviewAt(site);
  const { causes = [], survival, tenants, nextSteps } = page;
  expect(contradictionsIn(page), JSON.stringify(causes)).toEqual([]);
  const texts = [
    ...[...causes, ...tenants].map(({ nextStep }) => nextStep),
    ...Object.values(survival ?? {}).flatMap(({ reasons }) => reasons.map(({ fix }) => fix)),
    ...nextSteps,
  ];
  const commands = texts.flatMap(text => commandsIn(text ?? '', null));
  for (const [line, { args, isComplete, isElsewhere }] of new Map(
    commands.map(each => [each.args.join(' '), each]),
  )) {
    await mustParse(args);
    if (!isComplete || isElsewhere || !onlyLooks.test(line)) continue;
    const { exitCode, output } = await run(site, line);
    // A plan may find that the change would be refused, which is what it is run for.
    if (line.endsWith('--plan')) expect(exitCode, output).not.toBe(exitCodes.usage);
    else expect(exitCode, `${line}: ${output}`).toBeOneOf([exitCodes.done, exitCodes.incomplete]);
  }
  return page;
}

/**
 * Looks at the running ones of these sites again and again, during `change` and for `afterMs` more. None may
 * show a cause. Returns what they have shown as in progress.
 */
export async function withoutCauses(
  { scheduler }: SiteRoles,
  sites: readonly Site[],
  change: () => Promise<unknown>,
  afterMs = 2_000,
  everyMs = 20,
): Promise<Set<string>> {
  const [problems, shown] = [new Set<string>(), new Set<string>()];
  let endedAt = Number.POSITIVE_INFINITY;
  const watch = async (site: Site): Promise<void> => {
    while (scheduler.now < endedAt + afterMs) {
      const page = site.servers.some(({ serving }) => serving) ? await overviewAt(site) : undefined;
      for (const { problem } of page?.causes ?? []) problems.add(`${site.name}: ${problem}`);
      if (page?.inProgress !== undefined) shown.add(page.inProgress);
      for (const step of page?.inProgress === undefined ? [] : page.nextSteps)
        problems.add(`${site.name}: ${step}`);
      await scheduler.sleep(Math.max(everyMs, (scheduler.now - endedAt) / 3));
    }
  };
  await Promise.all([change().finally(() => (endedAt = scheduler.now)), ...sites.map(watch)]);
  expect([...problems], 'the causes of a healthy change').toEqual([]);
  return shown;
}
