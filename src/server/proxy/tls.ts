/** Reads the files that a proxy's configuration names. The supervisor checks them at startup, and each worker reads them again. */
import { X509Certificate } from 'node:crypto';
import { ObError } from '../../base/errors.ts';
import { type ListenerCertificate, readListenerCertificate } from '../certificates.ts';
import { readSource } from '../config/file.ts';
import type { ProxyConfig } from './config.ts';

export interface ProxyTls {
  readonly certificate: ListenerCertificate | null;
  /** PEM certificates; null: the default ones */
  readonly authorities: readonly string[] | null;
}

/** Throws OBS_CONFIG_INVALID, OBS_CONFIG_UNREADABLE. */
export function readProxyTls({ sql, servers: { tlsCaFile: path } }: ProxyConfig): ProxyTls {
  const certificate = readListenerCertificate('sql', sql);
  if (path === null) return { certificate, authorities: null };
  const blocks = readSource(path).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [''];
  try {
    return { certificate, authorities: blocks.map(block => new X509Certificate(block).toString()) };
  } catch (error) {
    throw new ObError('OBS_CONFIG_UNREADABLE', { path, why: 'it contains no valid PEM certificate' }, error);
  }
}
