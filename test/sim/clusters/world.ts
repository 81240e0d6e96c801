/**
 * Two sites with real replicas, root services, role managers and an archive, in one process and under virtual
 * time. A seed draws a schedule of faults and commands. When it is over the faults are repaired, except for a
 * lost site and perhaps the archive, and an operator follows the printed next steps.
 *
 * Checked throughout: strong reads and writes (`history.ts`), and that there are never two writable primaries
 * unless the guarantees allow it. Checked at the end: the operator gets one writable primary, and it has
 * every acknowledged commit that no loss certificate accounts for.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { must, unreachable } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { SimArchive } from './archive.ts';
import { call, type CommandResult, runCommand } from './cli.ts';
import { createTable, executeAt, read, startClients, write } from './clients.ts';
import { History, Violation } from './history.ts';
import { Operator } from './operator.ts';
import { drawSchedule, type Role, type Schedule, type Step, type Trap } from './schedule.ts';
import { type Server, type Site, tenant } from './server.ts';
import { SimSites } from './sites.ts';

const watchMs = 10;
const commandMsMax = 600_000;

export class ClusterWorld extends SimSites {
  readonly history = new History();
  readonly schedule: Schedule;
  readonly archive: SimArchive;
  readonly passwordFile: string;
  readonly #operator = new Operator(this);
  readonly #random: SimRandom;
  readonly #counts: Record<string, number> = {};
  readonly #lastStatus = new Map<Server, string>();
  /**
   * Sites that a failover went past, by force or during a partition, and that have been running ever since.
   * Only these may be writable beside another primary.
   */
  readonly #overtaken = new Set<Site>();
  #primary: Site;
  #trap: Trap | null = null;
  /** Whether the latest command has `--force`. */
  #isForcing = false;

  /** `script` replaces the schedule that the seed draws. */
  constructor(seed: number, trace?: (line: string) => void, script?: Schedule) {
    const random = new SimRandom(seed);
    const schedule = script ?? drawSchedule(random.fork());
    const own = random.fork();
    super(schedule.sizes, random.fork(), trace);
    this.schedule = schedule;
    this.#random = own;
    this.archive = new SimArchive(join(this.directory, 'archive'));
    this.passwordFile = join(this.directory, 'password');
    writeFileSync(this.passwordFile, 'secret');
    this.#primary = this.sites[0];
  }

  otherThan(site: Site): Site {
    return this.sites[site === this.sites[0] ? 1 : 0];
  }

  /** Whether the site is primary, has decided to become it, or cannot be asked. */
  isPromoted(site: Site): boolean {
    const row = site.leader?.leadership?.role.view().row;
    if (row === undefined) return site.hasTenant;
    return row.role === 'PRIMARY'
      ? row.fenced === null
      : /^(SWITCHING TO PRIMARY|FLASHBACK)$/.test(row.switchoverStatus);
  }

  /**
   * An interrupted failover must finish by `failover` or `resume` alone (guarantee 5), without overriding the
   * restart check.
   */
  isFailingOver(site: Site): boolean {
    return site.leader?.leadership?.role.view().row.operation?.kind === 'activate';
  }

  /** Runs a command at any server of the site; null if none is serving. */
  async command(site: Site, words: readonly string[]): Promise<CommandResult | null> {
    const candidates = site.servers.filter(({ serving }) => serving !== null);
    if (candidates.length === 0) return null;
    const server = this.#random.pick(candidates);
    const line = `${server.name}$ obstandby ${words.join(' ')}`;
    const isStatus = words[0] === 'status';
    if (!isStatus) this.tell(line);
    this.#isForcing = words.includes('--force');
    const cancel = this.scheduler.loop.after(commandMsMax, () =>
      this.scheduler.fail(new Violation(`no way forward: ${line} does not return`)),
    );
    const result = await runCommand(must(server.serving, 'a server that serves'), words);
    cancel();
    const shown = result.output
      .split('\n')
      .filter(each => !isStatus || /^(role|ATTENTION|NEXT|OBS_| {2}→)/.test(each));
    const text = [...shown.filter(each => !each.startsWith('  ✓')), `exit ${result.exitCode}`].join('\n');
    if (!isStatus) this.tell(text);
    else if (this.#lastStatus.get(server) !== text) this.tell(`${line}\n${text}`);
    if (isStatus) this.#lastStatus.set(server, text);
    if (result.output.includes('OBS_BUG')) throw new Violation(`internal error: ${line}`);
    if (!isStatus && result.exitCode === 0) this.#count(must(words[0], 'a command'));
    return result;
  }

  protected override async play(): Promise<Record<string, number>> {
    const { scheduler, schedule, history } = this;
    await this.#setUp();
    this.#watch();
    for (const server of this.servers) startClients(server, history, scheduler, this.#random);
    await scheduler.sleep(1_500);
    for (const step of schedule.steps) {
      await this.#take(step);
      await scheduler.sleep(step.pauseMs);
    }
    this.tell('the operator takes over');
    await this.#take({ kind: 'heal' });
    await this.#take({ kind: 'restart', isIsolated: false });
    if (!schedule.archiveStaysDown) await this.#take({ kind: 'archive', state: 'available' });
    this.#count('operator commands', await this.#operator.recover());
    const primary = must(
      this.servers.find(server => server.isWritable),
      'the primary',
    );
    const commits = [...history.commits];
    const ids = (await write(primary, history)) ? await read(primary, history) : null;
    if (ids === null) throw new Violation(`no way forward: ${primary.name} is writable but refuses a client`);
    this.#count('certified losses', history.checkLoss(commits, ids, primary.name));
    return { ...this.#counts, commits: history.commits.length, reads: history.reads };
  }

  async #setUp(): Promise<void> {
    const [a, b] = this.firstAndJoined;
    const { archive, sizes } = this.schedule;
    const { location } = this.archive;
    const run = async (site: Site, line: string) => {
      const result = await this.command(site, line.split(' '));
      if (result?.exitCode !== 0) throw new Violation(`setup: obstandby ${line} failed`);
    };
    this.tell(`sites of ${sizes.join(' and ')} servers, archive: ${archive}`);
    await this.startServers();
    await run(a, `tenant create ${tenant}`);
    await this.require('the tenant is writable', () => a.isWritable);
    await executeAt(must(a.leader?.serving, 'the leader'), tenant, createTable);
    if (archive !== 'none') {
      await run(a, `archive dest ${tenant} ${location}`);
      await run(a, `archive start ${tenant}`);
    }
    const source = archive === 'source' || archive === 'both' ? ` --location ${location}` : '';
    await run(b, `standby create ${tenant} --from ${a.peerAddresses} --user root@${tenant}${source}`);
    if (archive === 'both') {
      await run(b, `archive dest ${tenant} ${location}`);
      await run(b, `archive start ${tenant}`);
    }
    if (this.isReversed) {
      await this.scheduler.sleep(1_000);
      await run(b, `switchover ${tenant}`);
      await this.require('the joined site is writable', () => b.isWritable);
    }
    this.story.length = 1;
    for (const name of Object.keys(this.#counts)) delete this.#counts[name];
  }

  #watch(): void {
    this.scheduler.loop.after(watchMs, () => this.#watch());
    for (const site of this.sites) {
      const certificate = site.leader?.leadership?.role.view().row.certificate ?? null;
      if (certificate !== null) this.history.certified(site.name, certificate);
    }
    const open = this.servers.filter(server => server.isWritable);
    // A replaced leader steps down a moment after its lease has ended, and admits no statement meanwhile.
    const isReplaced = (server: Server): boolean =>
      !server.holdsLease && open.some(each => each.site === server.site && each.holdsLease);
    const [one, other, third] = open.filter(server => !isReplaced(server));
    if (one === undefined) return;
    this.#primary = (other !== undefined && other.openedEpoch > one.openedEpoch ? other : one).site;
    if (other === undefined) return;
    const isAllowed = one.site !== other.site && [one, other].some(({ site }) => this.#overtaken.has(site));
    if (!isAllowed || third !== undefined)
      this.scheduler.fail(new Violation(`two primaries: ${one.name} and ${other.name} accept writes`));
  }

  protected override reached(server: Server, step: string): void {
    const other = this.otherThan(server.site);
    this.tell(`${server.name} reaches ${step}`);
    const mayMissIt = this.#isForcing || this.network.isPartitioned;
    if (step === 'F2' && !other.isDown && mayMissIt) this.#overtaken.add(other);
    // A site that hands its role over, or receives it, knows about the other one again.
    if (step === 'S6' || step === 'O7') this.#overtaken.delete(server.site);
    if (this.#trap?.step !== step) return;
    const { fault } = this.#trap;
    this.#trap = null;
    this.#count('traps');
    if (fault === 'partition') this.#partition(server.site.hosts, other.hosts);
    else if (fault === 'kill server') this.#kill([this.#random.pick([server, server.site.leader ?? server])]);
    else this.#kill((fault === 'kill site' ? server.site : other).servers);
  }

  async #take(step: Step): Promise<void> {
    const siteOf = (role: Role) => (role === 'primary' ? this.#primary : this.otherThan(this.#primary));
    const site = siteOf('site' in step ? step.site : 'primary');
    const { leader } = site;
    const followers = site.servers.filter(server => server !== leader && server.isRunning);
    const follower = followers.length === 0 ? undefined : this.#random.pick(followers);
    const everywhere = this.sites.flatMap(({ hosts }) => hosts);
    switch (step.kind) {
      case 'kill':
      case 'isolate': {
        const server = step.server === 'leader' ? (leader ?? follower) : (follower ?? leader);
        if (server === undefined) return;
        return step.kind === 'kill' ? this.#kill([server]) : this.#partition([server.name], everywhere);
      }
      case 'kill site':
        return this.#kill(site.servers);
      case 'lose site': {
        const { isLost, hasTenant } = this.otherThan(site);
        if (isLost || !hasTenant || site.isLost) return;
        site.isLost = true;
        this.#count('lost sites');
        this.tell(`site ${site.name} is lost for good`);
        return this.#kill(site.servers);
      }
      case 'restart':
        for (const server of this.servers.filter(each => !each.isRunning && !each.site.isLost)) {
          if (step.isIsolated) this.#partition([server.name], everywhere);
          this.tell(`start ${server.name}`);
          server.start();
        }
        return;
      case 'partition':
        return this.#partition(this.sites[0].hosts, this.sites[1].hosts);
      case 'heal':
        if (this.network.isPartitioned) this.tell('heal the network');
        return this.network.heal();
      case 'archive':
        if (step.state === this.archive.state) return;
        this.#count(`archive ${step.state}`);
        this.tell(`the archive is ${step.state}`);
        this.scheduler.block(this.archive.become(step.state));
        return this.scheduler.sleep(0);
      case 'hand over':
        if (leader === undefined || follower === undefined) return;
        return this.#handOver(leader, follower, step.dies === 'old' ? leader : follower, step.afterMs);
      case 'command': {
        const [name = '', ...options] = step.line.split(' ');
        this.#trap = step.trap;
        if (step.line === 'failover') options.push('--primary-down');
        await this.command(site, [name, tenant, ...options]);
        this.#trap = null;
        return;
      }
      case 'follow status':
        return this.#operator.followStatus(site);
      default:
        return unreachable(step);
    }
  }

  async #handOver(from: Server, to: Server, victim: Server, afterMs: number): Promise<void> {
    this.#count('hand-overs');
    this.tell(`${from.name} hands the lead to ${to.name}`);
    const input = { name: tenant, server: to.clusterAddress };
    call(must(from.serving, 'the leader'), 'tenant-transfer-leader', input).catch((error: unknown) => {
      if (!isObError(error) || error.code === 'OBS_BUG') this.scheduler.fail(error);
    });
    await this.scheduler.sleep(afterMs);
    this.#kill([victim]);
  }

  #kill(servers: readonly Server[]): void {
    for (const server of servers.filter(({ isRunning }) => isRunning)) {
      this.#count('kills');
      this.tell(`kill ${server.name}${server.leadership === null ? '' : ' (leader)'}`);
      server.kill();
      if (server.site.isDown) this.#overtaken.delete(server.site);
    }
  }

  #partition(some: readonly string[], others: readonly string[]): void {
    this.#count('partitions');
    this.tell(`partition ${some.join(' ')} from ${others.filter(host => !some.includes(host)).join(' ')}`);
    this.network.partition(some, others);
  }

  #count(what: string, count = 1): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + count;
  }
}
