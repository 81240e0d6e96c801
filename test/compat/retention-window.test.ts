/**
 * An upgrade neither starts nor stops deleting backups, and changes no tenant's collation, whichever level of
 * defaults the site ran at. Until 0.9: this needs the program of 0.7.0, the last with levels.
 */
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { program } from '../../src/lab/local-process.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { atEnd, connect, createTenant, endAll, temporaryDirectory } from '../support/lone-site.ts';
import { until } from '../support/wait.ts';
import { hasPreviousRelease, unpackPreviousRelease } from './previous-release.ts';

const dayMs = 86_400_000;
let oldProgram: string;

afterAll(endAll);

/** What the site's schedule and the tenant's job keep. Null is everything. */
async function windowsAt(site: LocalSite) {
  const { defaults, jobs } = await until(() => site.api.call('jobs', { tenant: 'shop' }));
  return [defaults, jobs].map(all => all.find(({ kind }) => kind === 'retention').schedule.keepMs);
}

const ignoresCase = (site: LocalSite, table: string) =>
  until(async () => {
    const connection = await connect(site, 'shop');
    try {
      await connection.query(`CREATE TABLE IF NOT EXISTS ${table} (name VARCHAR(9) PRIMARY KEY)`);
      await connection.query(`REPLACE INTO ${table} VALUES ('alice')`);
      const [rows] = await connection.query(`SELECT name FROM ${table} WHERE name = 'ALICE'`);
      return { found: rows.length };
    } finally {
      connection.destroy();
    }
  });

async function restart(site: LocalSite, variables: Record<string, string | null>): Promise<void> {
  await site.stop();
  for (const [name, value] of Object.entries(variables)) site.setEnvironment(`OBSTANDBY_${name}`, value);
  await site.start();
}

describe.runIf(hasPreviousRelease())('an upgrade keeps the window', () => {
  beforeAll(() => {
    oldProgram = unpackPreviousRelease(temporaryDirectory());
  });

  test.for([
    { created: null, configured: null, keepMs: null },
    { created: '0.4', configured: '0.4', keepMs: 14 * dayMs },
    { created: '0.5', configured: '0.5', keepMs: 14 * dayMs },
    { created: '0.6', configured: '0.7', keepMs: 14 * dayMs },
    { created: '0.7', configured: '0.7', keepMs: 14 * dayMs },
    { created: null, configured: '0.7', keepMs: null },
    { created: '0.7', configured: null, keepMs: null },
  ])(
    'of a site created at $created and configured with $configured',
    async ({ created, configured, keepMs }) => {
      const directory = temporaryDirectory();
      const archive = { location: pathToFileURL(temporaryDirectory()).href };
      const site = new LocalSite('rome', directory, { ...process.env }, { archive });
      atEnd(() => site.kill());
      site.program = oldProgram;
      site.setEnvironment('OBSTANDBY_DEFAULTS', created);
      await site.start();
      await createTenant(site, 'shop');
      if (configured !== created) await restart(site, { DEFAULTS: configured });
      const comparison = await ignoresCase(site, 'earlier');
      expect(comparison).toEqual({ found: Number(created !== null) });
      await expect.poll(() => windowsAt(site)).toEqual([keepMs, keepMs]);

      // The operator deletes the retired key before the first start, as `server --check` advises.
      site.program = program;
      await restart(site, { DEFAULTS: null });
      expect(await windowsAt(site)).toEqual([keepMs, keepMs]);
      for (const table of ['earlier', 'later']) expect(await ignoresCase(site, table)).toEqual(comparison);
      await restart(site, {});
      expect(await windowsAt(site)).toEqual([keepMs, keepMs]);

      await restart(site, { JOBS_RETENTION_MS: '14d' });
      await expect.poll(() => windowsAt(site)).toEqual([14 * dayMs, 14 * dayMs]);
      await site.stop();
    },
  );
});
