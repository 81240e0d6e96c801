/** Followers, role changes, drains, checkpoints, snapshots and reopening, over real logs. */
import { createHash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ObError } from '../../../src/base/errors.ts';
import type { LogChunk } from '../../../src/base/log-access.ts';
import { databasePath } from '../../../src/tenant/database-path.ts';
import type { EngineSession } from '../../../src/tenant/engine.ts';
import { CheckpointMeta } from '../../../src/tenant/pages/checkpoint-meta.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { encodeRedo } from '../../support/plain-redo.ts';
import { incarnation, outcomeOf, rows, run, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

const open: TenantSite[] = [];
const directories: string[] = [];
let leader: TenantSite;
let session: EngineSession;

const site = async (options: Parameters<typeof TenantSite.open>[0]) => {
  const made = await TenantSite.open(options);
  open.push(made);
  return made;
};
const directory = () => {
  const made = mkdtempSync(join(tmpdir(), 'obs-tenant-'));
  directories.push(made);
  return made;
};

beforeEach(async () => {
  leader = await site({ directory: directory() });
  session = leader.engine.openSession();
  await run(session, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
  await run(session, 'CREATE INDEX i ON t(a)');
});
afterEach(async () => {
  for (const made of open.splice(0)) {
    await made.close();
    expect(made.fatal).toEqual([]);
  }
  for (const made of directories.splice(0)) rmSync(made, { recursive: true, force: true });
});

const load = async (into: EngineSession, from: number, to: number) => {
  for (let id = from; id <= to; id++) {
    await run(into, 'INSERT INTO t VALUES (?, ?, ?)', id, id * 7, `row ${id} `.repeat(20));
    if (id % 5 === 0) await run(into, 'UPDATE t SET a = a + 1 WHERE id % 3 = ?', id % 3);
    if (id % 11 === 0) await run(into, 'DELETE FROM t WHERE id = ?', id - 3);
  }
};

const content = async (of: TenantSite) => {
  const reader = of.engine.openSession();
  try {
    const all = await rows(reader, 'SELECT * FROM t ORDER BY id');
    const byIndex = await rows(reader, 'SELECT id FROM t ORDER BY a, id');
    const [[check]] = (await rows(reader, 'PRAGMA integrity_check')) as [[string]];
    expect(check).toBe('ok');
    return createHash('sha256')
      .update(JSON.stringify([all, byIndex]))
      .digest('hex');
  } finally {
    await reader.close();
  }
};

/** The database file of a closed site. */
const fileOf = (of: TenantSite) => readFileSync(join(of.directory, 'db', 'tenant.db'));

const closeOne = async (one: TenantSite) => {
  open.splice(open.indexOf(one), 1);
  await one.close();
  expect(one.fatal).toEqual([]);
};

test("a follower shows what the leader committed, and its file equals the leader's byte for byte", async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  await load(session, 1, 40);
  await follower.follow(leader);
  expect(await content(follower)).toBe(await content(leader));
  await run(session, 'ALTER TABLE t ADD COLUMN c DEFAULT 5');
  await load2(session);
  await run(session, 'VACUUM');
  await follower.follow(leader);
  expect(await content(follower)).toBe(await content(leader));
  await leader.engine.checkpoint();
  await follower.engine.checkpoint();
  await session.close();
  await closeOne(leader);
  await closeOne(follower);
  expect(fileOf(follower).equals(fileOf(leader))).toBe(true);
});

const load2 = async (into: EngineSession) => {
  await run(into, 'INSERT INTO t(id, a, b) VALUES (1000, 1, randomblob(50000))');
};

test('a follower refuses writes and shows the readable SCN, which keep-alives advance', async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  await follower.follow(leader);
  const reader = follower.engine.openSession();
  expect(await outcomeOf(run(reader, 'INSERT INTO t VALUES (1, 1, 1)'))).toBe('OBS_TENANT_READ_ONLY');
  expect(await outcomeOf(run(reader, 'WITH x AS (SELECT 1) DELETE FROM t'))).toBe('OBS_TENANT_READ_ONLY');
  expect(await outcomeOf(reader.begin('write'))).toBe('OBS_TENANT_READ_ONLY');
  const before = follower.engine.state();
  leader.stream.append({ kind: 'keep-alive', body: [] });
  await leader.stream.committed(leader.stream.state().maxLsn);
  await follower.follow(leader);
  const after = follower.engine.state();
  expect(after.readableScn).toBeGreaterThan(before.readableScn);
  expect(after.appliedLsn).toBe(leader.stream.state().end.lsn);
});

