/** The `libsql` section, which the server's and the proxy's configuration share. */
import { z } from 'zod';
import { filePath, host, notes, section, whole } from './keys.ts';
import { allowPlaintext } from './plaintext.ts';
import { tlsProblems } from './values.ts';

export const libsqlSection = (usualPort: number) =>
  section(
    {
      host: host('Listen address for libSQL clients.'),
      port: z
        .int()
        .min(0)
        .max(65_535)
        .nullable()
        .default(null)
        .register(notes, {
          description: `Port for libSQL clients, usually ${usualPort}; 0 selects a free port. If not set, the protocol is off.`,
        }),
      tlsCertFile: filePath('PEM certificate. If set, the listener accepts only HTTPS.'),
      tlsKeyFile: filePath('PEM private key of the certificate.'),
      allowPlaintext: allowPlaintext(),
      bodyBytesMax: whole(
        1024,
        67_108_864,
        4_194_304,
        'Maximum size of a request. Parsing a very large batch delays all other clients.',
      ),
      responseBytesMax: whole(1024, 67_108_864, 33_554_432, 'Maximum size of the results of one request.'),
      streamIdleMs: whole(
        100,
        3_600_000,
        10_000,
        'A stream that receives no request for this long is closed, and its transaction is rolled back.',
      ),
    },
    'Client connections (libSQL protocol over HTTP).',
  );

export type LibsqlConfig = z.output<ReturnType<typeof libsqlSection>>;

/** `others` are the process's other listeners. */
export function libsqlProblems(config: LibsqlConfig, others: readonly { readonly port: number }[]): string[] {
  const isTaken = config.port !== 0 && others.some(({ port }) => port === config.port);
  return [
    ...tlsProblems('libsql', config),
    ...(isTaken ? ['libsql.port: must differ from the other ports'] : []),
  ];
}
