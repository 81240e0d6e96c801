/**
 * Client of a server's HTTP API. Classifies connection failures: if the request was not sent, nothing
 * happened; if it was, the outcome is unknown until the caller checks.
 */
import type { TokenInfo } from '../api/cluster/token-types.ts';
import type { OperationInput, OperationName, OperationResult } from '../api/operations.ts';
import type {
  HistoryRange,
  LagChart,
  Overview,
  SiteLoad,
  TenantActivity,
  TenantDetail,
  TenantSelection,
} from '../api/status/overview-types.ts';
import type { Progress, StepReport } from '../api/tenant-types.ts';
import { decodeWarning, warningHeader } from '../api/warning-header.ts';
import { isObError, ObError, reviveError } from '../base/errors.ts';
import { apiLineBytesMax, httpBodyBytesMax } from '../base/limits.ts';
import type { Resources } from '../base/resource-plan.ts';

export interface ApiTarget {
  /** Either http://host:port or https://host:port, plus the path prefix of any reverse proxy. */
  readonly url: string;
  /** Null in a browser, which sends its session cookie instead. */
  readonly token: string | null;
  /** Abandons the requests, as a lost connection would. */
  readonly signal?: AbortSignal;
}

export interface HttpRequest {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer>;
  readonly signal?: AbortSignal;
}

type Fetch = (url: string, init: HttpRequest) => Promise<Response>;

interface ApiLine {
  readonly kind: 'progress' | 'alive' | 'result' | 'error';
  readonly report?: StepReport;
  readonly value?: unknown;
  readonly error?: {
    readonly code: string;
    readonly message: string;
    readonly details?: Record<string, string>;
  };
}

export interface AboutServer {
  /** A WAITING server is not in a cluster yet. A STARTING one is opening its replicas. */
  readonly state: 'SERVING' | 'WAITING' | 'STARTING';
  /** A log write does not finish, so other requests may wait for as long. */
  readonly isDiskHung?: boolean;
  readonly clusterName: string;
  readonly siteId: string;
  /** The names of known remote sites, by site id. */
  readonly siteNames: Readonly<Record<string, string>>;
  /** The tenants for which a proxy sees two writable sites. */
  readonly twoPrimaries?: readonly string[];
  /** The server's clock, in microseconds since 1970. */
  readonly time?: number;
  /** The proxies that report to this server. */
  readonly proxies?: readonly { readonly name: string; readonly isSilent: boolean }[];
  readonly version: string;
  readonly pid: number;
  readonly uptimeSeconds: number;
  readonly resources?: Resources;
  /** Whether root@sys has a password. Null or absent if the server does not know. */
  readonly sysPasswordSet?: boolean | null;
  readonly sqlAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
}

/** The system's error, where the runtime gives one. A browser does not. */
interface Failure {
  readonly code?: string;
  readonly syscall?: string;
  readonly message?: string;
  readonly nextStep?: string;
}

const causeOf = (error: unknown): Failure => (error as { cause?: Failure }).cause ?? {};

/** Failures that occur before any byte is sent. An invalid URL comes from a malformed `--server`. */
export const isUnsent = ({ code = '', syscall }: Failure): boolean =>
  syscall === 'connect' ||
  syscall === 'getaddrinfo' ||
  /^(ECONNREFUSED|ENOTFOUND|EHOSTUNREACH|ERR_INVALID_(URL|PROTOCOL))$/.test(code);

const tlsProbeMs = 2_000;

export const isUntrusted = (code = ''): boolean => /CERT|^UNABLE_TO_VERIFY|^INVALID_(CA|PURPOSE)$/.test(code);

const certificateAdvice: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED:
    "The server's certificate, or one of its CAs, has expired. Replace http.tlsCertFile and http.tlsKeyFile with renewed files; the server needs no restart. Nothing was changed.",
  CERT_NOT_YET_VALID:
    "The server's certificate, or one of its CAs, is not valid yet. Check this machine's clock and the certificate's start date. Nothing was changed.",
};

/** `why` is the code with which Node has refused the server's certificate. */
export function untrustedError(url: string, why: string, cause: unknown): ObError {
  const nextStep = certificateAdvice[why];
  return new ObError('OBS_API_TLS', { url, why, ...(nextStep === undefined ? {} : { nextStep }) }, cause);
}

const isNotTls = ({ message = '' }: Failure): boolean =>
  /wrong version number|packet length too long/.test(message);