/** As another program would. */
const writeBehind = (of: TenantSite, id: number) => {
  const other = new Database(databasePath(of.directory));
  other.pragma('wal_autocheckpoint = 0');
  other.prepare('INSERT INTO t VALUES (?, 1, 1)').run(id);
  other.close();
};

test('what another program commits is in the log before a checkpoint copies it and before the leader follows', async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  writeBehind(leader, 1);
  await leader.engine.checkpoint();
  await follower.follow(leader);
  expect(await rows(follower.engine.openSession(), 'SELECT id FROM t')).toEqual([[1]]);
  writeBehind(leader, 2);
  await leader.engine.demote();
  await follower.follow(leader);
  expect(await rows(follower.engine.openSession(), 'SELECT id FROM t')).toEqual([[1], [2]]);
  expect(await content(leader)).toBe(await content(follower));
});

test('a checkpoint that another program comes before is put off until that is in the log', async () => {
  let attempts = 0;
  const beforeCopy = async () => {
    attempts += 1;
    if (attempts === 1) writeBehind(late, 1);
  };
  const late = await site({ directory: directory(), engine: { beforeCopy } });
  await run(late.engine.openSession(), 'CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
  await late.engine.checkpoint();
  expect(attempts).toBe(2);
  expect(late.log.appended.filter(({ kind }) => kind === 'redo').length).toBe(2);
});

test('what another program commits when the log is led elsewhere is taken back before the engine follows', async () => {
  await run(session, 'INSERT INTO t VALUES (1, 1, 1)');
  leader.engine.leadershipEnded();
  writeBehind(leader, 2);
  await leader.engine.demote();
  expect(await rows(session, 'SELECT id FROM t')).toEqual([[1]]);
  await leader.engine.promote();
  await run(session, 'INSERT INTO t VALUES (3, 3, 3)');
  expect(await rows(session, 'SELECT id FROM t')).toEqual([[1], [3]]);
});

test('a follower says how far its file will go before it copies, and applies nothing meanwhile', async () => {
  const told = Promise.withResolvers<number>();
  const heard = Promise.withResolvers<void>();
  const beforeCopy = (to: number) => {
    told.resolve(to);
    return heard.promise;
  };
  const follower = await site({ mode: 'follower', directory: directory(), engine: { beforeCopy } });
  await follower.follow(leader);
  const { appliedLsn } = follower.engine.state();
  const checkpoint = follower.engine.checkpoint();
  expect(await told.promise).toBe(appliedLsn);
  await load(session, 1, 5);
  const following = follower.follow(leader);
  await until(() => expect(follower.stream.state().end.lsn).toBeGreaterThan(appliedLsn));
  expect(follower.engine.state().appliedLsn).toBe(appliedLsn);
  heard.resolve();
  expect(await checkpoint).toBe(appliedLsn);
  await following;
  expect(await content(follower)).toBe(await content(leader));
});

test('an idle leader that is held awake appends keep-alives by itself', async () => {
  const idle = await site({ engine: { limits: { keepAliveMs: 5 } } });
  idle.engine.keepAwake();
  const scns = new Set<number>();
  await new Promise<void>(resolve => {
    idle.stream.onCommitted(({ scn }) => {
      scns.add(scn);
      if (scns.size === 3) resolve();
    });
  });
  expect(idle.log.appended.every(({ kind }) => kind === 'keep-alive')).toBe(true);
});

test('an idle leader takes a checkpoint when its log has grown by keep-alives, so that they can go', async () => {
  const limits = { keepAliveMs: 5, checkpointIntervalMs: 0, checkpointLogBytes: 500 };
  const idle = await site({ engine: { limits } });
  idle.engine.keepAwake();
  await until(() => expect(idle.checkpoints.length).toBeGreaterThan(3));
  const [first, second] = idle.checkpoints.slice(-2);
  expect(Number(second?.lsn) - Number(first?.lsn)).toBeGreaterThanOrEqual(500);
});

test('a follower takes a checkpoint for pages, and none for keep-alives', async () => {
  const clock = new ManualClock();
  const limits = { checkpointIntervalMs: 60_000 };
  const follower = await site({ mode: 'follower', directory: directory(), engine: { clock, limits } });
  await follower.follow(leader);
  await follower.engine.checkpoint();
  const { length } = follower.checkpoints;
  leader.stream.append({ kind: 'keep-alive', body: [] });
  await leader.stream.committed(leader.stream.state().maxLsn);
  await follower.follow(leader);
  clock.advance(100_000);
  await follower.engine.checkpoint();
  expect(follower.checkpoints).toHaveLength(length + 1);
  await run(session, 'INSERT INTO t VALUES (1, 1, 1)');
  await follower.follow(leader);
  clock.advance(100_000);
  await follower.engine.checkpoint();
  expect(follower.checkpoints).toHaveLength(length + 3);
});

test('a read transaction on a follower keeps its snapshot while log is applied', async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  await load(session, 1, 5);
  await follower.follow(leader);
  const reader = follower.engine.openSession();
  await reader.begin('read');
  expect(await rows(reader, 'SELECT max(id) FROM t')).toEqual([[5]]);
  await load(session, 6, 10);
  await follower.follow(leader);
  expect(await rows(reader, 'SELECT max(id) FROM t')).toEqual([[5]]);
  await reader.commit();
  expect(await rows(reader, 'SELECT max(id) FROM t')).toEqual([[10]]);
});

