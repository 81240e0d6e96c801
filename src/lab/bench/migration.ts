/**
 * Migrations of a large tenant on three servers with a standby site and an archive, beside plain SQLite on
 * the same disk. Meanwhile a small tenant with the same leader commits, and a client of the large one reads.
 */
import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import Database from 'better-sqlite3';
import type { Connection } from 'mysql2/promise';
import { must } from '../../base/assert.ts';
import { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { waitFor } from '../wait.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  keepOnlyLogs,
  measureRounds,
  mustBeZero,
  secondsOf,
} from './bench.ts';
import { createTenants, untilLedByFirst } from './busy-tenants.ts';
import { residentMiB } from './machine.ts';
import { connectTo, rootPassword } from './primary-site.ts';
import { runCommand } from './tools.ts';

const migrations = {
  rebuild: [
    'BEGIN',
    'CREATE TABLE new_item (id INTEGER PRIMARY KEY, n NOT NULL, body BLOB)',
    'INSERT INTO new_item SELECT * FROM item',
    'DROP TABLE item',
    'ALTER TABLE new_item RENAME TO item',
    'COMMIT',
  ],
  vacuum: ['VACUUM'],
  update: ['UPDATE item SET n = n + 1, body = randomblob(1000)'],
  index: ['CREATE INDEX by_body ON item (substr(body, 1, 300))'],
} as const;
type Migration = keyof typeof migrations;

const pollMs = 20;
const catchUpMsMax = 600_000;
const fingerprint =
  "SELECT count(*) || ' ' || sum(n) || ' ' || (SELECT count(*) FROM pragma_index_list('item')) FROM item";
const pointJoin = 'SELECT count(*) FROM item a JOIN item b ON b.id = a.id + 1 WHERE a.id < 10';

function generate(path: string, mebibytes: number): void {
  new Database(path)
    .exec(`CREATE TABLE item (id INTEGER PRIMARY KEY, n, body BLOB);
      WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${mebibytes * 1024})
      INSERT INTO item SELECT i, i, randomblob(1000) FROM n`)
    .close();
}

interface Baseline {
  readonly name: Migration;
  readonly seconds: number;
  readonly fingerprint: unknown;
}

/** In WAL mode, with each commit flushed and checkpointed. */
function runPlain(source: string, names: readonly Migration[]): Baseline[] {
  const path = `${source}.plain`;
  copyFileSync(source, path);
  const database = new Database(path).exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL');
  const baselines = names.map(name => {
    const startMs = performance.now();
    database.exec(migrations[name].join(';'));
    const seconds = (performance.now() - startMs) / 1_000;
    return { name, seconds, fingerprint: database.prepare(fingerprint).pluck().get() };
  });
  database.close();
  rmSync(path);
  return baselines;
}

async function connectLarge(site: LocalSite): Promise<Connection> {
  const connection = await connectTo(site, 'large');
  await connection.query("SET ob_sql_dialect = 'sqlite', ob_query_timeout = 600000000");
  return connection;
}

async function fingerprintAt(site: LocalSite): Promise<unknown> {
  await using connection = await connectLarge(site);
  const [rows] = await connection.query({ sql: fingerprint, rowsAsArray: true });
  return (rows as unknown[][])[0]?.[0];
}

/** Repeats `probe` until `end` has settled, and returns its largest result. */
async function largestUntil(end: Promise<unknown>, probe: () => number | Promise<number>): Promise<number> {
  const over = new AbortController();
  const stop = (): void => over.abort();
  end.then(stop, stop);
  let largest = 0;
  for (; !over.signal.aborted; await sleep(pollMs)) largest = Math.max(largest, await probe());
  return largest;
}

