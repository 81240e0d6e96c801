/**
 * The HTTP listener of libSQL's Hrana protocol, versions 1 to 3 with JSON, for a server or a proxy. It checks
 * the token before it reads a body, and finds a request's stream by its baton. An open stream takes only its
 * newest baton; one that is gone is rebuilt from it.
 *
 * The path of a request:
 * 1. This listener finds the stream. At a proxy it runs in the supervisor, so a baton does not depend on a
 *    worker.
 * 2. A stream is a client of its own process's MySQL port, logged in as the token's user (`sql-session.ts`).
 *    Limits, routing, holding and retries therefore exist once.
 * 3. Each statement is one private command (`mysql/libsql-command.ts`).
 * 4. `sql/libsql` numbers the parameters, and runs the statement in the SQLite dialect with a mark that makes
 *    the engine keep each value's type.
 */
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { NetAddress } from '../base/address.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { isObError, ObError } from '../base/errors.ts';
import { signUpPath } from '../base/sign-up-path.ts';
import { parseTenantToken } from '../base/tenant-token.ts';
import { hasExpired } from '../base/token-expiry.ts';
import { outcomeUnknown, unauthorized } from '../mysql/libsql-command.ts';
import { type Clock, type Timer, within } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { ServerTls } from '../platform/net.ts';
import type { Random } from '../platform/random.ts';
import type { ResourceBudget } from '../platform/resource-budget.ts';
import { decodeBaton, encodeBaton } from './baton.ts';
import {
  drainMs,
  heldBytesMax,
  httpConnectionsMax,
  keepAliveMs,
  smallBytes,
  streamsMax,
  transferMs,
} from './limits.ts';
import { bodiesByPath, parseBody, type RequestBody, startsWithRollback } from './requests.ts';
import { type Login, loginOf, SessionPool } from './session-pool.ts';
import { Failure, failureOf, type SqlPort } from './sql-session.ts';
import { type Hold, Stream, type StreamHost } from './stream.ts';
import {
  isOfReplica,
  isReplicaProbe,
  isWebSocket,
  refuseWebSocket,
  replicaProbeAnswer,
} from './unsupported.ts';

export interface LibsqlListenerOptions extends NetAddress {
  readonly tls: ServerTls | undefined;
  readonly sql: SqlPort;
  readonly bodyBytesMax: number;
  readonly responseBytesMax: number;
  readonly streamIdleMs: number;
  /** Takes over a request for a sign-up, which has its own token and its own form of response. */
  readonly signUp: (request: IncomingMessage, response: ServerResponse) => void;
  readonly budget?: ResourceBudget | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** A first segment names the tenant in place of the token, as a login at the MySQL port does. */
const route =
  /^(?:\/([\w-]{1,64}(?:%23[\w.-]{1,64})?))??\/(health|v[123]|v1\/(?:execute|batch)|v[23]\/pipeline|v3\/cursor)(?:\?|$)/;

/** Other failures give 503, or 500 if the request may have partly run, as load balancers retry on 503. */
const statuses: ReadonlyMap<string, number> = new Map<
  ErrorCode | typeof unauthorized | typeof outcomeUnknown,
  number
>([
  ['OBS_LIBSQL_REQUEST', 400],
  ['OBS_LIBSQL_STREAM_EXPIRED', 400],
  [unauthorized, 401],
  ['OBS_LIBSQL_NO_ROUTE', 404],
  ['OBS_LIBSQL_REPLICA', 404],
  ['OBS_LIBSQL_BODY_TOO_LARGE', 413],
  [outcomeUnknown, 500],
]);

/** Version 1 reports the failure of a statement as that of the HTTP request. */
class StatementFailure extends Failure {}

/** The Go client reads a padded blob as NULL. Other programs keep the padding, which strict decoders need. */
function withBlobsFor({ headers }: IncomingMessage, json: string): string {
  const isGo =
    headers['user-agent']?.startsWith('Go-http-client/') === true ||
    headers['x-libsql-client-version']?.includes('-go-') === true;
  return isGo ? json.replaceAll(/("type":"blob","base64":"[^"=]*)=*/g, '$1') : json;
}

