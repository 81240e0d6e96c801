/**
 * A process whose files may not grow beyond a size, as on a disk that fails where nothing was written before.
 */
import { execFileSync } from 'node:child_process';

/** Writes behind `bytes` of any file fail from now on; the result lifts that. */
export function limitFileSize(bytes: number): () => void {
  const limit = (most: string): string =>
    execFileSync('prlimit', [`--pid=${process.pid}`, `--fsize${most}`, '--noheadings', '--output=SOFT'])
      .toString()
      .trim();
  // Who has no handler for it is ended by the signal that comes with the error.
  const ignore = (): void => {};
  process.on('SIGXFSZ', ignore);
  const before = limit('');
  limit(`=${bytes}:`);
  return () => {
    limit(`=${before}:`);
    process.off('SIGXFSZ', ignore);
  };
}