/** A TLS listener hangs up on plain HTTP, which looks like a crash during the request. */
async function expectsTls(send: Fetch, url: string): Promise<boolean> {
  if (!url.startsWith('http:')) return false;
  return send(`${url.replace('http', 'https')}/health`, {
    method: 'HEAD',
    signal: AbortSignal.timeout(tlsProbeMs),
  }).then(
    () => true,
    (error: unknown) => isUntrusted(causeOf(error).code),
  );
}

/** A gateway's own JSON may have an `error` too. */
const isOwnError = (error: ApiLine['error']): error is NonNullable<ApiLine['error']> =>
  typeof error?.code === 'string' && error.code.startsWith('OBS_');
const foreignLengthMax = 200;

const outcomeUnknown = (path: string, cause?: unknown, nextStep?: string): ObError =>
  new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: path.slice(path.lastIndexOf('/') + 1), nextStep }, cause);

export class ApiClient {
  readonly #target: ApiTarget;
  readonly #send: Fetch;

  /** Outside a browser, use `connectApi`, which keeps the token from web proxies. */
  constructor(target: ApiTarget, send: Fetch = (url, init) => fetch(url, init)) {
    this.#target = target;
    this.#send = send;
  }

  get url(): string {
    return this.#target.url;
  }

  about(): Promise<AboutServer> {
    return this.#get('/api/v1');
  }

  overview(selection: TenantSelection = {}): Promise<Overview> {
    const given = Object.entries(selection).filter(([, value]) => value !== undefined) as [string, string][];
    return this.#get(`/dashboard/overview?${new URLSearchParams(given).toString()}`);
  }

  load(): Promise<SiteLoad> {
    return this.#get('/dashboard/load');
  }

  tenantActivity(name: string): Promise<TenantActivity> {
    return this.#get(`/dashboard/activity/${encodeURIComponent(name)}`);
  }

  siteLag(range: HistoryRange): Promise<LagChart> {
    return this.#get(`/dashboard/lag?range=${range}`);
  }

  tenantDetail(name: string, range: HistoryRange): Promise<TenantDetail> {
    return this.#get(`/dashboard/tenants/${encodeURIComponent(name)}?range=${range}`);
  }

  async loginUrl(): Promise<{ url: string; validMs: number }> {
    const response = await this.#post('/dashboard/logins', {});
    const { code, validMs } = (await response.json()) as { code: string; validMs: number };
    return { url: `${this.#target.url}/#login=${code}`, validMs };
  }

  /** In a browser: exchanges the code of a login URL for a session cookie. */
  async logIn(code: string): Promise<void> {
    await this.#post('/dashboard/session', { code, path: new URL(this.url).pathname });
  }

  /** In a browser: the token whose login URL began this session. */
  session(): Promise<Pick<TokenInfo, 'name' | 'scope'>> {
    return this.#get('/dashboard/session');
  }

  async logOut(): Promise<void> {
    await this.#post('/dashboard/logout', { path: new URL(this.url).pathname });
  }

  async beginUpload(bytes: number): Promise<{ id: string; node: string }> {
    return (await (await this.#post('/api/v1/files/uploads', { bytes })).json()) as {
      id: string;
      node: string;
    };
  }

  async uploadChunk(id: string, offset: number, chunk: Uint8Array<ArrayBuffer>): Promise<void> {
    const headers = { 'content-type': 'application/octet-stream', 'content-length': String(chunk.length) };
    const request = { method: 'PUT', headers, body: chunk };
    try {
      await (await this.#request(`/api/v1/files/uploads/${id}/${offset}`, request)).text();
    } catch (error) {
      if (error instanceof ObError && error.kind !== 'unknown') throw error;
      throw new ObError('OBS_ADOPT_UPLOAD', { why: 'the connection was lost' }, error);
    }
  }

  /** Downloads all pages. The caller cleans the file, which spares the server that work. */
  async download(
    name: string,
    untilScn: number | undefined,
    warn: (text: string) => void,
  ): Promise<ReadableStream<Uint8Array>> {
    const { headers, body } = await this.#post('/api/v1/files/export', { name, untilScn, raw: true });
    const warning = headers.get(warningHeader);
    if (warning !== null) warn(decodeWarning(warning));
    return body as ReadableStream<Uint8Array>;
  }

  async metrics(): Promise<string> {
    const response = await this.#request('/metrics', { method: 'GET' });
    return response.text();
  }

  /**
   * Runs an operation. Rejects with the server's error; with OBS_API_UNREACHABLE when nothing was sent; with
   * OBS_API_OUTCOME_UNKNOWN when the connection was lost before the result arrived.
   */
  async call<Name extends OperationName>(
    name: Name,
    input: OperationInput<Name>,
    onProgress: Progress = () => {},
  ): Promise<OperationResult<Name>> {
    const response = await this.#post(`/api/v1/${name}`, input);
    try {
      for await (const line of linesOf(response)) {
        switch (line.kind) {
          case 'progress':
            if (line.report !== undefined) onProgress(line.report);
            break;
          case 'alive':
            break;
          case 'result':
            return line.value as OperationResult<Name>;
          case 'error':
            throw reviveError(line.error ?? { code: 'OBS_BUG', message: 'an error without a body' });
        }
      }
    } catch (error) {
      if (error instanceof ObError) throw error;
      throw new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: name }, error);
    }
    throw new ObError('OBS_API_OUTCOME_UNKNOWN', { verb: name });
  }

