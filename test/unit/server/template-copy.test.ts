import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { templateRewriteMsMax } from '../../../src/server/server-limits.ts';
import { finishCopy } from '../../../src/server/sqlite/template-copy.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function fileWith(sql: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'template-copy-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'copy.db');
  new Database(path).exec(sql).close();
  return path;
}

test('a copy with a full-text index is finished, and can be searched', async () => {
  const path = fileWith("CREATE VIRTUAL TABLE words USING fts5(text); INSERT INTO words VALUES ('tea')");
  await finishCopy({ path, users: [] }, 0);
  const copy = new Database(path);
  expect(copy.prepare("SELECT count(*) FROM words('tea')").pluck().get()).toBe(1);
  expect(copy.prepare('SELECT count(*) FROM __obs_user').pluck().get()).toBe(0);
  copy.close();
});

test('a full-text index over a view that never ends does not stall the server', async () => {
  const path = fileWith(`
    CREATE VIEW endless AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)
      SELECT i AS id, 'tea' AS text FROM n WHERE i < 0;
    CREATE VIRTUAL TABLE words USING fts5(text, content = 'endless', content_rowid = 'id')`);
  const clock = new ManualClock();
  const finished = finishCopy({ path, users: [] }, 0, clock);
  clock.advance(templateRewriteMsMax(0));
  await expect(finished).rejects.toThrow('the copy was not rewritten after');
});

test('a table that refers to the users keeps its rows, and its triggers do not run', async () => {
  const path = fileWith(`
    CREATE TABLE __obs_user (name TEXT PRIMARY KEY);
    CREATE TABLE note (owner REFERENCES __obs_user ON DELETE CASCADE);
    CREATE TRIGGER deleting AFTER DELETE ON note BEGIN SELECT RAISE(ABORT, 'the trigger ran'); END;
    INSERT INTO __obs_user VALUES ('root');
    INSERT INTO note VALUES ('root')`);
  await finishCopy({ path, users: [] }, 0);
  const copy = new Database(path);
  expect(copy.prepare('SELECT owner FROM note').pluck().all()).toEqual(['root']);
  copy.close();
});
