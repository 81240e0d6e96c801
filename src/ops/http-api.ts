/**
 * The HTTP listener: the JSON API, metrics, probes and the dashboard. `http-access.ts` decides who may call
 * what, and `http-admission.ts` whose body is read.
 *
 * `POST /api/v1/<operation>` responds with JSON lines: any number of `{kind:'progress'}` and
 * `{kind:'alive'}`, then exactly one `{kind:'result'}` or `{kind:'error'}`. An operation continues if its
 * caller disconnects; role changes are journaled and never abandoned.
 *
 * The listener may start before the server is ready. It then reports that state, and `serve` replaces the
 * backend later.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Server as HttpsServer } from 'node:https';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify';
import { type Caller, ownTokenName } from '../api/cluster/event-types.ts';
import { openApiDocument } from '../api/openapi.ts';
import { isOperationName, operations, runOperation, type ServerOperations } from '../api/operations.ts';
import { fleetOperations } from '../api/proxy/fleet-operations.ts';
import { pairedSitesPath, pairedSitesRequestSchema } from '../api/proxy/proxy-access.ts';
import type { SignUpRequest } from '../api/sign-up.ts';
import { AssertionError } from '../base/assert.ts';
import type { ErrorCode } from '../base/catalogue.ts';
import { messageOf, ObError } from '../base/errors.ts';
import { signUpBytesMax, signUpPath } from '../base/sign-up-path.ts';
import { httpBodyBytesMax } from '../base/limits.ts';
import { decodeTextFile } from '../base/text-file.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { ServerTls } from '../platform/net.ts';
import { Periodic } from '../platform/periodic.ts';
import type { ApiTokens } from './api-tokens.ts';
import type { ConfigServer } from './config-server/config-server.ts';
import { addConfigServerRoutes } from './config-server/http-routes.ts';
import type { Monitor } from './dashboard/monitor.ts';
import { addDashboardRoutes } from './dashboard/routes.ts';
import { checkSignUp, HttpAccess } from './http-access.ts';
import { HttpAdmission } from './http-admission.ts';
import { started } from './http-checks.ts';
import { apiAliveMs, httpHandshakeMs, httpRequestMs } from './limits.ts';
import { addProbes, type ProbeBackend } from './probes.ts';
import { recoverableChanges } from './token-reach.ts';
import { addTransferRoutes, type Transfers } from './transfer-routes.ts';

/** The server state and operations that requests are served from. */
export interface HttpApiBackend extends ProbeBackend {
  readonly operations: ServerOperations;
  /** Absent until the server is serving. */
  readonly monitor?: Monitor;
  readonly configServer?: ConfigServer;
  readonly transfers?: Transfers;
  /** `operations` with audit records; absent until the server is serving. */
  readonly operationsFor?: (caller: Caller) => ServerOperations;
  /** Whether a sign-up token that is unknown now may still arrive with its template. */
  readonly awaitsTenants?: () => boolean;
  readonly tokens?: Pick<ApiTokens, 'current'>;
  /** Responds to an invited proxy, given the name and the hash of its token. */
  readonly pairedSites?: (name: string, hash: string, known: readonly string[]) => Promise<object>;
  /** Returns Prometheus text. */
  readonly metrics: () => Promise<string>;
  /** Server information for `status`: addresses, version and uptime. */
  readonly serverInfo: () => object | Promise<object>;
}

export interface HttpApiOptions {
  readonly host: string;
  readonly port: number;
  /** The listener requests no client certificate. */
  readonly tls?: Omit<ServerTls, 'authorities'>;
  /** The token is never logged. */
  readonly token: string;
  /** Named tokens may make only the changes in `token-reach.ts`. */
  readonly restrictTokens?: boolean;
  readonly backend: HttpApiBackend;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when an invariant is violated, which ends the process. */
  readonly onFatal: (error: unknown) => void;
}

