/**
 * Fatal exit: logs the cause and terminates at once. A normal exit waits for all pending disk I/O, and a hung
 * process would keep its ports and the directory lock from its successor.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { ProcessLogger } from '../../platform/logger.ts';

/** Returns a handler that logs its error and ends the process. */
export function fatalExit(
  logger: ProcessLogger,
  dataDirectory: string,
  lastWords: string,
): (error: unknown) => void {
  return error => {
    const known = isObError(error)
      ? error
      : new ObError('OBS_BUG', {
          what: error instanceof Error ? (error.stack ?? error.message) : String(error),
        });
    try {
      // A catalogued error that nothing has handled does not say where it came from.
      const origin = { cause: causeText(known.cause), ...(known === error && { stack: known.stack }) };
      logger.lastWords({ ...known.toJSON(), dataDirectory, ...origin }, lastWords);
    } finally {
      exitNow();
    }
  };
}

const killedExitCode = 137;

/** Exits as a crash would, with the signal's exit status. */
export function exitNow(): never {
  process.kill(process.pid, 'SIGKILL');
  // The first process of a container is immune to its own signals, so an abort would end in a segmentation
  // fault. Replacing the program ends all threads and closes all descriptors, as the signal would.
  process.execve?.(process.execPath, [process.execPath, '-e', `process.exit(${killedExitCode})`], {});
  process.abort();
}

const causeText = (cause: unknown): string =>
  cause instanceof Error ? cause.message : typeof cause === 'string' ? cause : '';
