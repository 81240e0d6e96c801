import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { SiteRoutes } from '../../../../src/api/proxy/route-core.ts';
import { linksPerTenantMax, type RouteChanges } from '../../../../src/api/proxy/route-protocol.ts';
import { catalog, link, route } from '../../../support/route-records.ts';

const merged = (...changes: Partial<RouteChanges>[]) => {
  const routes = new SiteRoutes();
  for (const each of changes) routes.merge(each);
  return routes;
};
const sorted = (routes: SiteRoutes) => {
  const { catalog, tenants, links } = routes.all();
  return { catalog, records: [...tenants, ...links].map(record => JSON.stringify(record)).sort() };
};

/** At revision n, tenants n to n + 2 exist: each is created once and dropped for good. */
const small = fc.nat(3);
const message = fc
  .tuple(small, fc.array(fc.tuple(fc.nat(2), small, small, small, fc.boolean()), { maxLength: 4 }))
  .map(([revision, records]): RouteChanges => {
    const reports = records.map(([offset, epoch, term, sequence, isLink]) => ({
      isLink,
      fields: { tenantId: revision + offset, epoch, term, sequence, leader: `s${term}` },
    }));
    return {
      catalog: catalog('a', [revision, revision + 1, revision + 2], revision),
      tenants: reports.filter(({ isLink }) => !isLink).map(({ fields }) => route('a', fields)),
      links: reports
        .filter(({ isLink }) => isLink)
        .map(({ fields }) => link(fields.tenantId, route('b', fields), { expires: fields.term })),
    };
  });
const history = fc.array(message, { minLength: 1, maxLength: 12 });
const seeded = { seed: 26, numRuns: 200 };

test('the result does not depend on the order of messages or on repeats', async () => {
  const reordered = history.chain(all =>
    fc.tuple(fc.constant(all), fc.shuffledSubarray([...all, ...all], { minLength: 2 * all.length })),
  );
  await fc.assert(
    fc.property(reordered, ([one, other]) => {
      expect(sorted(merged(...other))).toEqual(sorted(merged(...one)));
    }),
    seeded,
  );
});

test('an epoch never falls, nor a term within an epoch', async () => {
  await fc.assert(
    fc.property(history, messages => {
      const routes = new SiteRoutes();
      for (const each of messages) {
        const before = routes.all().tenants;
        routes.merge(each);
        for (const old of before) {
          const now = routes.route(old.tenantId) ?? old;
          expect(now.epoch > old.epoch || (now.epoch === old.epoch && now.term >= old.term)).toBe(true);
        }
      }
    }),
    seeded,
  );
});

test('a watcher that reads small pages while the routes change ends with the same routes', async () => {
  await fc.assert(
    fc.property(history, messages => {
      const [server, watcher] = [new SiteRoutes(), new SiteRoutes()];
      let position = 0;
      const readPage = () => {
        const page = server.changesSince(position, 1);
        expect(page.tenants.length + page.links.length).toBeLessThanOrEqual(1);
        watcher.merge(page);
        position = page.version;
      };
      for (const each of messages) {
        server.merge(each);
        readPage();
      }
      while (position < server.version) readPage();
      expect(sorted(watcher)).toEqual(sorted(server));
    }),
    seeded,
  );
});

test('a watcher of two servers that see different catalogs ends with the newest, from deltas or a full copy', async () => {
  let [deltas, gaps] = [0, 0];
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(1), fc.integer({ min: 1, max: 4 }))), steps => {
      const servers = [0, 1].map(() => ({ routes: new SiteRoutes(), revision: 0, position: 0 }));
      const watcher = new SiteRoutes();
      for (const [index, advance] of steps) {
        const server = servers[index];
        server.revision += advance;
        const ids = [server.revision, server.revision + 1];
        const tenants = ids.map(tenantId => route('a', { tenantId }));
        server.routes.merge({ catalog: catalog('a', ids, server.revision), tenants });
        const page = server.routes.changesSince(server.position, 1e6, null, true);
        deltas += Number(page.catalogDelta !== undefined);
        if (!watcher.merge(page)) {
          gaps += 1;
          expect(watcher.merge(server.routes.changesSince(0, 1e6, null, true))).toBe(true);
        }
        server.position = page.version;
        const newest = servers[Number(servers[1].revision > servers[0].revision)];
        expect(sorted(watcher)).toEqual(sorted(newest.routes));
      }
    }),
    seeded,
  );
  expect(gaps).toBeGreaterThan(0);
  expect(deltas).toBeGreaterThan(gaps);
});

test('a delta names only what changed; a watcher that is far behind, or did not ask for deltas, gets the whole catalog', () => {
  const ids = Array.from({ length: 5_000 }, (_, id) => id);
  const server = merged({ catalog: catalog('a', ids) });
  const { version } = server;
  const next = catalog('a', [...ids.slice(1), 5_000], 2);
  server.merge({ catalog: next });
  expect(server.changesSince(version, 1e6, null, true)).toMatchObject({
    catalog: null,
    catalogDelta: { added: [5_000], removed: [0], count: 5_000 },
  });
  expect(server.changesSince(version, 1e6).catalog).toEqual(next);
  for (let revision = 3; revision < 300; revision++) server.merge({ catalog: catalog('a', [1], revision) });
  expect(server.changesSince(version, 1e6, null, true).catalog?.tenantIds).toEqual([1]);
});

test('each link is removed when it expires', () => {
  const links = [10, 20].map(expires => link(expires, route('b'), { expires }));
  const routes = merged({ catalog: catalog('a', [10, 20]), links });
  const left = [9, 10, 19, 20].map(time => {
    routes.expireLinks(time);
    return routes.all().links.length;
  });
  expect(left).toEqual([2, 1, 1, 0]);
});

test('a tenant that is created again starts at a low epoch, and the dropped one does not return', () => {
  const old = { catalog: catalog('a', [1002], 1), tenants: [route('a', { epoch: 9, term: 9 })] };
  const created = route('a', { tenantId: 1003, identity: 'second' });
  const routes = merged(old, { catalog: catalog('a', [1003], 2), tenants: [created] }, old);
  expect(routes.all().tenants).toEqual([created]);
});

test('a standby that is created again replaces its link, whatever the epoch', () => {
  const [old, created] = [route('b', { epoch: 5 }), route('b', { tenantId: 1003 })];
  const routes = merged({
    catalog: catalog('a', [1002]),
    links: [old, created, old].map(each => link(1002, each)),
  });
  expect(routes.linksOf(1002).map(each => each.route)).toEqual([created]);
});

test("another site's records are ignored, and a tenant has a bounded number of links", () => {
  const links = Array.from({ length: 40 }, (_, n) => link(1002, route(n === 0 ? 'a' : `site${n}`)));
  const routes = merged(
    { catalog: catalog('a', [1002]), links },
    { catalog: catalog('b', [], 9), tenants: [route('b')] },
  );
  expect(routes.all()).toMatchObject({ catalog: catalog('a', [1002]), tenants: [] });
  expect(routes.linksOf(1002)).toEqual(links.slice(1, 1 + linksPerTenantMax));
});