/** The operations with `changes` that a dashboard session may run. */
const sessionChanges: ReadonlySet<string> = new Set([
  'switchover',
  'switchover-to-standby',
  'switchover-to-primary',
  'failover',
  'reinstate',
  'resume',
  'rollback',
  'site-role-change',
  'group-role-change',
  ...Object.keys(fleetOperations),
]);

/** A session may not choose the source from which `reinstate` replaces a tenant's data. */
const isSessionChange = (verb: string, body: unknown): boolean =>
  sessionChanges.has(verb) && !(verb === 'reinstate' && Object.hasOwn(Object(body), 'source'));

/**
 * HTTP statuses of the errors that a route throws. Any other `ObError` is 400 if its kind is `invalid`, and
 * 503 otherwise.
 */
const statuses: Partial<Record<ErrorCode, number>> = {
  OBS_API_UNAUTHORIZED: 401,
  OBS_API_LOGIN_EXPIRED: 401,
  OBS_API_FORBIDDEN: 403,
  OBS_API_SCOPE: 403,
  OBS_SIGN_UP_SCOPE: 403,
  OBS_API_TOKEN_RESTRICTED: 403,
  OBS_API_OWN_TOKEN: 403,
  OBS_SERVER_NO_SUCH_TENANT: 404,
};

function noSchemas(): never {
  throw new AssertionError('routes validate their requests with zod, and declare no JSON schema');
}

export class HttpApi {
  readonly #options: HttpApiOptions;
  readonly #app: FastifyInstance;
  readonly #access: HttpAccess;
  readonly #fromPeerPort = new WeakSet<Socket>();
  #backend: HttpApiBackend;

