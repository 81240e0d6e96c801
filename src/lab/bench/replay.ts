/**
 * The engine's replay alone, without network or flushes, on a table that fits its cache: its rate with two
 * concurrent readers, relative to the rate at which one leader generated that redo. Measured with the apply
 * loop's chunk size and with small chunks.
 */
import { once } from 'node:events';
import { join } from 'node:path';
import type { Worker } from 'node:worker_threads';
import type { LogChunk } from '../../base/log-access.ts';
import { startThread } from '../../platform/thread.ts';
import { applyBytes } from '../../standby/limits.ts';
import { type BenchContext, type Figures, measureRounds } from './bench.ts';
import { BenchLoad, BenchTenant, benchTableRows, type Load, updates } from './bench-tenant.ts';

const updatesPerRound = 50_000;
const rounds = 3;
/** A piece of log that is handed over while the standby keeps up with a leader that is not slowed by it. */
const smallPieceBytes = 262_144;

export async function measureReplay(context: BenchContext): Promise<Figures> {
  const leader = new BenchTenant(join(context.directory, 'leader'), 'leader');
  const follower = new BenchTenant(join(context.directory, 'follower'), 'follower');
  const load = new BenchLoad(7);
  leader.fill(load);
  applyAll(follower, leader.chunks(0, applyBytes));
  const readers = [startReader(follower.path), startReader(follower.path)];
  try {
    const text = await measure(context, leader, follower, 'text', applyBytes);
    const index = await measure(context, leader, follower, 'index', applyBytes);
    const small = await measure(context, leader, follower, 'text', smallPieceBytes);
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

function applyAll(follower: BenchTenant, pieces: readonly LogChunk[]): void {
  for (const piece of pieces) {
    follower.core.apply(piece);
    follower.copyIfDue();
  }
}

function measure(
  context: BenchContext,
  leader: BenchTenant,
  follower: BenchTenant,
  load: Load,
  pieceBytes: number,
) {
  const source = new BenchLoad(13);
  const round = () => {
    const parameters = Array.from({ length: updatesPerRound }, () => source.parameters(load));
    const from = leader.groups.length;
    let started = performance.now();
    for (const values of parameters) {
      leader.write(updates[load], values);
      leader.copyIfDue();
    }
    const leaderPerSecond = (updatesPerRound / (performance.now() - started)) * 1000;
    started = performance.now();
    applyAll(follower, leader.chunks(from, pieceBytes));
    const perSecond = (updatesPerRound / (performance.now() - started)) * 1000;
    return { multiple: perSecond / leaderPerSecond, leaderPerSecond };
  };
  // The first round logs whole pages, and does not count.
  round();
  return measureRounds(
    context,
    `${load}, chunks of ${pieceBytes >> 10} KiB`,
    round,
    context.small ? 1 : rounds,
  );
}

const startReader = (path: string): Worker =>
  startThread('./apply-reader', import.meta.url, { workerData: { path, rows: benchTableRows } });

async function stopReader(reader: Worker): Promise<number> {
  reader.postMessage('stop');
  const [reads] = await once(reader, 'message');
  return reads;
}
