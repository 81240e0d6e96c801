/** The CA certificates that this process trusts by default for HTTPS, S3, Redis and the proxy's servers. */
import { X509Certificate } from 'node:crypto';
import { existsSync } from 'node:fs';
import { getCACertificates, setDefaultCACertificates } from 'node:tls';
import { isObError, ObError } from '../../base/errors.ts';
import type { Renewable } from './certificates.ts';
import { readSource } from '../config/file.ts';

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
  return renewable([path], text, () => []);
}

const fileVariables = ['NODE_EXTRA_CA_CERTS', 'OBSTANDBY_CA_FILE', 'SSL_CERT_FILE', 'AWS_CA_BUNDLE'];

/** The environment with which a child process trusts the same certificates. */
export function authorityVariables(): NodeJS.ProcessEnv {
  const names = [...fileVariables, 'SSL_CERT_DIR', 'NODE_USE_SYSTEM_CA'];
  const options = [...process.execArgv, process.env['NODE_OPTIONS']].join(' ');
  return {
    ...Object.fromEntries(names.map(name => [name, process.env[name]])),
    NODE_OPTIONS: options.match(/--use-(system|openssl)-ca/g)?.join(' '),
  };
}

let builtIn: readonly string[] | undefined;

function readBuiltIn(): string[] {
  const all = getCACertificates('default');
  // Node appends the extra certificates, and lists no others if it was built to use OpenSSL's store.
  const own = all.slice(0, all.length - getCACertificates('extra').length);
  return own.length > 0 ? own : getCACertificates('system');
}

/**
 * Adds the CA files that the environment names to the default ones. Node itself reads only
 * NODE_EXTRA_CA_CERTS, and only once. Returns null if there are none.
 */
export function extraAuthorities(): Renewable | null {
  const ofNode = process.env['NODE_EXTRA_CA_CERTS'] ?? '';
  const named = [...new Set(fileVariables.flatMap(name => process.env[name] || []))];
  // A variable that is left over must not disable the others.
  const present = named.filter(path => existsSync(path));
  const paths = present.length > 0 ? present : named;
  if (paths.length === 0) return null;
  let loaded = '';
  try {
    loaded = readSource(ofNode);
  } catch {
    // Node has loaded nothing. The watch reports a file that is unreadable.
  }
  const authorities = renewable(paths, loaded, () => (builtIn ??= readBuiltIn()));
  authorities.renew();
  return authorities;
}

function renewable(paths: readonly string[], initial: string, others: () => readonly string[]): Renewable {
  let loaded = initial;
  return {
    listener: 'CA',
    paths,
    renew() {
      try {
        const texts = paths.map(path => readSource(path));
        if (texts.join('') === loaded) return { renewed: false, problems: [] };
        setDefaultCACertificates([
          ...others(),
          ...paths.flatMap((path, at) => readAuthorities(path, texts[at])),
        ]);
        loaded = texts.join('');
        return { renewed: true, problems: [] };
      } catch (error) {
        if (!isObError(error)) throw error;
        return { renewed: false, problems: [error.message] };
      }
    },
  };
}
