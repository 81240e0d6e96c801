/**
 * Names the settings that a role change or an edit of the configuration has left different from what an
 * operator would expect. Pure. Each may be intended, so `status` shows them as advice.
 */
import { isDeepStrictEqual } from 'node:util';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { keyOf, type SharedSettings, type SiteRecord } from '../../archive/catalogue/records.ts';
import { durationText, parseDuration } from '../../base/duration.ts';
import { shellWord } from '../../base/shell-word.ts';
import { withoutExpiry } from '../../base/token-expiry.ts';
import { signUpScopeOf } from '../sign-up.ts';
import type { SiteState } from '../site/site-store.ts';
import type { CatalogueStore } from './catalogue-store.ts';
import { ownTenantOf, type Settings } from './entries.ts';
import {
  configuredKeep,
  hasSchedule,
  keptMs,
  ownKeepMs,
  scheduledKeep,
  unknownSite,
  windowOf,
} from './window-core.ts';

export interface SettingsFacts extends Pick<SiteState, 'pairings' | 'defaultArchive'> {
  readonly store: Pick<CatalogueStore, 'entries' | 'site' | 'copies' | 'copiesOf' | 'entry' | 'isProxyToken'>;
  readonly siteId: string;
  /** `archive.location` of the configuration. */
  readonly configuredArchive: string | null;
}

const namesMax = 3;
/** These jobs usually have a schedule at only one site of a pair. */
export const siteBoundKinds: readonly string[] = ['drill', 'reinstate', 'restore-test'];

export const namesText = (names: readonly string[]): string =>
  `${names.slice(0, namesMax).join(', ')}${names.length > namesMax ? ` and ${names.length - namesMax} more` : ''}`;

/** Makes one finding of those with the same problem. It has the next step of the first. */
export const grouped = (findings: readonly SiteFinding[]): SiteFinding[] =>
  [...Map.groupBy(findings, ({ problem }) => problem).values()].flatMap(([first, ...others]) => {
    if (first === undefined) return [];
    const isForAll = others.every(({ nextStep }) => nextStep === first.nextStep);
    return {
      subject: namesText([first, ...others].map(({ subject }) => subject)),
      problem: first.problem,
      nextStep: isForAll ? first.nextStep : `${first.nextStep}. Do the same for the others.`,
    };
  });

/** Such as `jobs.retentionMs (365d there, 14d here)`. Empty if the keys that both have are equal. */
export function configDifferences(there: SharedSettings = {}, here: SharedSettings = {}): string {
  const valueText = (key: string, value: SharedSettings[string] | undefined): string =>
    key.endsWith('Ms') && typeof value === 'number' && value > 0 ? durationText(value) : String(value);
  return Object.keys(here)
    .filter(key => key in there && there[key] !== here[key])
    .map(key => `${key} (${valueText(key, there[key])} there, ${valueText(key, here[key])} here)`)
    .join(', ');
}

export function settingDifferences(facts: SettingsFacts): SiteFinding[] {
  const { store, siteId, pairings } = facts;
  const own = store.site(siteId);
  if (own === undefined) return [];
  return [
    ...overriddenWindow(own),
    ...grouped(windowDifferences(facts, own)),
    ...pairings.flatMap(({ site, id = '' }) => {
      const theirs = store.site(id);
      return theirs === undefined ? [] : siteDifferences(facts, site, theirs, own);
    }),
    ...grouped(
      store.copies.flatMap(({ name, incarnation, jobs, isPrimary }) => {
        const { previous, inherits } = store.entry(incarnation) ?? {};
        return isPrimary && previous?.jobs && !inherits
          ? jobDifferences(name, previous.origin, previous.jobs, jobs)
          : [];
      }),
    ),
  ];
}

function overriddenWindow(own: SiteRecord): SiteFinding[] {
  const [scheduled, configured] = [scheduledKeep(own.jobs), configuredKeep(own)];
  if (typeof scheduled !== 'number' || typeof configured !== 'number' || configured <= scheduled) return [];
  return [
    {
      subject: 'jobs.retentionMs',
      problem: `it is ${durationText(configured)}, but the site's retention schedule overrides it and keeps only ${durationText(scheduled)}`,
      nextStep: 'Correct the configuration, or apply it: obstandby jobs schedule retention --default',
    },
  ];
}

