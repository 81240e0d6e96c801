/** Tracks HTTP connections with no request in progress, so that their descriptors can be reclaimed. */
import type { Server } from 'node:http';
import type { Socket } from 'node:net';
import { idleConnectionsKept } from '../base/limits.ts';

/** A TLS socket has only its addresses in common with the socket that was accepted. */
const endsOf = (socket: Socket): string =>
  `${socket.localAddress} ${socket.remoteAddress} ${socket.remotePort}`;

export class IdleConnections {
  /** The one that has been idle longest comes first. */
  readonly #idle = new Set<Socket>();

  watch(server: Server): void {
    const open = new Map<string, { readonly socket: Socket; requests: number }>();
    server.on('connection', socket => {
      const ends = endsOf(socket);
      open.set(ends, { socket, requests: 0 });
      this.#idle.add(socket);
      socket.once('close', () => {
        if (open.get(ends)?.socket === socket) open.delete(ends);
        this.#idle.delete(socket);
      });
    });
    server.prependListener('request', (request, response) => {
      const connection = open.get(endsOf(request.socket));
      if (connection === undefined) return;
      connection.requests += 1;
      this.#idle.delete(connection.socket);
      response.once('close', () => {
        connection.requests -= 1;
        if (connection.requests === 0 && !connection.socket.destroyed) this.#idle.add(connection.socket);
      });
    });
  }

  /** Returns whether it closed one. */
  closeOldest(): boolean {
    const [oldest] = this.#idle;
    if (oldest === undefined || this.#idle.size <= idleConnectionsKept) return false;
    this.#idle.delete(oldest);
    oldest.destroy();
    return true;
  }
}
