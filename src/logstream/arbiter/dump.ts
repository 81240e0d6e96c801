/**
 * Dumps the journal of an arbiter or an observer as text and as values. Each batch is shown once, however
 * many of its copies are intact. It is meant for inspecting a damaged journal, which its owner refuses to
 * open.
 */
import type { LogDumpRecord } from '../dump.ts';
import { decodeBatch, findBatch, journalMagic } from './arbiter-journal.ts';

/** Undefined if the bytes are no journal. */
export function dumpArbiterJournal(bytes: Uint8Array): Iterable<LogDumpRecord> | undefined {
  const journal = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (journal.length < 4 || journal.readUInt32LE(0) !== journalMagic) return undefined;
  return dumpBatches(journal);
}

function* dumpBatches(journal: Buffer): Generator<LogDumpRecord> {
  let sequence = 0;
  let at = 0;
  while (at < journal.length) {
    const batch = findBatch(journal, at, sequence + 1);
    if (batch === undefined) break;
    if (batch.sequence !== sequence + 1) {
      const problem = `at byte ${at}: batch ${sequence + 1} is missing before batch ${batch.sequence}`;
      yield { text: problem, value: { problem }, sound: false };
    }
    ({ sequence } = batch);
    const copyFollows = decodeBatch(journal, batch.end)?.sequence === sequence;
    const wholeCopies = copyFollows ? 2 : 1;
    // Each copy takes the same space, intact or not. At the very end the second one may be missing.
    const isFirst = copyFollows || batch.start === at;
    at = Math.min(isFirst ? 2 * batch.end - batch.start : batch.end, journal.length);
    const changes = batch.changes.map(([key, value]) => `\n  ${key}: ${value ?? 'forgotten'}`);
    yield {
      text: `batch ${sequence}${wholeCopies === 1 ? ', one of its two copies is damaged' : ''}${changes.join('')}`,
      value: { record: 'batch', sequence, wholeCopies, changes: Object.fromEntries(batch.changes) },
      sound: true,
    };
  }
  if (at === journal.length) return;
  // Nothing has acted on this batch. A journal ends this way when its process is killed.
  const restBytes = journal.length - at;
  yield {
    text: `at byte ${at}: ${restBytes} bytes of an incompletely written batch`,
    value: { record: 'unfinished', at, restBytes },
    sound: true,
  };
}
