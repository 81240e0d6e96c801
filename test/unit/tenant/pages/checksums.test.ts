/**
 * Page checksums: every way in which a damaged page could spread, and every state that must not be taken for
 * damage.
 */
import fs from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CheckedReplica, damagedPageOf, flipIn } from '../../../support/checked-replica.ts';
import { scratchDirectory } from '../../../support/page-replicas.ts';

let scratch: ReturnType<typeof scratchDirectory>;
let leader: CheckedReplica;
let follower: CheckedReplica;

beforeEach(async () => {
  scratch = scratchDirectory('checksums');
  leader = new CheckedReplica(join(scratch.path, 'leader'));
  follower = new CheckedReplica(join(scratch.path, 'follower'), leader.log);
  await leader.lead();
  leader.write('PRAGMA auto_vacuum = FULL');
  leader.write('CREATE TABLE ballast AS SELECT zeroblob(20000) AS b');
  leader.write('CREATE TABLE account (owner TEXT, balance INT)');
  leader.write("INSERT INTO account VALUES ('first-owner', 1000)");
  leader.write("CREATE TABLE note AS SELECT printf('%.*c', 6000, 'x') || 'last-page' AS text");
  await leader.checkpoint();
  await follower.open();
  follower.follow();
  await follower.checkpoint();
});

afterEach(async () => {
  await leader.core.close();
  await follower.core.close();
  scratch.remove();
});

const deposit = 'UPDATE account SET balance = balance + 100';
const flip = (replica: CheckedReplica, text = 'first-owner') =>
  Math.floor(flipIn(replica.file, text) / 4096) + 1;

async function whileDown(replica: CheckedReplica, change: () => unknown): Promise<void> {
  await replica.core.close();
  change();
  await replica.open();
}

test.each([
  ['in this term', async () => leader.core.rest()],
  ['before this term', () => leader.core.close().then(() => leader.lead())],
])(
  'a commit on a damaged page that was last written %s is rewound, as is every later one',
  async (_, forget) => {
    await forget();
    const page = flip(leader);
    const groups = leader.log.length;
    expect(await damagedPageOf(() => leader.write(deposit))).toBe(page);
    expect(await damagedPageOf(() => leader.write('CREATE TABLE other (a)'))).toBe(page);
    expect(leader.log.length).toBe(groups);
    expect(leader.rows('SELECT balance FROM account')).toEqual([[1000]]);
    expect(leader.rows("SELECT name FROM sqlite_schema WHERE name = 'other'")).toEqual([]);
  },
);

test('a page that SQLite reads again after a rollback is verified again', async () => {
  const { runner } = leader.core;
  runner.beginWrite(1, true);
  runner.step(1, { sql: deposit, parameters: [], rowsMax: 0, internal: false });
  runner.rollback(1);
  const page = flip(leader);
  expect(await damagedPageOf(() => leader.write(deposit))).toBe(page);
});

test('a page that SQLite evicts from its cache is verified again', async () => {
  leader.core.cacheKibibytes = 40;
  leader.write('INSERT INTO ballast VALUES (zeroblob(200000))');
  leader.write(deposit);
  await leader.checkpoint();
  const page = flip(leader);
  leader.rows('SELECT length(hex(b)) FROM ballast');
  expect(await damagedPageOf(() => leader.write(deposit))).toBe(page);
});

test.each(['DELETE FROM ballast', 'VACUUM'])('%s does not move a damaged page into the log', async sql => {
  const page = flip(leader, 'last-page');
  leader.core.rest();
  expect(await damagedPageOf(() => leader.write(sql))).toBe(page);
});

test('a damaged WAL frame is neither built on nor checkpointed, and a restart replaces it from the log', async () => {
  leader.write(deposit);
  flipIn(`${leader.file}-wal`, 'first-owner');
  leader.core.rest();
  expect(await damagedPageOf(() => leader.write(deposit))).not.toBeNull();
  expect(await damagedPageOf(() => leader.checkpoint())).not.toBeNull();
  await leader.core.close();
  await leader.lead();
  expect(await leader.damagedPage()).toBeNull();
  expect(leader.rows('SELECT * FROM account')).toEqual([['first-owner', 1100]]);
});

test('a follower writes no ranges over a damaged base, and neither a checkpoint nor a restart approves it', async () => {
  const page = flip(follower);
  leader.write(deposit);
  expect(await damagedPageOf(() => follower.follow())).toBe(page);
  await follower.checkpoint();
  await whileDown(follower, () => {});
  expect(await follower.damagedPage()).toBe(page);
});