function windowDifferences({ store }: SettingsFacts, own: SiteRecord): SiteFinding[] {
  const records = store.entries
    .flatMap(entry => ownTenantOf(entry) ?? [])
    .filter(({ archives }) => archives.length > 0);
  // The advice suggests a site-wide schedule, which replaces the window of every tenant that has no schedule
  // of its own. It must suggest the longest of those windows, or following it would shorten one.
  const longestMs = records
    .filter(({ jobs }) => !hasSchedule(jobs))
    .reduce<number | null>((ms, record) => keptMs(windowOf(record, store.site), ms), 0);
  return records.flatMap(record => {
    const [window, ownMs] = [windowOf(record, store.site), ownKeepMs(own, record.jobs)];
    const { keepMs, awaits } = window;
    const isScheduled = hasSchedule(record.jobs);
    if (awaits === unknownSite || (isScheduled && record.drop !== null)) return [];
    const command = `obstandby jobs schedule retention${isScheduled ? ` ${record.name}` : ''} --every 1d --keep`;
    const safeMs = isScheduled ? keptMs(window, 0) : longestMs;
    const found = (problem: string): SiteFinding => ({
      subject: record.name,
      problem,
      nextStep:
        safeMs === null
          ? `Set the window: ${command} DURATION`
          : `Keep this much, or give another window: ${command} ${durationText(safeMs)}`,
    });
    if (ownMs === null)
      return keepMs
        ? found(`the archive has a window of ${durationText(keepMs)}, but this site runs no retention`)
        : [];
    if (keptMs(window, ownMs) === ownMs) return [];
    if (awaits !== undefined)
      return found('retention deletes nothing, because the window of the previous primary is not recorded');
    const kept = keepMs === null ? 'everything' : durationText(keepMs);
    return found(
      `retention keeps ${kept}, as it did before a role change, although this site is set to ${durationText(ownMs)}`,
    );
  });
}

function siteDifferences(
  { store }: SettingsFacts,
  site: string,
  theirs: SiteRecord,
  own: SiteRecord,
): SiteFinding[] {
  const findings: SiteFinding[] = [];
  const add = (problem: string, nextStep: string): void =>
    void findings.push({ subject: site, problem, nextStep });
  const { entries } = store;
  const keys = configDifferences(theirs.config, own.config);
  if (keys !== '')
    add(
      `its configuration differs in ${keys}`,
      'Unless that is intended, give both sites the same values and restart their servers.',
    );
  const taken = entries.filter(({ isHeld, previous }) => isHeld === true && previous?.origin === site);
  if (taken.length === 0 || taken.some(({ inherits }) => inherits)) return findings;
  const tokens = entries.flatMap(({ record }) =>
    record.kind === 'token' && !record.isRevoked && !store.isProxyToken(record.name) ? record : [],
  );
  const accepted = new Set(tokens.flatMap(token => (store.entry(keyOf(token))?.isHeld ? token.name : [])));
  // A sign-up token is needed only where its template is primary, and comes here with it.
  const isNeeded = (hash: string): boolean => {
    const template = signUpScopeOf(withoutExpiry(hash))?.template;
    return template === undefined || store.copies.some(copy => copy.name === template && copy.isPrimary);
  };
  const missing = tokens.flatMap(token =>
    token.site === theirs.site && !accepted.has(token.name) && isNeeded(token.hash) ? token.name : [],
  );
  if (missing.length > 0)
    add(
      `this site has taken over tenants from it, but does not accept its API tokens ${namesText(missing)}`,
      'Give each program that needs it a token of the same name here: obstandby token create NAME --scope SCOPE',
    );
  return [...findings, ...jobDifferences(null, site, theirs.jobs, own.jobs)];
}

/** The schedules and pauses at `site` that a tenant, or with null this whole site, lacks here. */
function jobDifferences(
  tenant: string | null,
  site: string,
  theirs: Settings['jobs'],
  own: Settings['jobs'],
): SiteFinding[] {
  return theirs.flatMap(({ kind, schedule, paused }) => {
    if (tenant === null && siteBoundKinds.includes(kind)) return [];
    const here = own.find(each => each.kind === kind);
    const [subject, job] = tenant === null ? ['this site', kind] : [tenant, `${kind} ${tenant}`];
    if (paused && here?.paused !== true)
      return {
        subject,
        problem: `the ${kind} job is paused at ${site}, but not here`,
        nextStep: `To pause it: obstandby jobs pause ${job}`,
      };
    // A retention schedule also sets windows, which have advice of their own.
    if (tenant === null && kind === 'retention') return [];
    if (schedule === null || isDeepStrictEqual(schedule, here?.schedule)) return [];
    const { when, timeZone, jitterMs, keepMs } = schedule;
    const timing =
      parseDuration(when) === null
        ? `--cron ${shellWord(when)} --time-zone ${shellWord(timeZone)}`
        : `--every ${shellWord(when)}`;
    const options = [
      when === 'off' ? '--off' : timing,
      jitterMs === 0 ? [] : `--jitter ${durationText(jitterMs)}`,
      keepMs === null ? [] : `--keep ${durationText(keepMs)}`,
    ];
    return {
      subject,
      problem: `the ${kind} job has another schedule than at ${site}`,
      nextStep: `To use that one here: obstandby jobs schedule ${job} ${options.flat().join(' ')}`,
    };
  });
}
