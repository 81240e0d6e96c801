/** What the layers above tell the election queue, on the real components under virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { writtenMs } from '../../../src/base/limits.ts';
import { shippingWaitMs } from '../../../src/replica/limits.ts';
import { mayLoginWait, SourceServers } from '../../../src/standby/network/source-servers.ts';
import { SimFleet } from '../clusters/fleet.ts';

test('followers know of unshipped log, and a takeover with nothing to do goes quiet at once and stays so', async () => {
  const fleet = new SimFleet();
  const { scheduler } = fleet;
  const replicas = () => fleet.serving.map(({ parts }) => parts.registry.find('shop').replica);
  const leader = () => replicas().find(({ leadership }) => leadership?.serves === true);
  const owing = () =>
    replicas()
      .filter(({ leads }) => !leads)
      .map(({ urgency }) => urgency.rank === 'unshipped');
  const writeAndWait = async (table: string) => {
    const session = leader().engine.openSession();
    await session.execute({ sql: `CREATE TABLE ${table} (a)`, parameters: [], rowsMax: 1 });
    await session.close();
    await scheduler.sleep(writtenMs + shippingWaitMs);
  };

  await fleet.run(async () => {
    await fleet.create('shop', 'zone2');
    await fleet.protect('shop');
    await writeAndWait('shipped');
    expect(owing()).toEqual([false, false]);

    const [standby] = fleet.standby.servers;
    standby.kill();
    await writeAndWait('unshipped');
    expect(owing()).toEqual([true, true]);
    standby.start();
    await fleet.until(() => owing().every(owes => owes === false));

    await scheduler.sleep(4 * shippingWaitMs);
    fleet.cluster.servers.find(({ serving }) => serving.parts.registry.get('shop').replica.leads).kill();
    await fleet.until(() => leader() !== undefined);
    // The lease with the dead server has to expire first.
    expect(await scheduler.until(() => leader().log.isQuiet, 2_000)).toBe(true);
    expect(await scheduler.until(() => !leader().log.isQuiet, 4 * shippingWaitMs)).toBe(false);
  });
});

test('a new leader calls a standby that waits behind others for its login', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const fleet = new SimFleet();
  const status = async () => (await fleet.call('tenant-show', { name: 'shop' }, fleet.standby)).standby;
  await fleet.run(async () => {
    await fleet.create('shop', 'zone2');
    await fleet.protect('shop');
    await fleet.scheduler.sleep(2 * writtenMs);
    const { login } = SourceServers.prototype;
    vi.spyOn(SourceServers.prototype, 'login').mockImplementation(async function (...parameters) {
      const [, , urgency] = parameters;
      await fleet.scheduler.until(() => !mayLoginWait(urgency?.rank), 60_000);
      return login.apply(this, parameters);
    });
    fleet.cluster.servers[1].kill();
    await fleet.scheduler.sleep(1_000);
    expect((await status()).transport).toBeNull();
    await fleet.scheduler.sleep(7_000);
    expect((await status()).transport).toBe('network');
  });
});
