/**
 * The network port: byte streams between processes. Callers are responsible for framing, limits and
 * authentication.
 *
 * An established connection never throws. Any failure is reported once, through `onClose`.
 */
import { connect as connectTcp, isIP, type Server, type Socket } from 'node:net';
import {
  connect as connectTls,
  createSecureContext,
  createServer as createTlsServer,
  type SecureContext,
  type SecureContextOptions,
  TLSSocket,
} from 'node:tls';
import { isLoopback, type NetAddress } from '../base/address.ts';
import { tlsHandshakeMs, tlsHandshakesMax } from '../base/limits.ts';
import { openAcceptors } from './acceptors.ts';
import type { PinnedKey } from './pinned-key.ts';
import { currentPin, hasPin, type PeerService, pinnedOptions, wrongKeyText } from './pinned-tls.ts';
import { onChunk } from './socket-reading.ts';

/**
 * PEM texts. With `authorities`, a server accepts only clients that they have signed. Without them, a client
 * trusts the system's authorities.
 */
export interface ServerTls {
  readonly certificate: string;
  readonly key: string;
  readonly authorities?: string;
  /** `listener` is called each time when renewed texts have taken the place of the old in this object. */
  readonly onRenewed?: (listener: () => void) => void;
}

/** Read again for each connection. */
export interface ClientTls {
  readonly authorities?: string;
  /** The server must have one of these keys. Its name, its dates and `authorities` do not count then. */
  readonly pins?: readonly string[];
  /**
   * Without `pins`, any key is accepted. The caller must then send the connection's `binding` in an
   * authenticated message, so that the server notices a man in the middle.
   */
  readonly acceptsAnyKey?: boolean;
  /** The client certificate, for servers that verify clients against their own authorities. */
  readonly own?: { readonly certificate: string; readonly key: string };
}

/** `tls.connect` options that verify `host` and send it as the server name, which cannot be an IP address. */
export const tlsNames = (host: string): { readonly host: string; readonly servername?: string } =>
  isIP(host) === 0 ? { host, servername: host } : { host };

export interface Connection {
  /** The remote end, as `host:port`. */
  readonly remoteAddress: string;
  readonly loopback: boolean;
  /** Whether the remote end is on this machine, regardless of the address used to reach it. */
  readonly sameMachine: boolean;
  /**
   * Both ends of one TLS connection have the same value, and no other connection has it (RFC 9266). A client
   * that has verified the server needs none.
   */
  readonly binding?: string | undefined;
  /** The local IP address. */
  readonly localHost?: string | undefined;
  /** The bytes that the kernel has not accepted yet. */
  readonly queuedBytes: number;
  /** Hands the parts to the kernel within this call, as one write, when nothing is queued before them. */
  write(parts: readonly Uint8Array[]): void;
  onData(listener: (bytes: Uint8Array) => void): void;
  /** Called once, with the error if there was one. */
  onClose(listener: (error: Error | undefined) => void): void;
  /** Sends what is queued, then closes. */
  end(): void;
  /** Closes now. */
  destroy(): void;
}

export interface Listener {
  readonly address: NetAddress;
  /** Stops accepting; open connections stay. */
  close(): Promise<void>;
}

/** The remote end responds, but TLS fails: one side rejects a certificate, or the response is not TLS. */
export class TlsRefusal extends Error {
  readonly code: string | undefined;

  constructor(error: Error) {
    const { reason, code } = error as { readonly reason?: string; readonly code?: string };
    super(reason ?? error.message, { cause: error });
    this.code = code;
  }
}

export interface ListenOptions {
  readonly connectionsMax: number;
  /** How many connections can be accepted in one turn of the event loop. The default is 1. */
  readonly acceptors?: number;
  readonly tls?: ServerTls;
  /** A client that pins one of these keys gets it, and any other client gets `tls` or else the first. */
  readonly keys?: readonly PinnedKey[];
  /** These take the TLS connections that ask for them, which do not count towards `connectionsMax`. */
  readonly services?: Readonly<Record<PeerService, (socket: TLSSocket) => void>>;
}

interface ConnectOptions {
  readonly timeoutMs: number;
  readonly tls?: ClientTls;
  /** The connection is kept only for reuse, so a process that has stopped does not wait for it to close. */
  readonly isPooled?: boolean;
}

