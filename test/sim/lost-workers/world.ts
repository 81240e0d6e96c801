/**
 * A leader and a follower on real engines and logs, whose workers are lost at drawn requests: before they
 * run, or after that but before the reply. Clients write in every way meanwhile, and the engines are
 * checkpointed, copied, moved, demoted and reopened. Checks K14.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate, setTimeout } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { emptyDatabase, redoFromLog } from '../../../src/replica/transfer/database-copy.ts';
import type { EngineSession } from '../../../src/tenant/engine.ts';
import type { Movable } from '../../../src/tenant/isolation/placement.ts';
import { workerLossesMax } from '../../../src/tenant/limits.ts';
import type { OperationName } from '../../../src/tenant/worker-messages.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from '../../support/tenant-site.ts';
import { inlinePool } from '../large-commits/inline-pool.ts';

const pageBytes = 512;
const rounds = 10;
const clients = 3;
const insert = 'INSERT INTO t VALUES (?, randomblob(?))';
const idsSql = 'SELECT id FROM t ORDER BY id';
const ways = ['write', 'write', 'large write', 'whole', 'transaction', 'pipelined', 'optimistic'] as const;
/** Each client sends these, so the rarer requests get a greater chance of a loss. */
const frequent: ReadonlySet<OperationName> = new Set(['read', 'write', 'begin', 'step', 'rollback']);
/** What a change of the leader does to writes, with or without a loss. */
const ofRoleChanges = /_(OUTCOME_UNKNOWN|UNDONE|NOT_LEADER|READ_ONLY|WRITES_REFUSED|NOT_APPENDABLE)$/;

export class LostWorkerWorld {
  readonly #random: SimRandom;
  readonly #trace: (line: string) => void;
  readonly #root = mkdtempSync(join(tmpdir(), 'obs-lost-'));
  readonly #counts: Record<string, number> = {};
  readonly #sites: TenantSite[] = [];
  /** The outcome of each row's commit. */
  readonly #outcomes = new Map<number, string>();
  /** Fewer than would make an engine give up. */
  readonly #lossesLeft = { leader: 0, follower: 0 };
  #nextId = 1;
  #changesRole = false;
  #losesNext = false;

  constructor(seed: number, trace: (line: string) => void = () => {}) {
    this.#random = new SimRandom(seed);
    this.#trace = trace;
  }

