/**
 * A proxy worker in front of two servers of one site. Nothing is replicated between them, so the replica
 * never catches up with a write, and `SELECT name FROM server` shows which one answered.
 */
import type { Connection } from 'mysql2/promise';
import { expect, onTestFinished } from 'vitest';
import type { RouteTable } from '../../src/api/proxy/route-types.ts';
import { addressText } from '../../src/base/address.ts';
import type { ProxySettings } from '../../src/proxy/settings.ts';
import { relayTo } from './client-rig.ts';
import { rootPassword } from './front-end.ts';
import type { TcpProxy } from './tcp-proxy.ts';
import { rowOf, startTestProxy, tableOf } from './test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from './whole-front-end.ts';

export const proxyKey = 'the key';

export async function runOn({ site }: WholeFrontEnd, sql: string): Promise<readonly (readonly unknown[])[]> {
  const session = site.engine.openSession();
  const result = await session.execute({ sql, parameters: [], rowsMax: 100 });
  await session.close();
  return result.kind === 'rows' ? result.rows : [];
}

export async function startServer(name: string): Promise<WholeFrontEnd> {
  // A keep-alive would take the replica's SCN past writes that it lacks.
  const server = await startWholeFrontEnd({ proxyKey }, { keepAliveMs: 3_600_000 });
  await runOn(server, `CREATE TABLE server AS SELECT '${name}' AS name`);
  await runOn(server, 'CREATE TABLE log (id INTEGER PRIMARY KEY, entry TEXT)');
  Object.defineProperty(server.report, 'scn', { get: () => server.site.engine.state().readableScn });
  return server;
}

export const serverOf = async (client: Connection): Promise<unknown> =>
  (await rowOf(client, 'SELECT name FROM server'))?.[0];

/** Cuts the connections to the leader when it responds to the next command with this text. */
export function loseResponseTo(relay: TcpProxy, text: string): void {
  let isSent = false;
  relay.alter = (bytes, direction) => {
    if (direction === 'to server') isSent ||= bytes.includes(text);
    if (direction === 'to server' || !isSent || bytes.includes('"identity"')) return bytes;
    relay.alter = same => same;
    relay.cut();
    return Buffer.alloc(0);
  };
}

/** `a` leads at first. */
export async function startProxyFor(
  a: WholeFrontEnd,
  b: WholeFrontEnd,
  settings: Partial<ProxySettings> = {},
) {
  let [leader, replica] = [b, a];
  const swap = (): void => {
    [leader, replica] = [replica, leader];
    Object.assign(replica.report, { leads: false, writable: false });
    Object.assign(leader.report, {
      leads: true,
      primary: true,
      writable: true,
      term: replica.report.term + 1,
    });
  };
  swap();
  const relay = await relayTo(a.port);
  const addresses = [addressText(relay.address), `127.0.0.1:${b.port}`];
  let table = tableOf({ cluster: 'rome', addresses, tenants: { acme: 'acme' } });
  const listeners = new Set<(table: RouteTable) => void>();
  const routes = {
    table: () => table,
    onChange: listener => (listeners.add(listener), () => listeners.delete(listener)),
    refresh() {},
  };
  const startWorker = async () => {
    const all = { splitReads: true, readLagMsMax: 3_600_000, ...settings };
    const proxy = await startTestProxy(table, { rome: proxyKey }, all, { routes });
    onTestFinished(async () => {
      await proxy.stop();
      expect([...proxy.logged, ...a.fatal, ...b.fatal]).toEqual([]);
    });
    return { ...proxy, root: (more = {}) => proxy.connect('root@acme', rootPassword, more) };
  };
  const proxy = await startWorker();
  return {
    ...proxy,
    /** The relay is in front of `a`. */
    relay,
    startWorker,
    publish(tenants: Record<string, string>): void {
      table = tableOf({ cluster: 'rome', addresses, tenants });
      for (const listener of listeners) listener(table);
    },
    /** Resolves when the first worker has noticed. */
    async changeLeader(): Promise<void> {
      const observer = await proxy.root();
      swap();
      const strong = 'SELECT /*+ READ_CONSISTENCY(STRONG) */ name FROM server';
      await expect.poll(() => rowOf(observer, strong)).toEqual([leader === a ? 'a' : 'b']);
      await observer.end();
    },
    /** Takes the replica's SCN past the leader's, as if it had caught up. */
    catchUp: () => runOn(replica, "INSERT INTO log (entry) VALUES ('catch up')"),
    async untilSplit(client: Connection): Promise<void> {
      await expect.poll(() => this.catchUp().then(() => serverOf(client))).toBe(replica === a ? 'a' : 'b');
    },
  };
}
