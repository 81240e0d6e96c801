/**
 * A nightly job asks for all cold tenants at once, through the proxy, with the default settings of real
 * clients. `OBS_CROWD_TENANTS` sets their number.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClient } from '@libsql/client';
import { expect, onTestFinished, test } from 'vitest';
import { DayLoad, update } from '../../src/lab/bench/day-load.ts';
import { DaySites } from '../../src/lab/bench/day-sites.ts';
import { freePort } from '../../src/lab/free-port.ts';

const tenants = Number(process.env.OBS_CROWD_TENANTS ?? 8);

test('no client of a crowd gets an error', { timeout: 300_000 + tenants * 5_000 }, async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-crowd-'));
  onTestFinished(() => rmSync(directory, { recursive: true, maxRetries: 5 }));
  const port = await freePort();
  await using sites = await DaySites.make(directory, { coolAfterMs: 5_000, proxy: { libsql: { port } } });
  await sites.start();
  const names = Array.from({ length: tenants }, (_, index) => `customer${index}`);
  await sites.signUp(names);

  const overLibsql = async (name: string) => {
    const client = createClient({ url: `http://127.0.0.1:${port}`, authToken: sites.tokens.get(name) });
    return {
      commit: () => client.execute(update()).then(() => sites.acknowledge(name)),
      close: async () => client.close(),
    };
  };
  for (const [client, system] of Object.entries({ mysql2: sites, libSQL: { connect: overLibsql } })) {
    await sites.untilCold();
    const load = new DayLoad(system);
    const waits = await Promise.all(names.map(name => load.visit(name)));
    console.log(`${client}: the last of ${tenants} clients waited ${Math.round(Math.max(...waits))} ms`);
    expect.soft(Object.fromEntries(load.errors), client).toEqual({});
  }
  expect(await sites.lostCommits()).toBe(0);
});
