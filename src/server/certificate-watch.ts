/**
 * Reloads TLS certificates when the configured files change. New connections use the new certificates; open connections are
 * not affected. Files that do not match each other are ignored until a later check, because a renewal may be only partly
 * written.
 */
import { realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { watch } from 'chokidar';
import { ObError } from '../base/errors.ts';
import type { MonoMs } from '../base/scalars.ts';
import type { Clock, Timer } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { ListenerCertificate } from './certificates.ts';

/** A certificate and its key are written one after the other. */
const settleMs = 1_000;
/** Not every change is told: a link may lead to another directory, a file system may be a remote one. */
const lookMs = 60_000;
const dayMs = 86_400_000;
const expiresSoonMs = 14 * dayMs;

/** Returns the function that stops watching. */
export function watchCertificates(
  listeners: readonly (ListenerCertificate | null)[],
  logger: Logger,
  clock: Clock,
): () => Promise<void> {
  const watched = listeners.filter(listener => listener !== null);
  if (watched.length === 0) return () => Promise.resolve();
  const toldAt = new Map<string, MonoMs>();
  const warnDaily = (error: ObError): void => {
    const last = toldAt.get(error.message);
    if (last !== undefined && clock.now() - last < dayMs) return;
    toldAt.set(error.message, clock.now());
    logger.warn({ code: error.code, hint: error.hint }, error.message);
  };

  const look = (): void => {
    const renewed: string[] = [];
    for (const certificate of watched) {
      const { listener } = certificate;
      const found = certificate.renew();
      if (found.renewed) renewed.push(listener);
      if (found.problems.length > 0)
        warnDaily(
          new ObError('OBS_CONFIG_CERTIFICATE_NOT_USED', { door: listener, why: found.problems.join('; ') }),
        );
      const { from, to } = certificate.validity;
      // Some live for hours, and are renewed in time all the same.
      const soonMs = Math.min(expiresSoonMs, (to.getTime() - from.getTime()) / 4);
      if (to.getTime() - clock.wall() / 1_000 < soonMs)
        warnDaily(new ObError('OBS_CONFIG_CERTIFICATE_EXPIRES', { door: listener, at: to.toISOString() }));
    }
    if (renewed.length > 0) {
      toldAt.clear();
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

  const watcher = watch(...placesOf(watched.flatMap(({ paths }) => paths)))
    .on('all', () => lookIn(settleMs))
    // The regular look finds the same, only later.
    .on('error', () => {});
  return () => {
    next?.cancel();
    return watcher.close();
  };
}

/**
 * Directories, and what counts in them: a file or link that is replaced by another of its name is a change there, not of the file.
 * Kubernetes replaces `..data`, through which all links of a secret lead.
 */
function placesOf(paths: readonly string[]): Parameters<typeof watch> {
  const names = paths.map(path => join(realpathSync(dirname(path)), basename(path)));
  const directories = [...new Set(names.map(name => dirname(name)))];
  const counts = new Set([...names, ...directories, ...directories.map(path => join(path, '..data'))]);
  return [
    directories,
    { depth: 0, followSymlinks: false, ignoreInitial: true, ignored: path => !counts.has(path) },
  ];
}