export interface Net {
  /** Rejects with the system's error, one with code ETIMEDOUT, or a `TlsRefusal`. */
  connect(address: NetAddress, options: ConnectOptions): Promise<Connection>;
  listen(
    address: NetAddress,
    options: ListenOptions,
    accept: (connection: Connection) => void,
  ): Promise<Listener>;
}

/** How long a closing connection may take to send what is queued. */
const lingerMs = 5_000;
/** Up to this a copy of all parts costs less than the stream's bookkeeping of each. */
const joinedBytesMax = 4_000;
const serviceConnectionsMax = 8_192;

const farEnd = (socket: Socket): string => `${socket.remoteAddress ?? '?'}:${socket.remotePort ?? 0}`;

const bindingOf = (socket: TLSSocket): string =>
  socket.exportKeyingMaterial(32, 'EXPORTER-Channel-Binding', Buffer.alloc(0)).toString('base64');

class SocketConnection implements Connection {
  readonly remoteAddress: string;
  readonly loopback: boolean;
  readonly sameMachine: boolean;
  readonly binding: string | undefined;
  readonly localHost: string | undefined;
  readonly #socket: Socket;
  #closed = false;
  #error: Error | undefined;

  constructor(socket: Socket, isVerified = false) {
    this.#socket = socket;
    this.remoteAddress = farEnd(socket);
    this.loopback = isLoopback(socket.remoteAddress);
    this.sameMachine = this.loopback || socket.remoteAddress === socket.localAddress;
    this.binding = socket instanceof TLSSocket && !isVerified ? bindingOf(socket) : undefined;
    this.localHost = socket.localAddress;
    socket.setNoDelay(true);
    socket.on('error', error => {
      this.#error = error;
    });
    socket.on('close', () => {
      this.#closed = true;
    });
  }

  get queuedBytes(): number {
    return this.#socket.writableLength;
  }

  write(parts: readonly Uint8Array[]): void {
    const socket = this.#socket;
    if (this.#closed || socket.destroyed || socket.writableEnded) return;
    let bytes = 0;
    for (const part of parts) bytes += part.length;
    if (bytes <= joinedBytesMax) {
      socket.write(Buffer.concat(parts, bytes));
      return;
    }
    socket.cork();
    for (const part of parts) socket.write(part);
    socket.uncork();
  }

  onData(listener: (bytes: Uint8Array) => void): void {
    onChunk(this.#socket, listener);
  }

  onClose(listener: (error: Error | undefined) => void): void {
    if (this.#closed) queueMicrotask(() => listener(this.#error));
    else this.#socket.once('close', () => listener(this.#error));
  }

  end(): void {
    this.#socket.destroySoon();
    // A peer that does not read must not keep the socket.
    setTimeout(() => this.#socket.destroy(), lingerMs).unref();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Its codes are like ECONNRESET, which is also what ends a handshake that the other end never began. */
const isOfSystem = ({ code = '' }: NodeJS.ErrnoException): boolean =>
  /^E[A-Z0-9]+$/.test(code) && code !== 'EPROTO';

const contextsMax = 8;
const contexts = new Map<string, SecureContext>();

/** A context takes milliseconds to build. A renewed certificate has another text, and so gets a new one. */
function sharedContext(options: SecureContextOptions): SecureContext {
  const key = JSON.stringify(options);
  const context = contexts.get(key) ?? createSecureContext(options);
  if (contexts.size >= contextsMax) contexts.clear();
  contexts.set(key, context);
  return context;
}

function connect(address: NetAddress, options: ConnectOptions): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const { tls } = options;
    const pins = tls?.pins?.map(currentPin);
    const isVerified = pins !== undefined || tls?.acceptsAnyKey !== true;
    const socket: Socket =
      tls === undefined
        ? connectTcp({ host: address.host, port: address.port })
        : connectTls({
            ...tlsNames(address.host),
            ...(!isVerified && { rejectUnauthorized: false }),
            ...(pins && pinnedOptions(pins)),
            port: address.port,
            secureContext: sharedContext({
              minVersion: 'TLSv1.3',
              ca: tls.authorities,
              cert: tls.own?.certificate,
              key: tls.own?.key,
            }),
          });
    let isReached = false;
    const failed = (error: Error): void => {
      clearTimeout(timer);
      socket.destroy();
      reject(isReached && !isOfSystem(error) ? new TlsRefusal(error) : error);
    };
    if (tls !== undefined) socket.once('connect', () => (isReached = true));
    const timer = setTimeout(
      () => failed(Object.assign(new Error('connect timed out'), { code: 'ETIMEDOUT' })),
      options.timeoutMs,
    );
    socket.once('error', failed);
    socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
      if (pins !== undefined && !hasPin(socket as TLSSocket, pins)) return failed(new Error(wrongKeyText));
      clearTimeout(timer);
      if (options.isPooled === true) socket.unref();
      const connection = new SocketConnection(socket, isVerified);
      socket.removeListener('error', failed);
      resolve(connection);
    });
  });
}

/**
 * Connections whose TLS handshake is not through. It takes milliseconds: under a flood of connections that
 * say nothing the one that has waited longest goes, and those who speak get through.
 */
class TlsStrangers {
  readonly #max: number;
  /** The sockets by remote address, oldest first. */
  readonly #sockets = new Map<string, Socket>();

