/** A tenant's SQL ends only the process that writes the file of `reinstate`, and a file is still written. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { load } from 'sqlite-vec';
import { afterAll, expect, test } from 'vitest';
import { rescueInProcess } from '../../../../src/replica/rejoin/contained-rescue.ts';
import { rescueMsMax } from '../../../../src/replica/rejoin/limits.ts';
import { endAll, temporaryDirectory } from '../../../support/lone-site.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { until } from '../../../support/wait.ts';

afterAll(endAll);

const { signal } = new AbortController();

/** The trigger passes NULL to a range filter on a text, which crashes sqlite-vec. */
function orderWithLostRow() {
  const directory = temporaryDirectory();
  const write = (name: string, rows: string): string => {
    const database = new Database(join(directory, name));
    load(database);
    database.exec(`
      CREATE VIRTUAL TABLE passage USING vec0(e float[2], written text);
      INSERT INTO passage (rowid, e, written) VALUES (1, '[1, 2]', '2026-01-01 10:00:00');
      CREATE VIRTUAL TABLE found USING fts5(written);
      CREATE TABLE asked (id INTEGER PRIMARY KEY, since);
      ${rows};
      CREATE TRIGGER searching AFTER INSERT ON asked BEGIN
        INSERT INTO found SELECT written FROM passage WHERE e MATCH '[1, 1]' AND k = 5 AND written >= new.since;
      END`);
    return database.close().name;
  };
  const [before, after] = [write('before.db', ''), write('after.db', 'INSERT INTO asked VALUES (7, NULL)')];
  return { before, after, isExact: true, mayHaveLost: true, path: join(directory, 'report.sql') };
}

test('after a crash in the trial, the file has the lost rows and says that it was not tried', async () => {
  const order = orderWithLostRow();
  const reason = expect.stringMatching(/^the file could not be tried: its process crashed with SIG/);
  expect(await rescueInProcess(order, signal)).toEqual({
    changedRows: 1,
    differences: [{ name: 'asked', reason }],
  });
  expect(readFileSync(order.path, 'utf8')).toMatch(/INCOMPLETE.*INSERT INTO `asked`.*\(7, NULL\)/s);
});

test('if the changes cannot be read in time, the file says that it has none', async () => {
  const [order, clock] = [orderWithLostRow(), new ManualClock()];
  const rescue = rescueInProcess(order, signal, clock);
  const msMax = rescueMsMax(1_000_000);
  for (let attempt = 0; attempt < 2; attempt++) {
    await until(() => clock.dueWithin(msMax) === 1);
    clock.advance(msMax);
  }
  const reason = expect.stringMatching(/^none of its changes could be read: it had not ended after/);
  expect(await rescue).toEqual({ changedRows: 0, differences: [{ name: 'main', reason }] });
  expect(readFileSync(order.path, 'utf8')).toMatch(/INCOMPLETE.*\nBEGIN;\nCOMMIT;\n$/s);
});

test('an error, or a server that closes, fails the work', async () => {
  const order = orderWithLostRow();
  const misplaced = { ...order, path: join(order.path, 'missing') };
  await expect(rescueInProcess(misplaced, signal)).rejects.toThrow('ENOENT');
  await expect(rescueInProcess(order, AbortSignal.abort(new Error('closing')))).rejects.toThrow('closing');
});
