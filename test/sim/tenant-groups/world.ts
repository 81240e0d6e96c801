/**
 * A tenant group at two sites. Each member is a world of the role simulation, with the real role core. This
 * adds the group's own cores, two servers with skewed clocks at each site, closed SCNs, and standbys that
 * apply only what their group allows.
 */
import { ObError } from '../../../src/base/errors.ts';
import { closedScnMarginMs } from '../../../src/base/limits.ts';
import { scn, scnUnlimited, wallMicros } from '../../../src/base/scalars.ts';
import { SteadyTime, stateAtBoot } from '../../../src/base/steady-time.ts';
import { ClosedScn } from '../../../src/logstream/closed-scn.ts';
import { applyBoundOf, membershipOf, withoutGroup } from '../../../src/role/group/membership.ts';
import { clockWaitMs, ScnOrder } from '../../../src/role/group/order.ts';
import { changeGroup, completeDecision, type GroupOrder } from '../../../src/role/group/role-change.ts';
import { newStandbyRow } from '../../../src/role/row.ts';
import type { RowChange } from '../../../src/role/transition.ts';
import { closedAt } from '../../../src/standby/closed-scn.ts';
import { ModelSite } from '../role/site.ts';
import { type Transport, World } from '../role/world.ts';
import { checkCut, checkOneSite, checkTime, type Commit } from './invariants.ts';

export const siteNames = ['A', 'B'];
export const otherThan = (site: string): string => (site === 'A' ? 'B' : 'A');

interface Server {
  readonly name: string;
  readonly skew: number;
  readonly time: SteadyTime;
  order: ScnOrder;
}

/** Each system clock is wrong by these amounts in turn, for a second each. */
const clockErrorsMs = [0, 86_400_000, 0, -5_000, 3_000];

/** What the leader of one member at one site keeps in memory. */
interface Leader {
  readonly server: Server;
  readonly closed: ClosedScn;
  told: { lsn: number; scn: number } | null;
}

/** A procedure at a site's root service. */
export interface Run {
  readonly site: string;
  readonly procedure: Generator;
  next: IteratorResult<unknown>;
  calls: (() => unknown)[] | null;
  error?: ObError;
}

export interface GroupWorldOptions {
  readonly members: number;
  readonly transport: Transport;
  readonly random: () => number;
  readonly recovers?: boolean;
}

const noLeader = () => ({
  kind: 'failed',
  error: new ObError('OBS_CLUSTER_NO_LEADER', { what: 'a member', why: 'it is down' }),
});

export class GroupWorld {
  readonly members: World[];
  /** The commits that no failover has lost. */
  commits: Commit[] = [];
  readonly counts: Record<string, number> = {};
  runs: Run[] = [];
  /** Members whose standby no longer starts. */
  readonly lost = new Set<ModelSite>();
  isWriting = true;
  /** A failover is forced past a running primary, so Y1 does not hold until the sites meet. */
  passesPrimary = false;
  /** Steps of members and root services so far. */
  steps = 0;
  now = 10_000_000;
  readonly #random: () => number;
  readonly #servers: Record<string, Server[]>;
  readonly #leaders = new Map<ModelSite, Leader>();
  readonly #group;
  #waiting: { commit: Commit; copy: ModelSite; leader: Leader; scn: number; since: number }[] = [];
  #sequence = 0;

