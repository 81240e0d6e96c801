/**
 * Reloads the configuration file when it changes, and on SIGHUP. Reloadable keys take effect at once; changes
 * to other keys are logged and need a restart. An invalid file changes nothing. Environment variables keep
 * overriding the file.
 */
import { unwatchFile, watchFile } from 'node:fs';
import { stat } from 'node:fs/promises';
import { isObError } from '../../base/errors.ts';
import type { Logger } from '../../platform/logger.ts';
import { readConfig } from './server-config.ts';
import { configKeys, type ServerConfig } from './schema.ts';
import { valueAt } from './values.ts';

/** Polling follows the path. A watch would stay with a directory or a link that has been replaced. */
const pollMs = 1_000;
/** The file may still be being written when a poll finds it changed. */
const settleMs = 200;

/** False for a pipe, which cannot be read again, and for a file that is gone. */
const wasChangedSinceStart = (path: string): Promise<boolean> =>
  stat(path).then(
    found => found.isFile() && found.ctimeMs >= performance.timeOrigin,
    () => false,
  );

/**
 * Returns the function that stops watching. `onChange` gets the new values of reloadable keys, and
 * `onUnapplied` the reason why the file is not wholly in force, or null once it is.
 */
export function watchConfig(
  path: string | null,
  initial: ServerConfig,
  logger: Logger,
  onChange: (config: ServerConfig) => void = () => {},
  onUnapplied: (why: string | null) => void = () => {},
): () => Promise<void> {
  let current = initial;
  const reload = (): void => {
    let next: ServerConfig;
    try {
      next = readConfig(path);
    } catch (error) {
      if (!isObError(error)) throw error;
      logger.error({ code: error.code, path }, `the changed configuration was not applied: ${error.message}`);
      onUnapplied('the file is invalid or unreadable');
      return;
    }
    const changedSince = (config: ServerConfig, isReloadable: boolean): string[] =>
      configKeys()
        .filter(key => !key.isSection && key.reloadable === isReloadable)
        .map(key => key.path)
        .filter(key => !Object.is(valueAt(config, key), valueAt(next, key)));
    const waiting = changedSince(initial, false);
    onUnapplied(waiting.length === 0 ? null : `a restart is required for ${waiting.join(', ')}`);
    if (waiting.length > 0) logger.warn({ keys: waiting }, 'these configuration changes require a restart');
    const taken = changedSince(current, true);
    if (taken.length > 0) {
      logger.info({ keys: taken }, 'configuration changes applied');
      onChange(next);
    }
    current = next;
  };
  let settling: NodeJS.Timeout | undefined;
  let isStopped = false;
  const onChanged = (): void => {
    clearTimeout(settling);
    if (!isStopped) settling = setTimeout(reload, settleMs);
  };
  if (path !== null) {
    watchFile(path, { interval: pollMs }, onChanged);
    // The first poll compares nothing, and `initial` was read before the server began to start.
    void wasChangedSinceStart(path).then(wasChanged => wasChanged && onChanged());
  }
  const onHangUp = (): void => {
    logger.info({ path }, 'reloading the configuration');
    reload();
  };
  process.on('SIGHUP', onHangUp);
  return () => {
    isStopped = true;
    process.off('SIGHUP', onHangUp);
    if (path !== null) unwatchFile(path, onChanged);
    clearTimeout(settling);
    return Promise.resolve();
  };
}
