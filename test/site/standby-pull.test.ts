/**
 * The pull of a standby whose archive is away, that is told to stop at what it has passed, or that did not
 * become primary.
 */
import { expect, test, vi } from 'vitest';
import { addressText } from '../../src/base/address.ts';
import { ObError } from '../../src/base/errors.ts';
import { roleEpoch, scn, scnUnlimited } from '../../src/base/scalars.ts';
import { Urgency } from '../../src/base/urgency.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { StandbyPull, type StandbyPullOptions } from '../../src/replica/leader/standby-pull.ts';
import type { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { PeerNetworkSource } from '../../src/standby/network-source.ts';
import { FakeS3 } from '../support/fake-s3.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { MemoryClog } from '../support/memory-clog.ts';
import { run, TenantNodes } from '../support/tenant-nodes.ts';
import { hostDefaults } from '../support/host-defaults.ts';

test('a standby that shall lead does not wait for an archive that does not answer', async () => {
  const media = new FakeS3();
  media.faultFor = () => 'silent';
  try {
    const endpoint = await media.listen();
    const location = `s3://bucket/shop?endpoint=${endpoint}&access_id=test-key&access_key=secret&s3_region=r`;
    const pull = new StandbyPull({
      host: {
        ...hostDefaults(new ManualClock(), expect.unreachable),
        clock: new ManualClock(),
        random: nodeRandom,
        variables: {},
        dataDirectory: '/data',
        logger: silentLogger,
        onFatal: (error: unknown) => {
          throw error;
        },
      },
      tenant: 'shop',
      incarnation: 'i',
      log: new MemoryClog(),
      urgency: new Urgency(new ManualClock()),
      apply: { setDelay: () => {}, onApplied: () => () => {} },
      source: { service: null, location, delayMs: 0 },
      sourceEnd: null,
      recoveryUntil: () => scn(Number.MAX_SAFE_INTEGER),
      knownEpoch: () => roleEpoch(1),
    } as unknown as StandbyPullOptions);
    await pull.start();
    await expect.poll(() => media.requests.length).toBe(1);
    await pull.close();
  } finally {
    await media.close();
  }
});

test('a bound before log that is on its way to the disk is refused, and the one before it stays', async () => {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  const disk = Promise.withResolvers<void>();
  try {
    await there.settled(here);
    const { userTenant, host } = await there.led();
    const write = userTenant.log.rawWrite.bind(userTenant.log);
    vi.spyOn(userTenant.log, 'rawWrite').mockImplementation(async chunk => {
      await disk.promise;
      return write(chunk);
    });
    await run(await here.writable(), 'CREATE TABLE t (id INTEGER)');
    const isAhead = (): boolean =>
      (userTenant.pull.status()?.received.lsn ?? 0) > userTenant.log.state().end.lsn;
    await there.until('log that is here and not durable', isAhead);
    const registry = { get: () => userTenant } as unknown as TenantRegistry;
    const until = { kind: 'scn', scn: userTenant.log.state().end.scn } as const;
    await expect(new TenantHandlers({ host, registry }).recoverStandby('shop', until)).rejects.toMatchObject({
      code: 'OBS_STANDBY_UNTIL_PASSED',
    });
    expect(userTenant.role.view().row.recoveryUntilScn).toBe(scnUnlimited);
    disk.resolve();
    await there.settled(here);
  } finally {
    disk.resolve();
    await there.close();
    await here.close();
  }
});

test('a switchover that was rolled back leaves a delayed standby delayed', async () => {
  const delayMs = 3_600_000;
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  const settings = { catchUpMs: 500 };
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here, delayMs, settings });
  const disk = Promise.withResolvers<void>();
  try {
    const { userTenant } = await there.led();
    const write = userTenant.log.rawWrite.bind(userTenant.log);
    // The seal does not become durable here in time; what came before it did, or the switchover would not
    // begin.
    vi.spyOn(userTenant.log, 'rawWrite').mockImplementation(async chunk => {
      if (userTenant.role.view().row.operation !== null) await disk.promise;
      return write(chunk);
    });
    const operationId = nodeRandom.uuid();
    await expect(
      userTenant.role.command({ kind: 'switchover', operationId, planOnly: false }),
    ).rejects.toMatchObject({ code: 'OBS_ROLE_NOT_SYNCED' });
    disk.resolve();
    await userTenant.role.command({ kind: 'rollback' });
    const writer = await here.writable();
    await run(writer, 'CREATE TABLE t (id INTEGER)');
    const { end } = writer.userTenant.log.state();
    await there.until('a standby with all of the log', () => userTenant.log.state().end.lsn >= end.lsn);
    await userTenant.replica.apply.idle();
    expect(userTenant.engine.state().appliedLsn).toBeLessThan(end.lsn);
    expect(userTenant.replica.apply.delayMs).toBe(delayMs);
  } finally {
    disk.resolve();
    await there.close();
    await here.close();
  }
});

