/**
 * Computes the demo's verdict from the clients' ledger and the sites' files. Must never rely only on what a
 * server reports about itself.
 */
import { createHash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import type { LossCertificate } from '../../api/tenant-types.ts';
import { countText } from '../../base/quantities.ts';
import type { Ledger } from '../../lab/ledger.ts';
import { type ClientError, type ClientView, isInFlight } from '../../lab/plain-client.ts';

export interface LedgerVerdict {
  /** Whether every loss is reported and the certificate is exact. */
  readonly ok: boolean;
  readonly commits: number;
  /** Acknowledged rows that are neither present nor named by the certificate. */
  readonly lostCommits: number;
  /** Acknowledged rows that the certificate names as lost. */
  readonly certifiedLost: number;
  /** Whether the certificate counts exactly the commits that the old primary has and the new one lacks. */
  readonly certificateExact: boolean;
}

/**
 * `kept`: rows of the new primary; `old`: rows of the old one, which is fenced but readable. `repeated`
 * counts the rows that both have only because the proxy wrote them again.
 */
export function judge(
  ledger: Pick<Ledger, 'acknowledged'>,
  kept: ReadonlySet<number>,
  old: ReadonlySet<number>,
  certificate: Pick<LossCertificate, 'lostTransactions'> | null,
  repeated = 0,
): LedgerVerdict {
  const onlyOld = [...old].filter(n => !kept.has(n));
  const onlyOldSet = new Set(onlyOld);
  const missing = [...ledger.acknowledged].filter(n => !kept.has(n));
  const unexplained = missing.filter(n => !onlyOldSet.has(n));
  const certificateExact = certificate !== null && certificate.lostTransactions === onlyOld.length + repeated;
  return {
    ok: unexplained.length === 0 && certificateExact,
    commits: ledger.acknowledged.size,
    lostCommits: unexplained.length,
    certifiedLost: missing.length - unexplained.length,
    certificateExact,
  };
}

export interface ClientReport {
  readonly commits: number;
  readonly connectionLost: boolean;
  readonly leaderKill: ClientView;
  readonly switchover: ClientView;
  readonly switchoverBack: ClientView;
  readonly failover: ClientView;
  /** Errors between these events. An overloaded machine can cause an unplanned election. */
  readonly otherErrors: readonly ClientError[];
}

/** The client must stay connected, and get no error. */
export function isClientUnharmed(client: ClientReport): boolean {
  const { leaderKill, switchover, switchoverBack, failover, otherErrors } = client;
  const errors = [leaderKill, switchover, switchoverBack, failover].flatMap(view => view.errors);
  return !client.connectionLost && errors.length + otherErrors.length === 0;
}

export function clientText({ errors, pauseMs }: ClientView): string {
  return `longest pause ${pauseMs} ms, ${errorsText(errors)}`;
}

export function errorsText(errors: readonly ClientError[]): string {
  if (errors.length === 0) return 'no error';
  const kinds = errors.map(error => {
    if (isInFlight(error)) return '4012, a write in flight whose outcome is unknown';
    return `${error.errno ?? 'connection lost'}, ${error.message}`;
  });
  return `${countText(errors.length, 'error')} (${[...new Set(kinds)].join('; ')})`;
}

/** SHA-256 of all pages of the only tenant database in a data directory, as a reader sees it now. */
export function databaseDigest(dataDirectory: string): string {
  const tenants = join(dataDirectory, 'tenants');
  const [tenant] = readdirSync(tenants).filter(id => id !== '1');
  const connection = new Database(join(tenants, tenant ?? '', 'db', 'tenant.db'), { readonly: true });
  try {
    return createHash('sha256').update(connection.serialize()).digest('hex');
  } finally {
    connection.close();
  }
}
