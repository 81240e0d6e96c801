/** Opens the socket of a mysql2 connection, so that TLS verifies the dialled host name or IP address. */
import { connect, type Socket } from 'node:net';
import type { SslOptions } from 'mysql2';
import type { NetAddress } from '../base/address.ts';
import { names } from '../platform/name-cache.ts';

export interface MysqlSocket extends NetAddress {
  readonly stream: Socket;
  readonly ssl?: SslOptions;
}

/** Returns options for mysql2. `ssl` is copied, so that each connection uses its current certificates. */
export function openMysqlSocket({ host, port }: NetAddress, ssl: SslOptions | undefined): MysqlSocket {
  const stream = connect({ host, port, noDelay: true, keepAlive: true, lookup: names.lookup });
  if (!ssl) return { host, port, stream };
  // mysql2 passes no IP address to TLS. Node then checks the socket's `_host`, or else "localhost".
  Object.assign(stream, { _host: host });
  return { host, port, stream, ssl: { ...ssl, verifyIdentity: ssl.verifyIdentity ?? true } };
}
