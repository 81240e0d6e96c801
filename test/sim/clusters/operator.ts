/**
 * An operator who runs only the commands that `status` and refusals print. The operator knows what a person
 * on call would know: the address of each site, which site is gone for good, and whether the other site has
 * been promoted.
 */
import type { CommandResult } from './cli.ts';
import { Violation } from './history.ts';
import { type Site, tenant } from './server.ts';
import type { ClusterWorld } from './world.ts';

const commandsMax = 16;
const patienceMs = 300_000;
/** Between two looks at `status`. */
const pauseMs = 3_000;
/** A command that has not helped after this many runs is given up. */
const repeatsMax = 2;

export interface Advice {
  readonly site: Site;
  readonly words: readonly string[];
}

const word = String.raw`(?:'[^']*'|[^\s;']*[^\s;',.)])`;
const commandPattern = new RegExp(
  String.raw`obstandby ((?:tenant|standby|archive|cluster) [a-z-]+|[a-z]+)(?: (?:${tenant}|TENANT)\b)?` +
    String.raw`((?: URI| --(?:from|user|password-file|location|site) ${word}| --[a-z-]+)*)`,
  'g',
);
const namesOtherSite =
  /\b(there|(that|other|standby|primary|listed|restarted) site|both sites|site with the most)\b/;

/**
 * The commands in a text that `site` printed, in their order. `refused`: the command that the text is a
 * response to.
 */
