/** Turns a pipe or a gzip file into a plain file, because adoption reads its source several times. */
import {
  createReadStream,
  createWriteStream,
  renameSync,
  type Stats,
  statSync,
  type WriteStream,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { messageOf, ObError } from '../base/errors.ts';
import { headerOf, isInWalMode } from '../server/sqlite/sqlite-source.ts';

/** Returns `source` itself, or `spare` after writing the content there. Throws OBS_ADOPT_SOURCE. */
export async function plainSource(source: string, spare: string): Promise<string> {
  const refusal = (why: string, nextStep: string, cause?: unknown): ObError =>
    new ObError(
      'OBS_ADOPT_SOURCE',
      { path: source, why, nextStep: `No tenant was created. ${nextStep}` },
      cause,
    );
  const write = (path: string): WriteStream => createWriteStream(path, { mode: 0o600 });
  const stats = source === '-' ? undefined : statOf(source);
  const isStream = source === '-' || stats?.isFIFO() === true || stats?.isSocket() === true;
  // The copy reports a file that is missing or unreadable.
  if (!isStream && stats?.isFile() !== true) return source;
  let plain = isStream ? spare : source;
  try {
    const isInput = source === '-' || source === '/dev/stdin';
    if (isStream) await pipeline(isInput ? process.stdin : createReadStream(source), write(spare));
    if (await isGzip(plain)) {
      await pipeline(createReadStream(plain), createGunzip(), write(`${spare}.unpacked`));
      renameSync(`${spare}.unpacked`, spare);
      plain = spare;
    }
  } catch (error) {
    throw refusal(
      messageOf(error),
      'Check that it is complete and readable, and that TMPDIR has room.',
      error,
    );
  }
  if (plain === spare && statSync(spare).size === 0)
    throw refusal('it is empty', 'Check the command that wrote it.');
  if (plain === spare && isInWalMode(headerOf(spare)))
    throw refusal(
      'it is a database in WAL mode, whose last commits may be in a -wal file that a pipe or a gzip file lacks',
      'Give the path of the unpacked database, with its -wal file beside it if it has one. Or pipe the output of sqlite3 FILE .dump.',
    );
  return plain;
}

function statOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

async function isGzip(path: string): Promise<boolean> {
  await using file = await open(path);
  const { buffer } = await file.read(Buffer.alloc(2));
  return buffer.toString('hex') === '1f8b';
}
