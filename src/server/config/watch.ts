/**
 * Reloads the configuration file when it changes, and on SIGHUP. Reloadable keys take effect at once; changes
 * to other keys are logged and need a restart. An invalid file changes nothing. Environment variables keep
 * overriding the file.
 */
import { watch } from 'chokidar';
import { isObError, messageOf } from '../../base/errors.ts';
import type { Logger } from '../../platform/logger.ts';
import { readConfig } from './server-config.ts';
import { configKeys, type ServerConfig } from './schema.ts';
import { valueAt } from './values.ts';

const settleMs = 200;

/**
 * Returns the function that stops watching. `onChange` gets the new values of reloadable keys, and
 * `onUnapplied` the reason why the file is not wholly in force, or null once it is. `effective` gives the
 * values that a restart would run with.
 */
export function watchConfig(
  path: string | null,
  initial: ServerConfig,
  logger: Logger,
  onChange: (config: ServerConfig) => void = () => {},
  onUnapplied: (why: string | null) => void = () => {},
  effective: (config: ServerConfig) => ServerConfig = config => config,
): () => Promise<void> {
  let current = initial;
  const watcher = watch(path ?? [], {
    ignoreInitial: true,
    awaitWriteFinish: { stabilityThreshold: settleMs, pollInterval: 50 },
  });
  const reload = (): void => {
    let next: ServerConfig;
    try {
      next = effective(readConfig(path));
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
  watcher
    .on('change', reload)
    .on('add', reload)
    // Watching is a convenience, so running out of watches must not stop the server.
    .on('error', error => {
      const message = messageOf(error);
      logger.warn({ path, message }, 'cannot watch the configuration file; changes may require a restart');
    });
  const onHangUp = (): void => {
    logger.info({ path }, 'reloading the configuration');
    reload();
  };
  process.on('SIGHUP', onHangUp);
  return () => {
    process.off('SIGHUP', onHangUp);
    return watcher.close();
  };
}
