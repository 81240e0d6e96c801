/**
 * FTS5 keeps rows, the structure of its index and its settings in each connection: none of it may outlive the
 * pages it came from.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import type { EngineSession } from '../../../src/tenant/engine.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from '../../support/tenant-site.ts';

let site: TenantSite;
let session: EngineSession;

beforeEach(async () => {
  site = await TenantSite.open();
  session = site.engine.openSession();
  await run(session, 'CREATE VIRTUAL TABLE f USING fts5(body)');
  await run(session, "INSERT INTO f (rowid, body) VALUES (1, 'fox')");
});

afterEach(async () => {
  await site.close();
  expect(site.fatal).toEqual([]);
});

const search = "SELECT rowid FROM f WHERE f MATCH 'fox' ORDER BY rowid";
const check = "INSERT INTO f (f) VALUES ('integrity-check')";

test('a write that fails in a batch indexes nothing, and its neighbours all', async () => {
  const before = site.log.appended.length;
  const values = ["(2, 'fox')", "(3, 'fox'), (1, 'fox')", "(4, 'fox')", "(1, 'fox')", "(5, 'fox')"];
  const outcomes = await Promise.all(
    values.map(row => outcomeOf(runOnce(site, `INSERT INTO f (rowid, body) VALUES ${row}`))),
  );
  expect(outcomes).toEqual(['done', 'OBS_SQL_DUPLICATE_KEY', 'done', 'OBS_SQL_DUPLICATE_KEY', 'done']);
  expect(site.log.appended.length - before).toBeLessThan(3);
  expect(await rows(session, search)).toEqual([[1], [2], [4], [5]]);
  await run(session, check);
});

test('commits that are undone leave neither rows nor settings', async () => {
  const ranked = "SELECT rank < 0 FROM f WHERE f MATCH 'fox' AND rowid = 1";
  await session.begin('write');
  await run(session, "INSERT INTO f (rowid, body) VALUES (2, 'fox')");
  await run(session, "INSERT INTO f (f) VALUES ('optimize')");
  await run(session, "INSERT INTO f (f, rank) VALUES ('rank', 'bm25(0.0)')");
  expect(await rows(session, ranked)).toEqual([[0]]);
  site.log.refuseAppends(() => new ObError('OBS_LOG_LEASE_LOST', { stream: 1001 }));
  expect(await outcomeOf(session.commit())).toBe('OBS_LOG_LEASE_LOST');
  site.log.regain();
  expect(await rows(session, ranked)).toEqual([[1]]);
  await run(session, "INSERT INTO f (rowid, body) VALUES (3, 'fox')");
  expect(await rows(session, search)).toEqual([[1], [3]]);
  await run(session, check);
});

test('a follower finds what it has replayed, and an open transaction what it began with', async () => {
  const follower = await TenantSite.open({ mode: 'follower' });
  const weak = async (reader: EngineSession) => {
    const result = await reader.execute({ sql: search, parameters: [], rowsMax: 100, weak: true });
    return result.kind === 'rows' ? result.rows.length : -1;
  };
  try {
    await follower.follow(site);
    const [early, late] = [follower.engine.openSession(), follower.engine.openSession()];
    await early.begin('read');
    for (let count = 2; count <= 20; count++) {
      expect(await weak(early)).toBe(1);
      await run(session, "INSERT INTO f (body) VALUES ('fox')");
      if (count % 7 === 0) await run(session, "INSERT INTO f (f) VALUES ('optimize')");
      await follower.follow(site);
      expect(await weak(late)).toBe(count);
    }
  } finally {
    await follower.close();
  }
});

test('a command that fails halfway leaves nothing, and an index that disagrees is no damage to the tenant', async () => {
  await run(session, 'CREATE TABLE post (id INTEGER PRIMARY KEY, body TEXT)');
  await run(session, 'CREATE VIRTUAL TABLE posts USING fts5(body, content = post, content_rowid = id)');
  await run(session, "INSERT INTO post VALUES (7, 'fox')");
  const unindex = "INSERT INTO posts (posts, rowid, body) VALUES ('delete', 7, 'fox')";
  expect(await outcomeOf(run(session, unindex))).toBe('OBS_SQL_FULL_TEXT_INDEX');
  const rebuild = "INSERT INTO posts (posts) VALUES ('rebuild')";
  await run(session, rebuild);
  await run(session, 'DROP TABLE post');
  await session.begin('write');
  expect(await outcomeOf(run(session, rebuild))).not.toBe('done');
  await session.commit();
  expect(await rows(session, "SELECT rowid FROM posts WHERE posts MATCH 'fox'")).toEqual([[7]]);
});