test('log that does not continue what was applied is refused, damaged log as well', async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  await load(session, 1, 5);
  const chunk = await leader.stream.read(leader.stream.state().beginLsn, 1_000_000);
  const damaged = { ...chunk, bytes: chunk.bytes.slice() };
  damaged.bytes[100] = (damaged.bytes[100] ?? 0) ^ 1;
  expect(await outcomeOf(follower.engine.apply(damaged))).toBe('OBS_TENANT_REDO_CORRUPT');
  expect(await outcomeOf(follower.engine.apply({ ...chunk, start: chunk.end }))).toBe(
    'OBS_TENANT_APPLY_ORDER',
  );
  await follower.engine.apply(chunk);
  expect(await content(follower)).toBe(await content(leader));
});

test('a follower whose file another program locks for long skips no log: it applies all of it afterwards, or leads with it', async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  await follower.follow(leader);
  const chunks: LogChunk[] = [];
  for (const id of [1, 2]) {
    await run(session, 'INSERT INTO t VALUES (?, ?, ?)', id, id, 'a row');
    const chunk = await leader.stream.read(follower.stream.state().end.lsn, 1_000_000);
    await follower.stream.rawWrite(chunk);
    chunks.push(chunk);
  }
  const other = new Database(databasePath(follower.directory));
  other.exec('BEGIN IMMEDIATE');
  const [first, second] = chunks.map(chunk => outcomeOf(follower.engine.apply(chunk)));
  expect(await first).toBe('OBS_TENANT_FILE_IN_USE');
  other.exec('ROLLBACK');
  other.close();
  expect(await second).toBe('OBS_TENANT_APPLY_ORDER');
  expect(await follower.engine.checkpoint()).toBe(chunks[0]?.start.lsn);
  await follower.engine.promote();
  expect(await content(follower)).toBe(await content(leader));
});

test('a checkpoint forbids no cut of log that could not be applied', async () => {
  const forbidden: number[] = [];
  const beforeCopy = (to: number): Promise<void> => {
    forbidden.push(to);
    return Promise.resolve();
  };
  const follower = await site({ mode: 'follower', directory: directory(), engine: { beforeCopy } });
  await follower.follow(leader);
  const { appliedLsn } = follower.engine.state();
  await load(session, 1, 5);
  const chunk = await leader.stream.read(appliedLsn, 1_000_000);
  const damaged = { ...chunk, bytes: chunk.bytes.slice() };
  damaged.bytes[100] = (damaged.bytes[100] ?? 0) ^ 1;
  expect(await outcomeOf(follower.engine.apply(damaged))).toBe('OBS_TENANT_REDO_CORRUPT');
  await follower.engine.checkpoint();
  expect(forbidden).toEqual([appliedLsn]);
});

