/**
 * A PostgreSQL client for the benchmarks' own servers: trust authentication, and simple queries one at a
 * time. A psql process for each connection would charge the peer for its start.
 */
import { connect, type Socket } from 'node:net';
import { ObError } from '../../base/errors.ts';
import type { Session } from './active-clients.ts';

const protocolVersion = 3 << 16;
/** A frozen server accepts a connection, and never answers. */
const loginMs = 5_000;

const failure = (what: string): ObError => new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'PostgreSQL', what });

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

const encode = (type: string, body: Buffer): Buffer =>
  Buffer.concat([Buffer.from(type), int32(body.length + 4), body]);

class Connection {
  readonly socket: Socket;
  #received = Buffer.alloc(0);
  #values: string[] = [];
  #error: string | undefined;
  #answer: PromiseWithResolvers<string[]> | undefined;

  constructor(port: number) {
    this.socket = connect({ host: '127.0.0.1', port, noDelay: true })
      .on('data', (bytes: Buffer) => this.#receive(bytes))
      .on('timeout', () => this.socket.destroy())
      .on('error', () => {})
      .on('close', () => this.#answer?.reject(failure(this.#error ?? 'the connection was lost')));
  }

  /** Resolves when the server is ready for the next message. */
  send(message: Buffer): Promise<string[]> {
    this.#values = [];
    this.#error = undefined;
    this.#answer = Promise.withResolvers();
    this.socket.write(message);
    return this.#answer.promise;
  }

  #receive(bytes: Buffer): void {
    let rest = Buffer.concat([this.#received, bytes]);
    while (rest.length >= 5 && rest.length > rest.readInt32BE(1)) {
      const end = 1 + rest.readInt32BE(1);
      const [type, body] = [rest.toString('latin1', 0, 1), rest.subarray(5, end)];
      // DataRow, ErrorResponse and ReadyForQuery.
      if (type === 'D') this.#values.push(body.toString('utf8', 6, 6 + body.readInt32BE(2)));
      if (type === 'E') {
        const fields = body.toString().split('\0');
        this.#error = fields.find(field => field.startsWith('M'))?.slice(1) ?? 'an unknown error';
      }
      if (type === 'Z' && this.#error === undefined) this.#answer?.resolve(this.#values);
      else if (type === 'Z') this.#answer?.reject(failure(this.#error ?? ''));
      rest = rest.subarray(end);
    }
    this.#received = rest;
  }
}

export function postgresSession(port: number, database: string): Session {
  let connection: Connection | undefined;
  return {
    async query(sql) {
      if (connection?.socket.writable !== true) {
        connection = new Connection(port);
        connection.socket.setTimeout(loginMs);
        const login = Buffer.from(`user\0bench\0database\0${database}\0\0`);
        await connection.send(encode('', Buffer.concat([int32(protocolVersion), login])));
        connection.socket.setTimeout(0);
      }
      return connection.send(encode('Q', Buffer.from(`${sql}\0`)));
    },
    async end() {
      connection?.socket.destroy();
    },
  };
}
