/**
 * zstd compression of archive objects. Runs on the thread pool, except for inputs so small that the hand-off
 * would cost more. The output buffer is sized for the largest possible result, because each extra buffer
 * costs another trip to the pool.
 */
import { promisify } from 'node:util';
import { constants, zstdCompress, zstdCompressSync, zstdDecompress, zstdDecompressSync } from 'node:zlib';

const inlineBytesMax = 65_536;
const outputBytesMin = 1_024;
const sampledBytesMin = 1_048_576;
const samples = 16;
const sampleBytes = 8_192;
const params = { [constants.ZSTD_c_compressionLevel]: 1 };
const compressInThread = promisify(zstdCompress);
const decompressInThread = promisify(zstdDecompress);

/** Samples the whole input, so that incompressible data is not compressed only to be discarded. */
export function isCompressible(bytes: Uint8Array): boolean {
  if (bytes.length < sampledBytesMin) return true;
  const stride = Math.floor(bytes.length / samples);
  const sample = Buffer.concat(
    Array.from({ length: samples }, (_, index) =>
      bytes.subarray(index * stride, index * stride + sampleBytes),
    ),
  );
  return zstdCompressSync(sample, { params }).length < sample.length * 0.97;
}

export async function compress(bytes: Uint8Array): Promise<Uint8Array> {
  if (bytes.length <= inlineBytesMax) return zstdCompressSync(bytes, { params });
  return compressInThread(bytes, { params, chunkSize: bytes.length + outputBytesMin });
}

/** Rejects with `corrupt` when the bytes are no zstd frame or give more than `rawBytes`; may give fewer. */
export async function decompress(
  bytes: Uint8Array,
  rawBytes: number,
  corrupt: (why: string) => Error,
): Promise<Uint8Array> {
  const bound = { maxOutputLength: Math.max(1, rawBytes), chunkSize: Math.max(outputBytesMin, rawBytes) };
  try {
    if (rawBytes <= inlineBytesMax) return zstdDecompressSync(bytes, bound);
    return await decompressInThread(bytes, bound);
  } catch (error) {
    throw corrupt(error instanceof Error ? error.message : 'decompression failed');
  }
}

/** Returns undefined if compression would not make the bytes smaller. */
export async function compressIfSmaller(bytes: Uint8Array): Promise<Uint8Array | undefined> {
  const compressed = isCompressible(bytes) ? await compress(bytes) : bytes;
  return compressed.length < bytes.length ? compressed : undefined;
}
