/**
 * One log stream on several simulated nodes, and a seed that decides everything: how many there are, the
 * load, which faults there are and when, what operators do. After the chaos comes a phase in which everything
 * works and the replicas must become equal, then one in which nothing may happen, and perhaps a last outage
 * (`outages.ts`). Invariants are checked after every event.
 */
import { must } from '../../../src/base/assert.ts';
import { isObError, type ObError } from '../../../src/base/errors.ts';
import type { ConfigVersion, LogMembership, LogPosition } from '../../../src/base/log-access.ts';
import { type NodeId, nodeId, type ProposalId, type Scn } from '../../../src/base/scalars.ts';
import { compareVersions, type ConfigRecord, noVersion } from '../../../src/codec/config-record.ts';
import type { LogEntry } from '../../../src/codec/entry-assembler.ts';
import { decodePalfMessage } from '../../../src/codec/palf-message-codec.ts';
import { decodeRepair } from '../../../src/codec/repair-message.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import type { PalfEffect } from '../../../src/palf/effects.ts';
import { lastCutVersion, missedCut } from '../../../src/palf/flashback-cuts.ts';
import { votersOf } from '../../../src/palf/quorum.ts';
import { EventLoop } from '../../support/sim/event-loop.ts';
import { SimMemberNet } from '../../support/sim/member-net.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outsidePromises } from '../../support/sim/settle.ts';
import { Arbitration } from './arbitration.ts';
import { type CoreStep, tapCores } from './core-tap.ts';
import { Counted } from './counted.ts';
import { deadlineFromNow, describe } from './ending.ts';
import { type Facts, isNothing, noFacts } from './facts.ts';
import { MachineFaults } from './faults.ts';
import { invariants } from './invariants/all.ts';
import type { Invariant } from './invariants/invariant.ts';
import { g1 } from './invariants/g1-a-leader-in-time.ts';
import { g2 } from './invariants/g2-equal-in-time.ts';
import { g6 } from './invariants/g6-then-quiet.ts';
import { g7 } from './invariants/g7-no-circles.ts';
import { LinkFaults } from './links.ts';
import { Load } from './load.ts';
import type { Machine } from './machine.ts';
import { Modes } from './modes.ts';
import { Muffling } from './muffling.ts';
import { GroupNode, type NodeWatcher } from './node.ts';
import { Operator } from './operator.ts';
import { Outages } from './outages.ts';
import { Quiescence } from './quiescence.ts';
import { Rebuilds } from './rebuilds.ts';
import { type Alteration, type SwarmOptions, swarmDraws } from './swarm.ts';
import { type GroupResult, noCounts } from './tally.ts';
import { Trace } from './trace.ts';
import { type Branch, Truth } from './truth.ts';

export class GroupWorld implements NodeWatcher {
  readonly seed: number;
  readonly loop = new EventLoop();
  readonly options: SwarmOptions;
  readonly truth = new Truth();
  readonly counted = new Counted();
  readonly net: SimMemberNet;
  readonly nodes: GroupNode[] = [];
  readonly faults: MachineFaults;
  readonly links: LinkFaults;
  readonly operator: Operator;
  readonly modes: Modes;
  readonly load: Load;
  readonly rebuilds: Rebuilds;
  readonly arbitration: Arbitration;
  readonly quiescence: Quiescence;
  readonly #muffling: Muffling;
  readonly #outages: Outages;
  readonly counts = noCounts();
  /** The events since the last invariant check. */
  facts: Facts = noFacts();
  /** When the faults stopped, or undefined while they continue. */
  healedAt: number | undefined;
  readonly #trace: Trace;
  readonly #random: SimRandom;
  readonly #nodeRandom: SimRandom;
  readonly #invariants: readonly Invariant[];
  readonly #byId = new Map<NodeId, GroupNode>();
  readonly #branches = new Map<GroupNode, Branch>();
  readonly #branchOfProposal = new Map<ProposalId, Branch>();
  readonly #cutsApplied = new Map<GroupNode, ConfigVersion>();
  /** The records as their leaders created them, by version. */
  readonly records = new Map<string, ConfigRecord>();
  /** The truncation that each node has in flight. */
  readonly #cutting = new Map<GroupNode, number>();
  /** When a node last became leader or learned of another member, which may be the preferred leader. */
  movedAt = 0;
  #broken: { readonly error: unknown } | undefined;

