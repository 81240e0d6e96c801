/**
 * Loads and validates the configured TLS certificates and keys before anything else is opened. An invalid
 * file is reported as a configuration error under its configuration key. The files can be replaced in place
 * while the server runs.
 */
import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { isDeepStrictEqual } from 'node:util';
import type { Validity } from '../../api/status/limit-warnings.ts';
import { decodeTextFile, whyUnreadable } from '../../base/text-file.ts';
import type { ClientTls, ServerTls } from '../../platform/net.ts';
import { invalidConfig } from '../config/file.ts';
import type { ServerConfig } from '../config/schema.ts';
import { chainValidities } from './certificate-chain.ts';

export interface Certificates {
  /** Null means that the listener has no TLS. */
  readonly sql: ListenerCertificate | null;
  /** For connections between sites. */
  readonly peer: ListenerCertificate | null;
  /** For connections between the servers of the cluster. */
  readonly cluster: ListenerCertificate | null;
  readonly http: ListenerCertificate | null;
  readonly libsql: ListenerCertificate | null;
}

/** TLS files that `watchCertificates` reloads. */
export interface Renewable {
  /** The name of the files in log records. */
  readonly listener: string;
  readonly paths: readonly string[];
  /** Of the listener's own certificate, and then of the CAs that it depends on. */
  readonly validities?: readonly Validity[];
  /** Why the watch could not use the files at its last check. A restart would fail for the same reasons. */
  rejection?: readonly string[];
  /** Loads the files if they have changed and are usable together. */
  renew(): { readonly renewed: boolean; readonly problems: readonly string[] };
}

type CertificateFiles = Readonly<
  Record<'tlsCertFile' | 'tlsKeyFile', string | null> & { tlsCaFile?: string | null }
>;
type Texts = Pick<ServerTls, 'certificate' | 'key' | 'authorities'>;

/** Throws OBS_CONFIG_INVALID with every file that cannot be read or used. */
export function readCertificates({
  sql,
  peer,
  cluster,
  http,
  libsql,
}: Pick<ServerConfig, keyof Certificates>): Certificates {
  const problems: string[] = [];
  const certificates: Certificates = {
    sql: readListener('sql', sql, problems),
    peer: readListener('peer', peer, problems),
    cluster: readListener('cluster', cluster, problems),
    http: readListener('http', http, problems),
    libsql: readListener('libsql', libsql, problems),
  };
  if (problems.length > 0) throw invalidConfig(problems);
  return certificates;
}

/** Reads the files of one listener. Throws OBS_CONFIG_INVALID. */
export function readListenerCertificate(
  listener: string,
  files: CertificateFiles,
): ListenerCertificate | null {
  const problems: string[] = [];
  const certificate = readListener(listener, files, problems);
  if (problems.length > 0) throw invalidConfig(problems);
  return certificate;
}

/** The TLS settings of a listener and its outgoing counterpart. A renewal updates both in place. */
export class ListenerCertificate implements Renewable {
  readonly listener: string;
  readonly server: ServerTls;
  readonly client: ClientTls;
  readonly #files: CertificateFiles;
  readonly #listeners: (() => void)[] = [];
  #texts: Texts;
  #validities: readonly Validity[] | undefined;

  constructor(listener: string, files: CertificateFiles, texts: Texts) {
    this.listener = listener;
    this.#files = files;
    this.#texts = texts;
    this.server = { ...texts, onRenewed: listener => void this.#listeners.push(listener) };
    this.client = clientEnd(texts);
  }

  get paths(): readonly string[] {
    const { tlsCertFile, tlsKeyFile, tlsCaFile = null } = this.#files;
    return [tlsCertFile, tlsKeyFile, tlsCaFile].filter(path => path !== null);
  }

  get validities(): readonly Validity[] {
    return (this.#validities ??= chainValidities(this.#texts.certificate, this.#texts.authorities));
  }

  renew(): { readonly renewed: boolean; readonly problems: readonly string[] } {
    const problems: string[] = [];
    const texts = readTexts(this.listener, this.#files, problems);
    if (texts === null || isDeepStrictEqual(texts, this.#texts)) return { renewed: false, problems };
    tryTexts(this.listener, texts, problems);
    if (problems.length > 0) return { renewed: false, problems };
    this.#texts = texts;
    this.#validities = undefined;
    Object.assign(this.server, texts);
    Object.assign(this.client, clientEnd(texts));
    for (const listener of this.#listeners) listener();
    return { renewed: true, problems };
  }
}

const clientEnd = ({ certificate, key, authorities }: Texts): ClientTls => ({
  own: { certificate, key },
  ...(authorities === undefined ? {} : { authorities }),
});

function readListener(
  listener: string,
  files: CertificateFiles,
  problems: string[],
): ListenerCertificate | null {
  const texts = readTexts(listener, files, problems);
  if (texts === null) return null;
  tryTexts(listener, texts, problems);
  return new ListenerCertificate(listener, files, texts);
}

function readTexts(listener: string, files: CertificateFiles, problems: string[]): Texts | null {
  const read = (name: keyof CertificateFiles): string | undefined => {
    const path = files[name] ?? null;
    if (path === null) return undefined;
    try {
      return decodeTextFile(readFileSync(path));
    } catch (error) {
      problems.push(`${listener}.${name}: cannot read ${path}: ${whyUnreadable(error)}`);
      return undefined;
    }
  };
  const certificate = read('tlsCertFile');
  const key = read('tlsKeyFile');
  const authorities = read('tlsCaFile');
  if (certificate === undefined || key === undefined) return null;
  return { certificate, key, ...(authorities === undefined ? {} : { authorities }) };
}

function tryTexts(listener: string, { certificate, key, authorities }: Texts, problems: string[]): void {
  // OpenSSL's message is left out, because it may quote the key.
  if (!isUsable(() => createSecureContext({ cert: certificate, key })))
    problems.push(
      `${listener}.tlsCertFile, ${listener}.tlsKeyFile: not a PEM certificate and its matching private key`,
    );
  // A context accepts a file without certificates, and then rejects every peer.
  if (authorities !== undefined && !isUsable(() => new X509Certificate(authorities)))
    problems.push(`${listener}.tlsCaFile: contains no PEM certificate`);
}

function isUsable(use: () => unknown): boolean {
  try {
    use();
    return true;
  } catch {
    return false;
  }
}