test('a follower that cannot lead, for its log does not fit, goes on as a follower', async () => {
  const follower = await site({ mode: 'follower', directory: directory() });
  await follower.follow(leader);
  const { appliedLsn } = follower.engine.state();
  const unknownPage = { pgno: 80, ranges: [{ offset: 5, bytes: Uint8Array.of(1) }] };
  const body = encodeRedo({ pageBytes: 4096, transactions: 1, databasePages: 90, pages: [unknownPage] });
  leader.stream.append({ kind: 'redo', body: [body] });
  await leader.stream.committed(leader.stream.state().maxLsn);
  await follower.stream.rawWrite(await leader.stream.read(appliedLsn, 1_000_000));
  const reader = follower.engine.openSession();
  const read = follower.log.read.bind(follower.log);
  follower.log.read = async (from, bytesMax) => {
    if (from > appliedLsn) {
      // The disk is slow: what was read before is refused meanwhile.
      await rows(reader, 'SELECT 1');
      await new Promise<void>(resolve => setImmediate(resolve));
    }
    return read(from, bytesMax);
  };
  expect(await outcomeOf(follower.engine.promote())).toBe('OBS_TENANT_REDO_CORRUPT');
  expect(follower.engine.state()).toMatchObject({ mode: 'follower', appliedLsn });
  expect(await follower.engine.checkpoint()).toBe(appliedLsn);
});

test('log that makes a database of no use to SQLite is damage of this tenant, and ends no process', async () => {
  const damage = Promise.withResolvers<ObError>();
  const follower = await site({
    mode: 'follower',
    directory: directory(),
    engine: { onDamage: damage.resolve, limits: { checkpointIntervalMs: 0, keepAliveMs: 5 } },
  });
  await follower.follow(leader);
  const noHeader = { pgno: 1, ranges: [{ offset: 0, bytes: new Uint8Array(16) }] };
  const body = encodeRedo({ pageBytes: 4096, transactions: 1, databasePages: 3, pages: [noHeader] });
  leader.stream.append({ kind: 'redo', body: [body] });
  await leader.stream.committed(leader.stream.state().maxLsn);
  await follower.follow(leader);
  expect((await damage.promise).code).toBe('OBS_SQL_CORRUPT');
  expect(follower.fatal).toEqual([]);
});

test('a damaged schema fails the writes that come together, each by itself, and ends no process', async () => {
  const other = new Database(databasePath(leader.directory));
  other.pragma('wal_autocheckpoint = 0');
  other.unsafeMode();
  other.pragma('writable_schema = ON');
  other.exec("UPDATE sqlite_schema SET sql = 'CREATE TABLE t(' WHERE name = 't'");
  other.pragma('schema_version = 1000');
  other.close();
  const second = leader.engine.openSession();
  const outcomes = await Promise.all(
    [session, second].map((one, id) => outcomeOf(run(one, 'INSERT INTO t VALUES (?, 1, 1)', id))),
  );
  expect(outcomes).toEqual(['OBS_SQL_CORRUPT', 'OBS_SQL_CORRUPT']);
});

test('roles change over and back without losing or inventing a row', async () => {
  const other = await site({ mode: 'follower', directory: directory() });
  await load(session, 1, 20);
  // Switch over to the other side.
  await leader.engine.drainWrites('switchover', 100);
  expect(await outcomeOf(run(session, 'DELETE FROM t'))).toBe('OBS_TENANT_WRITES_REFUSED');
  await leader.stream.changeMode({
    to: 'RAW_WRITE',
    expectedModeVersion: leader.stream.state().modeVersion,
    referenceScn: leader.stream.state().end.scn,
  });
  await leader.engine.demote();
  await other.follow(leader);
  await other.stream.changeMode({
    to: 'APPEND',
    expectedModeVersion: other.stream.state().modeVersion,
    referenceScn: other.stream.state().end.scn,
  });
  other.stream.append({ kind: 'role', body: [new TextEncoder().encode('{}')] });
  await other.stream.committed(other.stream.state().maxLsn);
  await other.engine.promote();
  const writer = other.engine.openSession();
  await load(writer, 21, 40);
  expect(await outcomeOf(run(session, 'DELETE FROM t'))).toBe('OBS_TENANT_READ_ONLY');
  // The old leader follows the new one.
  await leader.follow(other);
  expect(await content(leader)).toBe(await content(other));
  await load(writer, 41, 50);
  await leader.follow(other);
  expect(await content(leader)).toBe(await content(other));
});

test('a drain lets a running transaction finish, refuses new writes, and can be undone', async () => {
  const other = leader.engine.openSession();
  await session.begin('write');
  await run(session, 'INSERT INTO t VALUES (1, 1, 1)');
  const drained = leader.engine.drainWrites('maintenance', 10_000);
  expect(await outcomeOf(run(other, 'INSERT INTO t VALUES (2, 2, 2)'))).toBe('OBS_TENANT_WRITES_REFUSED');
  await run(session, 'INSERT INTO t VALUES (3, 3, 3)');
  await session.commit();
  await drained;
  expect(await rows(other, 'SELECT id FROM t ORDER BY id')).toEqual([[1], [3]]);
  leader.engine.resumeWrites();
  await run(other, 'INSERT INTO t VALUES (2, 2, 2)');
});

