/**
 * Reloads TLS certificates, keys and CA files when they change, and on SIGHUP. Only new connections use them.
 * Files that do not match each other are ignored until a later check, because a renewal may be only partly
 * written.
 */
import { existsSync, realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { watch } from 'chokidar';
import { certificateName, expiresSoon } from '../../api/status/limit-warnings.ts';
import { ObError } from '../../base/errors.ts';
import type { MonoMs } from '../../base/scalars.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { extraAuthorities } from './authorities.ts';
import type { Renewable } from './certificates.ts';

/** A certificate and its key are written one after the other. */
const settleMs = 1_000;
/** The watch misses changes behind a link to another directory, and on a remote file system. */
const lookMs = 60_000;
const dayMs = 86_400_000;

/** `authorities` are the process's default CA certificates. Returns the function that stops watching. */
export function watchCertificates(
  listeners: readonly (Renewable | null)[],
  logger: Logger,
  clock: Clock,
  authorities: Renewable | null = extraAuthorities(),
): () => Promise<void> {
  const watched = [...listeners, authorities].filter(listener => listener !== null);
  if (watched.length === 0) return () => Promise.resolve();
  const warnedAt = new Map<string, MonoMs>();
  const warnDaily = (error: ObError): void => {
    const last = warnedAt.get(error.message);
    if (last !== undefined && clock.now() - last < dayMs) return;
    warnedAt.set(error.message, clock.now());
    logger.warn({ code: error.code, hint: error.hint }, error.message);
  };

  const look = (): void => {
    const renewed: string[] = [];
    for (const certificate of watched) {
      const { listener } = certificate;
      const found = certificate.renew();
      certificate.rejection = found.problems;
      if (found.renewed) renewed.push(listener);
      if (found.problems.length > 0)
        warnDaily(
          new ObError('OBS_CONFIG_CERTIFICATE_NOT_USED', { door: listener, why: found.problems.join('; ') }),
        );
      for (const validity of certificate.validities ?? []) {
        if (!expiresSoon(validity, clock.wall())) continue;
        const door = certificateName(listener, validity);
        warnDaily(new ObError('OBS_CONFIG_CERTIFICATE_EXPIRES', { door, at: validity.to.toISOString() }));
      }
    }
    if (renewed.length > 0) {
      warnedAt.clear();
      logger.info({ doors: renewed }, 'new connections use the renewed certificates');
    }
    lookIn(lookMs);
  };
  let next: Timer | undefined;
  const lookIn = (delayMs: number): void => {
    next?.cancel();
    next = clock.after(delayMs, look);
  };
  lookIn(settleMs);
  process.on('SIGHUP', look);

  const watcher = watch(...placesOf(watched.flatMap(({ paths }) => paths)))
    .on('all', () => lookIn(settleMs))
    // The periodic check finds the change later.
    .on('error', () => {});
  return () => {
    next?.cancel();
    process.off('SIGHUP', look);
    return watcher.close();
  };
}

/**
 * Watches the directories, because a file or link that is replaced shows as a change of its directory.
 * Kubernetes replaces `..data`, through which all links of a secret lead.
 */
function placesOf(paths: readonly string[]): Parameters<typeof watch> {
  const names = paths
    .filter(path => existsSync(dirname(path)))
    .map(path => join(realpathSync(dirname(path)), basename(path)));
  const directories = [...new Set(names.map(name => dirname(name)))];
  const counts = new Set([...names, ...directories, ...directories.map(path => join(path, '..data'))]);
  return [
    directories,
    { depth: 0, followSymlinks: false, ignoreInitial: true, ignored: path => !counts.has(path) },
  ];
}
