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

const settleMs = 200;

/** Returns the function that stops watching. `onChange` gets the new values of reloadable keys. */
export function watchConfig(
  path: string | null,
  initial: ServerConfig,
  logger: Logger,
  onChange: (config: ServerConfig) => void = () => {},
): () => Promise<void> {
  let current = initial;
  const watcher = watch(path ?? [], {
    ignoreInitial: true,
    awaitWriteFinish: { stabilityThreshold: settleMs, pollInterval: 50 },
  });
  const reload = (): void => {
    let next: ServerConfig;
    try {
      next = readConfig(path);
    } catch (error) {
      if (!isObError(error)) throw error;
      logger.error({ code: error.code, path }, `the changed configuration was not applied: ${error.message}`);
      return;
    }
    const changed = configKeys().filter(
      key => !key.isSection && !Object.is(valueAt(current, key.path), valueAt(next, key.path)),
    );
    const waiting = changed.filter(key => !key.reloadable).map(key => key.path);
    if (waiting.length > 0) logger.warn({ keys: waiting }, 'these configuration changes require a restart');
    const taken = changed.filter(key => key.reloadable).map(key => key.path);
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

const valueAt = (config: object, path: string): unknown =>
  path.split('.').reduce<unknown>((value, name) => (value as Record<string, unknown>)[name], config);