  constructor({ members, transport, random, recovers }: GroupWorldOptions) {
    this.#random = random;
    const serversOf = (site: string): Server[] =>
      [0, closedScnMarginMs * 1_000].map((skew, index) => ({
        name: `${site}${index}`,
        skew,
        time: new SteadyTime(stateAtBoot(skew / 1_000, 0)),
        order: new ScnOrder(),
      }));
    this.#servers = { A: serversOf('A'), B: serversOf('B') };
    const identities = Array.from({ length: members }, (_, index) => ({
      name: `m${index}`,
      incarnation: `inc-${index}`,
    }));
    this.#group = { name: 'shop', members: identities };
    this.members = identities.map(
      ({ name: tenant, incarnation }) =>
        new World({ sites: 2, transport, random, recovers, tenant: { tenant, incarnation } }),
    );
    for (const world of this.members) world.otherMembers = this.members.filter(other => other !== world);
    for (const copy of this.members.flatMap(({ sites }) => sites)) {
      copy.row = {
        ...copy.row,
        revision: copy.row.revision + 1,
        group: membershipOf(this.#group, copy.end.scn),
      };
      this.#adopt(copy);
    }
  }

  copiesAt(site: string): ModelSite[] {
    return this.members.map(world => world.site(site));
  }

  /** The site at which all members accept writes. */
  get primary(): string | undefined {
    return siteNames.find(site => this.copiesAt(site).every(copy => copy.writable));
  }

  pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)];
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  // --- faults ---

  crashMember(world: World, site: string): void {
    if (world.site(site).up) world.crash(site);
  }

  /** The next leader of the root service completes what is decided. */
  crashRoot(site: string): void {
    this.runs = this.runs.filter(run => run.site !== site);
    this.begin(site, completeDecision('shop'));
  }

  crash(site: string): void {
    for (const world of this.members) this.crashMember(world, site);
    this.runs = this.runs.filter(run => run.site !== site);
    for (const server of this.#servers[site]) server.order = new ScnOrder();
    this.now += clockWaitMs * 1_000;
  }

  /** Starts the members that are down, each on either server. */
  start(site: string): void {
    for (const world of this.members) {
      const copy = world.site(site);
      if (!copy.up && !this.lost.has(copy)) {
        this.#elect(copy);
        world.start(site);
      }
      world.wake();
    }
  }

  /**
   * Replaces the fenced members by copies of their primaries. A former primary whose log has not diverged
   * only follows.
   */
  reinstate(site: string): void {
    for (const world of this.members) {
      const [copy, primary] = [world.site(site), world.site(otherThan(site))];
      if (!primary.writable) continue;
      if (copy.row.fenced === null) {
        const isLeftBehind = copy.up && copy.restoreSource === null && copy.row.epoch === primary.row.epoch;
        if (isLeftBehind) Object.assign(copy, { restoreSource: primary.address, pulling: true });
        continue;
      }
      this.crashMember(world, site);
      copy.truncate(0);
      copy.changeMode('RAW_WRITE');
      for (const entry of primary.log) copy.append(entry);
      const { tenant, incarnation, ceded, cancelled } = copy.row;
      const fresh = newStandbyRow({ tenant, incarnation, site }, primary.row.epoch, primary.row.openings);
      copy.row = { ...fresh, ceded, cancelled, group: membershipOf(this.#group, copy.end.scn) };
      copy.restoreSource = primary.address;
      primary.followers.add(copy.address);
      this.count('reinstated');
    }
    this.start(site);
  }

  /** Drops a member's standby by force. */
  drop(world: World, site: string): void {
    const copy = world.site(site);
    this.crashMember(world, site);
    this.lost.add(copy);
    copy.truncate(0);
    copy.row = withoutGroup(copy.row);
  }

  /** Creates a dropped standby again from a backup, which has the first half of its primary's log. */
  recreate(world: World, site: string): void {
    const [copy, { log }] = [world.site(site), world.site(otherThan(site))];
    for (const entry of log.slice(0, log.length / 2)) copy.append(entry);
    copy.unapplied = 0;
    copy.row = { ...copy.row, group: membershipOf(this.#group, copy.end.scn, wallMicros(this.now)) };
    this.lost.delete(copy);
    this.start(site);
  }

  // --- the root service ---

  order(site: string, kind: GroupOrder['kind'], more: Partial<GroupOrder> = {}): Run {
    const operationId = `op-${++this.#sequence}`;
    const order = {
      name: 'shop',
      kind,
      operationId,
      planOnly: false,
      maxLagMs: null,
      force: false,
      overrides: [],
      ...more,
    };
    for (const world of this.members) world.wake();
    return this.begin(site, changeGroup(order));
  }

  /** The transaction in the sys tenant. */
  store(site: string, changes: readonly RowChange[]): boolean {
    const isCurrent = changes.every(
      ({ expected }) => this.copyOf(site, expected.tenant).row.revision === expected.revision,
    );
    if (isCurrent) for (const change of changes) this.write(site, change);
    return isCurrent;
  }

  write(site: string, { next }: RowChange): void {
    this.copyOf(site, next.tenant).row = JSON.parse(JSON.stringify(next));
  }

  copyOf(site: string, tenant: string): ModelSite {
    return this.copiesAt(site).find(({ row }) => row.tenant === tenant);
  }

  begin(site: string, procedure: Generator): Run {
    const run = { site, procedure, next: procedure.next(), calls: null };
    this.runs.push(run);
    return run;
  }

  #advance(run: Run): void {
    const { site, next } = run;
    const effect = next.value;
    let result;
    if (effect.kind === 'load')
      result = this.copiesAt(site).flatMap(({ row }) => (row.group === undefined ? [] : row));
    else if (effect.kind === 'store') {
      result = this.store(site, effect.changes);
      if (result && effect.what === 'decision')
        this.#decided(site, this.copyOf(site, effect.changes[0].next.tenant).row);
    } else if (run.calls === null) {
      run.calls = effect.commands.map(({ tenant, command }) => this.#call(site, tenant, command));
      return;
    } else {
      result = run.calls.map(outcome => outcome());
      if (result.includes(undefined)) return;
    }
    this.steps += 1;
    run.calls = null;
    try {
      run.next = run.procedure.next(result);
    } catch (error) {
      if (!(error instanceof ObError)) throw error;
      run.error = error;
      run.next = { done: true, value: undefined };
    }
    if (run.next.done === true) this.runs = this.runs.filter(each => each !== run);
  }

  /** The command arrives after a while. Returns a function that gives its outcome once it has one. */
  #call(site: string, tenant: string, command): () => unknown {
    const copy = this.copyOf(site, tenant);
    const world = this.members.find(({ sites }) => sites.includes(copy));
    let sent: { token: number; generation: number } | null = null;
    return () => {
      if (sent === null && this.#random() < 0.7) return undefined;
      sent ??= { token: world.command(site, command), generation: copy.generation };
      return (
        world.replies.get(sent.token) ??
        (copy.up && copy.generation === sent.generation ? undefined : noLeader())
      );
    };
  }

  #decided(site: string, { operation, certificate }): void {
    const isFailover = operation.kind === 'activate';
    const before = this.commits.length;
    this.commits = checkCut(this.commits, this.copiesAt(site), isFailover ? certificate.groupCut : null);
    this.count(isFailover ? 'failovers' : 'switchovers');
    if (this.commits.length < before) this.count('losses');
  }

  // --- time ---

  /** Runs until no procedure is left, and at least that many events. */
  settle(events = 0): void {
    for (let event = 0; event < events || (this.runs.length > 0 && event < 4_000); event += 1) this.event();
  }

  event(): void {
    this.now += 1_000 + Math.floor(this.#random() * 9_000);
    if (this.isWriting && this.#waiting.length < 3 && this.#random() < 0.3) this.#commit();
    this.#acknowledge();
    for (const site of siteNames) for (const server of this.#servers[site]) this.#wall(server);
    const world = this.pick(this.members);
    const before = (world.performed.get('A') ?? 0) + (world.performed.get('B') ?? 0);
    world.now = wallMicros(this.now);
    world.event();
    this.steps += (world.performed.get('A') ?? 0) + (world.performed.get('B') ?? 0) - before;
    for (const copy of world.sites) {
      this.#heartbeat(world, copy);
      this.#apply(copy);
    }
    if (this.runs.length > 0) this.#advance(this.pick(this.runs));
    if (!this.passesPrimary) checkOneSite(this.members);
  }

  // --- a member's leader ---

  #elect(copy: ModelSite): void {
    this.#leaders.set(copy, {
      server: this.pick(this.#servers[copy.name]),
      closed: new ClosedScn(),
      told: null,
    });
  }

  /** Gives the model of a tenant the SCNs of a member, and leaves received log unapplied. */
  #adopt(copy: ModelSite): void {
    const { append, observe } = ModelSite.prototype;
    this.#elect(copy);
    copy.append = entry => {
      const isOwn = copy.mode === 'APPEND';
      append.call(copy, isOwn ? { ...entry, scn: this.#nextScn(copy) } : entry);
      copy.unapplied = isOwn ? 0 : copy.unapplied + 1;
    };
    copy.observe = () => ({ ...observe.call(copy), closedScn: this.#closedScn(copy) });
  }

  #nextScn(copy: ModelSite): number {
    const { server, closed } = this.#leaders.get(copy);
    const floor = Math.max(server.order.floor, copy.row.group?.floorScn ?? 0);
    const next = Math.max(copy.end.scn + 1, closed.floor(wallMicros(this.#wall(server)), floor));
    checkTime(next, this.now);
    return next;
  }

  #wall({ time, skew }: Server): number {
    const nowMs = Math.floor(this.now / 1_000);
    const errorMs = clockErrorsMs[Math.floor((this.now + 4 * skew) / 1e6) % clockErrorsMs.length];
    return time.read(nowMs + skew / 1_000 + errorMs, nowMs) * 1_000 + (this.now % 1_000);
  }

  #closedScn(copy: ModelSite): number {
    const { server, closed, told } = this.#leaders.get(copy);
    const { end, mode: accessMode, modeVersion } = copy;
    if (!copy.writable) return closedAt(end.scn, told, end.lsn);
    return closed.read(
      { accessMode, modeVersion, committed: end, maxLsn: end.lsn },
      true,
      this.#wall(server),
    );
  }

  /** The last member is idle. */
  #commit(): void {
    const copy = this.pick(this.members.slice(0, Math.max(2, this.members.length - 1))).primaries()[0];
    if (copy === undefined) return;
    const commit = { id: ++this.#sequence, tenant: copy.row.tenant, acknowledged: Number.POSITIVE_INFINITY };
    copy.append({ kind: 'write', id: commit.id, scn: 0 });
    const leader = this.#leaders.get(copy);
    leader.server.order.raise(copy.end.scn);
    this.commits.push(commit);
    this.#waiting.push({ commit, copy, leader, scn: copy.end.scn, since: this.now });
  }

  /** A request to raise the other server's floor is late or lost at random. */
  #acknowledge(): void {
    this.#waiting = this.#waiting.filter(({ commit, copy, leader, scn: at, since }) => {
      if (!copy.up || this.#leaders.get(copy) !== leader) return false;
      const { order } = leader.server;
      const other = this.#servers[copy.name].find(server => server !== leader.server);
      if (commit.id % 8 !== 0 && this.#random() < 0.3) {
        other.order.raise(at);
        order.confirmed(other.name, at);
      }
      if (this.now - since >= clockWaitMs * 1_000) order.outwaited(at);
      if (!order.isPassed(at, [other.name])) return true;
      commit.acknowledged = ++this.#sequence;
      return false;
    });
  }

  #heartbeat(world: World, copy: ModelSite): void {
    const source = world.site(otherThan(copy.name));
    const leader = this.#leaders.get(copy);
    if (leader.told !== null && leader.told.lsn > copy.end.lsn) leader.told = null;
    const isFollowing = copy.pulling && source.writable && !world.stalled.has(copy.name);
    if (isFollowing && copy.end.checksum === source.end.checksum && this.#random() < 0.3)
      leader.told = { lsn: copy.end.lsn, scn: this.#closedScn(source) };
  }

  /** The SCN up to which a standby may apply. */
  limitOf(copy: ModelSite): number {
    const bound = applyBoundOf(copy.row, copy.end.scn);
    if (bound === null) return scnUnlimited;
    const others = bound.members.map(({ name }) => this.copyOf(copy.name, name));
    const complete = others.map(other => (other.up ? this.#closedScn(other) : 0));
    return Math.max(bound.scn, complete.length === 0 ? 0 : Math.min(...complete));
  }

  #apply(copy: ModelSite): void {
    if (copy.up && copy.pulling) copy.applyUntil(scn(this.limitOf(copy)));
  }
}