async function measure(rome: LocalCluster, standby: LocalSite, plain: Baseline): Promise<Figures> {
  const leader = await untilLedByFirst(rome, ['small', 'large']);
  const servers = [...rome.servers, standby];
  await using small = await connectTo(leader, 'small');
  await using reader = await connectLarge(leader);
  await using migrator = await connectLarge(leader);
  const before = servers.map(residentMiB);
  const proposals = await rome.proposals(['small', 'large']);
  const migrating = secondsOf(async () => {
    for (const sql of migrations[plain.name]) await migrator.query(sql);
  });
  const [seconds, commitSeconds, readSeconds, growthMiB] = await Promise.all([
    migrating,
    largestUntil(migrating, () => secondsOf(() => small.query('INSERT INTO note VALUES (1)'))),
    largestUntil(migrating, () => secondsOf(() => reader.query(pointJoin))),
    largestUntil(migrating, () =>
      Math.max(...servers.map((server, at) => residentMiB(server) - (before[at] ?? 0))),
    ),
  ]);
  const leaderChanges = (await rome.proposals(['small', 'large'])) - proposals;
  await untilStandbyHasAll(rome);
  const found = [await fingerprintAt(leader), await fingerprintAt(standby)];
  const figures = {
    Seconds: seconds,
    VsSqlite: seconds / plain.seconds,
    GrowthMiB: growthMiB,
    NeighbourMaxSeconds: commitSeconds,
    ReadMaxSeconds: readSeconds,
    LeaderChanges: leaderChanges,
    WrongResults: found.filter(each => each !== plain.fingerprint).length,
  };
  return Object.fromEntries(Object.entries(figures).map(([key, value]) => [`${plain.name}${key}`, value]));
}

async function untilStandbyHasAll(rome: LocalCluster): Promise<void> {
  const show = () => rome.call('tenant-show', { name: 'large' });
  const { endLsn } = (await show()).log;
  const hasAll = async (): Promise<boolean> =>
    (await show()).followers.some(({ appliedLsn = 0 }) => appliedLsn >= endLsn);
  await waitFor('the standby', catchUpMsMax, hasAll, 10 * pollMs);
}

async function runRound(directory: string, source: string, names: readonly Migration[]): Promise<Figures> {
  const baselines = runPlain(source, names);
  mkdirSync(join(directory, 'archive'), { recursive: true });
  const settings = { archive: { location: pathToFileURL(join(directory, 'archive')).href } };
  await using rome = await LocalCluster.make('rome', directory, { settings });
  await using oslo = await LocalCluster.make('oslo', directory, { servers: 1, settings });
  await Promise.all([rome.start(), oslo.start()]);
  const leader = await createTenants(rome, ['small']);
  await using setup = await connectTo(leader, 'small');
  await setup.query('CREATE TABLE note (n INT)');
  const words = ['tenant', 'create', 'large', '--from-sqlite', source, '--primary-zone', 'zone1'];
  await runCommand(leader, words, { OBSTANDBY_PASSWORD: rootPassword });
  await oslo.call('standby-follow', await rome.call('standby-credential', { site: oslo.name }));
  const standby = must(oslo.servers[0], 'the server of the standby site');
  await untilStandbyHasAll(rome);
  const figures: Figures = {};
  for (const plain of baselines) Object.assign(figures, await measure(rome, standby, plain));
  return figures;
}

async function run(context: BenchContext): Promise<Figures> {
  const tableMiB = context.small ? 64 : context.long ? 2_048 : 1_024;
  const names =
    context.small || context.long ? (Object.keys(migrations) as Migration[]) : (['rebuild'] as const);
  const source = join(context.directory, 'source.db');
  generate(source, tableMiB);
  const figures = await measureRounds(context, `${tableMiB} MiB`, async round => {
    const directory = join(context.directory, `round-${round + 1}`);
    const measured = await runRound(directory, source, names);
    keepOnlyLogs(directory);
    return measured;
  });
  return { tableMiB, ...figures };
}

export const migrationBench: Bench = {
  name: 'migration',
  description: 'a rebuild of a table of 1 GiB beside plain SQLite; with --long, four migrations of 2 GiB',
  goals: {
    rebuildVsSqlite: { atMost: 3 },
    rebuildGrowthMiB: { atMost: 300 },
    rebuildNeighbourMaxSeconds: { atMost: 0.5 },
    ...Object.fromEntries(
      Object.keys(migrations).map(name => [`${name}WrongResults`, { ...mustBeZero, optional: true }]),
    ),
  },
  shortRounds: 3,
  run,
};
