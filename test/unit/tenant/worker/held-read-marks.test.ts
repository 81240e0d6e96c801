/**
 * A busy leader holds SQLite's read marks: it is seen to, and readers, copies and undos go on as if it did
 * not.
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { BenchTenant } from '../../../../src/lab/bench/bench-tenant.ts';
import { busyTenantsMax, busyWindowCommits } from '../../../../src/tenant/limits.ts';
import { takeDescriptors } from '../../../support/descriptors.ts';

let directory: string;
let tenants: BenchTenant[];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'obs-marks-'));
  tenants = [];
});
afterEach(async () => {
  for (const { core } of tenants) await core.close();
  rmSync(directory, { recursive: true, force: true });
});

function leader(): BenchTenant {
  const tenant = new BenchTenant(join(directory, String(tenants.length)), 'leader');
  tenants.push(tenant);
  tenant.write('CREATE TABLE t AS SELECT 0 AS n', []);
  return tenant;
}

function commit(tenant: BenchTenant, commits: number): void {
  for (let done = 0; done < commits; done++) tenant.write('UPDATE t SET n = n + 1', []);
}

/** Whatever the thread's window had seen before, a whole one lies within so many commits. */
const enoughCommits = 2 * busyWindowCommits + 8;

function busyLeader(): BenchTenant {
  const tenant = leader();
  commit(tenant, enoughCommits);
  return tenant;
}

/**
 * Bytes 104 to 119 of the wal-index, read by another process: closing that file in this one would drop its
 * locks.
 */
function readMarksOf({ path }: BenchTenant): string {
  const program = 'fs.readFileSync(process.argv[1]).toString("hex", 104, 120)';
  return execFileSync(process.execPath, ['--print', program, `${path}-shm`]).toString();
}

/** A transaction that finds a mark free moves it. */
function holdsMarks(tenant: BenchTenant): boolean {
  const before = readMarksOf(tenant);
  commit(tenant, 2);
  return readMarksOf(tenant) === before;
}

function counterOf({ path }: BenchTenant): unknown {
  const reader = new Database(path, { readonly: true });
  try {
    return reader.prepare('SELECT n FROM t').pluck().get();
  } finally {
    reader.close();
  }
}

test('the commits of a busy leader move no read mark, and readers see the last of them', () => {
  expect(holdsMarks(leader())).toBe(false);
  const tenant = busyLeader();
  expect(holdsMarks(tenant)).toBe(true);
  expect(counterOf(tenant)).toBe(enoughCommits + 2);
});

test('the WAL is copied and starts over, and the marks are taken again', () => {
  const tenant = busyLeader();
  tenant.copy();
  commit(tenant, 1);
  expect(tenant.core.storage().walBytes).toBeLessThan(2 * 4096);
  commit(tenant, 8);
  expect(holdsMarks(tenant)).toBe(true);
});

test('a reader that shares an old mark keeps its snapshot through a copy', () => {
  const tenant = busyLeader();
  const reader = new Database(tenant.path, { readonly: true });
  try {
    reader.exec('BEGIN; PRAGMA schema_version');
    commit(tenant, 8);
    tenant.copy();
    commit(tenant, 8);
    expect(reader.prepare('SELECT n FROM t').pluck().get()).toBe(enoughCommits);
  } finally {
    reader.close();
  }
  expect(counterOf(tenant)).toBe(enoughCommits + 16);
});

test('an undo to before every held mark leaves readers one to take', () => {
  const tenant = busyLeader();
  tenant.copy();
  commit(tenant, 1);
  tenant.copy();
  const kept = tenant.core.visibleSequence;
  commit(tenant, 8);
  tenant.core.undo(kept);
  expect(counterOf(tenant)).toBe(enoughCommits + 1);
  commit(tenant, 8);
  expect(counterOf(tenant)).toBe(enoughCommits + 9);
  expect(holdsMarks(tenant)).toBe(true);
});

test('after a checkpoint of another program an undo is refused: that left out pages whose last frame would go', () => {
  const tenant = busyLeader();
  const kept = tenant.core.visibleSequence;
  commit(tenant, 1);
  const other = new Database(tenant.path);
  other.pragma('wal_checkpoint(PASSIVE)');
  other.close();
  expect(() => tenant.core.undo(kept)).toThrow(expect.objectContaining({ code: 'OBS_TENANT_CAPTURE_LOST' }));
});

test('after a copy of its own that a reader held back, an undo goes on', () => {
  const tenant = busyLeader();
  tenant.core.runner.beginRead(1, tenant.core.visibleSequence);
  commit(tenant, 8);
  tenant.copy();
  const kept = tenant.core.visibleSequence;
  commit(tenant, 8);
  tenant.core.undo(kept);
  expect(counterOf(tenant)).toBe(enoughCommits + 8);
});

test('a read transaction that began after the last commit holds no copy back', () => {
  const tenant = busyLeader();
  tenant.core.beginRead(1);
  const position = tenant.positions.at(-1);
  expect(tenant.core.copy({ position, committedLsn: position.lsn }, 0).kind).toBe('complete');
});

test('nor does a read that is left to another process', () => {
  const tenant = busyLeader();
  const sql =
    'WITH RECURSIVE up(n) AS (SELECT n FROM t UNION ALL SELECT n + 1 FROM up LIMIT 9) SELECT max(n) FROM up';
  expect(tenant.core.read({ sql, parameters: [], rowsMax: 1, internal: false }, true).kind).toBe('runs-long');
  const reader = new Database(tenant.path, { readonly: true });
  try {
    reader.exec('BEGIN; PRAGMA schema_version');
    const position = tenant.positions.at(-1);
    expect(tenant.core.copy({ position, committedLsn: position.lsn }, 0).kind).toBe('complete');
  } finally {
    reader.close();
  }
});

test('a tenant that rests, or has followed, holds none', () => {
  const resting = busyLeader();
  resting.core.rest();
  commit(resting, 8);
  expect(holdsMarks(resting)).toBe(false);
  const demoted = busyLeader();
  const end = demoted.positions.at(-1);
  demoted.core.demote(end, end.lsn);
  demoted.core.promote();
  expect(holdsMarks(demoted)).toBe(false);
});

test('tenants that share a thread equally hold none once they are too many, the one that was busy neither', () => {
  const once = busyLeader();
  const all = [once, ...Array.from({ length: 2 * busyTenantsMax - 1 }, leader)];
  for (let turn = 0; turn < enoughCommits / all.length; turn++) for (const tenant of all) commit(tenant, 1);
  expect(all.filter(holdsMarks)).toEqual([]);
});

test('without a descriptor for the marks every commit is captured, and they are taken later', () => {
  const tenant = leader();
  const giveBack = takeDescriptors();
  try {
    commit(tenant, enoughCommits);
  } finally {
    giveBack();
  }
  expect(tenant.groups).toHaveLength(1 + enoughCommits);
  expect(holdsMarks(tenant)).toBe(false);
  commit(tenant, enoughCommits);
  expect(holdsMarks(tenant)).toBe(true);
});
