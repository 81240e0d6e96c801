/**
 * The leader's cost of capturing redo. Single-row updates run through the engine core (statement, commit,
 * capture, delta, clog group, file write without a flush) and through bare better-sqlite3 with
 * synchronous=OFF. Each update is one SQLite commit. The two sides alternate in short slices and take turns
 * going first.
 */
import { closeSync, openSync, writeSync, writevSync } from 'node:fs';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { type Bench, type BenchContext, type Figures, measureRounds } from './bench.ts';
import {
  BenchLoad,
  BenchTenant,
  benchPageBytes,
  benchTableRows,
  createTable,
  insertRow,
  type Load,
  updates,
} from './bench-tenant.ts';

/**
 * The sides alternate this often, so that other load on the machine affects both. The first updates of a turn
 * are not counted: the CPU caches still hold the other side's data, which a real leader's would not.
 */
const slicesPerRound = 16;
const freshPerSlice = 500;
const countedPerSlice = 500;
/** Both sides warm up first, because a leader runs for hours and JIT compilation takes only a second. */
const warmUpRounds = 6;
/** Groups that share a write of the log, as the commits of sixteen clients do. */
const groupsPerWrite = 16;
/** The log overwrites preallocated zeros, as in a block. Each round starts at the beginning again. */
const blockBytes = 8_388_608;

async function run(context: BenchContext): Promise<Figures> {
  const bare = openBare(join(context.directory, 'bare.db'));
  const tenant = new BenchTenant(join(context.directory, 'tenant'), 'leader');
  tenant.fill(new BenchLoad(7));
  const clog = openSync(join(context.directory, 'clog'), 'w');
  try {
    writeSync(clog, new Uint8Array(blockBytes));
    const text = await measure(context, { bare, tenant, clog }, 'text');
    const index = await measure(context, { bare, tenant, clog }, 'index');
    return { ...text, indexRatio: index.ratio, indexBytesPerUpdate: index.bytesPerUpdate };
  } finally {
    closeSync(clog);
    bare.close();
    await tenant.core.close();
  }
}

interface Sides {
  readonly bare: Database.Database;
  readonly tenant: BenchTenant;
  /** The descriptor of the file that receives the tenant's groups. */
  readonly clog: number;
}

function measure(context: BenchContext, { bare, tenant, clog }: Sides, load: Load) {
  const sql = updates[load];
  const statement = bare.prepare(sql);
  const ours = new BenchLoad(11);
  const theirs = new BenchLoad(11);
  // The first change of a page in a leader's term is logged whole, once.
  for (let id = 1; id <= benchTableRows; id += 5) {
    tenant.write(sql, load === 'text' ? [ours.text(120), id] : [id]);
  }
  const round = () => {
    tenant.copy();
    bare.pragma('wal_checkpoint(PASSIVE)');
    let bytes = 0;
    let writtenBytes = 0;
    let oursMs = 0;
    let bareMs = 0;
    for (let slice = 0; slice < slicesPerRound; slice++) {
      const mine = parametersOf(ours, load);
      const same = parametersOf(theirs, load);
      const runOurs = () => {
        oursMs += countedMs(mine, values => {
          bytes += tenant.write(sql, values);
          if (tenant.groups.length < groupsPerWrite) return;
          writtenBytes += writevSync(clog, tenant.groups, writtenBytes);
          tenant.groups.length = 0;
          tenant.positions.length = 0;
        });
      };
      if (slice % 2 === 0) runOurs();
      bareMs += countedMs(same, values => statement.run(values));
      if (slice % 2 === 1) runOurs();
    }
    return {
      ratio: bareMs / oursMs,
      bytesPerUpdate: bytes / (slicesPerRound * (freshPerSlice + countedPerSlice)),
      perSecond: (slicesPerRound * countedPerSlice * 1000) / oursMs,
      barePerSecond: (slicesPerRound * countedPerSlice * 1000) / bareMs,
    };
  };
  for (let warmUp = 0; warmUp < warmUpRounds; warmUp++) round();
  return measureRounds(context, `Updates of ${load}`, round);
}

const parametersOf = (from: BenchLoad, load: Load) =>
  Array.from({ length: freshPerSlice + countedPerSlice }, () => from.parameters(load));

/** Runs all the updates, and returns the time of those that count. */
function countedMs<Values>(all: readonly Values[], run: (values: Values) => void): number {
  for (const values of all.slice(0, freshPerSlice)) run(values);
  const counted = all.slice(freshPerSlice);
  const started = performance.now();
  for (const values of counted) run(values);
  return performance.now() - started;
}

function openBare(path: string): Database.Database {
  const bare = new Database(path);
  bare.pragma(`page_size = ${benchPageBytes}`);
  bare.pragma('journal_mode = WAL');
  bare.pragma('synchronous = OFF');
  bare.pragma('wal_autocheckpoint = 0');
  for (const sql of createTable) bare.exec(sql);
  const load = new BenchLoad(7);
  const insert = bare.prepare(insertRow);
  bare.transaction(() => {
    for (let id = 1; id <= benchTableRows; id++) insert.run(load.row(id));
  })();
  return bare;
}

export const captureBench: Bench = {
  name: 'capture',
  description: 'single-row updates with redo capture, compared with bare SQLite',
  goals: { ratio: { atLeast: 0.65 }, bytesPerUpdate: { atMost: 177 } },
  run,
};