  async #get<Value>(path: string): Promise<Value> {
    return (await (await this.#request(path, { method: 'GET' })).json()) as Value;
  }

  async #post(path: string, value: unknown): Promise<Response> {
    const body = JSON.stringify(value);
    // The server would hang up in the middle of it, which looks like an unknown outcome.
    if (body.length > httpBodyBytesMax || new TextEncoder().encode(body).length > httpBodyBytesMax)
      throw new ObError('OBS_API_BAD_REQUEST', { what: `it is larger than ${httpBodyBytesMax} bytes` });
    return this.#request(path, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
  }

  async #request(path: string, init: HttpRequest): Promise<Response> {
    const { token, signal } = this.#target;
    const headers = {
      ...init.headers,
      ...(token === null ? {} : { authorization: `Bearer ${token}` }),
    };
    let response: Response;
    try {
      response = await this.#send(this.#target.url + path, { ...init, headers, ...(signal && { signal }) });
    } catch (error) {
      const cause = causeOf(error);
      const { url } = this.#target;
      const why = cause.code ?? cause.message ?? String(error);
      if (isUntrusted(cause.code)) throw untrustedError(url, why, error);
      if (isNotTls(cause))
        throw new ObError('OBS_API_TLS', { url, why: 'the server accepts only http://' }, error);
      if (cause.code === 'ECONNRESET' && (await expectsTls(this.#send, url)))
        throw new ObError('OBS_API_TLS', { url, why: 'the server accepts only https://' }, error);
      if (init.method === 'GET' || isUnsent(cause))
        throw new ObError('OBS_API_UNREACHABLE', { url, why, nextStep: cause.nextStep }, error);
      throw outcomeUnknown(path, error);
    }
    if (!response.ok) {
      const body = (await response.json().catch(() => null)) as ApiLine | null;
      if (isOwnError(body?.error)) throw reviveError(body.error);
      // The response is from something else, such as a reverse proxy, which may have forwarded the request.
      const said =
        body === null
          ? ''
          : ` from something other than obstandby: ${JSON.stringify(body).slice(0, foreignLengthMax)}`;
      const details = { url: this.#target.url, why: `status ${response.status}${said}` };
      if (init.method === 'GET' || response.status < 500) throw new ObError('OBS_API_UNREACHABLE', details);
      const gateway = new ObError('OBS_API_GATEWAY', details);
      if (body?.error !== undefined) throw gateway;
      // Programs rely on this code for any other response of a gateway.
      throw outcomeUnknown(path, undefined, `${gateway.message}. ${gateway.hint}`);
    }
    return response;
  }
}

async function* linesOf(response: Response): AsyncGenerator<ApiLine> {
  const decoder = new TextDecoder();
  let pending = '';
  // Not every browser can iterate over a stream.
  const reader = response.body?.getReader();
  for (let read = await reader?.read(); read?.done === false; read = await reader?.read()) {
    // Only the new text is searched, because the line of a large site has hundreds of chunks.
    const [rest = '', ...starts] = decoder.decode(read.value as Uint8Array, { stream: true }).split('\n');
    pending += rest;
    if (pending.length > apiLineBytesMax)
      throw new ObError('OBS_API_ANSWER_TOO_LONG', { bytes: apiLineBytesMax });
    for (const start of starts) {
      yield JSON.parse(pending) as ApiLine;
      pending = start;
    }
  }
}

/** Whether the root service has a majority and every server is active. */
export async function isClusterActive(api: Pick<ApiClient, 'call'>): Promise<boolean> {
  try {
    const { problem, servers } = await api.call('cluster-status', {});
    return problem === null && servers.every(({ status }) => status === 'ACTIVE');
  } catch (error) {
    if (isObError(error) && error.kind === 'unavailable') return false;
    throw error;
  }
}
