/**
 * Decides when a leader with an arbiter degrades members, and when it upgrades them again.
 *
 * With an even number of F replicas, the failure of half leaves the other half without a majority. If the
 * arbiter votes with the survivors, the failed members can be degraded: their log no longer counts, and the
 * survivors commit alone. All of these must hold: the arbiter responds; every member that is not alive is
 * known to be dead, stopped, without a working disk or being rebuilt, and has been unusable for
 * `arbitrationTimeoutMs`; every other member is known to be alive and has accepted this leader's record; the
 * survivors are exactly half of the F replicas, and have the log except for the most recent commits (C6); the
 * leader holds its lease. An unknown state triggers nothing (A2). A member that does not learn of its degrade
 * cannot win an election, because the arbiter and all survivors hold the newer record (A3, A4).
 *
 * Each record degrades or upgrades one member, so the quorums of consecutive records always intersect (C2).
 * An upgrade is tried first: the member must be alive and have the log except for the most recent commits
 * (A5). The number of upgrades is limited to prevent flapping (A7). Degrades are not limited, because nothing
 * can commit until they happen.
 *
 * A node's silence is measured from its last response, whatever role this replica had at the time, so a newly
 * elected leader need not wait again.
 */
import type { MonoMs, NodeId } from '../base/scalars.ts';
import { type ConfigRecord, fullReplicasOf } from '../codec/config-record.ts';
import type { PalfMessage } from '../codec/palf-message.ts';
import type { ArbitrationNews, Verdict } from './inputs.ts';
import type { Leadership } from './leadership.ts';
import { hasLogQuorum } from './quorum.ts';
import type { Replica } from './replica.ts';
import { verdictMs } from './settings.ts';

/** At most `upgradesMax` upgrades happen in `upgradeLeases` leases. Four replicas may each need several. */
const upgradesMax = 4;
const upgradeLeases = 25;

type Judgement = 'alive' | 'dead' | 'unknown';

export type ArbitrationStep =
  | { readonly kind: 'change'; readonly what: 'degrade' | 'upgrade'; readonly node: NodeId }
  /** The policy requires the root service, which is unreachable, so the leader steps down. */
  | { readonly kind: 'let-go' };

/** A member's flushed position, and the time since which it has not advanced although there was more log. */
interface Progress {
  readonly flushed: number;
  readonly since: MonoMs;
}

/** True for messages that prove a two-way connection, or that come from a leader. */
const isAnswer = ({ kind }: PalfMessage): boolean => kind !== 'canvass' && kind !== 'prepare';

export class Arbitration {
  readonly #replica: Replica;
  readonly #startedAt: MonoMs;
  readonly #heardAt = new Map<NodeId, MonoMs>();
  readonly #verdicts = new Map<NodeId, { readonly verdict: Verdict; readonly at: MonoMs }>();
  readonly #upgradedAt: MonoMs[] = [];
  /** The progress in the term of `#leadership`. */
  readonly #progress = new Map<NodeId, Progress>();
  #leadership: Leadership | undefined;
  #isRootReachable = false;
  #record: ConfigRecord;

  constructor(replica: Replica) {
    this.#replica = replica;
    this.#startedAt = replica.now;
    this.#record = replica.config;
  }

  /** Call for each message from another replica. One of an older proposal may be late, so proves nothing. */
  heard(from: NodeId, message: PalfMessage): void {
    const { now, meta } = this.#replica;
    if (isAnswer(message) && message.proposal >= meta.wanted.promised) this.#heardAt.set(from, now);
  }