  /** @param alter for a closer look: what is to be other than drawn */
  constructor(
    seed: number,
    write?: (line: string) => void,
    alter?: Alteration,
    swarm: keyof typeof swarmDraws = 'group',
  ) {
    this.seed = seed;
    this.#trace = new Trace(this.loop, write);
    this.#random = new SimRandom(seed);
    const drawn = swarmDraws[swarm](this.#random.fork());
    this.options = { ...drawn, ...alter?.(drawn) };
    const netRandom = this.#random.fork();
    this.net = new SimMemberNet(this.loop, netRandom.fork());
    this.net.faults = this.options.net;
    this.#nodeRandom = this.#random.fork();
    this.links = new LinkFaults({
      net: this.net,
      time: this.loop,
      random: netRandom.fork(),
      options: this.options.links,
      upheaval: this.options.upheaval,
      nodes: () =>
        [...this.nodes, ...this.arbitration.arbiters].filter(({ isGone }) => !isGone).map(({ id }) => id),
      note: text => this.note(text),
    });
    this.faults = new MachineFaults(this, this.#random.fork());
    this.operator = new Operator(this, this.#random.fork());
    this.modes = new Modes(this, this.#random.fork());
    this.load = new Load(this, this.#random.fork());
    this.rebuilds = new Rebuilds(this, this.#random.fork());
    this.arbitration = new Arbitration(this, this.#random.fork());
    this.#muffling = new Muffling(this, this.#random.fork());
    this.#outages = new Outages(this);
    this.quiescence = new Quiescence(this);
    this.#invariants = invariants.map(make => make(this));
    this.net.onSend = (from, to, payload) => this.#sent(from, to, payload);
  }

  run(): Promise<GroupResult> {
    return outsidePromises(() => {
      const untap = tapCores({ stepped: step => this.#stepped(step) });
      try {
        this.#begin();
        this.#chaos();
        if (this.#converge()) {
          g6(this);
          this.quiescence.play();
          this.#outages.play();
        } else this.counts.stranded += 1;
        for (const invariant of this.#invariants) invariant.atEnd?.();
      } catch (error) {
        this.#trace.line(() => `FAILED ${String(error)}${describe(this)}`);
        throw error;
      } finally {
        untap();
      }
      const { partitions } = this.links;
      return { seed: this.seed, hash: this.#trace.hash, events: this.loop.steps, partitions, ...this.counts };
    });
  }

  // --- phases ---

  #begin(): void {
    const { members, learners, spares, priorities } = this.options;
    this.#trace.line(() => JSON.stringify(this.options));
    const ids = Array.from({ length: members }, (_, index) => nodeId(`n${index + 1}`));
    const arbiter = this.options.arbitration?.isBorn === true ? (this.arbitration.present?.id ?? null) : null;
    for (let index = 0; index < members + learners + spares; index++)
      this.#makeNode(
        index < members ? { kind: 'members', members: ids, arbiter } : { kind: 'learner' },
        priorities[index] ?? 1,
      );
    for (const node of this.nodes) node.boot();
  }

  #chaos(): void {
    if (this.options.script !== undefined) {
      this.arbitration.begin();
      return this.options.script(this);
    }
    this.faults.begin();
    this.links.begin();
    this.operator.begin();
    this.modes.begin();
    this.arbitration.begin();
    this.load.begin();
    this.#muffling.begin();
    this.stepUntil(() => this.loop.now >= this.options.chaosMs);
  }

  /** Everything works again: a leader comes, and the replicas become equal. False: that cannot be. */
  #converge(): boolean {
    this.note('--- everything works from here on');
    this.healedAt = this.loop.now;
    this.faults.end();
    this.links.end();
    this.#muffling.end();
    this.net.faults = { ...this.net.faults, lost: 0, doubled: 0, slow: 0, flipped: 0 };
    for (const node of this.nodes) if (!node.isGone && !node.isUp) node.boot();
    this.arbitration.end();
    this.operator.end();
    this.modes.end();
    const deadline = deadlineFromNow(this);
    if (!g1(this, deadline)) return false;
    this.load.end();
    return g2(this, deadline);
  }

  /** The condition may cost something: it is looked at now and then, often enough. */
  runUntil(condition: () => boolean): void {
    let next = this.loop.now;
    this.stepUntil(() => {
      if (this.loop.now < next) return false;
      next = this.loop.now + this.options.leaseMs / 50;
      return condition();
    });
  }

  runFor(durationMs: number): void {
    const end = this.loop.now + durationMs;
    this.stepUntil(() => this.loop.now >= end);
  }

  /** Checks the condition after every event. */
  stepUntil(isDone: () => boolean): void {
    while (!isDone()) {
      if (!this.loop.turn()) throw new Error('the simulation ran out of events');
      if (!isNothing(this.facts)) {
        for (const { node } of this.facts.steps) node.platter.end();
        this.#verify();
        for (const invariant of this.#invariants) invariant.afterEvent?.();
        this.facts = noFacts();
      }
      if (this.#broken !== undefined) throw this.#broken.error;
      g7(this);
    }
  }

  // --- nodes ---

  /** A new machine with an empty volume. */
  addNode(priority: number): void {
    const node = this.#makeNode({ kind: 'learner' }, priority);
    this.loop.after(1, () => node.boot());
  }

  /**
   * The replica of a node that takes no part any more is removed, and another one made there, of which
   * nothing is expected that the first had promised.
   */
  makeAnew(old: GroupNode, record: LogMembership): void {
    this.note(`${old.id} is made anew at record ${record.version.proposalId}.${record.version.sequence}`);
    this.counts.remakes += 1;
    old.isGone = true;
    if (old.isUp) old.crash('process');
    this.net.detach(old.id);
    this.counted.forget(old.id);
    for (const invariant of this.#invariants) invariant.forget?.(old.id);
    const node = this.#makeNode({ kind: 'anew', record }, old.priority, old.id);
    this.loop.after(1, () => node.boot());
  }

  #makeNode(birth: GroupNode['birth'], priority: number, again?: NodeId): GroupNode {
    const random = this.#nodeRandom.fork();
    const { driftPpm, isOutOfBound } = this.options.clock;
    const ppm = isOutOfBound ? 100_000 : driftPpm;
    const id = again ?? nodeId(`n${this.nodes.length + 1}`);
    const node = new GroupNode(
      {
        id,
        birth,
        priority,
        clock: {
          rate: 1 + random.between(-ppm, ppm) / 1_000_000,
          skewMicros: this.quiescence.skewMicros(random.between(0, 2_000_000)),
        },
        loop: this.loop,
        random,
        net: this.net,
        options: this.options,
        open: LogStream.open,
      },
      this,
    );
    node.disk.latency = this.options.disk.latencyMs;
    node.platter.onGroup = group => this.facts.groups.push({ node, group });
    if (again === undefined) this.nodes.push(node);
    else this.nodes[this.nodes.indexOf(this.node(again))] = node;
    this.#byId.set(id, node);
    return node;
  }

  node(id: NodeId): GroupNode {
    return must(this.#byId.get(id), id);
  }

  /** Who says that it leads and may; any of them, should there be two. */
  leader(): GroupNode | undefined {
    return this.nodes.find(({ life }) => life?.log.state().isActive === true);
  }

  isLost(id: NodeId): boolean {
    const arbiter = this.arbitration.find(id);
    if (arbiter !== undefined) return arbiter.isGone;
    const node = this.node(id);
    const isImpaired = (node.platter.meta()?.impaired ?? null) !== null;
    return node.isGone || node.isRotten || isImpaired || this.#beginsAnew(node);
  }

  /**
   * A flashback that it has not made yet goes back behind what its database holds: it will be copied, and not
   * vote meanwhile.
   */
  #beginsAnew(node: GroupNode): boolean {
    const records = this.nodes.flatMap(({ isGone, platter }) =>
      isGone ? [] : (platter.meta()?.config ?? []),
    );
    const newest = records.toSorted((one, other) => compareVersions(one.version, other.version)).at(-1);
    const missed = newest && missedCut(newest, node.platter.meta()?.cutApplied ?? noVersion);
    if (missed === undefined || missed === null) return false;
    return missed === 'unknown' || (node.durableImages.at(-1)?.scn ?? 0) > missed.scn;
  }

  /** Lists of voters that may be in force: those on a platter or in a memory. */
  *voterLists(): Generator<readonly NodeId[]> {
    const config = this.arbitration.present?.image.config ?? null;
    if (config !== null) yield votersOf(config);
    for (const node of this.nodes) {
      if (node.isGone) continue;
      const record = node.platter.meta()?.config;
      if (record !== undefined && record.members.length > 0) yield votersOf(record);
      if (record === undefined && node.birth.kind === 'members') yield votersOf(node.birth);
      const state = node.life?.log.state();
      if (state !== undefined && state.config.members.length > 0) yield votersOf(state.config);
      // A disk that stalls for long keeps a record from showing that is decided already.
      const decided = this.options.harsh === undefined ? undefined : node.decided;
      if (decided !== undefined && decided.members.length > 0) yield votersOf(decided);
    }
  }

  // --- branches ---

  /** On which branch of the history a node's log is. */
  branchOf(node: GroupNode): Branch {
    return this.#branches.get(node) ?? this.truth.root;
  }

  /** It got a copy of a log of this branch. */
  setBranch(node: GroupNode, branch: Branch): void {
    this.#branches.set(node, branch);
  }

  #branchOfVersion(version: ConfigVersion): Branch | undefined {
    return this.truth.branch(branchId(version));
  }

  /**
   * A replica changes its branch with the cut that makes one, with the record of a leader, with log of a
   * leader that goes on from its own, and when a leader knows nothing of a cut which this replica alone made,
   * or a few.
   */
  #followBranch(node: GroupNode, { input, view, before, self }: CoreStep): void {
    const applied = node.platter.meta()?.cutApplied;
    if (applied !== undefined && applied !== this.#cutsApplied.get(node)) {
      const last = this.#cutsApplied.get(node);
      this.#cutsApplied.set(node, applied);
      const isNew = last === undefined || branchId(last) !== branchId(applied);
      const branch = this.#branchOfVersion(applied);
      if (isNew && branch !== undefined) this.#branches.set(node, branch);
    }
    if (before !== undefined && view.config !== before.config) {
      const branch = this.#branchOfVersion(lastCutVersion(view.config));
      if (branch !== undefined && view.config.members.includes(self)) this.#branches.set(node, branch);
      if (branch !== undefined && view.stage !== 'follower')
        this.#branchOfProposal.set(view.config.version.proposalId, branch);
    }
    if (input.kind !== 'message' || before === undefined) return;
    const { kind, proposal } = input.message;
    if ((kind !== 'push' && kind !== 'commit' && kind !== 'renew') || proposal < before.promised) return;
    const branch = this.#branchOfProposal.get(proposal);
    if (branch === undefined) return;
    const hasGrown = kind === 'push' && view.maxLsn > before.maxLsn;
    if (hasGrown || !branch.descendsFrom(this.branchOf(node))) this.#branches.set(node, branch);
  }

  // --- what nodes tell ---

  opened(node: GroupNode): void {
    this.note(`${node.id} opened, committed ${node.life?.log.state().end.lsn}`);
    this.facts.opened.push(node);
  }

  committed(node: GroupNode, end: LogPosition): void {
    this.note(`${node.id} committed ${end.lsn}`);
  }

  applied(node: GroupNode, entry: LogEntry, machine: Machine, serial: number | undefined): void {
    this.facts.applied.push({ node, entry, serial, hash: machine.hash, count: machine.count });
  }

  cannotRead(node: GroupNode, error: unknown): void {
    if (isObError(error, 'OBS_LOG_BUSY')) this.loop.after(1, () => node.apply());
    else if (isObError(error, 'OBS_LOG_RECYCLED')) this.note(`${node.id} misses log for its machine`);
    else if (isObError(error, 'OBS_LOG_CORRUPT') && node.isRotten) this.#turnToOthers(node);
    else if (!isObError(error) || error.kind === 'bug' || error.kind === 'corrupt') this.broke(error);
  }

  /**
   * Nobody had the log that is damaged here: a copy of the leader's machine does without it, as in a real
   * node.
   */
  #turnToOthers(node: GroupNode): void {
    const { role, leader } = must(node.life, 'a life that read').log.state();
    if (role === 'follower' && leader !== null && leader !== node.id) this.rebuilds.begin(node, leader);
    else node.crash('process');
  }

  rebuildWanted(node: GroupNode, peer: NodeId): void {
    this.rebuilds.begin(node, peer);
  }

  failed(node: GroupNode, error: ObError): void {
    this.note(`${node.id} failed: ${error.code} ${error.message}`);
    if (error.kind === 'bug') this.broke(error.cause ?? error);
    else if (error.kind === 'disk' && node.hasFailed) return;
    else if (error.kind === 'corrupt' && node.isRotten) return;
    else this.broke(error);
  }

  refusedToOpen(node: GroupNode, error: unknown): void {
    this.note(`${node.id} did not open: ${String(error)}`);
    if (isObError(error) && error.kind === 'disk' && (node.hasFailed || this.options.disk.hasFull)) return;
    if (!isObError(error) && node.hasFailed) return;
    if (isObError(error) && error.kind === 'corrupt' && node.isRotten) return;
    this.broke(error);
  }

  died(node: GroupNode): void {
    this.counts.crashes += 1;
    this.rebuilds.died(node);
    if (!this.#outages.keepsDown(node) && !this.quiescence.keepsDown(node)) this.faults.restart(node);
  }

  broke(error: unknown): void {
    this.#broken ??= { error };
  }

  flashedBack(node: GroupNode, to: Scn, kept: LogPosition): void {
    this.facts.flashbacks.push({ node, to, kept });
  }

  note(text: string): void {
    this.#trace.note(text);
  }

  // --- what cores do ---

  #stepped(step: CoreStep): readonly PalfEffect[] {
    const node = this.node(step.self);
    const { view, before } = step;
    this.#trace.step(step);
    node.view = view;
    if (step.input.kind === 'wake' || step.input.kind === 'message')
      this.quiescence.stirredAt = this.loop.now;
    for (const effect of step.effects) if (effect.kind === 'persistMeta') node.decided = effect.image.config;
    const wasCutting = node.isCutting;
    if (before !== undefined && view.config.members.length > before.config.members.length)
      this.movedAt = this.loop.now;
    this.#noteFork(node, step);
    this.#followBranch(node, step);
    if (step.input.kind === 'boot') this.rebuilds.booted(node, step.input.meta);
    for (const effect of step.effects) {
      if (effect.kind === 'truncateLog') {
        this.#truncating(node, effect.to, effect.flashback);
        this.#cutting.set(node, effect.ioId);
      } else if (effect.kind === 'commitTo') {
        const leads = view.stage === 'leading' || view.stage === 'starting' || before?.role === 'leader';
        this.facts.commits.push({ node, end: effect.end, leads, view });
        if (leads) this.counted.committed(node.id, view, effect.end, this.branchOf(node));
      } else if (effect.kind === 'trace') {
        if (effect.trace.event === 'degrade') this.counts.degrades += 1;
        if (effect.trace.event === 'upgrade') this.counts.upgrades += 1;
      } else if (effect.kind === 'roleChanged') {
        if (effect.role === 'leader') {
          this.counts.elections += 1;
          this.movedAt = this.loop.now;
        }
        this.note(
          `${node.id} is ${effect.role} of proposal ${effect.proposalId} from LSN ${effect.startLsn}`,
        );
      }
    }
    if (step.input.kind === 'ioDone' && step.input.ioId === this.#cutting.get(node)) {
      this.#cutting.delete(node);
      node.platter.isCut();
      node.isCutting = false;
      // Not before what this step brings is carried out.
      if (wasCutting) this.loop.after(0, () => node.apply());
    }
    if (step.input.kind === 'boot') {
      node.platter.restart(step.input.meta.base);
      node.verified = 0;
    }
    this.facts.steps.push({
      ...step,
      node,
      cuts: wasCutting || node.isCutting,
      grantedAt: node.parkedGrantAt,
    });
    if (!view.isParked) node.parkedGrantAt = undefined;
    return this.#crashBetween(node, step.effects);
  }

  #truncating(node: GroupNode, to: LogPosition, isFlashback: boolean): void {
    const branch = this.branchOf(node);
    // A damaged replica gets what lies behind the damage again, and says so before it lets go of it.
    const isDamaged = (node.platter.meta()?.impaired ?? null) !== null;
    const held = Math.max(this.counted.of(node.id, branch), node.view?.committed.lsn ?? 0);
    const counted = isDamaged ? 0 : Math.min(held, this.truth.keptOf(branch));
    let committed: LogPosition | undefined;
    node.platter.end();
    for (const boundary of node.platter.boundaries.toReversed()) {
      if (boundary.lsn <= to.lsn || committed !== undefined) break;
      const known = branch.boundary(boundary.lsn);
      const isCommitted = known?.checksum === boundary.checksum && known.scn === boundary.scn;
      if (boundary.lsn <= counted && isCommitted) committed = boundary;
    }
    this.facts.truncations.push({ node, to, isFlashback, committed });
    node.platter.cut(to);
    node.verified = Math.min(node.verified, node.platter.boundaries.length);
    if (isFlashback) {
      node.isCutting = true;
      node.setMachineBack(to.lsn);
      this.faults.cutBegins(node);
    }
  }

  /**
   * A record with a flashback that nobody had begins a branch of the history; one that a majority holds is
   * agreed.
   */
  #noteFork(node: GroupNode, { view, effects, before }: CoreStep): void {
    for (const effect of effects) {
      if (effect.kind !== 'persistMeta') continue;
      const last = effect.image.config.cuts.at(-1);
      if (last === undefined || this.truth.branch(branchId(last.version)) !== undefined) continue;
      const parent = this.branchOf(node);
      this.note(`${node.id} begins history ${branchId(last.version)} at LSN ${last.at.lsn}`);
      this.load.age = this.truth.fork(branchId(last.version), parent, last.at).age;
    }
    const last = view.config.cuts.at(-1);
    if (view.config === before?.config || last === undefined) return;
    const branch = this.truth.branch(branchId(last.version));
    if (branch === undefined || this.truth.agreed.descendsFrom(branch)) return;
    const voters = votersOf(view.config);
    const have = voters.filter(id => {
      const held = this.arbitration.recordOf(id);
      return held !== undefined && branchId(lastCutVersion(held)) === branchId(last.version);
    });
    if (have.length * 2 > voters.length) this.truth.agree(branch);
  }

  /** Committed log that a node's platter shows for the first time. */
  #verify(): void {
    const nodes = new Set([...this.facts.commits, ...this.facts.groups].map(({ node }) => node));
    for (const node of nodes) {
      const committed = node.view?.committed.lsn;
      if (committed === undefined || node.isCutting) continue;
      const end = Math.min(committed, node.platter.end().lsn);
      const branch = this.branchOf(node);
      const { boundaries } = node.platter;
      for (; node.verified < boundaries.length; node.verified++) {
        const boundary = must(boundaries[node.verified], 'boundary');
        if (boundary.lsn > end) break;
        const start = boundaries[node.verified - 1];
        this.facts.boundaries.push({ node, boundary, start, branch });
      }
    }
  }

  /** The effects, with the death of the node in the midst of them if that is its fate. */
  #crashBetween(node: GroupNode, effects: readonly PalfEffect[]): readonly PalfEffect[] {
    if (node.effectsUntilCrash === 0) return effects;
    const left = node.effectsUntilCrash - effects.length;
    if (left > 0) {
      node.effectsUntilCrash = left;
      return effects;
    }
    const done = effects.slice(0, node.effectsUntilCrash);
    node.effectsUntilCrash = 0;
    const crash = () => this.faults.crashBetweenEffects(node);
    return dyingAfter(done, crash);
  }

  #sent(from: NodeId, to: NodeId, payload: Uint8Array): void {
    const message = decodePalfMessage(payload);
    if (message.kind === 'problem') {
      this.quiescence.sent(from, to, payload);
      return this.#sentForRepair(from, payload);
    }
    this.#trace.sent(from, to, message);
    const arbiter = this.arbitration.find(from);
    if (arbiter !== undefined) {
      this.facts.arbiterSends.push({ arbiter, to, message });
      return;
    }
    const node = this.node(from);
    this.facts.sends.push({ node, to, message });
  }

  #sentForRepair(from: NodeId, payload: Uint8Array): void {
    const message = decodeRepair(payload);
    if (typeof message === 'string' || message.kind !== 'ask') return;
    this.facts.damages.push({ node: this.node(from), at: message.at });
  }
}

/** A list whose walk ends in a death. */
function dyingAfter<T>(values: T[], die: () => void): T[] {
  const walk = function* walk(): ArrayIterator<T> {
    for (const value of Array.from(values.keys(), index => values[index] as T)) yield value;
    die();
    return undefined;
  };
  const list = [...values];
  Object.defineProperty(list, Symbol.iterator, { value: walk });
  return list;
}

export const branchId = ({ proposalId, sequence }: ConfigVersion): string =>
  proposalId === 0 ? 'root' : `${proposalId}.${sequence}`;
