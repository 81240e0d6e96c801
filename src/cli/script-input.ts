/** The text of the script that a command is given, by `--execute` or on standard input. */
import { createReadStream, fstatSync } from 'node:fs';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { isScriptTooLong } from '../api/data-operations.ts';
import { scriptBytesMax } from '../base/limits.ts';
import { decodeScript } from '../sql/scripts/script-decoder.ts';
import { usageError } from './exit-codes.ts';

/** Node decodes arguments and a terminal's input itself, and puts U+FFFD in place of invalid bytes. */
export function undamaged(text: string): string {
  if (!text.includes('\uFFFD')) return text;
  throw usageError('the statements have U+FFFD or bytes that are not UTF-8; pipe them in as UTF-8');
}

/** Yields the text as it arrives. Throws OBS_CLI_USAGE, for a file before any of it is yielded. */
export async function* scriptInput(execute: string | undefined): AsyncGenerator<string> {
  if (execute !== undefined) {
    yield undamaged(execute);
    return;
  }
  if (fstatSync(0).isFile()) {
    // Reading from a given position leaves the file's own position as it is.
    const file = createReadStream('', { fd: 0, start: 0, autoClose: false });
    await finished(Readable.from(decodeScript(file.iterator({ destroyOnReturn: false }))).resume());
  }
  yield* decodeScript(process.stdin);
}

/** A script for the API. Stops reading as soon as it is too long. Throws OBS_CLI_USAGE. */
export async function wholeScript(
  execute: string | undefined,
  input: AsyncIterable<Uint8Array> = process.stdin,
): Promise<string> {
  let sql = '';
  for await (const part of execute === undefined ? decodeScript(input) : [undamaged(execute)]) {
    sql += part;
    if (sql.length > scriptBytesMax) break;
  }
  if (!isScriptTooLong(sql)) return sql;
  throw usageError(
    'with --all, a pattern or --migration, a script may have 512 KiB; split it, or give it to one tenant without --migration',
  );
}