  async run(): Promise<Record<string, number>> {
    // The engine's timers do not keep a process alive.
    const alive = setInterval(() => {}, 1_000);
    try {
      const [leader, follower] = [await this.#open('leader'), await this.#open('follower')];
      // Without a key, a write that runs twice is stored twice.
      await runOnce(leader, 'CREATE TABLE t(id, padding)');
      await follower.follow(leader);
      for (let round = 0; round < rounds; round++) {
        this.#lossesLeft.leader = this.#lossesLeft.follower = workerLossesMax - 1;
        await this.#playRound(leader, follower);
        this.#lossesLeft.leader = this.#lossesLeft.follower = 0;
        await this.#judge(leader, follower);
      }
      return this.#counts;
    } finally {
      this.#lossesLeft.leader = this.#lossesLeft.follower = 0;
      for (const site of this.#sites) await site.close().catch(() => undefined);
      clearInterval(alive);
      rmSync(this.#root, { recursive: true, force: true });
    }
  }

  async #playRound(leader: TenantSite, follower: TenantSite): Promise<void> {
    const events = {
      checkpoint: () => leader.engine.checkpoint(),
      move: () => (leader.engine as unknown as Movable).move(),
      backup: () => this.#backUp(leader),
      'slow log': () => this.#slowLog(leader),
      'leader change': () => this.#changeLeader(leader),
      switchover: () => this.#switchOverAndBack(leader),
    };
    const name = this.#random.pick(Object.keys(events) as (keyof typeof events)[]);
    this.#trace(name);
    this.#changesRole = name === 'leader change' || name === 'switchover';
    const writers = Array.from({ length: clients }, () => this.#client(leader, this.#random.fork()));
    const results = await Promise.allSettled([
      ...writers,
      this.#turns().then((): unknown => events[name]()),
      this.#follow(leader, follower),
    ]);
    for (const result of results) if (result.status === 'rejected') throw result.reason;
    if (this.#random.chance(1, 4)) await this.#reopen(leader);
  }

  async #client(site: TenantSite, random: SimRandom): Promise<void> {
    const session = site.engine.openSession();
    for (let turn = 0; turn < 3; turn++) {
      const way = random.pick(ways);
      const ids = way.endsWith('write') ? [this.#nextId++] : [this.#nextId++, this.#nextId++];
      const outcome = await outcomeOf(write(session, way, ids));
      this.#trace(`${way} of ${ids.join()}: ${outcome}`);
      for (const id of ids) this.#outcomes.set(id, outcome);
      if (session.inTransaction) await session.rollback();
      session.takeNotice();
      const mayEnd = /^OBS_TENANT_(TRANSACTION_ENDED|SERIALIZATION)$/.test(outcome) && !way.endsWith('write');
      if (mayEnd) this.#count('ended transactions');
      else if (outcome !== 'done' && !(this.#changesRole && ofRoleChanges.test(outcome)))
        throw new Error(`K14: a ${way} fails with ${outcome}`);
      if (this.#changesRole) continue;
      const before = new Map(this.#outcomes);
      mustAgree('a reader', before, (await rows(session, idsSql)).flat());
    }
    await session.close();
  }

  /** The follower's log is ahead of its database, as under a delay. A loss must not make it catch up. */
  async #follow(leader: TenantSite, follower: TenantSite): Promise<void> {
    const before = await idsOf(follower);
    const chunk = await leader.stream.read(follower.stream.state().end.lsn, 1_000_000);
    if (chunk.bytes.length > 0) await follower.stream.rawWrite(chunk);
    await follower.stream.committed(chunk.end.lsn);
    const { engine } = follower;
    if (this.#random.chance(1, 2)) await engine.checkpoint();
    else await (engine as unknown as Movable).move();
    if ((await idsOf(follower)).join() !== before.join())
      throw new Error('K14: a follower shows other rows after a loss');
    await this.#applyAll(follower);
  }

  /** Group by group, so that a loss may find a record half applied. */
  async #applyAll({ engine, stream }: TenantSite): Promise<void> {
    for (let chunk; (chunk = await stream.read(engine.state().appliedLsn, 1)).bytes.length > 0;)
      await engine.apply(chunk);
  }

  /** A hot copy that spans losses and checkpoints becomes the same database as the log alone. */
  async #backUp({ engine, stream }: TenantSite): Promise<void> {
    const snapshot = await engine.snapshot();
    const pieces: Uint8Array[] = [];
    for (let piece; (piece = await snapshot.next()) !== undefined; await engine.checkpoint())
      pieces.push(piece.bytes);
    const [copy, whole] = [join(this.#root, 'copy'), join(this.#root, 'whole')];
    writeFileSync(copy, Buffer.concat(pieces));
    const position = { lsn: snapshot.startLsn, scn: snapshot.startScn, checksum: snapshot.startChecksum };
    const { minimumLsn } = snapshot.finish();
    await redoFromLog({ path: copy }, stream, { position, databasePages: snapshot.startPages }, minimumLsn);
    await redoFromLog({ path: whole }, stream, emptyDatabase, minimumLsn);
    await snapshot.close();
    if (idsIn(copy).join() !== idsIn(whole).join()) throw new Error('K14: a backup differs from the log');
  }

  /** The worker is lost while a commit stays in flight for longer than a recovery takes. */
  async #slowLog(site: TenantSite): Promise<void> {
    const { log } = site;
    const appended = log.appended.length;
    log.hold();
    for (let turn = 0; turn < 200 && log.appended.length === appended; turn++) await setImmediate();
    this.#losesNext = true;
    const reading = idsOf(site);
    await Promise.race([setTimeout(150), reading]);
    await log.release();
    await reading;
  }

  async #changeLeader(site: TenantSite): Promise<void> {
    const { engine, log, stream } = site;
    log.hold();
    await this.#turns();
    engine.leadershipEnded();
    log.lose();
    await stream.committed(stream.state().maxLsn);
    await engine.demote();
    log.regain();
    await idsOf(site);
    await engine.promote();
  }

  async #switchOverAndBack(site: TenantSite): Promise<void> {
    await site.engine.drainWrites('a switchover', 1_000);
    await site.engine.demote();
    await idsOf(site);
    await site.engine.promote();
  }

  async #reopen(site: TenantSite): Promise<void> {
    this.#trace('reopen');
    await site.engine.close();
    await site.openEngine();
  }

  async #judge(leader: TenantSite, follower: TenantSite): Promise<void> {
    const ids = await idsOf(leader);
    mustAgree('the leader', this.#outcomes, ids);
    // An unknown outcome may not change later.
    for (const id of this.#outcomes.keys()) this.#outcomes.set(id, ids.includes(id) ? 'done' : 'absent');
    const path = join(this.#root, 'restored');
    await redoFromLog({ path }, leader.stream, emptyDatabase, leader.stream.state().end.lsn);
    mustAgree('a restore of the log', this.#outcomes, idsIn(path));
    if (this.#random.chance(1, 2)) {
      await follower.follow(leader);
      mustAgree('the follower', this.#outcomes, await idsOf(follower));
    }
    for (const site of this.#sites) {
      await site.engine.checkPages({ bytesPerSecond: 1e12 });
      if (site.fatal[0] !== undefined) throw site.fatal[0];
    }
  }

  async #open(mode: 'leader' | 'follower'): Promise<TenantSite> {
    const random = this.#random.fork();
    const pool = inlinePool((kinds, hasRun) => {
      const isRare = kinds.some(kind => !frequent.has(kind));
      const isDue = mode === 'leader' && this.#losesNext;
      if (isDue) this.#losesNext = false;
      if (this.#lossesLeft[mode] === 0 || !(isDue || random.chance(1, isRare ? 16 : 30))) return false;
      this.#lossesLeft[mode] -= 1;
      this.#trace(`the ${mode} loses its worker ${hasRun ? 'after' : 'before'} ${kinds.join()}`);
      for (const kind of kinds) this.#count(`lost ${kind}`);
      return true;
    });
    const limits = { stagedFromBytes: 70 * pageBytes, copyWalBytes: 64 * pageBytes, copySpacingMs: 0 };
    const site = await TenantSite.open({
      pool,
      directory: join(this.#root, mode),
      mode,
      log: { limits: { blockBytes: 262_144, diskBytesMax: 1_073_741_824 } },
      engine: { pageBytes, limits },
    });
    this.#sites.push(site);
    return site;
  }

  async #turns(): Promise<void> {
    for (let left = this.#random.between(0, 12); left > 0; left--) await setImmediate();
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }
}

async function write(session: EngineSession, way: (typeof ways)[number], ids: number[]): Promise<unknown> {
  if (way.endsWith('write')) return run(session, insert, ids[0]!, way === 'write' ? 20 : 90 * pageBytes);
  if (way === 'whole') {
    const statements = ids.map(id => ({ sql: insert, parameters: [id, 20], rowsMax: 0 }));
    const results = await session.executeWhole({ statements, bytesMax: 10_000, waitMs: 10_000 });
    if (results !== undefined) return results;
  }
  await session.begin('write', { pipelined: way === 'pipelined', optimistic: way === 'optimistic' });
  for (const id of ids) await run(session, insert, id, 20);
  return session.commit();
}

async function idsOf(site: TenantSite): Promise<unknown[]> {
  const session = site.engine.openSession({ weak: true });
  return (await rows(session, idsSql).finally(() => session.close())).flat();
}

/** Reads a restored file, and deletes it. */
function idsIn(path: string): unknown[] {
  const file = new Database(path);
  try {
    const check = file.pragma('integrity_check', { simple: true });
    if (check !== 'ok') throw new Error(`K14: a restore finds damage: ${String(check)}`);
    return file.prepare(idsSql).pluck().all();
  } finally {
    file.close();
    rmSync(path);
  }
}

function mustAgree(who: string, outcomes: ReadonlyMap<number, string>, ids: readonly unknown[]): void {
  for (const [id, outcome] of outcomes) {
    const count = ids.filter(each => each === id).length;
    const isRight = outcome.endsWith('OUTCOME_UNKNOWN') ? count <= 1 : count === Number(outcome === 'done');
    if (!isRight) throw new Error(`K14: ${who} has row ${id} ${count} times, and its outcome was ${outcome}`);
  }
}
