/** A proxy's watches and probes in a simulation. Its links are calls in memory, and it has no clients. */
import { onTestFinished, vi } from 'vitest';
import { proxyParameterDefaults } from '../../../src/api/proxy/proxy-parameters.ts';
import { must } from '../../../src/base/assert.ts';
import { PacketWriter } from '../../../src/mysql/packet-writer.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { type LinkOwner, ServerLink } from '../../../src/proxy/server-link.ts';
import { newCounters } from '../../../src/proxy/settings.ts';
import { TenantWatch } from '../../../src/proxy/tenant-watch.ts';
import { proxiedEarlyStatus } from '../../../src/sql/connection-login.ts';
import { serveProbes } from '../../../src/sql/proxy-probes.ts';
import { simClock } from '../../support/sim/clock.ts';
import { tableOf } from '../../support/test-proxy.ts';
import type { Server } from './server.ts';
import type { SimSites } from './sites.ts';

const packetHeadBytes = 4;

const addressOf = ({ name, config }: Server): string => `${name}:${config.sql.port}`;

export class ProbingProxy {
  /** One for each tenant, with an idle session. */
  readonly watches: readonly TenantWatch[];
  /** The reports that the servers have sent. */
  reports = 0;

  /** `tenants` has the incarnations by name. The table names `leader` as the leader of them all. */
  constructor(world: SimSites, tenants: Record<string, string>, leader?: Server) {
    const table = tableOf(
      ...world.sites.map(({ name, servers }) => ({
        cluster: name,
        addresses: servers.map(addressOf),
        tenants,
      })),
    );
    for (const route of table.tenants) {
      const { servers } = table.sites.find(({ id }) => id === route.site);
      const listed = leader && servers.find(({ sqlAddress }) => sqlAddress === addressOf(leader));
      Object.assign(route, { leader: listed?.id ?? null, writable: listed !== undefined });
    }
    const options = {
      clock: simClock(world.scheduler.loop),
      logger: silentLogger,
      settings: proxyParameterDefaults,
      counters: newCounters(),
      writer: new PacketWriter(),
      siteKeys: new Map(world.sites.map(({ name }) => [name, 'key'])),
      routes: { table: () => table, refresh() {} },
      probes: new Map(),
    };
    this.#replaceLinks(world, options.probes);
    this.watches = Object.values(tenants).map(identity => new TenantWatch(options, identity));
    for (const watch of this.watches) watch.sessions.add({ checkLinks() {}, async attach() {} });
  }

  stop(): void {
    for (const watch of this.watches) watch.stop();
  }

  #replaceLinks({ servers, scheduler }: SimSites, probes: Map<string, Pick<LinkOwner, 'frame'>>): void {
    const requests = new Map<ServerLink, (packet: object) => void>();
    const responses = new Map<ServerLink, (outcome: object) => void>();
    const response = (link: ServerLink) => new Promise(resolve => responses.set(link, resolve));
    const open = (link: ServerLink) => {
      const { site, address } = link.member;
      const { serving } = must(
        servers.find(each => addressOf(each) === address),
        'a server',
      );
      if (serving === null) return Promise.resolve({ kind: 'lost', why: 'it is down' });
      const { sql } = serving;
      const queue: object[] = [];
      let arrived = (): void => {};
      requests.set(link, packet => {
        queue.push(packet);
        arrived();
      });
      const next = async () => {
        if (queue.length === 0) await new Promise<void>(resolve => (arrived = resolve));
        return queue.shift();
      };
      const send = (body: Buffer) => {
        this.reports += body.toString().split('"identity"').length - 1;
        probes.get(`${site}@${address}`)?.frame(link, null, body);
        void scheduler.sleep(1).then(() => responses.get(link)?.({ kind: 'answered' }));
      };
      const opened = response(link);
      const earlyStatus = check =>
        proxiedEarlyStatus(
          { directory: sql, tlsRequired: false },
          { remoteAddress: 'proxy' },
          { name: check.name },
          check,
        );
      void serveProbes({ next }, { send }, { signedWith: 'site-key' }, sql, earlyStatus);
      return opened;
    };
    const spies = [
      vi.spyOn(ServerLink.prototype, 'open').mockImplementation(function () {
        return open(this);
      }),
      vi.spyOn(ServerLink.prototype, 'send').mockImplementation(function (bytes) {
        requests.get(this)?.({ payload: Buffer.from(bytes.subarray(packetHeadBytes)) });
      }),
      vi.spyOn(ServerLink.prototype, 'exchange').mockImplementation(function (bytes) {
        this.send(bytes);
        return response(this);
      }),
    ];
    onTestFinished(() => spies.forEach(spy => spy.mockRestore()));
  }
}
