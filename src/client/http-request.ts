/**
 * Sends an HTTP request to a server or a proxy. Must never show a token to a web proxy, which `fetch` and
 * Node's global agents do once NODE_USE_ENV_PROXY is set. Only TLS to another machine may use one.
 */
import http, { type ClientRequest, type IncomingMessage } from 'node:http';
import https from 'node:https';
import { Readable } from 'node:stream';
import { isLocalHost } from '../base/address.ts';
import { names } from '../platform/name-cache.ts';
import { connectService } from '../platform/pinned-tls.ts';
import { TunnelAgent } from '../platform/tunnel-agent.ts';
import { ApiClient, type ApiTarget, type HttpRequest, isUntrusted } from './api-client.ts';
import { pinOfUrl } from './pinned-url.ts';

const connectMs = 10_000;
const silenceMs = 300_000;
const pooled = { keepAlive: true, timeout: 5_000 };
/** A caller may stop before the end of a body. Only a body that was read to its end frees its connection. */
const readAhead = new ByteLengthQueuingStrategy({ highWaterMark: 65_536 });

const plainAgent = new http.Agent(pooled);
const localTlsAgent = new https.Agent(pooled);

/** Keeps connections by pin and address, and gives a request only one whose key has been verified. */
const pinnedAgent = new https.Agent(pooled);
pinnedAgent.createConnection = ({ host, port, servername: pin = '' }: https.RequestOptions, done) => {
  const settle = (error: Error | null): void => {
    clearTimeout(timer);
    done?.(error, socket.off('error', settle));
  };
  const address = { host: host ?? '', port: Number(port) };
  const socket = connectService(address, pin, 'obstandby-routes', () => settle(null)).on('error', settle);
  const timer = setTimeout(() => socket.destroy(new Error('ETIMEDOUT')), connectMs);
  return undefined;
};

const tunnelAgents = new WeakMap<https.Agent, TunnelAgent>();

/** The program's own agent, or one with its settings if that uses a web proxy. */
const remoteAgent = (own = https.globalAgent): https.Agent =>
  own.options.proxyEnv === undefined
    ? own
    : tunnelAgents.getOrInsertComputed(own, () => new TunnelAgent(own.options));

function routeTo(url: URL, isLocal: boolean): https.RequestOptions {
  if (url.protocol !== 'https:') return { agent: plainAgent };
  const pin = pinOfUrl(url.href);
  if (pin !== undefined) return { agent: pinnedAgent, servername: pin, auth: null };
  const isDirect = isLocal || isLocalHost(url.hostname.replaceAll(/[[\]]/g, ''));
  return { agent: isDirect ? localTlsAgent : remoteAgent() };
}

/** `isLocal`: the server runs on this machine, whatever its URL says. Rejects with Node's error. */
export function sendRequest(
  url: string,
  { body, ...init }: HttpRequest,
  isLocal = false,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const target = new URL(url);
    const route = routeTo(target, isLocal);
    const options = { ...init, ...route, lookup: names.lookup, timeout: connectMs };
    const request = (target.protocol === 'https:' ? https : http).request(target, options, resolve);
    limitSilence(request);
    request.on('error', error => {
      // A direct request gets its socket at once, and one through a web proxy only when the tunnel is open.
      const lacksTunnel = route.agent instanceof TunnelAgent && !request.socket && !init.signal?.aborted;
      reject(lacksTunnel ? webProxyError(error) : error);
    });
    request.end(body);
  });
}

function limitSilence(request: ClientRequest): void {
  let response: IncomingMessage | undefined;
  const progress = (): string => `${request.socket?.connecting} ${request.socket?.bytesRead}`;
  request.once('response', given => {
    response = given;
  });
  request.setTimeout(silenceMs).once('socket', socket => {
    const check = (): void => {
      const before = progress();
      // This process may have been too busy to read, or its caller may not have taken the last bytes yet.
      setImmediate(() => {
        if (progress() !== before || (response?.readableLength ?? 0) > 0) return;
        const syscall = socket.connecting ? 'connect' : 'read';
        request.destroy(Object.assign(new Error(`${syscall} ETIMEDOUT`), { code: 'ETIMEDOUT', syscall }));
      });
    };
    socket.on('timeout', check);
    request.once('close', () => socket.off('timeout', check));
  });
}

/** The proxy's URL may have a password, so only its host is shown. */
function webProxyError(cause: NodeJS.ErrnoException & { statusCode?: number }): Error {
  if (isUntrusted(cause.code)) return cause;
  const { https_proxy: lower, HTTPS_PROXY: upper = '' } = https.globalAgent.options.proxyEnv ?? {};
  const host = URL.parse(lower || upper)?.host;
  if (host === undefined) return cause;
  const why = cause.statusCode === undefined ? (cause.code ?? cause.message) : `status ${cause.statusCode}`;
  const message = `the web proxy ${host} of HTTPS_PROXY gave no connection (${why})`;
  const nextStep = 'Check that web proxy, or put the server into NO_PROXY. Nothing was changed.';
  return Object.assign(new Error(message, { cause }), { syscall: 'connect', nextStep });
}

/** Like `fetch`, but it follows no redirect. */
export async function fetchSafely(url: string, init: HttpRequest = {}, isLocal = false): Promise<Response> {
  const response = await sendRequest(url, init, isLocal).catch((cause: unknown) => {
    throw new Error('the request failed', { cause });
  });
  const { statusCode: status = 0, headersDistinct } = response;
  const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [
    name,
    values.join(', '),
  ]);
  const hasBody = init.method !== 'HEAD' && ![204, 205, 304].includes(status);
  if (!hasBody) response.resume();
  const body = hasBody
    ? (Readable.toWeb(response, { strategy: readAhead }) as ReadableStream<Uint8Array>)
    : null;
  return new Response(body, { status, headers });
}

/** The API client of every program but the dashboard. */
export const connectApi = (target: ApiTarget, isLocal = false): ApiClient =>
  new ApiClient(target, (url, init) => fetchSafely(url, init, isLocal));
