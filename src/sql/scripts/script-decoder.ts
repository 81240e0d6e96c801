/** Decodes the bytes of a script as they arrive. Must never replace a byte that it cannot decode. */
import { ObError } from '../../base/errors.ts';
import { notUtf8, textDecoder } from '../../base/text-file.ts';

/** Throws OBS_CLI_USAGE for bytes that are not UTF-8. */
export async function* decodeScript(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const decoder = textDecoder();
  const decode = (bytes?: Uint8Array): string => {
    try {
      return decoder(bytes);
    } catch (error) {
      throw new ObError('OBS_CLI_USAGE', { what: `the script is ${notUtf8}` }, error);
    }
  };
  for await (const chunk of chunks) yield decode(chunk);
  yield decode();
}
