/**
 * A connection to this process's own MySQL port, logged in as a tenant token. Users, limits, routing and
 * retries are therefore those of any MySQL client of the server or the proxy. It runs one command of
 * `mysql/libsql-command.ts` at a time.
 */
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import type { NetAddress } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import { type TenantToken, tokenUserPrefix } from '../base/tenant-token.ts';
import {
  decodeLibsqlFailure,
  encodeLibsqlCommand,
  type LibsqlFailure,
  type LibsqlOptions,
  libsqlErrorOf,
  stateMark,
} from '../mysql/libsql-command.ts';
import { PacketReader } from '../mysql/packet-reader.ts';
import { PacketWriter } from '../mysql/packet-writer.ts';
import { decodeGreeting, encodeProxyLogin, encodeSslRequest } from '../mysql/proxy-login.ts';
import { nativeScramble } from '../mysql/scrambles.ts';
import { command } from '../mysql/wire-constants.ts';

export interface SqlPort extends NetAddress {
  readonly requiresTls: boolean;
}

/** An error as the client receives it. */
export class Failure extends Error {
  override readonly name = 'Failure';
  readonly code: string;
  /** Undefined if the session has ended. */
  readonly inTransaction: boolean | undefined;

  constructor({ message, code, inTransaction }: LibsqlFailure) {
    super(message);
    this.code = code;
    this.inTransaction = inTransaction;
  }

  toJSON(): { message: string; code: string } {
    return { message: this.message, code: this.code };
  }
}

export const failureOf = (error: unknown): Failure =>
  error instanceof Failure ? error : new Failure(libsqlErrorOf(error));

const writer = new PacketWriter();

export class SqlSession {
  /** The server keeps to the size limit that comes with each command. */
  readonly #packets = new PacketReader(Number.POSITIVE_INFINITY);
  readonly #port: SqlPort;
  readonly #onClose: () => void;
  #socket: Socket;
  #waiter: PromiseWithResolvers<Buffer> | undefined;
  #isLoggedIn = false;
  /** Why the connection has closed. */
  #closedBy: string | undefined;

  constructor(port: SqlPort, onClose: () => void) {
    this.#port = port;
    this.#onClose = onClose;
    this.#socket = this.#watched(connect({ host: port.host, port: port.port, noDelay: true }));
  }

  get isClosed(): boolean {
    return this.#closedBy !== undefined;
  }

  /** Call at once. Throws `Failure`, OBS_LIBSQL_SESSION_ENDED. */
  async logIn({ tenant, name, secret }: TenantToken): Promise<void> {
    const { challenge } = decodeGreeting(await this.#next());
    const { requiresTls } = this.#port;
    if (requiresTls) {
      encodeSslRequest(writer.start(1));
      this.#socket.removeAllListeners('data').write(writer.take());
      // The other end is this process's own listener, whose certificate is for its public name.
      this.#socket = this.#watched(connectTls({ socket: this.#socket, rejectUnauthorized: false }));
    }
    const login = { name: `${tokenUserPrefix}${name}@${tenant}`, schema: null, capabilities: 0 };
    const scramble = nativeScramble(challenge, secret);
    encodeProxyLogin(writer.start(requiresTls ? 2 : 1), login, scramble, 'mysql_native_password');
    await this.#exchange();
    this.#isLoggedIn = true;
  }

  /** Throws `Failure`, OBS_LIBSQL_SESSION_ENDED, OBS_LIBSQL_OUTCOME_UNKNOWN. */
  async run(
    sql: string,
    options: LibsqlOptions,
  ): Promise<{ readonly inTransaction: boolean; readonly state: string | null; readonly text: string }> {
    encodeLibsqlCommand(writer.start(0), sql, options);
    const payload = await this.#exchange();
    const inTransaction = payload[0] === 1;
    if (payload.toString('utf8', 1, 2) !== stateMark)
      return { inTransaction, state: null, text: payload.toString('utf8', 1) };
    const end = payload.includes('\n') ? payload.indexOf('\n') : payload.length;
    return {
      inTransaction,
      state: payload.toString('utf8', 2, end),
      text: payload.toString('utf8', end + 1),
    };
  }

  /** The server rolls back an open transaction. */
  close(why: string): void {
    if (this.#closedBy !== undefined) return;
    this.#closedBy = why;
    if (this.#waiter === undefined && this.#isLoggedIn)
      this.#socket.write(writer.start(0).begin().u8(command.quit).end().take());
    this.#socket.destroy();
    const code = this.#isLoggedIn ? 'OBS_LIBSQL_OUTCOME_UNKNOWN' : 'OBS_LIBSQL_SESSION_ENDED';
    this.#waiter?.reject(new ObError(code, { why }));
    this.#onClose();
  }

  #exchange(): Promise<Buffer> {
    const bytes = writer.take();
    if (!this.isClosed) this.#socket.write(bytes);
    return this.#next();
  }

  #next(): Promise<Buffer> {
    if (this.isClosed) throw new ObError('OBS_LIBSQL_SESSION_ENDED', { why: this.#closedBy });
    this.#waiter = Promise.withResolvers();
    return this.#waiter.promise;
  }

  #watched(socket: Socket): Socket {
    return socket
      .on('data', (chunk: Buffer) => this.#received(chunk))
      .on('error', error => this.close(error.message))
      .on('close', () => this.close('the server closed it'));
  }

  #received(chunk: Buffer): void {
    this.#packets.push(chunk);
    for (let packet = this.#packets.next(); packet !== undefined; packet = this.#packets.next()) {
      const waiter = this.#waiter;
      this.#waiter = undefined;
      const failure = packet.payload[0] === 0xff ? decodeLibsqlFailure(packet.payload) : undefined;
      if (failure === undefined) waiter?.resolve(packet.payload);
      else {
        waiter?.reject(new Failure(failure));
        if (failure.inTransaction === undefined) this.close(failure.message);
      }
    }
  }
}
