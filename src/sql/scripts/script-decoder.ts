/** Decodes the bytes of a script as they arrive. Must never replace a byte that it cannot decode. */
import { ObError } from '../../base/errors.ts';
import { encodingOf } from '../../base/text-file.ts';

const byteOrderMarkBytes = 2;

/** Reads UTF-8, or UTF-16 with a byte order mark. Throws OBS_CLI_USAGE. */
export async function* decodeScript(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  const decode = (bytes: Uint8Array, stream: boolean): string => {
    decoder ??= new TextDecoder(encodingOf(bytes), { fatal: true });
    try {
      return decoder.decode(bytes, { stream });
    } catch (error) {
      const what = 'the script has bytes that are not valid text; save it as UTF-8';
      throw new ObError('OBS_CLI_USAGE', { what }, error);
    }
  };
  let held = Buffer.alloc(0);
  for await (const chunk of chunks) {
    held = Buffer.concat([held, chunk]);
    if (decoder === undefined && held.length < byteOrderMarkBytes) continue;
    yield decode(held, true);
    held = Buffer.alloc(0);
  }
  yield decode(held, false);
}