  constructor(options: HttpApiOptions) {
    this.#options = options;
    this.#backend = options.backend;
    this.#access = new HttpAccess(options.token, () => this.#backend.tokens?.current ?? [], options.clock);
    const { tls } = options;
    const keys = (): object => ({ cert: tls?.certificate, key: tls?.key });
    this.#app = fastify({
      bodyLimit: httpBodyBytesMax,
      requestTimeout: httpRequestMs,
      forceCloseConnections: true,
      // No route has a JSON schema. Fastify's own compilers would take long to load at every start.
      schemaController: { compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas } },
      frameworkErrors: (_error, _request, reply) =>
        void this.#refuse(reply, new ObError('OBS_API_BAD_REQUEST', { what: 'malformed URL' })),
      ...(tls === undefined ? {} : { https: { ...keys(), handshakeTimeout: httpHandshakeMs } }),
    });
    tls?.onRenewed?.(() => (this.#app.server as HttpsServer).setSecureContext(keys()));
    decodeJsonStrictly(this.#app);
    this.#routes();
  }

  get server(): Server {
    return this.#app.server;
  }

  /** Uses this backend for new requests. Running requests keep the previous one. */
  serve(backend: HttpApiBackend): void {
    this.#backend = backend;
  }

  /** Listens; resolves with the port. Throws OBS_SERVER_CANNOT_LISTEN. */
  async start(): Promise<number> {
    const { host, port } = this.#options;
    try {
      await this.#app.listen({ host, port });
    } catch (error) {
      const code = (error as NodeJS.ErrnoException).code ?? 'unknown';
      throw new ObError(
        'OBS_SERVER_CANNOT_LISTEN',
        { door: 'http', address: `${host}:${port}`, why: code },
        error,
      );
    }
    const address = this.#app.server.address();
    return typeof address === 'object' && address !== null ? address.port : port;
  }

  /** Takes a proxy's connection to the peer port. It reaches only the config server and the sign-up. */
  accept(socket: Socket): void {
    const { server } = this.#app;
    if (!server.listening) return void socket.destroy();
    this.#fromPeerPort.add(socket);
    server.emit(this.#options.tls === undefined ? 'connection' : 'secureConnection', socket);
  }

  /** Takes a request that the libSQL port has received. */
  take(request: IncomingMessage, response: ServerResponse): void {
    this.#app.routing(request, response);
  }

  async stop(): Promise<void> {
    await this.#app.close();
  }

  #routes(): void {
    const admission = new HttpAdmission(this.#access);
    this.#app.addHook('onRequest', (request, reply, done) => {
      const isForProxies =
        request.url === signUpPath || request.routeOptions.url?.startsWith('/api/v1/routes/');
      if (!isForProxies && this.#fromPeerPort.has(request.socket))
        throw new ObError('OBS_API_FORBIDDEN', { why: 'the peer port serves only routes and sign-ups' });
      // Fastify would read the body before it calls the handler of unknown routes.
      if (request.is404) return this.#refuseUnknown(request, reply);
      const isEarlySignUp = request.url === signUpPath && this.#backend.awaitsTenants?.() === true;
      if (isEarlySignUp && request.headers.authorization && this.#access.credentialOf(request) === null)
        throw new ObError('OBS_SQL_LOGIN_UNDECIDED');
      admission.admit(request, reply);
      done();
    });
    this.#app.setErrorHandler((error, _request, reply) => {
      // The caller disconnected, so there is no response to send. Its operation continues.
      if ((error as { code?: string }).code === 'ERR_STREAM_PREMATURE_CLOSE') return;
      if (error instanceof ObError) {
        this.#refuse(reply, error, statuses[error.code] ?? (error.kind === 'invalid' ? 400 : 503));
        return;
      }
      const { statusCode: status = 500, message } = error as { statusCode?: number; message: string };
      const isCallers = status >= 400 && status < 500;
      const told = isCallers ? new ObError('OBS_API_BAD_REQUEST', { what: message }, error) : error;
      this.#refuse(reply, told, status);
    });
    this.#app.setNotFoundHandler((request, reply) => this.#refuseUnknown(request, reply));
    addProbes(this.#app, () => this.#backend, this.#options.clock);
    addConfigServerRoutes(this.#app, this.#access, () => started(this.#backend.configServer));
    addTransferRoutes(this.#app, this.#access, () => started(this.#backend.transfers));
    addDashboardRoutes(this.#app, this.#access, () => {
      const { monitor, state } = this.#backend;
      if (monitor !== undefined) return monitor;
      throw new ObError(state === 'WAITING' ? 'OBS_CLUSTER_NOT_BOOTSTRAPPED' : 'OBS_SERVER_STARTING');
    });
    this.#app.post(pairedSitesPath, request => {
      const { name, hash } = this.#access.check(request, 'token').token;
      const { data } = pairedSitesRequestSchema.safeParse(request.body);
      if (data === undefined) throw new ObError('OBS_API_BAD_REQUEST', { what: 'known must list pairings' });
      if (this.#backend.pairedSites === undefined) throw new ObError('OBS_SERVER_STARTING');
      return this.#backend.pairedSites(name, hash, data.known);
    });
    this.#app.get('/metrics', async (request, reply) => {
      this.#access.check(request, 'token');
      return reply.type('text/plain; version=0.0.4').send(await this.#backend.metrics());
    });
    this.#app.get('/api/v1', async (request, reply) => {
      this.#access.check(request, 'token');
      const verbs = Object.entries(operations).map(([verb, { changes }]) => ({ verb, changes }));
      const { state } = this.#backend;
      return reply.send({ state, ...(await this.#backend.serverInfo()), verbs });
    });
    this.#app.get('/api/v1/openapi.json', request => {
      this.#access.check(request, 'token');
      return openApiDocument();
    });
    this.#app.post(signUpPath, { bodyLimit: signUpBytesMax }, (request, reply) =>
      this.#runOperation('tenant-sign-up', request, reply),
    );
    this.#app.post<{ Params: { verb: string } }>('/api/v1/:verb', (request, reply) =>
      this.#runOperation(request.params.verb, request, reply),
    );
  }

  #runOperation(verb: string, request: FastifyRequest, reply: FastifyReply): FastifyReply {
    if (!isOperationName(verb)) {
      this.#access.check(request, 'token');
      return this.#refuse(reply, new ObError('OBS_API_NO_SUCH_VERB', { verb }), 404);
    }
    const { changes } = operations[verb];
    const needs = !changes || isSessionChange(verb, request.body) ? 'session' : 'token';
    const isSignUp = verb === 'tenant-sign-up';
    const scope = changes ? 'operate' : 'read';
    const { kind, token } = this.#access.check(request, needs, isSignUp ? 'sign-up' : scope);
    if (verb === 'sys-password-set' && token.name !== ownTokenName)
      throw new ObError('OBS_API_OWN_TOKEN', { name: token.name });
    const isRestricted = this.#options.restrictTokens === true && token.name !== ownTokenName;
    if (isRestricted && changes && !recoverableChanges.has(verb))
      throw new ObError('OBS_API_TOKEN_RESTRICTED', { name: token.name, verb });
    const parsed = operations[verb].input.safeParse(request.body ?? {});
    if (!parsed.success) {
      const problems = parsed.error.issues
        .map(issue => `${issue.path.join('.') || verb}: ${issue.message}`)
        .join('; ');
      return this.#refuse(reply, new ObError('OBS_API_ARGUMENTS', { verb, problems }), 400);
    }
    if (isSignUp) checkSignUp(token, parsed.data as SignUpRequest);
    const lines = new PassThrough();
    const send = (line: object): void => {
      if (!lines.destroyed) lines.write(`${JSON.stringify(line, jsonValue)}\n`);
    };
    const alive = new Periodic(this.#options.clock, apiAliveMs, () => send({ kind: 'alive' })).start();
    const caller = {
      via: kind === 'session' ? 'dashboard' : 'token',
      name: token.name,
      from: request.ip,
    } as const;
    const target = this.#backend.operationsFor?.(caller) ?? this.#backend.operations;
    runOperation(target, verb, parsed.data, report => send({ kind: 'progress', report }))
      .then(
        value => send({ kind: 'result', value: value ?? null }),
        (error: unknown) => send({ kind: 'error', error: this.#describe(error) }),
      )
      .finally(() => {
        alive.stop();
        lines.end();
      });
    return reply.type('application/x-ndjson').send(lines);
  }

  #refuseUnknown({ method, url }: FastifyRequest, reply: FastifyReply): void {
    const what = `there is no ${method} ${url.slice(0, 200)}`;
    this.#refuse(reply, new ObError('OBS_API_BAD_REQUEST', { what }), 404);
  }

  #refuse(reply: FastifyReply, error: unknown, status = 400): FastifyReply {
    return reply.code(status).send({ kind: 'error', error: this.#describe(error) });
  }

  #describe(error: unknown): object {
    if (error instanceof ObError) return error.toJSON();
    if (error instanceof AssertionError) this.#options.onFatal(error);
    this.#options.logger.error({ error: String(error) }, 'an operation failed without a catalogued error');
    return new ObError('OBS_BUG', { what: messageOf(error) }).toJSON();
  }
}

/** JSON has no form for a bigint, so one is sent as a decimal string. */
/** Fastify would replace bytes that are not UTF-8, as in a password or a script. */
function decodeJsonStrictly(app: FastifyInstance): void {
  const parse = app.getDefaultJsonParser('error', 'error');
  app.addContentTypeParser<Buffer>('application/json', { parseAs: 'buffer' }, (request, body, done) => {
    let text: string;
    try {
      text = decodeTextFile(body);
    } catch (error) {
      return done(new ObError('OBS_API_BAD_REQUEST', { what: 'the body is not UTF-8 text' }, error));
    }
    return parse(request, text, done);
  });
}

const jsonValue = (_key: string, value: unknown): unknown =>
  typeof value === 'bigint' ? value.toString() : value;
