/**
 * Listens at one address with several sockets. Node accepts one connection from each listening socket in a
 * turn of its event loop. After a role change the turns are long, and hundreds of connections arrive at once,
 * so with one socket a client's login would wait for many seconds behind those of the other site.
 */
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { NetAddress } from '../base/address.ts';

export interface Acceptors {
  readonly port: number;
  /** Resolves when the accepted connections have closed too. */
  readonly close: () => Promise<void>;
}

/** Rejects with the system's error. Only Linux spreads connections over several sockets; others get one. */
export async function openAcceptors(
  address: NetAddress,
  count: number,
  accept: (socket: Socket) => void,
): Promise<Acceptors> {
  const servers: Server[] = [];
  const open = async (host: string, port: number, reusePort: boolean): Promise<AddressInfo> => {
    const server = createServer(accept);
    await once(server.listen({ host, port, reusePort }), 'listening');
    // Errors of a listening socket concern single connections that were gone before they were accepted.
    servers.push(server.on('error', () => {}));
    return server.address() as AddressInfo;
  };
  const close = async (): Promise<void> => {
    await Promise.all(servers.splice(0).map(server => new Promise(done => server.close(done))));
  };
  // Sockets that share a port would also share it with a second server. An exclusive one fails instead.
  const { address: host, port } = await open(address.host, address.port, false);
  if (count === 1 || process.platform !== 'linux') return { port, close };
  servers.pop()?.close();
  try {
    while (servers.length < count) await open(host, port, true);
  } catch (error) {
    void close();
    throw error;
  }
  return { port, close };
}
