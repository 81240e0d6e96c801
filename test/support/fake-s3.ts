/**
 * A small S3 server in this process, with faults on demand: the eight calls the archive uses, path-style,
 * signatures not checked beyond the key id. The same conformance suite runs over it and over a real store, so
 * that it cannot drift.
 */
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../src/base/assert.ts';

export type FakeFault =
  /** 500 and nothing happened */
  | 'errorBefore'
  /** The request takes effect, but the response is 500. */
  | 'errorAfter'
  /** The request takes effect, but the connection closes without a response. */
  | 'cutAfter'
  /** The request has no effect and never gets a response. */
  | 'silent'
  /** 409, as for a concurrent conditional request */
  | 'conflict'
  /** The connection closes after half of the body. */
  | 'cutBody'
  /** The listing is empty. */
  | 'staleList'
  /** A gateway or a proxy responds in place of the store, with that status and a page of its own or none. */
  | 'gateway404'
  | 'empty404'
  | 'proxy403'
  | 'proxy407'
  | 'full'
  /** The object is in a cold storage class. */
  | 'cold'
  | 'denied';

export interface FakeBehaviour {
  /** Conditional headers are silently ignored. */
  readonly ignoresConditions?: boolean;
  readonly versioned?: boolean;
  /** Requests signed for another region are redirected. */
  readonly region?: string;
  /** How far ahead the server's clock is. */
  readonly aheadMs?: number;
  /** A GET's body arrives in 20 parts, this far apart. */
  readonly dripMs?: number;
  readonly refusesConditions?: boolean;
  /** It answers a conditional write with status 400. */
  readonly rejectsConditions?: boolean;
  /** A PUT needs the right Content-MD5, as with a default Object Lock retention. */
  readonly locked?: boolean;
  /** Each key is listed on a page of its own, after this many empty pages. */
  readonly emptyPages?: number;
  readonly omitsTokens?: boolean;
  /** Keys are listed folder by folder, as SeaweedFS does, and not in byte order. */
  readonly listsByFolder?: boolean;
}

export interface FakeRequest {
  readonly method: string;
  readonly bucket: string;
  readonly key: string;
  /** The sequence number among all requests, starting at 1. */
  readonly number: number;
}

export class FakeS3 {
  readonly objects = new Map<string, Uint8Array>();
  readonly buckets = new Set<string>();
  readonly requests: FakeRequest[] = [];
  /** Called for each request. */
  faultFor: (request: FakeRequest) => FakeFault | undefined = () => undefined;
  readonly #behaviour: FakeBehaviour;
  readonly #server: Server;
  readonly #accessKeyId: string;

