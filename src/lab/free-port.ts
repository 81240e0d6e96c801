/**
 * Loopback ports for servers that are stopped and restarted at the same address.
 *
 * A TCP port looks free while its server is down. This process therefore reserves each port by binding the
 * UDP port of the same number until it exits. Other callers, in this process or another, skip reserved ports,
 * and a crash leaves no stale reservation.
 */
import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { createServer } from 'node:net';
import { ObError } from '../base/errors.ts';

const host = '127.0.0.1';
/** Below the ephemeral range, so that no outgoing connection takes the port of a server that is down. */
const firstPort = 20_000;
const lastPort = 32_000;
const portTries = 100;

/** Reserves an unused loopback port for the life of this process. Throws OBS_SITE_NO_PORT. */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < portTries; tries += 1) {
    const port = randomInt(firstPort, lastPort);
    if (await reservePort(port)) return port;
  }
  throw new ObError('OBS_SITE_NO_PORT', { first: firstPort, last: lastPort });
}

/** Reserves a port for the life of this process. Returns false if it is reserved or has a listener. */
export async function reservePort(port: number): Promise<boolean> {
  // Reserve first: probing a port that another process has reserved could make its server fail to bind.
  const reservation = createSocket('udp4').unref();
  if ((await binds(reservation, port)) && (await canListen(port))) return true;
  reservation.close();
  return false;
}

function binds(socket: Socket, port: number): Promise<boolean> {
  return new Promise(resolve => {
    socket.once('error', () => resolve(false));
    socket.bind(port, host, () => resolve(true));
  });
}

function canListen(port: number): Promise<boolean> {
  const server = createServer(connection => connection.destroy());
  return new Promise(resolve => {
    server.once('error', () => resolve(false));
    server.listen(port, host, () => server.close(() => resolve(true)));
  });
}
