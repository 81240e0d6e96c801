/**
 * Two real sites on loopback with one tenant between them: site a primary, site b its standby, over TCP or
 * over an archive directory alone. Everything is in a temporary directory and ends with the test, whatever
 * happens.
 */
import { createHash } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { Ledger } from '../../src/lab/ledger.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import type { TenantInfo } from '../../src/api/tenant-types.ts';
import { deadlineMs, until } from './wait.ts';

export const tenant = 'orders';
export const password = 'test-password';
export const credentials = { user: `root@${tenant}`, password };
/** Writers that reconnect faster take the CPU from the server that they are waiting for. */
export const retryMs = 40;
const probeTimeoutMs = 5000;

/** A write that hangs shows that a server takes none. A read may first have to start a reader process. */
export const timeoutOf = (sql: string): number =>
  /^\s*(SELECT|SHOW)\b/i.test(sql) ? deadlineMs : probeTimeoutMs;

type Transport = 'tcp' | 'archive';

export interface TwoSites {
  readonly directory: string;
  readonly a: LocalSite;
  readonly b: LocalSite;
  readonly ledger: Ledger;
  /** LOG_RESTORE_SOURCE text towards a site, or to the archive where that is what joins them. */
  sourceTo(site: LocalSite): string;
  close(): Promise<void>;
}

export interface TwoSitesOptions {
  /** Configuration sections of both sites. */
  readonly settings?: Readonly<Record<string, object | string>>;
  readonly environmentOf?: (name: string) => NodeJS.ProcessEnv;
  /** Without a standby, only site a has the tenant. */
  readonly withoutStandby?: boolean;
  /** The default is TCP. */
  readonly transport?: Transport;
  /** The archive that connects the sites; by default, a directory beside theirs. */
  readonly archiveUri?: string;
}

export async function startTwoSites(options: TwoSitesOptions = {}): Promise<TwoSites> {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-test-'));
  const site = (name: string): LocalSite =>
    new LocalSite(
      name,
      directory,
      { ...process.env, ...options.environmentOf?.(name) },
      options.settings ?? {},
    );
  const a = site('site-a');
  const b = site('site-b');
  const archiveUri = options.archiveUri ?? `file://${join(directory, 'archive')}`;
  const archive = options.transport === 'archive' ? `LOCATION=${archiveUri}` : null;
  const sourceTo = (to: LocalSite): string =>
    archive ?? `SERVICE=${to.addresses.peerAddress} USER=${credentials.user} PASSWORD=${password}`;
  const close = async (): Promise<void> => {
    await Promise.all([a.kill(), b.kill()]);
    rmSync(directory, { recursive: true, force: true });
  };
  try {
    await Promise.all([a.start(), b.start()]);
    await a.api.call('tenant-create', { name: tenant, rootPassword: password });
    const ledger = new Ledger([a, b], credentials, retryMs);
    await ledger.prepare(a.sqlPort);
    if (archive !== null) {
      await archiveTo(a, `${archive}${archive.includes('?') ? '&' : '?'}create=true`);
      await a.api.call('backup', { name: tenant });
    }
    if (options.withoutStandby !== true) {
      await b.api.call('standby-create', { name: tenant, source: sourceTo(a) });
      if (archive !== null) await archiveTo(b, archive);
    }
    return { directory, a, b, ledger, sourceTo, close };
  } catch (error) {
    await close();
    throw error;
  }
}

async function archiveTo(site: LocalSite, dest: string): Promise<void> {
  await site.api.call('archive-dest', { name: tenant, dest });
  await site.api.call('archive-start', { name: tenant });
}

/** Runs the work with two sites and ends them after it. */
export async function withTwoSites(
  options: TwoSitesOptions,
  work: (sites: TwoSites) => Promise<void>,
): Promise<void> {
  const sites = await startTwoSites(options);
  try {
    await work(sites);
  } finally {
    // Writers first would wait for answers of sites that may hang.
    await sites.close();
    await sites.ledger.stop();
  }
}

/** Runs SQL as the tenant's root on a connection of its own. */
export async function query(site: LocalSite, sql: string): Promise<Record<string, unknown>[]> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port: site.sqlPort,
    ...credentials,
    connectTimeout: probeTimeoutMs,
  });
  try {
    const [rows] = await connection.query({ sql, timeout: timeoutOf(sql) });
    return rows as Record<string, unknown>[];
  } finally {
    connection.destroy();
  }
}

/** True when the site takes a write right now. */
export async function isWritable(site: LocalSite): Promise<boolean> {
  try {
    await query(site, 'CREATE TABLE IF NOT EXISTS probe (n INTEGER)');
    await query(site, 'INSERT INTO probe VALUES (1)');
    return true;
  } catch {
    return false;
  }
}

export const infoOf = (site: LocalSite): Promise<TenantInfo> =>
  site.api.call('tenant-show', { name: tenant });

/** The database file of a site's tenant. */
export function databaseFile(site: LocalSite): string {
  const tenants = join(site.dataDirectory, 'tenants');
  const id = readdirSync(tenants).find(name => name !== '1') ?? '';
  return join(tenants, id, 'db', 'tenant.db');
}

/** The digest of that file after a checkpoint. */
const databaseDigest = (site: LocalSite): string =>
  createHash('sha256')
    .update(readFileSync(databaseFile(site)))
    .digest('hex');

/**
 * Resolves when both sites have applied and checkpointed all that the first one's log held at the call, and
 * their files are equal. Nobody may write meanwhile; entries that only tell the time change no page, so the
 * ends need not meet.
 */
export async function expectEqualDatabases(one: LocalSite, two: LocalSite): Promise<void> {
  const { endLsn } = (await infoOf(one)).log;
  await until(
    `both sites hold the same database up to LSN ${endLsn}, page by page`,
    async () => {
      const ends = await Promise.all(
        [one, two].map(site => site.api.call('tenant-checkpoint', { name: tenant })),
      );
      const digests = [one, two].map(databaseDigest);
      return { ends, digests };
    },
    ({ ends, digests }) => ends.every(end => end >= endLsn) && digests[0] === digests[1],
  );
}
