/**
 * For tests of the client library: front ends behind relays that a test can break, and a config server that
 * lists them.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { addressText } from '../../src/base/address.ts';
import { ObError } from '../../src/base/errors.ts';
import { type Client, type ClientOptions, connect } from '../../src/client/library/entry.ts';
import { command } from '../../src/mysql/wire-constants.ts';
import { RouteFeed } from '../../src/ops/config-server/route-feed.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { rootPassword } from './front-end.ts';
import { TcpProxy } from './tcp-proxy.ts';
import { tableOf } from './test-proxy.ts';

export async function relayTo(port: number): Promise<TcpProxy> {
  const relay = await new TcpProxy({ host: '127.0.0.1', port }).start();
  onTestFinished(() => relay.close());
  return relay;
}

/** Drops the next execution that has `marker` among its values, or its response, and then calls `after`. */
export function loseNext(
  relay: TcpProxy,
  what: 'request' | 'response',
  marker: string | RegExp,
  after: () => unknown = () => relay.cut(),
): { isLost: boolean } {
  const trap = { isLost: false };
  let isSent = false;
  relay.alter = (bytes, direction) => {
    const isRequest = direction === 'to server' && bytes[4] === command.statementExecute;
    isSent ||= isRequest && bytes.toString('latin1').search(marker) >= 0;
    // The response to a write is an OK packet, unlike those to probes.
    const isResponse = direction === 'to client' && bytes[4] === 0;
    if (!isSent || (what === 'response' && !isResponse)) return bytes;
    relay.alter = same => same;
    trap.isLost = true;
    queueMicrotask(after);
    return Buffer.alloc(0);
  };
  return trap;
}

/** Publishes the tenant `acme` with a replica behind each relay, for the token `right`. */
export async function configServer(relays: readonly TcpProxy[], identity = 'acme') {
  const feed = new RouteFeed(nodeClock, crypto.randomUUID());
  let revision = 0;
  const publish = (listed: readonly TcpProxy[]): void => {
    const addresses = listed.map(({ address }) => addressText(address));
    const { sites, tenants } = tableOf({ cluster: 'a', addresses, tenants: { acme: identity } });
    revision++;
    feed.merge({
      catalog: { site: { ...sites[0], revision: [1, revision] }, tenantIds: [1002] },
      tenants: [{ ...tenants[0], tenantId: 1002, sequence: revision }],
    });
  };
  publish(relays);
  const respond = async (request, response): Promise<void> => {
    const body = await json(request);
    if (request.headers.authorization === 'Bearer right')
      response.end(JSON.stringify(await feed.watch(body)));
    else response.writeHead(401).end(JSON.stringify({ error: new ObError('OBS_API_UNAUTHORIZED') }));
  };
  const server = createServer((request, response) => void respond(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const stop = (): void => {
    feed.stop();
    server.close().closeAllConnections();
  };
  onTestFinished(stop);
  const urls = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  return { sites: [{ urls, token: 'right' }], publish, stop };
}

/** Its times are long, so that a slow machine changes no result. */
export async function testClient(options: Partial<ClientOptions>): Promise<Client> {
  const times = { timeoutMs: 100_000, resolveMs: 100_000, probeTimeoutMs: 100_000, probeIntervalMs: 100 };
  const client = await connect({
    tenant: 'acme',
    password: rootPassword,
    ...times,
    ...options,
  } as ClientOptions);
  onTestFinished(() => client.close());
  return client;
}

/** A client in direct mode, with a relay between it and one front end. */
export async function directClient(port: number, options: Partial<ClientOptions> = {}) {
  const relay = await relayTo(port);
  const { sites } = await configServer([relay]);
  return { relay, client: await testClient({ sites, ...options }) };
}
