/** The CA certificates that this process trusts wherever a connection names none: HTTPS, S3, Redis and the proxy's servers. */
import { X509Certificate } from 'node:crypto';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { isObError, ObError } from '../base/errors.ts';
import type { Renewable } from './certificates.ts';
import { readSource } from './config/file.ts';

/** Throws OBS_CONFIG_UNREADABLE. */
export function readAuthorities(path: string, text: string = readSource(path)): string[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [''];
  try {
    return blocks.map(block => new X509Certificate(block).toString());
  } catch (error) {
    throw new ObError('OBS_CONFIG_UNREADABLE', { path, why: 'it contains no valid PEM certificate' }, error);
  }
}

/** Trusts only the certificates in the file. Throws OBS_CONFIG_UNREADABLE. */
export function trustOnly(path: string): Renewable {
  const text = readSource(path);
  setDefaultCACertificates(readAuthorities(path, text));
  return renewable(path, text, () => []);
}

/** Node reads NODE_EXTRA_CA_CERTS only once. Null if the variable is not set. */
export function extraAuthorities(): Renewable | null {
  const path = process.env['NODE_EXTRA_CA_CERTS'];
  if (!path) return null;
  let builtIn: readonly string[] | undefined;
  const readBuiltIn = (): string[] => {
    const all = getCACertificates('default');
    // Node appends the extra certificates, and lists no others if it was built to use OpenSSL's store.
    const own = all.slice(0, all.length - getCACertificates('extra').length);
    return own.length > 0 ? own : getCACertificates('system');
  };
  const others = (): readonly string[] => (builtIn ??= readBuiltIn());
  try {
    return renewable(path, readSource(path), others);
  } catch {
    return renewable(path, '', others);
  }
}

function renewable(path: string, initial: string, others: () => readonly string[]): Renewable {
  let loaded = initial;
  return {
    listener: 'CA',
    paths: [path],
    renew() {
      try {
        const text = readSource(path);
        if (text === loaded) return { renewed: false, problems: [] };
        setDefaultCACertificates([...others(), ...readAuthorities(path, text)]);
        loaded = text;
        return { renewed: true, problems: [] };
      } catch (error) {
        if (!isObError(error)) throw error;
        return { renewed: false, problems: [error.message] };
      }
    },
  };
}
