/** The export of a cold tenant, on whole servers under virtual time. */
import { closeSync, openSync, statSync, writeSync } from 'node:fs';
import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { fingerprintOf } from '../../../src/replica/cold/files.ts';
import { tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import type { Serving } from '../clusters/server.ts';
import { withSites } from '../clusters/wakes.ts';

/** Returns the number of rows in the exported file. */
async function exportedRows({ parts }: Serving): Promise<unknown> {
  const exported = await parts.transfers.openExport(
    't0',
    null,
    { via: 'token', name: 'test', from: '' },
    true,
  );
  await using file = exported.file;
  expect(exported.warning).toBeNull();
  // A database in memory cannot be in WAL mode.
  const database = new Database((await file.readFile()).fill(1, 18, 20));
  try {
    expect(database.pragma('integrity_check', { simple: true })).toBe('ok');
    return database.prepare('SELECT count(*) FROM list').pluck().get();
  } finally {
    database.close();
  }
}

test('a cold primary is exported without a wake, unless its copy may be wrong', () =>
  withSites(async sites => {
    const { a, b, scheduler } = sites;
    await sites.pair();
    await sites.populate(1);
    await sites.write(a, 't0');
    await sites.untilCold();
    scheduler.waitsForFiles = true;
    const [first, second, third] = servingAt(a);
    const opens = async (work: () => Promise<unknown>): Promise<number> =>
      (await scheduler.costs.during(work)).filter(({ kind }) => kind === 'open').length;
    for (const serving of servingAt(a))
      expect(await opens(async () => expect(await exportedRows(serving)).toBe(1))).toBe(0);

    // A client's wake ends a read of the files, and waits for it.
    const { registry, host } = first.parts;
    const { id } = must(registry.replica('t0'), 'the replica');
    const reading = registry.whileCold(id, async signal => {
      await scheduler.sleep(2_000);
      return [signal.aborted, registry.replica(id)?.kind];
    });
    await sites.write(a, 't0');
    expect(await reading).toEqual([true, 'cold']);
    expect(await exportedRows(second)).toBe(2);
    await sites.untilCold();

    // A standby must ask its primary.
    expect(await opens(async () => expect(await exportedRows(servingAt(b)[0])).toBe(2))).toBeGreaterThan(0);
    await sites.untilCold();
    expect(await opens(async () => expect(await exportedRows(third)).toBe(2))).toBe(0);

    // A disk changes a byte by itself, and the fingerprint is made to match.
    const { databaseFile } = tenantPaths(host.dataDirectory, id);
    const { size } = statSync(databaseFile);
    const file = openSync(databaseFile, 'r+');
    writeSync(file, 'x', size - 1);
    closeSync(file);
    Object.assign(must(registry.replica(id)?.cold, 'a mark'), { fingerprint: await fingerprintOf(host, id) });
    const damaged = await exportedRows(first).catch((error: unknown) => error);
    expect(registry.replica(id)?.kind).not.toBe('cold');
    if (damaged !== 2) expect(damaged).toMatchObject({ code: expect.stringMatching(/DAMAGED|NOT_OPEN/) });
  }));