export class LibsqlListener implements StreamHost {
  readonly sessions: SessionPool;
  readonly bodyBytesMax: number;
  readonly responseBytesMax: number;
  readonly #options: LibsqlListenerOptions;
  readonly #server: Server;
  readonly #streams = new Map<string, Stream>();
  /** The streams that wait for their next request, by baton. */
  readonly #waiting = new Map<string, { readonly stream: Stream; readonly expiry: Timer }>();
  #heldBytes = 0;
  #drained: PromiseWithResolvers<void> | undefined;

  constructor(options: LibsqlListenerOptions) {
    const { tls } = options;
    this.#options = options;
    this.sessions = new SessionPool(options.sql, options.clock);
    this.bodyBytesMax = options.bodyBytesMax;
    this.responseBytesMax = options.responseBytesMax;
    const settings = {
      requestTimeout: transferMs,
      headersTimeout: transferMs,
      keepAliveTimeout: keepAliveMs,
      // Any other upgrade, such as to HTTP/2, is an ordinary request.
      shouldUpgradeCallback: isWebSocket,
    };
    const keys = (): object => ({ cert: tls?.certificate, key: tls?.key });
    const https = tls && createHttpsServer({ ...settings, ...keys(), handshakeTimeout: transferMs });
    tls?.onRenewed?.(() => https?.setSecureContext(keys()));
    this.#server = https ?? createServer(settings);
    this.#server.on('upgrade', refuseWebSocket);
    this.#server.maxConnections = httpConnectionsMax;
    options.budget?.watch(this.#server);
    this.#server.on('request', (request, response) => {
      if (request.method === 'POST' && request.url === signUpPath) options.signUp(request, response);
      else void this.#respond(request, response);
    });
  }

  /** Returns the port. */
  async start(): Promise<number> {
    const { host, port, logger } = this.#options;
    await once(this.#server.listen(port, host), 'listening');
    this.#server.on('error', error => logger.warn({ error: String(error) }, 'failed to accept a connection'));
    return (this.#server.address() as AddressInfo).port;
  }

  /** Refuses new streams, and gives open ones `drainMs` to finish. Call it before the MySQL port stops. */
  async stop(): Promise<void> {
    this.#drained = Promise.withResolvers();
    if (this.#streams.size > 0) await within(this.#options.clock, drainMs, this.#drained.promise);
    for (const { expiry } of this.#waiting.values()) expiry.cancel();
    for (const stream of this.#streams.values()) stream.close();
    this.sessions.close();
    this.#server.close().closeAllConnections();
  }

  get freeBytes(): number {
    return Math.max(heldBytesMax - this.#heldBytes, smallBytes);
  }

  hold(bytes: number): void {
    this.#heldBytes += bytes;
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    // Pipelined requests of one connection run in turn. One that never gets its turn holds nothing.
    if (response.socket === null) await new Promise(resolve => response.once('socket', resolve));
    const closed = new Promise<void>(resolve => response.once('close', resolve));
    let [status, text, held] = [200, '', 0];
    const hold: Hold = bytes => {
      held += bytes;
      this.hold(bytes);
    };
    try {
      text = withBlobsFor(request, await this.#serve(request, closed, hold));
    } catch (error) {
      if (!isObError(error) && !(error instanceof Failure) && !request.socket.destroyed)
        this.#options.logger.error({ error: String(error) }, 'a libSQL request failed');
      const { code } = failureOf(error);
      const { message } = failureOf(code === unauthorized ? new ObError('OBS_LIBSQL_TOKEN') : error);
      status = statuses.get(code) ?? (error instanceof StatementFailure ? 400 : 503);
      // The Go client reads only `error`.
      text = JSON.stringify({ message, code, error: message });
    }
    // The client reads an error only under exactly this type. The rest of a refused body is discarded.
    response.writeHead(status, { 'content-type': 'application/json' }).end(text);
    request.resume();
    if (!response.writableFinished) response.setTimeout(transferMs, () => response.destroy());
    await closed;
    this.hold(-held);
  }

  async #serve(request: IncomingMessage, closed: Promise<void>, hold: Hold): Promise<string> {
    if (isReplicaProbe(request)) return replicaProbeAnswer;
    const [, tenant, path] = route.exec(request.url ?? '') ?? [];
    if (
      path === undefined ||
      request.method !== (path.includes('/') ? 'POST' : 'GET') ||
      request.headers.upgrade === 'websocket'
    )
      throw new ObError(isOfReplica(request) ? 'OBS_LIBSQL_REPLICA' : 'OBS_LIBSQL_NO_ROUTE');
    const schema = bodiesByPath[path];
    if (schema === undefined) return '{}';
    const token = parseTenantToken(/^Bearer +(.*)$/i.exec(request.headers.authorization ?? '')?.[1] ?? '');
    if (token === undefined || hasExpired(token.name, this.#options.clock.wall()))
      throw new ObError('OBS_LIBSQL_TOKEN');
    const login = loginOf({ ...token, tenant: tenant?.replace('%23', '#') ?? token.tenant });
    await this.sessions.verify(login);
    const body = parseBody(schema, await this.#read(request, hold));
    const stream = this.#streamFor(body, login);
    let baton: string | null = null;
    // A client that has left will never get the next baton.
    void closed.then(() => {
      if (baton === null) this.#close(stream);
    });
    const [first] = body.requests;
    if (path.startsWith('v1/') && first !== undefined)
      return stream.single(first, hold).catch((error: unknown) => {
        const { message, code } = failureOf(error);
        throw new StatementFailure({ message, code });
      });
    const isCursor = path === 'v3/cursor' && first?.type === 'batch';
    const results = await (isCursor
      ? stream.cursor(first.batch, hold)
      : stream.pipeline(body.requests, hold));
    baton = stream.isClosed ? null : this.#park(stream);
    const head = `{"baton":${JSON.stringify(baton)},"base_url":null`;
    return isCursor ? `${head}}\n${results}` : `${head},"results":${results}}`;
  }

  async #read(request: IncomingMessage, hold: Hold): Promise<Buffer> {
    const body: Buffer[] = [];
    let bytes = 0;
    for await (const chunk of request.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > this.bodyBytesMax)
        throw new ObError('OBS_LIBSQL_BODY_TOO_LARGE', { max: this.bodyBytesMax });
      if (bytes > this.freeBytes) throw new ObError('OBS_LIBSQL_FULL', { what: 'a large request' });
      hold(chunk.length);
      body.push(chunk);
    }
    return Buffer.concat(body);
  }

  #streamFor({ baton = null, requests }: RequestBody, login: Login): Stream {
    const waiting = this.#waiting.get(baton ?? '');
    if (baton !== null && waiting?.stream.login.key === login.key) {
      this.#waiting.delete(baton);
      waiting.expiry.cancel();
      return waiting.stream;
    }
    const saved =
      baton === null
        ? { id: this.#options.random.uuid(), texts: [], needsSession: false }
        : decodeBaton(baton, login);
    if (this.#streams.has(saved.id) || (saved.needsSession && !startsWithRollback(requests)))
      throw new ObError('OBS_LIBSQL_STREAM_EXPIRED');
    if (this.#drained !== undefined) throw new ObError('OBS_SQL_SERVER_SHUTDOWN');
    if (this.#streams.size >= streamsMax) throw new ObError('OBS_LIBSQL_FULL', { what: 'another stream' });
    const stream = new Stream(this, login, saved);
    this.#streams.set(stream.id, stream);
    return stream;
  }

  /** Returns the baton for the stream's next request. */
  #park(stream: Stream): string {
    const { clock, random, streamIdleMs } = this.#options;
    const baton = encodeBaton(stream.save(), random.uuid(), stream.login);
    const expiry = clock.after(streamIdleMs, () => {
      this.#waiting.delete(baton);
      this.#close(stream);
    });
    this.#waiting.set(baton, { stream, expiry });
    return baton;
  }

  #close(stream: Stream): void {
    stream.close();
    this.#streams.delete(stream.id);
    if (this.#streams.size === 0) this.#drained?.resolve();
  }
}
