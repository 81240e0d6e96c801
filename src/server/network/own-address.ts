/** Finds this machine's new address when the one that `obstandby join` chose for it is gone. */
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { isIP } from 'node:net';
import { netAddress } from '../../base/address.ts';
import type { ServerConfig } from '../config/schema.ts';

/** The address that leads to `routeTo`, or null unless this machine has lost the IP address `old`. */
export async function replacementOf(old: string, routeTo: string | null): Promise<string | null> {
  if (routeTo === null || isIP(old) === 0) return null;
  const type = isIP(old) === 4 ? 'udp4' : 'udp6';
  if ((await addressAfter(createSocket(type).bind(0, old), 'listening')) !== null) return null;
  // Connecting a UDP socket selects the local address, and sends nothing.
  const [socket, other] = [createSocket(type), netAddress(routeTo)];
  socket.connect(other.port, other.host);
  return addressAfter(socket, 'connect');
}

/** Returns the same object unless `peer.host` must be replaced. Other listeners on that host move with it. */
export async function withOwnAddress(config: ServerConfig): Promise<ServerConfig> {
  const { host: old, routeTo } = config.peer;
  const host = await replacementOf(old, routeTo);
  if (host === null) return config;
  const moved = <Section extends { readonly host: string }>(section: Section): Section =>
    section.host === old ? { ...section, host } : section;
  const { peer, sql, libsql, http } = config;
  return { ...config, peer: moved(peer), sql: moved(sql), libsql: moved(libsql), http: moved(http) };
}

const addressAfter = (socket: Socket, event: string): Promise<string | null> =>
  once(socket, event)
    .then(() => socket.address().address)
    .catch(() => null)
    .finally(() => socket.close());
