/** A rewind at the engine: what leaders, followers, open sessions and a recovery see. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { scn } from '../../../src/base/scalars.ts';
import { copyApplied } from '../../../src/replica/transfer/database-copy.ts';
import { turnOnAutoVacuum } from '../../../src/tenant/auto-vacuum.ts';
import { outcomeOf, rows, run, TenantSite } from '../../support/tenant-site.ts';

async function query({ engine }: TenantSite, ...statements: string[]): Promise<unknown[]> {
  const session = engine.openSession({ internal: true });
  const found: unknown[] = [];
  for (const sql of statements) {
    const result = await run(session, sql);
    if (result.kind === 'rows') found.push(...result.rows.flat());
  }
  await session.close();
  return found;
}

const contentOf = (site: TenantSite): Promise<unknown[]> =>
  query(site, 'PRAGMA integrity_check', 'SELECT id, n, hex(substr(body, -8)) FROM item');

const fill = Array.from(
  { length: 5 },
  () => `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 100)
    INSERT INTO item (n, body) SELECT 2, randomblob(3000) FROM s`,
);
const inParts = (sql: string): string[] => fill.map((_, part) => `${sql} WHERE (id - 1) / 100 = ${4 - part}`);

async function open(autoVacuum = false) {
  const [leader, follower] = [
    await TenantSite.open({ engine: { limits: { stagedFromBytes: 1_000_000 } } }),
    await TenantSite.open({ mode: 'follower' }),
  ];
  onTestFinished(async () => {
    await Promise.all([leader.close(), follower.close()]);
    expect([...leader.fatal, ...follower.fatal]).toEqual([]);
  });
  if (autoVacuum) await turnOnAutoVacuum(leader.engine);
  await query(
    leader,
    'CREATE TABLE __obs_user (name)',
    'CREATE TABLE item (id INTEGER PRIMARY KEY AUTOINCREMENT, n, body)',
    ...fill,
  );
  const save = async (): Promise<string> => {
    const path = join(leader.directory, randomUUID());
    await copyApplied(leader, { path });
    return path;
  };
  const expectEverywhere = async (content: unknown[]): Promise<void> => {
    expect(content[0]).toBe('ok');
    await follower.follow(leader);
    await follower.engine.checkpoint();
    for (const site of [leader, follower]) {
      expect(await contentOf(site)).toEqual(content);
      await site.engine.checkPages({ bytesPerSecond: 1e9 });
    }
  };
  return { leader, follower, save, expectEverywhere };
}

test.each([
  ['an update of every row', false, inParts('UPDATE item SET n = 3')],
  ['overwritten rows', false, inParts('UPDATE item SET body = randomblob(3000)')],
  ['rows that were overwritten by larger ones', false, inParts('UPDATE item SET body = randomblob(4500)')],
  ['overwritten rows with auto-vacuum', true, inParts('UPDATE item SET body = randomblob(3000)')],
  ['deleted rows', false, inParts('DELETE FROM item')],
  ['a file that shrank', true, inParts('DELETE FROM item')],
  ['a file that grew', false, fill],
])(
  '%s, in a database that takes several log entries, is rewound and brought back',
  async (_, autoVacuum, mistake) => {
    const { leader, save, expectEverywhere } = await open(autoVacuum);
    const [good, goodFile] = [await contentOf(leader), await save()];
    await query(leader, ...mistake);
    const [bad, badFile] = [await contentOf(leader), await save()];
    await leader.engine.rewindTo(goodFile, scn(1));
    await expectEverywhere(good);
    await leader.engine.close();
    await leader.openEngine();
    await expectEverywhere(good);
    await leader.engine.rewindTo(badFile, scn(1));
    await leader.engine.checkpoint();
    await expectEverywhere(bad);
    await query(leader, ...fill);
    await expectEverywhere(await contentOf(leader));
  },
);

test("a rewind does not bring back an old number of a proxy's slot", async () => {
  const { leader, save } = await open();
  const session = leader.engine.openSession();
  const write = (sequence: number) =>
    session.execute({
      sql: 'INSERT INTO item (n) VALUES (7)',
      parameters: [],
      rowsMax: 0,
      requestId: { slot: 1, sequence },
    });
  await write(1);
  const file = await save();
  await write(2);
  await leader.engine.rewindTo(file, scn(1));
  await expect(write(2)).rejects.toMatchObject({ code: 'OBS_REQUEST_DECIDED' });
  await write(3);
  await session.close();
  expect(await query(leader, 'SELECT count(*) FROM item WHERE n = 7')).toEqual([2]);
});

test('a rewind that stops at any of its entries leaves the old state, which takes writes', async () => {
  const { leader, save, expectEverywhere } = await open(true);
  const [good, file] = [await contentOf(leader), await save()];
  await query(leader, ...inParts('DELETE FROM item'));
  const append = leader.log.append.bind(leader.log);
  let allowed = 0;
  for (; ; allowed++) {
    // This also cuts off the pages that the last attempt has added.
    await query(leader, 'INSERT INTO item (body) VALUES (randomblob(9000))', 'UPDATE item SET body = NULL');
    const before = await contentOf(leader);
    let left = allowed;
    const failing = vi.spyOn(leader.log, 'append').mockImplementation(entry => {
      if (entry.kind === 'redo' && left-- === 0)
        throw new ObError('OBS_LOG_DISK_FULL', { stream: 1001, why: 'a quota' });
      return append(entry);
    });
    const outcome = await outcomeOf(leader.engine.rewindTo(file, scn(1)));
    failing.mockRestore();
    if (outcome === 'done') break;
    expect(outcome).toBe('OBS_LOG_DISK_FULL');
    await expectEverywhere(before);
    await leader.engine.close();
    await leader.openEngine();
    await expectEverywhere(before);
  }
  expect(allowed).toBeGreaterThan(5);
  await expectEverywhere(good);
});

test('triggers and full-text indexes go back, and users and generated ids do not', async () => {
  const { leader, follower, save } = await open();
  await query(
    leader,
    "INSERT INTO __obs_user VALUES ('revoked')",
    'CREATE VIRTUAL TABLE words USING fts5(text)',
    "CREATE TRIGGER noted AFTER INSERT ON item BEGIN INSERT INTO words VALUES ('item ' || new.id); END",
    'INSERT INTO item (n) VALUES (1)',
  );
  const file = await save();
  const search = "SELECT text FROM words('item')";
  await query(
    leader,
    "UPDATE __obs_user SET name = 'new'",
    'INSERT INTO item (n) VALUES (1)',
    'DROP TRIGGER noted',
    search,
  );
  await follower.follow(leader);
  expect(await query(follower, search)).toEqual(['item 501', 'item 502']);
  await leader.engine.rewindTo(file, scn(1));
  await query(leader, 'INSERT INTO item (n) VALUES (1)');
  await follower.follow(leader);
  for (const site of [leader, follower])
    expect(await query(site, search, 'SELECT * FROM __obs_user')).toEqual(['item 501', 'item 503', 'new']);
});

test('an open snapshot keeps its rows, and cannot write on top of them', async () => {
  const { leader, save } = await open();
  const file = await save();
  await query(leader, 'DELETE FROM item WHERE id > 490');
  const session = leader.engine.openSession();
  await session.begin('read', { upgradable: true });
  await leader.engine.rewindTo(file, scn(1));
  expect(await rows(session, 'SELECT count(*) FROM item')).toEqual([[490]]);
  expect(await outcomeOf(session.begin('write'))).toBe('OBS_TENANT_SERIALIZATION');
  expect(await rows(session, 'SELECT count(*) FROM item')).toEqual([[500]]);
});
