/** The HTTP listener's settings, and what local commands need to connect to it. */
import type { HttpApiOptions } from '../../ops/http-api.ts';
import type { Certificates } from '../security/certificates.ts';
import type { ServerConfig } from '../config/schema.ts';

export const httpListener = (
  { host, port, restrictTokens }: ServerConfig['http'],
  { http }: Certificates,
): Pick<HttpApiOptions, 'host' | 'port' | 'restrictTokens' | 'tls'> => ({
  host,
  port,
  restrictTokens,
  ...(http === null ? {} : { tls: http.server }),
});

/** The fields of `server.json` that `cli/options/target.ts` reads. `httpAddress` has the bound port. */
export function connectionHints(
  { http, sql }: ServerConfig,
  httpAddress: string,
): Readonly<Record<string, string>> {
  const address = http.advertise ?? httpAddress;
  return {
    httpAddress,
    httpUrl: `${http.tlsCertFile === null ? 'http' : 'https'}://${address}`,
    ...(http.tlsCertFile !== null && { httpCaFile: http.tlsCaFile ?? http.tlsCertFile }),
    ...(sql.tlsCertFile !== null && { sqlCertFile: sql.tlsCertFile }),
  };
}
