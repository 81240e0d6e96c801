/** Runs a command on the product and on the model, and compares the two by the command's exit code. */
import { must } from '../../../src/base/assert.ts';
import { reviveError } from '../../../src/base/errors.ts';
import { exitCodeOf, exitCodes } from '../../../src/cli/exit-codes.ts';
import { Violation } from '../clusters/history.ts';
import type { Site } from '../clusters/server.ts';
import { countersOf, differenceOf, setCountersSql } from './files.ts';
import { type Effect, latest, type State, unused, withVersion } from './model.ts';
import { DataSites, type Report } from './sites.ts';

export interface Command {
  readonly words: readonly string[];
  /** A tenant's name, or null for all living tenants. */
  readonly target: string | null;
  readonly effect: Effect;
  /** An interruption may leave it half done, until it is repeated. */
  readonly hasSteps?: boolean;
  /** On all tenants, it changes the dropped ones too. */
  readonly reachesDropped?: boolean;
}

/** A time between two commands, and the model as it was then. */
export interface Moment {
  readonly time: number;
  readonly states: ReadonlyMap<string, State>;
}

export const tenantNames = ['t1', 't2', 't3', 't4'];

const attemptsMax = 7;

/** What the command says that it did to one tenant. */
function claimOf({ exitCode, tenants }: Report, name: string): 'done' | 'refused' | 'unknown' {
  if (exitCode === exitCodes.done) return 'done';
  const row = tenants?.find(({ tenant }) => tenant === name);
  if (exitCode < exitCodes.incomplete && row?.state !== 'skipped') return 'refused';
  if (row === undefined || row.state === 'incomplete') return 'unknown';
  if (row.error === undefined) return 'done';
  return exitCodeOf(reviveError(row.error)) < exitCodes.incomplete ? 'refused' : 'unknown';
}

export abstract class Judge extends DataSites {
  readonly states = new Map(tenantNames.map(name => [name, unused]));
  readonly moments: Moment[] = [];
  readonly apiTokens = new Set<string>();

  get living(): string[] {
    return tenantNames.filter(name => this.stateOf(name).living !== null);
  }

  stateOf(name: string): State {
    return must(this.states.get(name), 'the state of a name');
  }

  /** Repeats the command until each tenant has either a success or a refusal that the model allows. */
  async judge({ words, target, effect, hasSteps = false, reachesDropped }: Command): Promise<Report> {
    const all = reachesDropped ? tenantNames : this.living;
    const names = target === null ? all : [target];
    // An unknown outcome leaves several possible states, until the product shows which one it has.
    const possible = new Map(names.map(name => [name, [this.stateOf(name)]]));
    if ((await this.list(this.primary)).some(({ name, cold }) => cold && names.includes(name)))
      this.count('on cold tenants');
    return this.repeat(this.primary, words, async report => {
      const { now } = this;
      let isFinished = true;
      for (const [name, before] of possible) {
        const claim = claimOf(report, name);
        const after = claim === 'refused' ? [] : before.flatMap(state => effect(state, now).after ?? []);
        let states = claim === 'done' ? after : [...after, ...before];
        if (states.length === 0) throw new Violation(`accepted: ${name} should have refused the command`);
        const isHalfDone = hasSteps && claim === 'unknown';
        if (!isHalfDone) states = await this.#matching(name, states, `after exit code ${report.exitCode}`);
        const state = must(states[0], 'a state');
        possible.set(name, states);
        this.states.set(name, state);
        isFinished &&=
          claim === 'done' || (claim === 'refused' && !report.wasInterrupted && effect(state, now).mayRefuse);
      }
      return isFinished;
    });
  }

  /** Runs a command until `isFinished`, as the manual advises. The first two attempts may be interrupted. */
  async repeat(
    site: Site,
    words: readonly string[],
    isFinished = async (report: Report): Promise<boolean> => report.exitCode === exitCodes.done,
  ): Promise<Report> {
    for (let attempt = 0; ; attempt += 1) {
      const report = await this.command(site, words, attempt < 2 && this.random.chance(1, 4));
      if (await isFinished(report)) return report;
      if (attempt === attemptsMax) throw new Violation(`no way forward: ${report.output}`);
      await this.scheduler.sleep(500 * 2 ** attempt);
    }
  }

