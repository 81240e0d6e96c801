/** The control plane with several tenants at once, on the real components under virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { SiteRoutes } from '../../../src/api/proxy/route-core.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { TenantSession } from '../../../src/tenant/main/engine-session.ts';
import { SimFleet } from '../clusters/fleet.ts';

const zoneOf = (index: number) => `zone${(index % 3) + 1}`;
const names = (prefix: string) => Array.from({ length: 6 }, (_, index) => `${prefix}${index}`);

test('tenants that are created together share commits, and survive the loss of the root service in the middle', async () => {
  const statements = vi.spyOn(TenantSession.prototype, 'execute');
  const merges = vi.spyOn(SiteRoutes.prototype, 'merge');
  onTestFinished(() => void vi.restoreAllMocks());
  const groupedChanges = () =>
    statements.mock.calls.filter(([{ sql }]) => sql.startsWith('SAVEPOINT')).length;
  const fleet = new SimFleet();
  const { servers } = fleet.cluster;
  const expectRoutes = async (expected: readonly string[]) => {
    const writable = () =>
      fleet.serving.map(({ routes }) =>
        routes.feed.routes
          .all()
          .tenants.flatMap(({ name, writable }) => (writable && name !== 'sys' ? [name] : []))
          .sort(),
      );
    await fleet.scheduler.until(() => writable().every(each => each.join() === expected.join()), 30_000);
    expect(writable()).toEqual(fleet.serving.map(() => expected));
  };

  await fleet.run(async () => {
    await fleet.scheduler.sleep(2_000);
    merges.mockClear();
    await Promise.all(names('a').map((name, index) => fleet.create(name, zoneOf(index))));
    expect(groupedChanges()).toBeGreaterThanOrEqual(6);
    const elections = (name: string) =>
      fleet.logLines.filter(line => / candidate /.test(line) && line.includes(`"tenant":"${name}"`));
    expect(names('a').map(name => elections(name).map(line => line.slice(0, 2)))).toEqual(
      ['a1', 'a2', 'a3', 'a1', 'a2', 'a3'].map(server => [server]),
    );
    await fleet.protect('a0');
    await fleet.call('tenant-drop', { name: 'a5', force: true });
    await expectRoutes(names('a').slice(0, 5));
    expect(merges.mock.calls.filter(([{ catalog }]) => catalog)).toEqual([]);

    const root = servers.find(({ serving }) => serving.parts.control.node.leadsRoot);
    const before = groupedChanges();
    const interrupted = Promise.allSettled(
      names('b').map((name, index) => fleet.create(name, zoneOf(index))),
    );
    while (groupedChanges() < before + 8) await fleet.scheduler.sleep(1);
    root.kill();
    const visits = vi.spyOn(TenantHandlers.prototype, 'tenantInfo');
    const unled = `a${servers.indexOf(root)}`;
    const { tenantId } = await fleet.call('tenant-show', { name: unled });
    expect(new Set(visits.mock.calls.map(([id]) => id))).toEqual(new Set([tenantId]));
    const outcomes = await interrupted;
    // A creation that was not acknowledged can be repeated.
    for (const [index, name] of names('b').entries())
      if (outcomes[index].status === 'rejected')
        await fleet.call('tenant-create', { name, rootPassword: 'secret', ifNotExists: true });
    root.start();
    await fleet.until(() => root.serving !== null);
    await expectRoutes([...names('a').slice(0, 5), ...names('b')]);
  });
});