test('a drain rolls back what does not finish in time', async () => {
  await session.begin('write');
  await run(session, 'INSERT INTO t VALUES (1, 1, 1)');
  await leader.engine.drainWrites('maintenance', 10);
  expect(await outcomeOf(session.commit())).toBe('OBS_TENANT_TRANSACTION_ENDED');
  expect(await rows(session, 'SELECT id FROM t')).toEqual([]);
});

test.each(['leader', 'follower'] as const)(
  'a reopened %s has everything, from the log alone or a checkpoint',
  async mode => {
    const place = directory();
    let one = await site({ directory: place, mode });
    const write = async (from: number, to: number) => {
      await load(session, from, to);
      if (mode === 'follower') await one.follow(leader);
    };
    const source = mode === 'leader' ? one : leader;
    if (mode === 'leader') {
      session = one.engine.openSession();
      await run(session, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
    }
    const reopen = async () => {
      await closeOne(one);
      one = await site({ directory: place, mode });
      if (mode === 'leader') session = one.engine.openSession();
    };
    await write(1, 20);
    let expected = await content(source);
    await reopen();
    expect(await content(one)).toBe(expected);
    await one.engine.checkpoint();
    await write(21, 30);
    await one.engine.checkpoint();
    await write(31, 40);
    expected = await content(mode === 'leader' ? one : leader);
    const { checkpointLsn } = one.engine.state();
    expect(one.checkpoints.at(-1)?.lsn).toBe(checkpointLsn);
    await reopen();
    expect(one.engine.state().checkpointLsn).toBe(checkpointLsn);
    expect(await content(one)).toBe(expected);
  },
);

test.for([
  ['WAL', { checkpointWalBytes: 200_000, checkpointSpacingMs: 0, walBytesMax: 1_000_000 }],
  ['log', { copyWalBytes: 1, copySpacingMs: 0, checkpointSpacingMs: 3_600_000, walBytesMax: 1_000_000 }],
] as const)('a %s that has grown brings checkpoints, and the WAL starts over', async ([, limits]) => {
  const small = await site({ engine: { limits } });
  const writer = small.engine.openSession();
  await run(writer, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
  for (let id = 1; id <= 120; id++) await run(writer, 'INSERT INTO t VALUES (?, 0, randomblob(50000))', id);
  expect(small.checkpoints.length).toBeGreaterThan(3);
  expect(small.engine.state().walBytes).toBeLessThan(1_000_000);
  await content(small);
});

test('long readers hold checkpoints back on both sides, and nothing is lost by it', async () => {
  const limits = {
    checkpointWalBytes: 100_000,
    checkpointSpacingMs: 0,
    walBytesMax: 200_000,
    readersWaitMs: 2,
  };
  const one = await site({ engine: { limits } });
  const two = await site({ mode: 'follower', engine: { limits } });
  const writer = one.engine.openSession();
  await run(writer, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
  await two.follow(one);
  for (let round = 0; round < 3; round++) {
    const readers = [one, two].map(of => of.engine.openSession());
    for (const reader of readers) {
      await reader.begin('read');
      expect(await rows(reader, 'SELECT count(*) FROM t')).toHaveLength(1);
    }
    const seen = await Promise.all(readers.map(reader => rows(reader, 'SELECT count(*), max(id) FROM t')));
    await load(writer, round * 60 + 1, round * 60 + 60);
    await two.follow(one);
    for (const [index, reader] of readers.entries()) {
      expect(await rows(reader, 'SELECT count(*), max(id) FROM t')).toEqual(seen[index]);
      await reader.close();
    }
    await load(writer, round * 60 + 1001, round * 60 + 1030);
    await two.follow(one);
    expect(await content(two)).toBe(await content(one));
  }
  await Promise.all([one.engine.checkpoint(), two.engine.checkpoint()]);
  expect(one.engine.state().checkpointLsn).toBe(one.stream.state().end.lsn);
});

test.for(['leader', 'follower'] as const)(
  'between checkpoints the WAL of a %s is copied and starts over, and a restart begins at the record',
  async mode => {
    const limits = { copyWalBytes: 200_000, copySpacingMs: 0, checkpointSpacingMs: 3_600_000 };
    const place = directory();
    const one = await site({ directory: place, mode, engine: { limits } });
    const writer = mode === 'leader' ? one.engine.openSession() : session;
    if (mode === 'leader') await run(writer, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
    else await one.follow(leader);
    const recorded = await one.engine.checkpoint();
    for (let from = 1; from < 400; from += 4) {
      await load(writer, from, from + 3);
      // The file shrinks below its record, and grows again.
      if (from % 100 === 81) for (const sql of ['DELETE FROM t', 'VACUUM']) await run(writer, sql);
      if (mode === 'follower') await one.follow(leader);
    }
    await load(writer, 401, 420);
    if (mode === 'follower') await one.follow(leader);
    expect(statSync(`${databasePath(place)}-wal`).size).toBeLessThan(1_000_000);
    expect(one.checkpoints.map(({ lsn }) => lsn)).toEqual([recorded]);
    const expected = await content(one);
    await closeOne(one);
    const again = await site({ directory: place, mode });
    expect(again.engine.state().checkpointLsn).toBe(recorded);
    expect(await content(again)).toBe(expected);
  },
);

test('a hot snapshot and the log make the same database elsewhere', async () => {
  await load(session, 1, 50);
  await leader.engine.checkpoint();
  await load(session, 51, 60);
  const snapshot = await leader.engine.snapshot();
  const pieces: { position: number; bytes: Uint8Array }[] = [];
  for (let piece = await snapshot.next(); piece !== undefined; piece = await snapshot.next()) {
    pieces.push(piece);
    await load(session, 61 + pieces.length * 10, 65 + pieces.length * 10);
    await leader.engine.checkpoint();
  }
  const { minimumLsn, fileBytes } = snapshot.finish();
  expect(minimumLsn).toBeGreaterThanOrEqual(snapshot.startLsn);
  expect(minimumLsn).toBeLessThanOrEqual(leader.stream.state().end.lsn);
  await snapshot.close();
  // A new standby does the same.
  const place = directory();
  mkdirSync(join(place, 'db'));
  const file = new Uint8Array(fileBytes);
  for (const { position, bytes } of pieces) file.set(bytes, position);
  writeFileSync(join(place, 'db', 'tenant.db'), file);
  const start = { lsn: snapshot.startLsn, scn: snapshot.startScn, checksum: snapshot.startChecksum };
  const meta = new CheckpointMeta(join(place, 'db', 'checkpoint'), incarnation);
  meta.write({
    position: start,
    pageBytes: snapshot.pageBytes,
    databasePages: fileBytes / snapshot.pageBytes,
    incarnation,
  });
  meta.close();
  const copy = await site({ directory: place, mode: 'follower', log: { initialPosition: start } });
  await copy.follow(leader);
  expect(await content(copy)).toBe(await content(leader));
});

test('a follower gives its readers back after each time it was read from', async () => {
  const follower = await site({
    mode: 'follower',
    directory: directory(),
    engine: { limits: { keepAliveMs: 5, restAfterMs: 10, restFromBytes: 0 } },
  });
  await follower.follow(leader);
  const reader = follower.engine.openSession();
  // Each connection has its own descriptor of the WAL.
  const wal = join(follower.directory, 'db', 'tenant.db-wal');
  const opened = () =>
    readdirSync('/proc/self/fd').filter(fd => {
      try {
        return readlinkSync(`/proc/self/fd/${fd}`) === wal;
      } catch {
        // The descriptor was closed meanwhile.
        return false;
      }
    }).length;
  const atRest = opened();
  for (let repeat = 0; repeat < 3; repeat++) {
    await reader.begin('read');
    expect(opened()).toBeGreaterThan(atRest);
    await reader.rollback();
    await until(() => expect(opened()).toBe(atRest));
  }
});

test('an engine rests when nobody uses it, and serves again', async () => {
  const resting = await site({ engine: { limits: { keepAliveMs: 5, restAfterMs: 10, restFromBytes: 0 } } });
  const user = resting.engine.openSession();
  await run(user, 'CREATE TABLE t(a)');
  // The keep-alives count the ticks.
  resting.engine.keepAwake();
  await new Promise<void>(resolve => {
    let commits = 0;
    resting.stream.onCommitted(() => {
      commits += 1;
      if (commits === 6) resolve();
    });
  });
  await run(user, 'INSERT INTO t VALUES (1)');
  expect(await rows(user, 'SELECT a FROM t')).toEqual([[1]]);
});
