/**
 * One large transaction on a real engine and log. It first runs to its end, and the log is restored and
 * replayed to each of its entries. Then it runs again for each entry, with a fault at that entry. A plain SQLite
 * database gives the two states that may be seen (K12).
 */
import { hash } from 'node:crypto';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { ObError } from '../../../src/base/errors.ts';
import type { Lsn } from '../../../src/base/scalars.ts';
import { emptyDatabase, redoFromLog } from '../../../src/replica/transfer/database-copy.ts';
import { turnOnAutoVacuum } from '../../../src/tenant/auto-vacuum.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { outcomeOf, rows, run, TenantSite } from '../../support/tenant-site.ts';
import { inlinePool } from './inline-pool.ts';
import { contentSql, migrations, setUp } from './migrations.ts';

const faults = ['crash', 'failover', 'leader change', 'full log', 'switchover'] as const;
type Fault = (typeof faults)[number];
type State = 'old' | 'new';

const digestOf = (content: unknown): string => hash('sha1', JSON.stringify(content));

export class LargeCommitWorld {
  readonly #random: SimRandom;
  readonly #trace: (line: string) => void;
  readonly #name: keyof typeof migrations;
  readonly #pageBytes: number;
  readonly #autoVacuum: boolean;
  readonly #root = mkdtempSync(join(tmpdir(), 'obs-large-'));
  readonly #open = new Set<TenantSite>();
  readonly #counts: Record<string, number> = {};
  readonly #digests = { old: '', new: '' };
  #directories = 0;
  #oldPages = 0;

  constructor(seed: number, trace: (line: string) => void = () => {}) {
    const names = Object.keys(migrations) as (keyof typeof migrations)[];
    this.#random = new SimRandom(seed);
    this.#trace = trace;
    this.#name = names[seed % names.length]!;
    this.#autoVacuum = Math.floor(seed / names.length) % 2 === 1;
    this.#pageBytes = this.#random.pick([512, 1024, 4096]);
  }