  onNews(news: ArbitrationNews): void {
    const { now, settings } = this.#replica;
    switch (news.kind) {
      case 'verdict':
        this.#verdicts.set(news.node, { verdict: news.verdict, at: now });
        if (news.verdict === 'alive') this.#heardAt.set(news.node, now);
        return;
      case 'root-service':
        this.#isRootReachable = news.reachable;
        if (news.reachable) this.#replica.isMuted = false;
        return;
      case 'set-arbitration':
        this.#replica.settings = {
          ...settings,
          arbitrationTimeoutMs: news.timeoutMs,
          degradationPolicy: news.policy,
        };
        if (news.policy === 'LS_POLICY') this.#replica.isMuted = false;
    }
  }

  /** Counts the upgrades made by any leader. Call at the end of each step. */
  observe(): void {
    const { config, now } = this.#replica;
    if (config === this.#record) return;
    const returned = this.#record.degraded.filter(node => config.members.includes(node));
    this.#record = config;
    for (const _ of returned) this.#upgradedAt.push(now);
    if (this.#upgradedAt.length > upgradesMax)
      this.#upgradedAt.splice(0, this.#upgradedAt.length - upgradesMax);
    const nodes = new Set([...fullReplicasOf(config), ...config.learners]);
    for (const known of [this.#heardAt, this.#verdicts])
      for (const node of known.keys()) if (!nodes.has(node)) known.delete(node);
  }

  /** Returns the leader's next step, if any. Called at every wake-up and with every verdict. */
  decide(leadership: Leadership): ArbitrationStep | undefined {
    const record = leadership.agreed;
    if (record.arbiter === null) return undefined;
    this.#follow(leadership);
    if (!leadership.mayPropose) return undefined;
    return this.#upgrade(leadership, record) ?? this.#degrade(leadership, record);
  }

  /** Returns the membership after the degrade or upgrade. */
  static apply({ what, node }: Extract<ArbitrationStep, { kind: 'change' }>, record: ConfigRecord) {
    const { members, degraded } = record;
    const without = (nodes: readonly NodeId[]) => nodes.filter(other => other !== node);
    return what === 'degrade'
      ? { members: without(members), degraded: [...degraded, node] }
      : { members: [...members, node], degraded: without(degraded) };
  }

  #follow(leadership: Leadership): void {
    if (this.#leadership !== leadership) this.#progress.clear();
    this.#leadership = leadership;
    const { now, log } = this.#replica;
    for (const peer of leadership.peers) {
      const flushed = peer.hasAccepted && !peer.isImpaired ? peer.flushed : 0;
      const before = this.#progress.get(peer.node);
      const isUseful = before === undefined || flushed > before.flushed || flushed >= log.flushed.lsn;
      if (isUseful) this.#progress.set(peer.node, { flushed, since: now });
    }
  }

  #upgrade(leadership: Leadership, record: ConfigRecord): ArbitrationStep | undefined {
    const { now, settings } = this.#replica;
    // This also applies before the term is open: if a member is lost for good, it may open only when another
    // returns.
    if (record.degraded.length === 0) return undefined;
    const oldest = this.#upgradedAt.length < upgradesMax ? undefined : this.#upgradedAt[0];
    if (oldest !== undefined && now - oldest < upgradeLeases * settings.leaseMs) return undefined;
    const node = record.degraded.find(
      each => this.#freshVerdict(each) === 'alive' && leadership.isReadyToCount(each),
    );
    return node === undefined ? undefined : { kind: 'change', what: 'upgrade', node };
  }

  #degrade(leadership: Leadership, record: ConfigRecord): ArbitrationStep | undefined {
    const { self, settings } = this.#replica;
    const { arbiter, members } = record;
    const fullCount = fullReplicasOf(record).length;
    if (arbiter === null || fullCount % 2 !== 0 || !leadership.answers(arbiter)) return undefined;
    const others = members.filter(node => node !== self);
    const judgements = others.map(node => this.#judge(leadership, node));
    const node = others[judgements.indexOf('dead')];
    if (node === undefined || judgements.includes('unknown')) return undefined;
    const alive = 1 + judgements.filter(judgement => judgement === 'alive').length;
    if (alive !== fullCount / 2) return undefined;
    const step = { kind: 'change', what: 'degrade', node } as const;
    // A survivor that responds but gets no log would not accept the record, which would then block any
    // returning member.
    const next = { ...record, ...Arbitration.apply(step, record) };
    if (!hasLogQuorum(next, member => leadership.isCaughtUp(member))) return undefined;
    if (settings.degradationPolicy === 'CLUSTER_POLICY' && !this.#isRootReachable) return { kind: 'let-go' };
    return step;
  }

  #freshVerdict(node: NodeId): Verdict {
    const { now, settings } = this.#replica;
    const said = this.#verdicts.get(node);
    return said === undefined || now - said.at > verdictMs(settings) ? 'unknown' : said.verdict;
  }

  #judge(leadership: Leadership, node: NodeId): Judgement {
    const { now, settings } = this.#replica;
    const { arbitrationTimeoutMs } = settings;
    const verdict = this.#freshVerdict(node);
    switch (verdict) {
      case 'alive':
        return leadership.isSound(node) ? 'alive' : 'unknown';
      case 'dead': {
        const heardAt = this.#heardAt.get(node) ?? this.#startedAt;
        return now - heardAt >= arbitrationTimeoutMs ? 'dead' : 'unknown';
      }
      case 'disk-full':
      case 'rebuilding': {
        const since = this.#progress.get(node)?.since ?? now;
        return now - since >= arbitrationTimeoutMs ? 'dead' : 'unknown';
      }
      case 'stopped':
        // An operator's stop needs no further proof.
        return 'dead';
      case 'unknown':
        return 'unknown';
    }
  }
}
