/** The monitoring endpoints of a witness. /health is public; /status (JSON) and /metrics (Prometheus) require the bearer token. */
import { timingSafeEqual } from 'node:crypto';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface MetricFamily {
  /** Without the program's prefix. A name that ends in `_total` is a counter, and any other a gauge. */
  readonly name: string;
  readonly help: string;
  readonly samples: readonly (readonly [value: number, labels?: Readonly<Record<string, string>>])[];
}

export interface Monitoring {
  readonly token: string;
  readonly prefix: string;
  readonly status: () => object;
  readonly metrics: () => readonly MetricFamily[];
}

export function monitoringServer({ token, prefix, status, metrics }: Monitoring): Server {
  return createServer((request, response) => {
    const send = (code: number, text: string, type = 'application/json'): void => {
      response.writeHead(code, { 'content-type': type }).end(`${text}\n`);
    };
    if (request.method !== 'GET') return send(405, '{"error":"only GET"}');
    if (request.url === '/health') return send(200, '{"ok":true,"state":"SERVING"}');
    if (!hasBearer(request, token)) return send(401, '{"error":"the bearer token is missing"}');
    if (request.url === '/status') return send(200, JSON.stringify(status()));
    if (request.url === '/metrics')
      return send(200, metricsText(prefix, metrics()), 'text/plain; version=0.0.4');
    send(404, '{"error":"unknown path; use /health, /status or /metrics"}');
  });
}

/** Compares in constant time. */
export function hasBearer(request: IncomingMessage, token: string): boolean {
  const given = Buffer.from(request.headers.authorization ?? '');
  const expected = Buffer.from(`Bearer ${token}`);
  return given.length === expected.length && timingSafeEqual(given, expected);
}

/** Resolves with the port. Rejects with the system's error. */
export const listen = (server: Server, { host, port }: { host: string; port: number }): Promise<number> =>
  new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, host, () => resolve((server.address() as AddressInfo).port));
  });

export const close = (server: Server): Promise<void> =>
  new Promise(resolve => {
    server.close(() => resolve());
    server.closeAllConnections();
  });

function labelsText(labels: Readonly<Record<string, string>> | undefined): string {
  if (labels === undefined) return '';
  const escaped = (text: string): string => text.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n');
  return `{${Object.entries(labels)
    .map(([name, value]) => `${name}="${escaped(value)}"`)
    .join(',')}}`;
}

const metricsText = (prefix: string, families: readonly MetricFamily[]): string =>
  families
    .flatMap(({ name, help, samples }) => [
      `# HELP ${prefix}${name} ${help}`,
      `# TYPE ${prefix}${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}`,
      ...samples.map(([value, labels]) => `${prefix}${name}${labelsText(labels)} ${value}`),
    ])
    .join('\n');