  async run(): Promise<Record<string, number>> {
    this.#trace(`${this.#name}, pages of ${this.#pageBytes} bytes, auto-vacuum ${this.#autoVacuum}`);
    try {
      const base = await this.#createBase();
      const entries = await this.#runWhole(base);
      for (let entry = 0; entry < entries; entry++)
        await this.#runFault(base, entry, this.#random.pick(faults));
      return this.#counts;
    } finally {
      for (const site of this.#open) site.log.regain();
      await this.#closeAll().catch(() => undefined);
      rmSync(this.#root, { recursive: true, force: true });
    }
  }

  async #createBase(): Promise<string> {
    const statements = setUp(this.#random, this.#pageBytes);
    const plain = new Database(':memory:');
    this.#digests.old = digestOf(plain.exec(statements.join(';')).prepare(contentSql).raw().all());
    this.#digests.new = digestOf(
      plain.exec(migrations[this.#name].join(';')).prepare(contentSql).raw().all(),
    );
    plain.close();
    const site = await this.#openSite('leader');
    if (this.#autoVacuum) await turnOnAutoVacuum(site.engine);
    for (const sql of statements) await run(site.engine.openSession(), sql);
    await site.engine.checkpoint();
    this.#oldPages = site.engine.state().databasePages;
    await this.#closeAll();
    return site.directory;
  }

  /** Returns the number of entries. */
  async #runWhole(base: string): Promise<number> {
    const [leader, follower] = [await this.#openSite('leader', base), await this.#openSite('follower')];
    await follower.follow(leader);
    const ends: Lsn[] = [];
    const append = leader.log.append.bind(leader.log);
    leader.log.append = entry => {
      const appended = append(entry);
      ends.push(appended.endLsn);
      return appended;
    };
    let isRunning = true;
    const migrating = this.#migrate(leader).finally(() => (isRunning = false));
    const seen: State[] = [];
    const isOver = (): boolean => !isRunning;
    while (!isOver()) {
      seen.push(await this.#stateOf(leader, 'a reader of the leader'));
      if (ends.length > 0 && !isOver()) this.#count('reads meanwhile');
      await setImmediate();
    }
    const outcome = await migrating;
    if (outcome !== 'done') throw new Error(`K12: the transaction fails without a fault: ${outcome}`);
    const restored: State[] = [];
    for (const end of ends) restored.push(await this.#restore(leader, end));
    const replayed: State[] = [];
    for (
      let chunk;
      (chunk = await leader.stream.read(follower.stream.state().end.lsn, 1)).bytes.length > 0;
    ) {
      await follower.stream.rawWrite(chunk);
      await follower.engine.apply(chunk);
      replayed.push(await this.#stateOf(follower, 'a reader of the follower'));
    }
    for (const states of [[...seen, 'new'], restored, replayed])
      if (states.at(-1) !== 'new' || /new.*old/.test(states.join()))
        throw new Error(`K12: the states follow each other as ${states.join()}`);
    if (restored.indexOf('new') < restored.length - 1 && restored[0] === 'old') this.#count('second passes');
    await this.#mustBeTidy(leader, false);
    await this.#closeAll();
    return ends.length;
  }

  async #runFault(base: string, entry: number, fault: Fault): Promise<void> {
    this.#trace(`${fault} at entry ${entry}`);
    this.#count(fault);
    const leader = await this.#openSite('leader', base);
    const image = this.#newDirectory();
    let draining: Promise<void> | undefined;
    let left = entry;
    leader.log.refuseAppends(() => {
      if (left-- !== 0) return undefined;
      if (fault === 'full log') return new ObError('OBS_LOG_DISK_FULL', { stream: 1001, why: 'a quota' });
      if (fault === 'crash') cpSync(leader.directory, image, { recursive: true });
      queueMicrotask(() => {
        if (fault === 'switchover') draining = leader.engine.drainWrites('a switchover', 0);
        if (fault === 'leader change' || fault === 'failover') {
          leader.engine.leadershipEnded();
          leader.log.lose();
        }
      });
      // From here on, the old leader cannot know whether the log has its entries.
      if (fault === 'leader change' || fault === 'failover') leader.log.hold();
      return undefined;
    });
    const { outcome, noteOutcome } = await this.#migrateBesideWrite(leader);
    await draining;
    leader.log.refuseAppends(() => undefined);
    const successor = await this.#successorOf(leader, fault, image);
    const state = await this.#stateOf(successor, `a reader after a ${fault}`);
    this.#count(`${state} states`);
    // The copy was taken before the client got its response.
    if (fault !== 'crash') {
      const [[notes]] = (await rows(successor.engine.openSession(), 'SELECT count(*) FROM note')) as [
        [number],
      ];
      if (this.#digests.old !== this.#digests.new) mustAgree('the transaction', outcome, state === 'new');
      mustAgree('the write behind it', noteOutcome, notes === 1);
    }
    await this.#mustBeTidy(successor, state === 'old');
    if (state === 'old' && (await this.#migrate(successor)) !== 'done') throw new Error('K12: a retry fails');
    if ((await this.#stateOf(successor, 'a reader after the retry')) !== 'new')
      throw new Error('K12: a retry has no effect');
    const { end } = successor.stream.state();
    await this.#restore(successor, end.lsn);
    await successor.engine.checkPages({ bytesPerSecond: 1e12 });
    await this.#closeAll();
  }

  async #successorOf(leader: TenantSite, fault: Fault, image: string): Promise<TenantSite> {
    if (fault === 'crash') return this.#openSite('leader', image);
    leader.engine.resumeWrites();
    if (fault === 'full log' || fault === 'switchover') return leader;
    await leader.stream.committed(leader.stream.state().maxLsn);
    await leader.engine.demote();
    leader.log.regain();
    if (fault === 'leader change') {
      await leader.engine.promote();
      return leader;
    }
    const standby = await this.#openSite('follower');
    await standby.follow(leader);
    const { modeVersion, end } = standby.stream.state();
    await standby.stream.changeMode({
      to: 'APPEND',
      expectedModeVersion: modeVersion,
      referenceScn: end.scn,
    });
    await standby.engine.promote();
    return standby;
  }

  async #migrate(site: TenantSite, onLast = (): void => {}): Promise<string> {
    const session = site.engine.openSession();
    const statements: readonly string[] = migrations[this.#name];
    if (statements.length > 1) {
      await session.begin('write');
      for (const sql of statements) await run(session, sql);
    }
    const outcome = outcomeOf(statements.length > 1 ? session.commit() : run(session, statements[0]!));
    onLast();
    return outcome;
  }

  /** The other write reaches the worker before the commit is known to be large. */
  async #migrateBesideWrite(site: TenantSite): Promise<{ outcome: string; noteOutcome: string }> {
    const other = site.engine.openSession();
    // With another setting, it does not share the commit.
    await other.setForeignKeys(false);
    let note: Promise<string> | undefined;
    const outcome = await this.#migrate(site, () => {
      note = outcomeOf(run(other, 'INSERT INTO note VALUES (1)'));
    });
    return { outcome, noteOutcome: await note! };
  }

  async #stateOf(site: TenantSite, reader: string): Promise<State> {
    const session = site.engine.openSession({ internal: true });
    try {
      const check = await rows(session, 'PRAGMA integrity_check');
      return this.#judge(reader, check.flat(), await rows(session, contentSql));
    } catch (error) {
      throw error instanceof ObError ? new Error(`K12: ${reader} gets ${error.code}`) : error;
    } finally {
      await session.close();
    }
  }

  async #restore(site: TenantSite, endLsn: Lsn): Promise<State> {
    const path = this.#newDirectory();
    await redoFromLog({ path }, site.stream, emptyDatabase, endLsn);
    const file = new Database(path);
    try {
      const check = file.prepare('PRAGMA integrity_check').pluck().all();
      return this.#judge(`a restore to LSN ${endLsn}`, check, file.prepare(contentSql).raw().all());
    } catch (error) {
      throw error instanceof Database.SqliteError ? new Error(`K12: a restore gets ${error.code}`) : error;
    } finally {
      file.close();
      rmSync(path);
      this.#count('restores');
    }
  }

  #judge(reader: string, check: readonly unknown[], content: unknown): State {
    if (check.join() !== 'ok') throw new Error(`K12: ${reader} finds damage: ${check.join().slice(0, 200)}`);
    const digest = digestOf(content);
    if (digest === this.#digests.new) return 'new';
    if (digest === this.#digests.old) return 'old';
    throw new Error(`K12: ${reader} sees a part of the transaction`);
  }

  /** After the next write, the file has no page that the database does not count (K13). */
  async #mustBeTidy(site: TenantSite, isOld: boolean): Promise<void> {
    const session = site.engine.openSession({ internal: true });
    await run(session, 'INSERT INTO note VALUES (2)');
    const [[pages]] = (await rows(session, 'PRAGMA page_count')) as [[number]];
    const { databasePages } = site.engine.state();
    const [[mode, free]] = (await rows(
      session,
      'SELECT * FROM pragma_auto_vacuum, pragma_freelist_count',
    )) as [number[]];
    if (this.#autoVacuum && (mode !== 1 || free !== 0))
      throw new Error(`K13: auto-vacuum has the mode ${mode}, and has left ${free} free pages`);
    if (databasePages !== (isOld ? this.#oldPages : pages))
      throw new Error(`K13: the file has ${databasePages} pages, and the database ${pages}`);
  }

  async #openSite(mode: 'leader' | 'follower', from?: string): Promise<TenantSite> {
    const directory = this.#newDirectory();
    if (from !== undefined) cpSync(from, directory, { recursive: true });
    const pageBytes = this.#pageBytes;
    // Checkpoints come between the entries.
    const limits = { stagedFromBytes: 70 * pageBytes, copyWalBytes: 16 * pageBytes, copySpacingMs: 0 };
    const log = { limits: { blockBytes: 262_144, diskBytesMax: 1_073_741_824 } };
    const site = await TenantSite.open({
      pool: inlinePool(),
      directory,
      mode,
      log,
      engine: { pageBytes, limits },
    });
    this.#open.add(site);
    return site;
  }

  async #closeAll(): Promise<void> {
    for (const site of this.#open) {
      this.#open.delete(site);
      await site.close();
      if (site.fatal[0] !== undefined) throw site.fatal[0];
    }
  }

  #newDirectory(): string {
    return join(this.#root, String(this.#directories++));
  }

  #count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
  }
}

function mustAgree(what: string, outcome: string, isPresent: boolean): void {
  if (outcome !== 'OBS_TENANT_OUTCOME_UNKNOWN' && (outcome === 'done') !== isPresent)
    throw new Error(`K2: ${what} got ${outcome}, and is ${isPresent ? 'present' : 'absent'}`);
}
