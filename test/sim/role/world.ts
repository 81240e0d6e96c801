/**
 * The world of the role simulation: sites, a network between them, one archive chain, clients that write
 * wherever a write is taken. It carries out one effect at a time, chosen by a schedule, and can stop a site
 * before or after any of them.
 */
import { assert, must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { lsn, roleEpoch, scn, type WallMicros, wallMicros } from '../../../src/base/scalars.ts';
import { isSilence } from '../../../src/base/silence.ts';
import type { CommandResult, RoleCommand } from '../../../src/role/commands.ts';
import {
  type ControlReply,
  type ControlRequest,
  decodeControlReply,
  decodeControlRequest,
} from '../../../src/role/protocol/control-ops.ts';
import type { Outcome, RoleOutput } from '../../../src/role/core.ts';
import type { ChainHead, EpochClaim } from '../../../src/role/ports.ts';
import type { EpochSign, RoleEffect } from '../../../src/role/procedure.ts';
import { newPrimaryRow, newStandbyRow, type SealRecord, supersedes } from '../../../src/role/row.ts';
import { sealRefusal } from '../../../src/sys/seal-holder.ts';
import { archiveUnavailable, chainName, ModelChain } from './chain.ts';
import { ModelSignChannels } from './sign-channels.ts';
import { endOf, ModelSite, type ModelEntry, type PendingEffect } from './site.ts';

export interface Acknowledged {
  readonly id: number;
  readonly site: string;
  readonly epoch: number;
}

/**
 * A known bug put back: may carry out an effect wrongly. Undefined: this effect is carried out as it should
 * be.
 */
export type Mutant = (
  site: ModelSite,
  effect: RoleEffect,
  world: World,
) => { readonly outcome: Outcome<unknown> } | undefined;

/** `one archive`: only the first site archives, the others pull from it over the network. */
export type Transport = 'network' | 'archive' | 'both' | 'one archive';

export interface WorldOptions {
  readonly sites: number;
  readonly transport: Transport;
  readonly tenant?: { readonly tenant: string; readonly incarnation: string };
  /** 0 ≤ x < 1; without it the oldest effect is always next. */
  readonly random?: () => number;
  readonly mutant?: Mutant;
  /** The sites end interrupted role changes by themselves. */
  readonly recovers?: boolean;
  /**
   * A failover has to find its own proof that the primary has stopped. Otherwise it is told that the primary's
   * lease has ended, even if the primary runs, so that the run tests what stops a replaced primary.
   */
  readonly needsProof?: boolean;
  readonly check?: (world: World) => void;
}

/** A command, with the state of the archive when it was given. */
export interface GivenCommand {
  readonly site: ModelSite;
  readonly command: RoleCommand;
  readonly archived: readonly ModelEntry[];
  readonly failedReads: number;
  readonly silences: number;
}

interface Call {
  readonly caller: ModelSite;
  readonly generation: number;
  readonly pending: PendingEffect;
}

const emptyLog = { lsn: lsn(0), scn: scn(0), checksum: 0 };
export const endedLease = { leftMs: 0, thresholdMs: 30_000, obstacle: null, hasEnded: true };
const sleepTriesMax = 6;
const wouldWait = Symbol('would wait');

export class World {
  /** The addresses whose control requests reach the site at another address. */
  readonly misdirected = new Map<string, string>();
  readonly sites: ModelSite[] = [];
  readonly options: WorldOptions;
  readonly acknowledged: Acknowledged[] = [];
  readonly replies = new Map<number, Outcome<CommandResult | ControlReply>>();
  readonly chain = new ModelChain({ epoch: roleEpoch(1), site: 'A', operationId: null, start: emptyLog });
  /** Pairs `a>b` that do not hear each other. */
  readonly cut = new Set<string>();
  /** A cut link drops packets, resets connections as a relay does, or refuses them as a closed tunnel does. */
  cutKind: keyof typeof cutErrors = 'dropped';
  readonly channels = new ModelSignChannels();
  /** Sites that reach their source and get no log from it. */
  readonly stalled = new Set<string>();
  /** Effects carried out so far, per site. */
  readonly performed = new Map<string, number>();
  /** A failover was decided in this run: two primaries that can not see each other are then possible. */
  failedOver = false;
  /** When, and under which epoch, the last failover was decided. */
  failover: { readonly time: number; readonly epoch: number; readonly claimed: boolean } | null = null;
  /** Events in which clients still write by themselves. */
  writeBudget = 0;
  now: WallMicros = wallMicros(1_000_000);
  loseReply: (() => boolean) | null = null;
  /** Whether a claim gets no answer, though it has reached the chain. */
  loseClaim: ((claim: EpochClaim) => boolean) | null = null;
  /** The error with which a site refuses every request, by site name. */
  readonly refusals = new Map<string, ObError>();
  /** How many more requests a site answers without a leader, by its name. */
  readonly elections = new Map<string, number>();
  /** Requests that got no response so far. */
  silences = 0;
  /** The commands by token. */
  readonly commands = new Map<number, GivenCommand>();
  /** Stops a site before or after its n-th effect. */
  crashPlan: { readonly site: string; readonly at: number; readonly when: 'before' | 'after' } | null = null;
  /** The effect at which the plan stopped a site. */
  crashedAt: string | null = null;
  /** Carries out the timers and the calls for the site's lease, in a simulation that has its own time. */
  delegate:
    | ((site: ModelSite, effect: RoleEffect, finish: (outcome: Outcome<unknown>) => void) => void)
    | null = null;
  /** The worlds of the other members of this tenant's group. */
  otherMembers: readonly World[] = [];
  #nextWrite = 1;
  #nextOperation = 1;
  #nextToken = 1;
  readonly #calls = new Map<string, Call>();

  constructor(options: WorldOptions) {
    this.options = options;
    const archived = options.transport !== 'network';
    for (let index = 0; index < options.sites; index += 1) {
      const name = String.fromCharCode(65 + index);
      const identity = { tenant: 'shop', incarnation: 'inc-1', ...options.tenant, site: name };
      const site = new ModelSite({
        row:
          index === 0
            ? newPrimaryRow(identity, this.now)
            : newStandbyRow(identity, roleEpoch(1), [{ epoch: roleEpoch(1), site: 'A', cut: emptyLog }]),
        settings: {
          address: `${name}:2882`,
          drainMs: 10,
          catchUpMs: 10,
          fenceRetryMs: 5_000,
          recoverMs: options.recovers === true ? 5_000 : 0,
          wasJustServed: false,
          isEnrolled: true,
        },
        mode: index === 0 ? 'APPEND' : 'RAW_WRITE',
        restoreSource: index === 0 ? null : options.transport === 'archive' ? 'archive' : 'A:2882',
      });
      site.archiveName = archived && (index === 0 || options.transport !== 'one archive') ? chainName : null;
      this.sites.push(site);
    }
    if (options.transport !== 'archive') {
      for (const site of this.sites.slice(1)) this.site('A').followers.add(site.address);
    }
    for (const site of this.sites) this.start(site.name);
    this.settle();
  }

  site(name: string): ModelSite {
    return must(
      this.sites.find(site => site.name === name),
      `site ${name}`,
    );
  }

  at(address: string): ModelSite | undefined {
    return this.sites.find(site => site.address === address);
  }

  /** Delivers a request whose sender no longer waits for the reply. */
  deliver(site: ModelSite, request: ControlRequest): void {
    this.#take(site, site.step({ kind: 'control', token: this.#nextToken++, request }, this.now));
  }

  primaries(): ModelSite[] {
    return this.sites.filter(site => site.writable);
  }

  start(name: string): void {
    const site = this.site(name);
    if (!site.up) this.#take(site, site.start(this.now));
  }

  crash(name: string): void {
    const site = this.site(name);
    site.crash();
    for (const [key, call] of this.#calls) {
      if (key.startsWith(`${name}/`)) {
        this.#calls.delete(key);
        this.#answer(call, { kind: 'failed', error: timedOut });
      }
    }
    this.options.check?.(this);
  }

  /** Gives a command; its reply is in `replies` under the token. */
  command(name: string, command: RoleCommand): number {
    const token = this.#nextToken++;
    const site = this.site(name);
    const { log, failedReads } = this.chain;
    this.commands.set(token, { site, command, archived: log, failedReads, silences: this.silences });
    if (site.up) this.#take(site, site.step({ kind: 'command', token, command }, this.now));
    return token;
  }

  epochSeen(site: ModelSite, sign: EpochSign): void {
    if (site.up) this.#take(site, site.step({ kind: 'epoch-seen', sign }, this.now));
  }

  /** Reports the login of a standby to its source. */
  standbySeen({ name, address, restoreSource }: ModelSite): void {
    const source = must(this.at(restoreSource ?? ''), 'source of a standby');
    source.followers.add(address);
    this.#take(source, source.step({ kind: 'standby-seen', standby: { site: name, address } }, this.now));
  }

  /**
   * Runs until only sleepers are left, or `eventsMax` events have passed. Returns whether it came to rest.
   */
  settle(eventsMax = 4_000): boolean {
    for (let event = 0; event < eventsMax; event += 1) if (!this.event()) return true;
    return false;
  }

  /** One event: clients, shipping, then one effect. False when nothing moves any more. */
  event(): boolean {
    this.now = wallMicros(this.now + 1_000);
    if (this.writeBudget > 0 && (this.options.random?.() ?? 0) < 0.5) this.write();
    let moved = false;
    for (const site of this.sites) {
      moved = this.#archive(site) || moved;
      moved = this.#pull(site) || moved;
    }
    const choices = this.sites.flatMap(site => this.#eligible(site).map(pending => ({ site, pending })));
    if (choices.length === 0) return moved || this.#wakeSleeper();
    const index = Math.floor((this.options.random?.() ?? 0) * choices.length);
    const { site, pending } = must(choices[index], 'chosen effect');
    this.#perform(site, pending);
    this.options.check?.(this);
    return true;
  }

  newOperationId(): string {
    return `op-${this.#nextOperation++}`;
  }

  /** Every site that takes writes gets one, and acknowledges it. */
  write(): void {
    this.writeBudget -= 1;
    for (const site of this.primaries()) {
      const id = this.#nextWrite++;
      site.append({ kind: 'write', id, scn: Math.max(this.now, site.end.scn + 1) });
      this.acknowledged.push({ id, site: site.name, epoch: site.row.epoch });
    }
  }

  connected(from: ModelSite, to: ModelSite): boolean {
    return from.runs && to.runs && !this.cut.has(`${from.name}>${to.name}`);
  }

  #take(site: ModelSite, outputs: readonly RoleOutput[]): void {
    for (const output of outputs) {
      switch (output.kind) {
        case 'effect': {
          const { effectId, effect } = output;
          const waiting = this.delegate !== null && (effect.port === 'timer' || effect.port === 'lease');
          const pending = { effectId, effect, waiting, tries: 0 };
          site.pending.push(pending);
          const call = { caller: site, generation: site.generation, pending };
          if (effect.port === 'life' || (effect.port === 'lease' && !waiting)) this.#listen(site, pending);
          if (waiting) this.delegate?.(site, effect, outcome => this.#answer(call, outcome));
          break;
        }
        case 'reply': {
          const key = `${site.name}/${output.token}`;
          const call = this.#calls.get(key);
          if (call === undefined) {
            this.replies.set(output.token, output.outcome);
            break;
          }
          this.#calls.delete(key);
          const lost = this.loseReply?.() === true || !this.connected(site, call.caller);
          this.#answer(call, lost ? { kind: 'failed', error: timedOut } : overTheWire(output.outcome));
          break;
        }
        case 'progress':
        case 'task-failed':
        case 'changed':
          break;
      }
    }
  }

  /** The channels answer at once, so that a run without slow links keeps its schedule. */
  #listen(site: ModelSite, pending: PendingEffect): void {
    const outcome = this.#carryOut(site, pending);
    if (outcome !== wouldWait) this.#finish(site, pending, outcome);
  }

  #answer(call: Call, outcome: Outcome<unknown>): void {
    const { caller, generation, pending } = call;
    if (caller.generation !== generation || !caller.pending.includes(pending)) return;
    this.#finish(caller, pending, outcome);
  }

  #finish(site: ModelSite, pending: PendingEffect, outcome: Outcome<unknown>): void {
    if (outcome.kind === 'failed' && isSilence(outcome.error)) this.silences += 1;
    site.pending = site.pending.filter(each => each !== pending);
    this.#take(site, site.step({ kind: 'done', effectId: pending.effectId, outcome }, this.now));
  }

  /** Mutating calls of a site's local tenant run in order, everything else in any order. */
  #eligible(site: ModelSite): PendingEffect[] {
    const looking = [
      'local.observe',
      'local.refuseWrites',
      'local.caughtUpTo',
      'local.holds',
      'local.finalSeal',
      'local.countSuffix',
    ];
    if (!site.runs) return [];
    let queueTaken = false;
    return site.pending.filter(pending => {
      const { kind } = pending.effect;
      if (pending.waiting || kind === 'timer.sleep') return false;
      if (!kind.startsWith('local.') || looking.includes(kind)) return true;
      if (queueTaken) return false;
      queueTaken = true;
      return true;
    });
  }

  /**
   * Retries that never end by themselves (a restart check, a notice) are woken a few times, then left asleep.
   */
  #wakeSleeper(): boolean {
    for (const site of this.sites) {
      const sleeper = site.pending.find(({ effect, waiting }) => effect.kind === 'timer.sleep' && !waiting);
      if (sleeper === undefined || (this.#sleeps.get(site) ?? 0) >= sleepTriesMax) continue;
      this.#sleeps.set(site, (this.#sleeps.get(site) ?? 0) + 1);
      this.#finish(site, sleeper, { kind: 'ok', value: undefined });
      return true;
    }
    return false;
  }
  readonly #sleeps = new Map<ModelSite, number>();
  readonly #refusedPulls = new Set<string>();

  /** Sleepers get their tries again: something changed that they may be waiting for. */
  wake(): void {
    this.#sleeps.clear();
    this.#refusedPulls.clear();
  }

  #perform(site: ModelSite, pending: PendingEffect): void {
    const count = (this.performed.get(site.name) ?? 0) + 1;
    const plan = this.crashPlan;
    const due = plan !== null && plan.site === site.name && plan.at === count;
    if (!pending.waiting) this.performed.set(site.name, count);
    if (due && plan.when === 'before') {
      this.#planned(site, pending);
      return;
    }
    const outcome = this.#carryOut(site, pending);
    if (due) {
      this.#planned(site, pending);
      return;
    }
    if (outcome !== wouldWait) this.#finish(site, pending, outcome);
  }

  #planned(site: ModelSite, pending: PendingEffect): void {
    this.crashedAt = `${site.row.step ?? '-'} ${pending.effect.kind}`;
    this.crashPlan = null;
    this.crash(site.name);
  }

  #carryOut(site: ModelSite, pending: PendingEffect): Outcome<unknown> | typeof wouldWait {
    const mutated = this.options.mutant?.(site, pending.effect, this);
    if (mutated !== undefined) return mutated.outcome;
    try {
      const value = this.#invoke(site, pending);
      return value === wouldWait ? wouldWait : { kind: 'ok', value };
    } catch (error) {
      if (!(error instanceof ObError)) throw error;
      return { kind: 'failed', error };
    }
  }

  #invoke(site: ModelSite, pending: PendingEffect): unknown {
    const { effect } = pending;
    switch (effect.kind) {
      case 'store.load':
        return site.row;
      case 'store.compareAndSet': {
        const [expected, next, journal] = effect.parameters;
        if (site.row.revision !== expected.revision) return { stored: false, row: site.row };
        this.refuseTakenSeal(site, next);
        // What is stored has gone through JSON, as it does in the sys tenant.
        site.row = JSON.parse(JSON.stringify(next)) as typeof next;
        this.#noteFailover(site);
        for (const entry of journal) site.journal.set(`${entry.operationId}/${entry.step}`, entry);
        return { stored: true, row: site.row };
      }
      case 'store.writeJournal':
        for (const entry of effect.parameters[0])
          site.journal.set(`${entry.operationId}/${entry.step}`, entry);
        return undefined;
      case 'store.readJournal':
        return [...site.journal.values()].filter(entry => entry.operationId === effect.parameters[0]);

      case 'local.observe':
        return { ...site.observe(), pullProblem: this.#pullProblem(site) };
      case 'local.refuseWrites':
      case 'local.drainWrites':
        site.refused = true;
        return undefined;
      case 'local.appendRoleEntry':
        return site.appendRoleEntry(effect.parameters[0], this.now);
      case 'local.changeMode':
        site.changeMode(effect.parameters[0]);
        return undefined;
      case 'local.flashback':
        return site.flashback(effect.parameters[0]);
      case 'local.promote':
        site.engineOpen = true;
        site.refused = false;
        return undefined;
      case 'local.demote':
        site.engineOpen = false;
        return undefined;
      case 'local.stopPulling':
        site.pulling = false;
        return undefined;
      case 'local.startPulling':
        assert(!site.engineOpen, 'a site that is open for writes does not pull');
        site.pulling = site.restoreSource !== null;
        return undefined;
      case 'local.setSource':
        site.restoreSource = effect.parameters[0];
        return undefined;
      case 'local.follow':
        site.restoreSource = effect.parameters[0];
        site.pulling = true;
        return undefined;
      case 'local.applyUntil':
        return site.applyUntil(effect.parameters[0]);
      case 'local.caughtUpTo': {
        const [end] = effect.parameters;
        if (site.log.length >= end) return undefined;
        pending.tries += 1;
        if (pending.tries > 20) throw new ObError('OBS_ROLE_NOT_SYNCED', { at: site.end.lsn, end });
        return wouldWait;
      }
      case 'local.holds': {
        const [position] = effect.parameters;
        return (
          position.lsn <= site.log.length && site.positionAt(position.lsn).checksum === position.checksum
        );
      }
      case 'local.finalSeal': {
        const last = site.log.at(-1);
        return last?.kind === 'role' && last.entry.event === 'sealed' ? last.entry : null;
      }
      case 'local.countSuffix':
        return site.countSuffix(effect.parameters[0]);

      case 'peers.sourceAddresses':
        if (site.restoreSource === 'archive') return [];
        return [site.restoreSource, site.sourceNodes].filter(address => address !== null);
      case 'peers.followers':
        return [...site.followers].map(address => ({ site: this.at(address)?.name ?? '', address }));
      case 'peers.expectFollower':
        site.followers.add(effect.parameters[0].address);
        return undefined;
      case 'peers.isPrimaryAlone': {
        const target = this.at(effect.parameters[0]);
        if (target === undefined || !this.connected(site, target)) throw timedOut;
        return target.row.role === 'PRIMARY' && target.row.group === undefined;
      }
      case 'peers.probe':
      case 'peers.control': {
        const [address, request = { op: 'describe' }] = effect.parameters;
        const target = this.at(this.misdirected.get(address) ?? address);
        if (target === undefined || !this.connected(site, target)) throw this.#unreachable(site, target);
        if (this.channels.missesProbe(site, target)) throw timedOut;
        const refusal = this.refusals.get(target.name);
        if (refusal !== undefined) throw refusal;
        const leaderless = this.elections.get(target.name) ?? 0;
        if (leaderless > 0) {
          this.elections.set(target.name, leaderless - 1);
          throw notLeader();
        }
        const token = this.#nextToken++;
        pending.waiting = true;
        this.#calls.set(`${target.name}/${token}`, { caller: site, generation: site.generation, pending });
        const decoded = decodeControlRequest(JSON.parse(JSON.stringify(request)));
        this.#take(target, target.step({ kind: 'control', token, request: decoded }, this.now));
        return wouldWait;
      }

      case 'members.rows':
        return this.otherMembers.map(other => other.site(site.name).row);
      case 'members.isChecking': {
        const other = this.#member(effect.parameters[0].name)?.site(site.name);
        return other?.row.group !== undefined && (other.core?.view().isChecking ?? null);
      }
      case 'members.review':
        return void this.#member(effect.parameters[0].name)?.command(site.name, { kind: 'membership' });

      case 'archive.configured':
        return site.archiveName;
      case 'archive.head':
        this.chain.mustAnswer();
        return this.#chainHead();
      case 'archive.claim': {
        if (this.chain.up && this.chain.fault === 'empty' && effect.parameters[1] === true)
          return { kind: 'claimed' };
        this.chain.mustAnswer();
        const [claim] = effect.parameters;
        const answer = this.chain.claim(claim, site.end);
        if (this.loseClaim?.(claim) === true) throw archiveUnavailable();
        return answer;
      }
      case 'archive.mustTakeSeal':
        return undefined;
      case 'archive.flushTo':
        throw new Error('these sites make no promise with a seal that is archived');
      case 'archive.seal': {
        this.chain.mustAnswer();
        const [record] = effect.parameters;
        if (this.chain.seal?.operationId === record.operationId) return undefined;
        if (this.chain.head().epoch > record.epoch) {
          throw new ObError('OBS_ARCHIVE_FENCED', { dest: chainName, epoch: this.chain.head().epoch });
        }
        this.chain.log = [...site.log];
        this.chain.seal = JSON.parse(JSON.stringify(record)) as SealRecord;
        return undefined;
      }
      case 'archive.sealed':
        this.chain.mustAnswer();
        // A chain keeps where the history ends, not who was to open on it.
        return this.chain.seal !== null && this.chain.seal.epoch >= this.chain.head().epoch - 1
          ? { ...this.chain.seal, arbiter: 'archive', archiveName: site.archiveName, target: null }
          : null;

      case 'archives.list':
        if (site.archiveName !== null)
          return [{ name: site.archiveName, isConfigured: true, isExpected: true }];
        return this.options.transport === 'network'
          ? []
          : [{ name: chainName, isConfigured: false, isExpected: true }];
      case 'archives.inspect':
        this.chain.mustBeReadable();
        return this.#chainHead();
      case 'archives.copyLog':
        return this.#copyArchived(site, effect.parameters[1]);
      case 'archives.claim':
        this.chain.mustAnswer();
        this.chain.claim(effect.parameters[1], effect.parameters[2]);
        return undefined;
      case 'archives.promisedBy':
        return [];
      case 'archives.hasLatestStamps':
      case 'archives.hasFailoverNotice':
      case 'archives.mustAcceptClaim':
        throw new Error(`${effect.kind}: these sites make no archive promise`);
      case 'archives.reportLoss':
        return undefined;
      case 'local.setArchiveSource':
        site.restoreSource = 'archive';
        return undefined;

      case 'life.begin':
        return this.channels.begin();
      case 'life.evidence':
        return this.channels.evidence(site, effect.parameters[0]);
      case 'life.archiveProgress':
        return this.channels.archiveProgress();

      case 'lease.revoke':
        return effect.parameters[0].planOnly && this.options.needsProof !== true ? endedLease : null;
      case 'lease.waiveEpoch':
        return undefined;
      case 'lease.areKept':
        return [];
      case 'lease.confirm':
        throw new Error('only the observer simulation has automatic failovers');

      case 'timer.sleep':
        return undefined;
    }
  }

  /** The machine of a stopped site refuses connections, unless the link to it is cut in either direction. */
  #unreachable(from: ModelSite, to: ModelSite | undefined): ObError {
    if (to === undefined) return timedOut;
    if ([`${from.name}>${to.name}`, `${to.name}>${from.name}`].some(link => this.cut.has(link)))
      return cutErrors[this.cutKind];
    return to.up ? timedOut : refused;
  }

  #member(name: string): World | undefined {
    return this.otherMembers.find(({ options }) => options.tenant?.tenant === name);
  }

  #chainHead(): ChainHead {
    const { chain } = this;
    return {
      ...chain.head(),
      ...this.channels.watermark(),
      openings: chain.openings(),
      log: { begin: lsn(0), end: endOf(chain.log) },
    };
  }

  #copyArchived(site: ModelSite, until: number): void {
    this.chain.mustBeReadable();
    const { log } = this.chain;
    if (this.stalled.has(site.name))
      throw new ObError('OBS_ARCHIVE_OBJECT_MISSING', { dest: chainName, key: 'a segment' });
    if (site.log.some((entry, at) => at < log.length && entry !== log[at]))
      throw new ObError('OBS_ARCHIVE_DIVERGED', { dest: chainName, lsn: site.end.lsn });
    for (const entry of log.slice(site.log.length)) if (entry.scn <= until) site.append(entry);
  }

  /** Models with the same site in their rows are copies that share a store. */
  refuseTakenSeal(site: ModelSite, next: ModelSite['row']): void {
    const copies = this.sites.filter(other => other !== site && other.row.site === next.site);
    const refusal = sealRefusal(
      { expected: site.row, next },
      copies.map(({ row }) => row),
    );
    if (refusal !== null) throw refusal;
  }

  #noteFailover(site: ModelSite): void {
    const { opening, epoch } = site.row;
    if (opening?.kind !== 'activate' || this.failover?.epoch === epoch) return;
    this.failedOver = true;
    const claimed = site.archiveName !== null && this.chain.head().epoch === epoch;
    this.failover = { time: this.now, epoch, claimed };
  }

  /** The primary's archiver: ships what is committed, and learns that it is fenced. */
  #archive(site: ModelSite): boolean {
    if (!site.writable || site.archiveName === null || !this.chain.isWritable) return false;
    const head = this.chain.head();
    if (supersedes(head, site.row)) {
      const openings = this.chain.openings();
      this.epochSeen(site, { ...head, address: null, certainty: 'claimed', openings });
      return false;
    }
    // Another site's claim of the same epoch keeps this archiver out.
    if (head.epoch === site.row.epoch && head.site !== site.name) return false;
    if (this.chain.log.length === site.log.length && head.epoch === site.row.epoch) return false;
    if (head.epoch < site.row.epoch) {
      const { epoch, opening } = site.row;
      const claim = { epoch, site: site.name, operationId: opening?.operationId ?? null };
      this.chain.keepClaim(claim, opening?.kind === 'activate' ? opening.cut : null);
    }
    this.chain.log = [...site.log];
    return true;
  }

  /** The puller: takes all that the source has, if it continues this log. */
  #pull(site: ModelSite): boolean {
    if (!site.up || !site.pulling || site.mode !== 'RAW_WRITE' || site.restoreSource === null) return false;
    if (site.restoreSource === 'archive') return this.#pullArchive(site);
    const source = this.at(site.restoreSource);
    if (source === undefined || source === site || !this.connected(site, source)) return false;
    source.followers.add(site.address);
    if (source.row.epoch < site.row.epoch) {
      // There are seconds between the tries of a pull: a failover at rest hears of its own claim now and
      // then.
      const login = `${site.name} ${site.generation}>${source.name} ${source.generation}`;
      if (source.row.step === 'F4' && this.#refusedPulls.has(login)) return false;
      this.#refusedPulls.add(login);
      const sign = { epoch: site.row.epoch, site: site.name, address: site.address };
      this.epochSeen(source, { ...sign, certainty: 'opened', openings: site.row.openings, isReport: true });
      return false;
    }
    if (source.row.epoch > site.row.epoch) {
      // All that the login to a source tells is its epoch.
      const sign = { epoch: source.row.epoch, site: '', address: null };
      this.epochSeen(site, { ...sign, certainty: 'opened', openings: [] });
    }
    if ((source.core?.view().logRefused ?? null) !== null) return false;
    site.contact = { end: { lsn: source.end.lsn, scn: source.end.scn }, time: this.now };
    return this.#copy(site, source.log);
  }

  /** An archive tells its epoch with log that is read there, and that log may be written first. */
  #pullArchive(site: ModelSite): boolean {
    const { epoch, site: owner } = this.chain.head();
    if (!this.chain.isReadable || epoch < site.row.epoch || !this.#copy(site, this.chain.log)) return false;
    this.epochSeen(site, {
      epoch,
      site: owner,
      address: null,
      certainty: 'opened',
      openings: this.chain.openings(),
    });
    return true;
  }

  /** A source whose log is another one from some place on gives none. */
  #pullProblem(site: ModelSite): string | null {
    const source = this.at(site.restoreSource ?? '')?.log ?? [];
    const fork = site.log.findIndex((entry, at) => at < source.length && entry !== source[at]);
    return fork < 0 ? null : `the logs forked before LSN ${fork + 1}`;
  }

  #copy(site: ModelSite, from: readonly ModelEntry[]): boolean {
    if (this.stalled.has(site.name)) return false;
    if (from.length <= site.log.length) return false;
    for (let at = 0; at < site.log.length; at += 1) if (site.log[at] !== from[at]) return false;
    // Shipping is slow in a random run, so that a standby is usually behind.
    const { random } = this.options;
    if (random !== undefined && random() < 0.7) return true;
    const taken = random === undefined ? from.length : 3;
    for (const entry of from.slice(site.log.length, site.log.length + taken)) {
      if (entry.scn > site.row.recoveryUntilScn) return true;
      site.append(entry);
    }
    return true;
  }
}

export const notLeader = (): ObError => new ObError('OBS_PEER_NOT_LEADER', { tenant: 'shop' });

const timedOut = new ObError('OBS_PEER_TIMEOUT', { address: 'the site', what: 'anything', timeoutMs: 1 });

const notConnected = (details: object): ObError =>
  new ObError('OBS_PEER_UNREACHABLE', { address: 'the site', why: 'no connection', ...details });
const refused = notConnected({});
const cutErrors = { dropped: timedOut, reset: notConnected({ isReset: true }), refused };

const overTheWire = (outcome: Outcome<CommandResult | ControlReply>): Outcome<unknown> =>
  outcome.kind === 'failed'
    ? outcome
    : { kind: 'ok', value: decodeControlReply(JSON.parse(JSON.stringify(outcome.value))) };
