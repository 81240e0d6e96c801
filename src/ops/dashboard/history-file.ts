/** Keeps the lag history across restarts in a compressed file. It is expendable: failures are only logged. */
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { zstdCompress, zstdDecompress } from 'node:zlib';
import type { Logger } from '../../platform/logger.ts';
import { LagHistory } from './lag-history.ts';

/**
 * The output chunk size for decompression. Each chunk takes a turn of the event loop, and a starting server
 * opens its HTTP API only after the last one. Node's default size would need almost a turn for each warm
 * tenant, and turns are slow while a site recovers.
 */
const chunkSize = 16 * 1_048_576;

export async function readHistory(path: string, logger: Logger): Promise<LagHistory> {
  try {
    return LagHistory.decode(await promisify(zstdDecompress)(await readFile(path), { chunkSize }));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT')
      logger.warn({ path, error: String(error) }, 'cannot read the lag history; starting a new one');
    return new LagHistory();
  }
}

export async function writeHistory(path: string, history: LagHistory, logger: Logger): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    await writeFile(temporary, await promisify(zstdCompress)(history.encode()));
    await rename(temporary, path);
  } catch (error) {
    logger.warn({ path, error: String(error) }, 'cannot save the lag history');
    await rm(temporary, { force: true }).catch(() => {});
  }
}