  /** Compares every tenant at both sites, also those that no recent command has named. */
  async audit(): Promise<void> {
    for (const [name, state] of this.states) await this.#matching(name, [state], 'in an audit');
    await this.untilProtected();
    for (const [name, { living }] of this.states)
      if (living !== null)
        this.compare(`the standby of ${name}`, latest(living).file, await this.read(this.standby, name));
    await this.eventually(async () => {
      const [actual, expected] = [await this.apiTokensAt(this.primary), [...this.apiTokens].sort()];
      return actual.join() === expected.join()
        ? null
        : `API tokens [${actual.join()}], not [${expected.join()}]`;
    });
  }

  async apiTokensAt(site: Site): Promise<string[]> {
    return (await this.call<{ name: string }[]>(site, 'token-list')).map(({ name }) => name).sort();
  }

  compare(what: string, expected: string, actual: string): void {
    const difference = differenceOf(expected, actual);
    if (difference !== null) throw new Violation(`differs: ${what}: ${difference}`);
  }

  /** Waits until exactly the living tenants have standbys, and these follow. */
  untilProtected(): Promise<void> {
    return this.eventually(async () => {
      const actual = (await this.list(this.standby))
        .map(({ name, role, standby }) => `${name} ${role} ${standby?.syncStatus}`)
        .sort();
      const expected = this.living.map(name => `${name} STANDBY NORMAL`);
      return actual.join() === expected.join()
        ? null
        : `the standbys of ${this.living.join()} are ${actual.join()}`;
    });
  }

  /** Returns those of the states that the primary site shows. Throws if there is none. */
  async #matching(name: string, states: readonly State[], when: string): Promise<State[]> {
    const { isLiving, dropped, tokens } = await this.#describe(name);
    const file = isLiving ? await this.read(this.primary, name) : null;
    const differences = states.map(({ living, dropped: { length } }) => {
      if (isLiving !== (living !== null)) return isLiving ? 'it exists' : 'it does not exist';
      if (dropped !== length) return `${dropped} dropped tenants have its name, not ${length}`;
      if (living === null || file === null) return null;
      if (tokens !== living.tokens.join()) return `its tokens are [${tokens}], not [${living.tokens.join()}]`;
      return differenceOf(latest(living).file, file);
    });
    const matching = states.filter((_, index) => differences[index] === null);
    if (matching.length === 0) throw new Violation(`differs: ${name} ${when}: ${differences.join('; or ')}`);
    return matching.map(state => (file === null ? state : this.#withCountersOf(file, state)));
  }

  /** The model skips the ids that the product has skipped, so that later rows are equal. */
  #withCountersOf(actual: string, state: State): State {
    const tenant = must(state.living, 'a living tenant');
    const [version, counters] = [latest(tenant), countersOf(actual)];
    if ([...countersOf(version.file)].every(([table, last]) => counters.get(table) === last)) return state;
    const file = must(this.folder.changed(version.file, setCountersSql(counters)), 'the changed file');
    return { ...state, living: withVersion(tenant, { ...version, file }, version.time) };
  }

  async #describe(name: string): Promise<{ isLiving: boolean; dropped: number; tokens: string }> {
    const { primary } = this;
    const found = { isLiving: false, dropped: 0, tokens: '' };
    await this.eventually(async () => {
      found.isLiving = (await this.list(primary)).some(each => each.name === name);
      found.dropped = (await this.call<unknown[]>(primary, 'tenant-list-dropped', { name })).length;
      if (!found.isLiving) return null;
      const tokens = await this.call<{ name: string }[]>(primary, 'tenant-token-list', { tenant: name });
      found.tokens = tokens
        .map(token => token.name)
        .sort()
        .join();
      return null;
    });
    return found;
  }
}