test('recovery that redoes ranges onto a damaged page finds the damage', async () => {
  leader.write(deposit);
  await leader.checkpoint(3);
  const page = flip(leader);
  await whileDown(leader, () => {});
  expect(await leader.damagedPage()).toBe(page);
});

const overwrite = (change: (bytes: Buffer) => unknown) => (path: string) => {
  const bytes = fs.readFileSync(path);
  change(bytes);
  fs.writeFileSync(path, bytes);
};
const damages: [string, (path: string) => unknown][] = [
  ['a flipped bit', path => flipIn(path, 'last-page')],
  ['a misdirected write', overwrite(bytes => bytes.copy(bytes, 3 * 4096, 2 * 4096, 3 * 4096))],
  ['a zeroed file', overwrite(bytes => bytes.fill(0))],
  ['a file without its last page', path => fs.truncateSync(path, fs.statSync(path).size - 4096)],
  ['a file without its last byte', path => fs.truncateSync(path, fs.statSync(path).size - 1)],
  ['an empty file', path => fs.truncateSync(path, 0)],
];

test.each(damages)('%s fails a snapshot before its end', async (_, damage) => {
  const { snapshot } = leader.core.openSnapshot();
  damage(leader.file);
  const readAll = () => {
    while (leader.core.readSnapshot(snapshot).kind === 'piece');
  };
  expect(await damagedPageOf(readAll)).not.toBeNull();
  expect(await damagedPageOf(() => leader.core.openSnapshot())).not.toBeNull();
});

test.each([...damages, ['a missing file', fs.rmSync] as const])(
  '%s is found after a restart',
  async (_, damage) => {
    const atOpen = await damagedPageOf(() => whileDown(leader, () => damage(leader.file)));
    expect(atOpen ?? (await leader.damagedPage())).not.toBeNull();
  },
);

test('a lost write is found', async () => {
  const before = fs.readFileSync(leader.file);
  leader.write(deposit);
  await leader.checkpoint();
  fs.writeFileSync(leader.file, before);
  expect(await leader.damagedPage()).not.toBeNull();
});

test.each<[string, (path: string) => unknown]>([
  ['missing', fs.rmSync],
  ['truncated', path => fs.truncateSync(path, fs.statSync(path).size - 3)],
  ['damaged', overwrite(bytes => bytes.fill(7, bytes.length - 12, bytes.length - 8))],
])('a %s checksum file is no damage, and is replaced at first use', async (_, damage) => {
  await whileDown(leader, () => damage(leader.checksums));
  expect(leader.core.recoveryStart.hasChecksums).toBe(false);
  expect(await leader.damagedPage()).toBeNull();
  const page = flip(leader);
  await whileDown(leader, () => {});
  expect(await leader.damagedPage()).toBe(page);
});

test.each([
  ['a checkpoint', 4],
  ['only a copy', 3],
])('checksums left behind by a release that ignored them and took %s are no damage', async (_, steps) => {
  const stale = fs.readFileSync(leader.checksums);
  leader.write(deposit);
  leader.write('DELETE FROM ballast');
  await leader.checkpoint(steps);
  await whileDown(leader, () => fs.writeFileSync(leader.checksums, stale));
  expect(await leader.damagedPage()).toBeNull();
});

test('a stopped database that stock SQLite has opened, and thereby checkpointed, is not damaged', async () => {
  leader.write(deposit);
  leader.write('INSERT INTO ballast VALUES (zeroblob(20000))');
  await whileDown(leader, () => {
    const stock = new Database(leader.file);
    expect(stock.prepare('SELECT balance FROM account').pluck().get()).toBe(1100);
    stock.close();
  });
  await whileDown(leader, () => {});
  expect(await leader.damagedPage()).toBeNull();
  leader.follow();
  await leader.checkpoint();
  expect(await leader.damagedPage()).toBeNull();
});

test('a change that stock SQLite makes to a stopped database is damage', async () => {
  await whileDown(leader, () => new Database(leader.file).exec(deposit).close());
  expect(await leader.damagedPage()).not.toBeNull();
});

test('a full disk loses checksums, but does not stop a checkpoint', async () => {
  leader.write(deposit);
  const before = fs.readFileSync(leader.checksums);
  const full = vi.spyOn(fs, 'writeFileSync').mockImplementation(() => {
    throw Object.assign(new Error('no space'), { code: 'ENOSPC' });
  });
  await leader.checkpoint().finally(() => full.mockRestore());
  expect(fs.readFileSync(leader.checksums)).toEqual(before);
  leader.write('DELETE FROM ballast');
  await leader.checkpoint();
  await whileDown(leader, () => {});
  expect(leader.core.recoveryStart.hasChecksums).toBe(true);
  expect(await leader.damagedPage()).toBeNull();
});
