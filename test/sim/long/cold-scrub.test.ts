/** A disk changes bytes of a tenant that nobody uses. */
import { closeSync, openSync, readSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { scrubPollMs } from '../../../src/replica/cold/limits.ts';
import { tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { withSites } from '../clusters/wakes.ts';

function byteAt(path: string, position: number, replacement?: number): number {
  const file = openSync(path, 'r+');
  const byte = Buffer.alloc(1, replacement);
  if (replacement !== undefined) writeSync(file, byte, 0, 1, position);
  readSync(file, byte, 0, 1, position);
  closeSync(file);
  return byte[0];
}

test('the scrub wakes no intact tenant, and has a damaged page or log repaired', () =>
  withSites(async sites => {
    const { a, scheduler } = sites;
    await sites.pair();
    await sites.populate(3);
    for (const site of sites.sites) await sites.call(site, 'job-pause');
    await sites.untilCold();
    scheduler.waitsForFiles = true;
    const { registry, host } = servingAt(a)[2].parts;
    const idOf = (name: string) => must(registry.replica(name), 'the replica').id;
    const { databaseFile } = tenantPaths(host.dataDirectory, idOf('t0'));
    const last = statSync(databaseFile).size - 1;
    const intact = byteAt(databaseFile, last);
    byteAt(databaseFile, last, intact ^ 1);
    const { log } = tenantPaths(host.dataDirectory, idOf('t1'));
    const block = must(
      (await host.disk.list(log)).find(name => /^\d/.test(name)),
      'a block',
    );
    const header = byteAt(join(log, block), 8);
    byteAt(join(log, block), 8, header ^ 1);

    const costs = await scheduler.costs.during(async () => {
      scheduler.clocks.skewMicros += 14 * 86_400e6;
      await scheduler.sleep(scrubPollMs + 30_000);
    });
    const opened = costs.flatMap(({ kind, what }) => (kind === 'open' ? what : []));
    expect(new Set(opened)).toEqual(new Set(['t0', 't1']));
    expect([byteAt(databaseFile, last), byteAt(join(log, block), 8)]).toEqual([intact, header]);
  }));