  constructor(behaviour: FakeBehaviour = {}, accessKeyId = 'test-key') {
    this.#behaviour = behaviour;
    this.#accessKeyId = accessKeyId;
    this.#server = createServer((request, response) => {
      // The SDK corrects its clock by every response, not only by a refusal.
      response.setHeader('date', new Date(Date.now() + (behaviour.aheadMs ?? 0)).toUTCString());
      this.#serve(request, response).catch((error: unknown) => {
        response.destroy(error instanceof Error ? error : new Error(String(error)));
      });
    });
  }

  async listen(port = 0): Promise<string> {
    this.#server.listen(port, '127.0.0.1');
    await once(this.#server, 'listening');
    const address = this.#server.address();
    if (address === null || typeof address === 'string') throw new Error('no port');
    return `http://127.0.0.1:${address.port}`;
  }

  /** Resets every connection, answered or not. */
  cutConnections(): void {
    this.#server.closeAllConnections();
  }

  async close(): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, 'close');
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(must(request.url, 'a URL'), 'http://fake');
    const [bucket = '', ...rest] = decodeURIComponent(url.pathname).slice(1).split('/');
    const key = rest.join('/');
    const method = must(request.method, 'a method');
    const parts: Buffer[] = [];
    for await (const part of request) parts.push(part as Buffer);
    const body = new Uint8Array(Buffer.concat(parts));
    const told: FakeRequest = { method, bucket, key, number: this.requests.length + 1 };
    this.requests.push(told);
    const fault = this.faultFor(told);
    if (fault === 'silent') return;
    if (fault === 'gateway404') return void response.writeHead(404).end('404 page not found\n');
    if (fault === 'empty404') return void response.writeHead(404).end();
    if (fault === 'proxy403' || fault === 'proxy407')
      return void response.writeHead(Number(fault.slice(-3))).end('<html><body>Denied</body></html>');
    if (fault === 'errorBefore') return fail(response, 500, 'InternalError');
    if (fault === 'conflict') return fail(response, 409, 'ConditionalRequestConflict');
    if (fault === 'denied' || request.headers.authorization?.includes(`=${this.#accessKeyId}/`) !== true)
      return fail(response, 403, 'AccessDenied');
    if (fault === 'cold') return fail(response, 403, 'InvalidObjectState');
    if (fault === 'full') return fail(response, 507, 'XMinioStorageFull');
    const refusal = this.#checkSignature(request);
    if (refusal !== undefined) return reply(response, refusal);
    const answer = this.#act(method, bucket, key, url.searchParams, request, body);
    if (fault === 'errorAfter') return fail(response, 500, 'InternalError');
    if (fault === 'cutAfter') {
      response.destroy();
      return;
    }
    if (fault === 'staleList' && method === 'GET' && key === '')
      return reply(response, { status: 200, body: listing([], false) });
    if (fault === 'cutBody' && answer.body !== undefined) {
      response.writeHead(answer.status, { 'content-length': answer.body.length });
      response.write(answer.body.subarray(0, answer.body.length >>> 1), () => {
        response.destroy();
      });
      return;
    }
    const { dripMs } = this.#behaviour;
    if (dripMs === undefined || key === '' || answer.status !== 200 || answer.body === undefined)
      return reply(response, answer);
    response.writeHead(200, { 'content-length': answer.body.length });
    const size = Math.ceil(answer.body.length / 20);
    for (let at = 0; at < answer.body.length; at += size) {
      response.write(answer.body.subarray(at, at + size));
      if (size > 100) await sleep(dripMs);
    }
    response.end();
  }

  #checkSignature({ headers }: IncomingMessage): Answer | undefined {
    const { region, aheadMs } = this.#behaviour;
    if (region !== undefined && headers.authorization?.includes(`/${region}/`) !== true)
      return { ...error(301, 'PermanentRedirect'), headers: { 'x-amz-bucket-region': region } };
    if (aheadMs === undefined) return undefined;
    const signed = String(headers['x-amz-date']).replace(/(....)(..)(..T..)(..)/, '$1-$2-$3:$4:');
    if (Math.abs(Date.parse(signed) - (Date.now() + aheadMs)) < 900_000) return undefined;
    return error(403, 'RequestTimeTooSkewed');
  }

  #act(
    method: string,
    bucket: string,
    key: string,
    query: URLSearchParams,
    request: IncomingMessage,
    body: Uint8Array,
  ): Answer {
    if (key === '' && method === 'PUT') {
      this.buckets.add(bucket);
      return { status: 200 };
    }
    if (!this.buckets.has(bucket)) return error(404, 'NoSuchBucket');
    const name = `${bucket}/${key}`;
    if (key === '') return this.#actOnBucket(method, bucket, query);
    const there = this.objects.get(name);
    const version =
      this.#behaviour.versioned === true ? { 'x-amz-version-id': `v${this.requests.length}` } : {};
    switch (method) {
      case 'PUT': {
        if (this.#behaviour.locked === true && request.headers['content-md5'] !== hash('md5', body, 'base64'))
          return error(400, 'InvalidRequest');
        const conditional = request.headers['if-none-match'] === '*';
        if (conditional && this.#behaviour.refusesConditions === true) return error(501, 'NotImplemented');
        if (conditional && this.#behaviour.rejectsConditions === true) return error(400, 'InvalidArgument');
        const honoured = this.#behaviour.ignoresConditions !== true;
        if (conditional && honoured && there !== undefined) return error(412, 'PreconditionFailed');
        this.objects.set(name, body);
        return { status: 200, headers: { etag: '"fake"', ...version } };
      }
      case 'GET': {
        if (there === undefined) return error(404, 'NoSuchKey');
        const answer = ranged(there, request.headers.range);
        return { ...answer, headers: { ...answer.headers, ...version } };
      }
      case 'DELETE':
        this.objects.delete(name);
        return { status: 204 };
      default:
        return error(405, 'MethodNotAllowed');
    }
  }

  #actOnBucket(method: string, bucket: string, query: URLSearchParams): Answer {
    if (method === 'HEAD') return { status: 200 };
    if (query.has('versioning')) {
      const status = this.#behaviour.versioned === true ? '<Status>Enabled</Status>' : '';
      return xml(200, `<VersioningConfiguration>${status}</VersioningConfiguration>`);
    }
    const prefix = query.get('prefix') ?? '';
    const { emptyPages, omitsTokens, listsByFolder } = this.#behaviour;
    const rank = (key: string): string => (listsByFolder ? key.replaceAll('/', '\0') : key);
    const token = query.get('continuation-token') ?? `0 ${query.get('start-after') ?? ''}`;
    const [skipped = '', after = ''] = token.split(' ');
    const max = Number(emptyPages === undefined ? (query.get('max-keys') ?? 1_000) : +skipped >= emptyPages);
    const keys = [...this.objects.keys()]
      .filter(name => name.startsWith(`${bucket}/`))
      .map(name => name.slice(bucket.length + 1))
      .filter(key => key.startsWith(prefix) && rank(key) > rank(after))
      .sort((one, other) => (rank(one) < rank(other) ? -1 : 1));
    const next = max === 0 ? `${+skipped + 1} ${after}` : `0 ${keys[max - 1]}`;
    return { status: 200, body: listing(keys.slice(0, max), keys.length > max, omitsTokens ? '' : next) };
  }
}

interface Answer {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
}

const xml = (status: number, text: string): Answer => ({
  status,
  headers: { 'content-type': 'application/xml' },
  body: new TextEncoder().encode(`<?xml version="1.0" encoding="UTF-8"?>${text}`),
});

const error = (status: number, code: string): Answer =>
  xml(status, `<Error><Code>${code}</Code><Message>${code}</Message></Error>`);

const listing = (keys: readonly string[], isTruncated: boolean, next = ''): Uint8Array => {
  const contents = keys.map(key => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`).join('');
  const token = isTruncated && next !== '' ? `<NextContinuationToken>${next}</NextContinuationToken>` : '';
  const text = `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>${token}${contents}</ListBucketResult>`;
  return must(xml(200, text).body, 'a listing');
};

function ranged(bytes: Uint8Array, range: string | undefined): Answer {
  const match = /^bytes=(\d+)-(\d+)$/.exec(range ?? '');
  if (match === null) return { status: 200, body: bytes };
  const [start, end] = [Number(match[1]), Number(match[2])];
  if (start >= bytes.length) return error(416, 'InvalidRange');
  return { status: 206, body: bytes.subarray(start, end + 1) };
}

const fail = (response: ServerResponse, status: number, code: string): void => {
  reply(response, error(status, code));
};

function reply(response: ServerResponse, { status, headers, body }: Answer): void {
  response.writeHead(status, { ...headers, 'content-length': body?.length ?? 0 });
  response.end(body);
}