test('a standby that was given another source during a failover follows again when that is given up', async () => {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  try {
    await there.settled(here);
    const stuck = await there.led();
    vi.spyOn(stuck.userTenant.log, 'flashback').mockRejectedValue(new ObError('OBS_LOG_LEASE_LOST'));
    const operationId = nodeRandom.uuid();
    await expect(
      stuck.userTenant.role.command({
        kind: 'activate',
        operationId,
        maxLagMs: null,
        force: true,
        verify: false,
      }),
    ).rejects.toMatchObject({ code: 'OBS_LOG_LEASE_LOST' });
    await there.restart(stuck);
    const { userTenant, host } = await there.led();
    expect(userTenant.role.view().row).toMatchObject({ switchoverStatus: 'FLASHBACK', step: 'F3' });

    const [address] = here.route().addresses.map(addressText);
    const source = `SERVICE=${address} USER=root@shop PASSWORD='${here.password}'`;
    const registry = { get: () => userTenant } as unknown as TenantRegistry;
    await new TenantHandlers({ host, registry }).setLogRestoreSource('shop', source);
    await userTenant.role.command({ kind: 'rollback' });
    await run(await here.writable(), 'CREATE TABLE t (id INTEGER)');
    await there.settled(here);
    expect(userTenant.pull.status()?.status).toBe('NORMAL');
  } finally {
    await there.close();
    await here.close();
  }
});

test('a standby that stops does not warn of an unfinished role change', async () => {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  const warn = vi.spyOn(silentLogger, 'warn');
  try {
    await run(await here.writable(), 'CREATE TABLE t (id INTEGER)');
    await there.settled(here);
    const { userTenant } = await there.led();
    await Promise.all([here.close(), there.close()]);
    expect(userTenant.leadership).toBeNull();
    expect(warn.mock.calls.map(([, message]) => message)).not.toContain(
      'failed to store the log end of the source',
    );
  } finally {
    warn.mockRestore();
    await there.close();
    await here.close();
  }
});

test('a login that ends after its replacement does not become the session of the pull', async () => {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  const slowLink = Promise.withResolvers<void>();
  const { connect } = PeerNetworkSource.prototype;
  const logins = vi.spyOn(PeerNetworkSource.prototype, 'connect');
  try {
    await there.settled(here);
    const { pull } = (await there.led()).userTenant;
    let abandoned: ReturnType<typeof connect>;
    logins.mockImplementationOnce(function (...parameters) {
      return (abandoned = slowLink.promise.then(() => connect.apply(this, parameters)));
    });
    await pull.setSource(pull.source);
    await there.until('the slow login', () => abandoned !== undefined);
    await pull.setSource(pull.source);
    await there.until('the next login', () => pull.session.connection !== null);
    slowLink.resolve();
    const late = await abandoned;
    await there.until('the end of the slow login', () => !late.open);
    expect(pull.session.connection?.open).toBe(true);
  } finally {
    slowLink.resolve();
    logins.mockRestore();
    await there.close();
    await here.close();
  }
});
