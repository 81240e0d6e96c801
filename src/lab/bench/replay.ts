/**
 * The engine's replay alone, without network or flushes, on a table that fits its cache: its rate with two concurrent readers,
 * relative to the rate at which one leader generated that redo. Measured with the apply loop's chunk size and with small chunks.
 */
import { join } from 'node:path';
import type { Worker } from 'node:worker_threads';
import type { LogChunk } from '../../base/log-access.ts';
import { startThread } from '../../platform/thread.ts';
import { applyBytes } from '../../standby/limits.ts';
import { type BenchContext, median } from './bench.ts';
import { BenchLoad, BenchTenant, benchTableRows, type Load, updates } from './bench-tenant.ts';

const updatesPerRound = 50_000;
const rounds = 3;
/** A piece of log that is handed over while the standby keeps up with a leader that is not slowed by it. */
const smallPieceBytes = 262_144;

export async function measureReplay(context: BenchContext): Promise<Record<string, number>> {
  const leader = new BenchTenant(join(context.directory, 'leader'), 'leader');
  const follower = new BenchTenant(join(context.directory, 'follower'), 'follower');
  const load = new BenchLoad(7);
  leader.fill(load);
  applyAll(follower, piecesOf(leader, 0, applyBytes));
  const readers = [startReader(follower.path), startReader(follower.path)];
  try {
    const measured = { context, leader, follower };
    const text = measure(measured, 'text', applyBytes);
    const index = measure(measured, 'index', applyBytes);
    const small = measure(measured, 'text', smallPieceBytes);
    return {
      multipleOfLeader: text.multiple,
      leaderPerSecond: text.leaderPerSecond,
      indexMultipleOfLeader: index.multiple,
      smallPiecesMultipleOfLeader: small.multiple,
      readsDuringApply: (await Promise.all(readers.map(stopReader))).reduce((sum, reads) => sum + reads, 0),
    };
  } finally {
    await Promise.all(readers.map(reader => reader.terminate()));
    await leader.core.close();
    await follower.core.close();
  }
}

/** The leader's groups from number `from` on. */
function piecesOf(leader: BenchTenant, from: number, pieceBytes: number): LogChunk[] {
  const start = leader.positions[from - 1] ?? { ...leader.position, lsn: 0, scn: 0, checksum: 0 };
  return leader.chunks(from, start as typeof leader.position, pieceBytes, leader.positions);
}

function applyAll(follower: BenchTenant, pieces: readonly LogChunk[]): void {
  for (const piece of pieces) {
    follower.core.apply(piece);
    follower.copyIfDue();
  }
}

interface Measured {
  readonly context: BenchContext;
  readonly leader: BenchTenant;
  readonly follower: BenchTenant;
}

function measure({ context, leader, follower }: Measured, load: Load, pieceBytes: number) {
  const source = new BenchLoad(13);
  const made: number[] = [];
  const multiples: number[] = [];
  for (let round = -1; round < (context.small ? 1 : rounds); round++) {
    const parameters = Array.from({ length: updatesPerRound }, () => source.parameters(load));
    const from = leader.groups.length;
    let started = performance.now();
    for (const values of parameters) {
      leader.write(updates[load], values);
      leader.copyIfDue();
    }
    const leaderRate = (updatesPerRound / (performance.now() - started)) * 1000;
    started = performance.now();
    applyAll(follower, piecesOf(leader, from, pieceBytes));
    const seconds = (performance.now() - started) / 1000;
    // the first round logs whole pages
    if (round < 0) continue;
    const rate = updatesPerRound / seconds;
    made.push(leaderRate);
    multiples.push(rate / leaderRate);
    context.note(
      `${load}, chunks of ${pieceBytes >> 10} KiB, round ${round + 1}: generated ${Math.round(leaderRate)}/s, applied ${Math.round(rate)}/s`,
    );
  }
  return {
    multiple: median(multiples),
    leaderPerSecond: median(made),
  };
}

const startReader = (path: string): Worker =>
  startThread('./apply-reader', import.meta.url, { workerData: { path, rows: benchTableRows } });

const stopReader = (reader: Worker): Promise<number> =>
  new Promise((resolve, reject) => {
    reader.once('message', resolve);
    reader.once('error', reject);
    reader.postMessage('stop');
  });