  constructor(connectionsMax: number) {
    this.#max = Math.min(tlsHandshakesMax, Math.ceil(connectionsMax / 2));
  }

  came(socket: Socket): void {
    if (this.#sockets.size >= this.#max) {
      const [oldest] = this.#sockets;
      if (oldest !== undefined) {
        this.#sockets.delete(oldest[0]);
        oldest[1].destroy();
      }
    }
    const end = farEnd(socket);
    this.#sockets.set(end, socket);
    socket.once('close', () => {
      if (this.#sockets.get(end) === socket) this.#sockets.delete(end);
    });
  }

  /** `socket` is the secure one: it shares nothing but its ends with the one that came. */
  introduced(socket: Socket): void {
    this.#sockets.delete(farEnd(socket));
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.destroy();
  }
}

function tlsServer(
  tls: ServerTls,
  { keys = [], services }: ListenOptions,
  accepted: (socket: Socket) => void,
): Server {
  const context = (own: ServerTls = tls): SecureContextOptions => ({
    cert: own.certificate,
    key: own.key,
    minVersion: 'TLSv1.3',
    ...(tls.authorities === undefined ? {} : { ca: tls.authorities }),
  });
  const asksClients = tls.authorities !== undefined;
  const server = createTlsServer(
    {
      ...context(),
      handshakeTimeout: tlsHandshakeMs,
      ...(services && { ALPNProtocols: Object.keys(services) }),
      SNICallback: (name, done) => {
        const pinned = keys.find(({ pin }) => name.includes(pin));
        done(null, pinned === undefined || pinned === tls ? undefined : sharedContext(context(pinned)));
      },
      ...(asksClients ? { requestCert: true, rejectUnauthorized: true } : {}),
    },
    accepted,
  );
  tls.onRenewed?.(() => server.setSecureContext(context()));
  return server;
}

async function listen(
  address: NetAddress,
  options: ListenOptions,
  accept: (connection: Connection) => void,
): Promise<Listener> {
  const { tls, keys = [], connectionsMax, acceptors = 1 } = options;
  const strangers = new TlsStrangers(connectionsMax);
  const served = new Set<Socket>();
  let openCount = 0;
  const serve = (socket: TLSSocket): void => {
    if (served.size >= serviceConnectionsMax) return void socket.destroy();
    served.add(socket);
    socket.once('close', () => served.delete(socket));
    options.services?.[socket.alpnProtocol as PeerService](socket.setNoDelay(true));
  };
  const accepted = (socket: Socket): void => {
    strangers.introduced(socket);
    if (socket instanceof TLSSocket && socket.alpnProtocol) serve(socket);
    else accept(new SocketConnection(socket));
  };
  const own = tls ?? keys[0];
  const secure = own && tlsServer(own, options, accepted).on('connection', socket => strangers.came(socket));
  const { port, close } = await openAcceptors(address, acceptors, socket => {
    if (openCount - served.size >= connectionsMax) return void socket.destroy();
    openCount += 1;
    socket.once('close', () => (openCount -= 1));
    if (secure === undefined) accepted(socket);
    else secure.emit('connection', socket);
  });
  return {
    address: { host: address.host, port },
    close: () => {
      strangers.close();
      for (const socket of served) socket.destroy();
      return close();
    },
  };
}

export const nodeNet: Net = { connect, listen };
