/** Decodes a file written by obstandby. Detects the format by trying each reader, newest formats first. */
import { readFile } from 'node:fs/promises';
import { dumpArchiveObject } from '../archive/dump.ts';
import { ArchiveKey } from '../archive/encryption.ts';
import { ObError } from '../base/errors.ts';
import { dumpFileBytesMax } from '../base/limits.ts';
import { decodeCheckpointFile } from '../codec/checkpoint-record.ts';
import { dumpArbiterJournal } from '../logstream/arbiter/dump.ts';
import { dumpLogFile } from '../logstream/dump.ts';

export interface DumpRecord {
  readonly text: string;
  readonly value: object;
  /** False if the record shows damage. */
  readonly sound: boolean;
}

/** Throws OBS_DUMP_UNREADABLE, OBS_DUMP_UNKNOWN_FORMAT. */
export async function* dumpFile(
  path: string,
  options: { readonly bodies: boolean; readonly keyFile?: string | undefined },
): AsyncGenerator<DumpRecord> {
  let bytes: Uint8Array;
  try {
    bytes = await readFile(path);
  } catch (error) {
    throw new ObError(
      'OBS_DUMP_UNREADABLE',
      { path, why: (error as NodeJS.ErrnoException).code ?? String(error) },
      error,
    );
  }
  if (bytes.length > dumpFileBytesMax)
    throw new ObError('OBS_DUMP_UNREADABLE', { path, why: 'it is too large' });
  const records = dumpLogFile(bytes, options) ?? dumpArbiterJournal(bytes);
  if (records !== undefined) {
    yield* records;
    return;
  }
  const key = options.keyFile === undefined ? undefined : await ArchiveKey.read(options.keyFile);
  const archived = dumpArchiveObject(bytes, key);
  if (archived !== undefined) {
    yield { text: JSON.stringify(archived, null, 2), value: archived, sound: archived.kind !== 'problem' };
    return;
  }
  const checkpoint = decodeCheckpointFile(bytes);
  if (checkpoint.kind === 'checkpoint') {
    yield { text: JSON.stringify(checkpoint, null, 2), value: checkpoint, sound: true };
    return;
  }
  throw new ObError('OBS_DUMP_UNKNOWN_FORMAT', { path });
}
