/**
 * Other machines use a client port only over TLS, unless a key allows plain text. Only a program that is to
 * listen checks for the certificate, so that commands can still read the file of a running server.
 */
import { z } from 'zod';
import { isLocalHost, isOpenHost } from '../../base/address.ts';
import { invalidConfig } from './file.ts';
import { notes } from './keys.ts';

interface ClientPort {
  readonly host: string;
  /** Null if the port is closed. */
  readonly port: number | null;
  readonly tlsCertFile: string | null;
  readonly allowPlaintext: boolean;
}

/** The ports by the name of their section. */
type ClientPorts = Readonly<Record<string, ClientPort>>;

export const allowPlaintext = (): z.ZodDefault<z.ZodBoolean> =>
  z.boolean().default(false).register(notes, {
    description:
      'Serve other machines without TLS. Anyone on the network can then read and change the traffic. With a certificate, only a SQL port still does so.',
  });

/** A SQL port with a certificate speaks plain text too, until the client asks for TLS. */
export const refusesPlaintext = ({ tlsCertFile, allowPlaintext }: ClientPort): boolean =>
  tlsCertFile !== null && !allowPlaintext;

/** Whether a process needs TLS at its own SQL port, as the sessions of its libSQL port may. */
export const needsTlsFromItself = (sql: ClientPort): boolean =>
  refusesPlaintext(sql) && !isLocalHost(sql.host);

/** Those of a server. */
export const clientPorts = ({
  sql,
  libsql,
  http,
}: Readonly<Record<'sql' | 'libsql' | 'http', ClientPort>>): ClientPorts => ({ sql, libsql, http });

/** The ports that are open to a network without TLS. */
export const plaintextPorts = (ports: ClientPorts): [string, ClientPort][] =>
  Object.entries(ports).filter(
    ([, { host, port, tlsCertFile }]) => port !== null && tlsCertFile === null && isOpenHost(host),
  );

/** Throws OBS_CONFIG_INVALID. */
export function checkPlaintext(ports: ClientPorts): void {
  const problems = plaintextPorts(ports)
    .filter(([, port]) => !port.allowPlaintext)
    .map(
      ([section, { host }]) =>
        `${section}.allowPlaintext: must be true, because ${section}.host ${host} is open to a network without TLS; ` +
        `or set ${section}.tlsCertFile and ${section}.tlsKeyFile`,
    );
  if (problems.length > 0) throw invalidConfig(problems);
}