function adviceIn(text: string, site: Site, other: Site, refused?: readonly string[]): Advice[] {
  const advice: Advice[] = [];
  for (const sentence of text.split(/(?<=\.) (?=[A-Z])/)) {
    const sites = namesOtherSite.test(sentence) ? [other, site] : [site];
    for (const [, name = '', options = ''] of sentence.matchAll(commandPattern)) {
      const rest = (options.match(/'[^']*'|\S+/g) ?? []).map(each => each.replaceAll("'", ''));
      for (const at of sites) advice.push({ site: at, words: [...name.split(' '), tenant, ...rest] });
    }
    if (refused === undefined) continue;
    if (/\b(command|it) again\b|\btry again\b/i.test(sentence)) advice.push({ site, words: refused });
    if (sentence.includes('failover with --primary-down'))
      advice.push({
        site,
        words: [...(refused[0] === 'failover' ? refused : ['failover', tenant]), '--primary-down'],
      });
    if (sentence.includes('add --force')) advice.push({ site, words: [...new Set([...refused, '--force'])] });
  }
  return advice;
}

const nextStepsIn = ({ output }: CommandResult): string =>
  [...output.matchAll(/^(?:NEXT| {2}→) +(.*)$/gm)].map(([, text]) => text).join(' ');

export class Operator {
  readonly #world: ClusterWorld;

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  /**
   * Runs what `status` suggests at one site, up to the first command that succeeds. Re-creating a standby
   * takes two.
   */
  async followStatus(site: Site): Promise<void> {
    for (const advice of await this.#status(site)) {
      const result = await this.#run(advice);
      if (result?.exitCode === 0 && advice.words[1] !== 'drop') return;
    }
  }

  /** Resolves with the number of commands it took to get exactly one writable primary. */
  async recover(): Promise<number> {
    const { scheduler, sites } = this.#world;
    const deadline = scheduler.now + patienceMs;
    const runs = new Map<string, number>();
    const keyOf = ({ site, words }: Advice) => `${site.name} ${words.join(' ')}`;
    const runsOf = (advice: Advice) => runs.get(keyOf(advice)) ?? 0;
    /** The hints from refused commands, newest first. */
    let hints: Advice[] = [];
    let commands = 0;
    while (!(await this.#hasOnePrimary())) {
      if (commands >= commandsMax || scheduler.now > deadline) {
        const writable = sites.filter(site => site.isWritable).length;
        throw new Violation(
          `no way forward: ${writable} writable primaries after ${commands} suggested commands`,
        );
      }
      const suggested = [...hints];
      for (const site of sites) suggested.push(...(await this.#status(site)));
      const [next] = suggested
        .filter(advice => runsOf(advice) < repeatsMax && this.#isApplicable(advice))
        .sort((one, other) => runsOf(one) - runsOf(other));
      if (next === undefined) continue;
      runs.set(keyOf(next), runsOf(next) + 1);
      commands += 1;
      const result = await this.#run(next);
      if (result !== null) hints = [...this.#adviceOf(result, next.site, next.words), ...hints];
    }
    return commands;
  }

  /** Gives the sites a moment, and then requires that the primary lasts. */
  async #hasOnePrimary(): Promise<boolean> {
    const { scheduler, sites } = this.#world;
    const isOne = () => sites.filter(site => site.isWritable).length === 1;
    return (await scheduler.until(isOne, pauseMs)) && !(await scheduler.until(() => !isOne(), pauseMs));
  }

  async #status(site: Site): Promise<Advice[]> {
    const result = await this.#world.command(site, ['status', tenant]);
    return result === null ? [] : this.#adviceOf(result, site);
  }

  #adviceOf(result: CommandResult, site: Site, refused?: readonly string[]): Advice[] {
    return adviceIn(nextStepsIn(result), site, this.#world.otherThan(site), refused)
      .filter(({ words }) => words[0] !== 'status' && words[0] !== 'server' && words[0] !== 'cluster')
      .filter(({ words }) => words[1] !== 'follow')
      .flatMap(withoutReinstate)
      .map(advice => this.#filledIn(advice));
  }

  #filledIn({ site, words }: Advice): Advice {
    const other = this.#world.otherThan(site);
    const values: Record<string, string> = {
      FILE: this.#world.passwordFile,
      'HOST:PORT': other.peerAddresses,
      'root@TENANT': `root@${tenant}`,
      SITE: other.id,
      URI: this.#world.archive.location,
    };
    return { site, words: words.map(each => values[each] ?? each) };
  }

  /** Whether the conditions that the text attaches to a command are true. */
  #isApplicable({ site, words }: Advice): boolean {
    const world = this.#world;
    const other = world.otherThan(site);
    if (site.isLost) return false;
    // The archives of these worlds fail, but none is replaced.
    if (words[1] === 'accept') return false;
    if (words.includes('--from')) return !other.isLost;
    if (words.includes(world.archive.location)) return world.schedule.archive !== 'none';
    switch (words.slice(0, 2).join(' ')) {
      case 'standby forget':
        return other.isLost && !world.isFailingOver(site);
      case 'tenant open':
        return (other.isLost || !world.isPromoted(other)) && !world.isFailingOver(site);
      case 'tenant drop':
        return other.isWritable && !site.isWritable;
      // The archives of these worlds are never full.
      case 'archive purge':
        return false;
      case 'standby source':
        return words.length > 3;
      case `failover ${tenant}`:
        return !other.isWritable;
      default:
        return true;
    }
  }

  async #run(advice: Advice): Promise<CommandResult | null> {
    if (!this.#isApplicable(advice)) return null;
    const { site, words } = advice;
    const { history } = this.#world;
    const other = this.#world.otherThan(site);
    if (other.isLost && (words[1] === 'forget' || words[1] === 'open')) history.disowned(other.name);
    if (words[1] === 'drop') site.hasTenant = false;
    if (words[1] === 'create' && !site.hasTenant) history.dropped(site.name);
    const result = await this.#world.command(site, words);
    if (words[1] === 'create' && result?.exitCode === 0) site.hasTenant = true;
    return result;
  }
}

/**
 * `reinstate` works on real database files, which a simulated server lacks. Recreating the standby ends in
 * the same state.
 */
function withoutReinstate(advice: Advice): Advice[] {
  if (advice.words[0] !== 'reinstate') return [advice];
  const source = ['--from', 'HOST:PORT', '--user', 'root@TENANT', '--password-file', 'FILE'];
  return [
    { ...advice, words: ['tenant', 'drop', tenant, '--force'] },
    { ...advice, words: ['standby', 'create', tenant, ...source] },
  ];
}
