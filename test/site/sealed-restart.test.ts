/** A switchover that a restart of either site interrupted, with real logs, logins and stored followers. */
import { expect, onTestFinished, test } from 'vitest';
import { run, TenantNodes } from '../support/tenant-nodes.ts';

async function startSealed(): Promise<{ readonly here: TenantNodes; readonly there: TenantNodes }> {
  const here = await TenantNodes.start({ site: 'here', count: 1 });
  onTestFinished(() => here.close());
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  onTestFinished(() => there.close());
  await there.settled(here);
  const { role } = (await here.led()).userTenant;
  await role.command({ kind: 'switchover-to-standby', operationId: 'first', verify: false });
  return { here, there };
}

test('a sealed primary that has restarted does not roll back without its silent standby, and opens by force', async () => {
  const { here, there } = await startSealed();
  await (await there.led()).close();
  await here.restart(await here.led());
  const { role } = (await here.led()).userTenant;
  await expect(role.command({ kind: 'rollback' })).rejects.toMatchObject({
    code: 'OBS_ROLE_SEAL_UNCONFIRMED',
    message: expect.stringContaining('site there'),
  });
  await here.store.forgetFollower(here.record.id, 'there');
  await expect(role.command({ kind: 'rollback' })).rejects.toMatchObject({
    code: 'OBS_ROLE_ROLLBACK_REFUSED',
    hint: expect.stringContaining('--force'),
  });
  await role.command({ kind: 'activate', operationId: 'second', maxLagMs: null, force: true, verify: false });
  await run(await here.writable(), 'INSERT INTO t VALUES (1)');
});

test('a new primary that restarts waits for the old one, which never got to follow it', async () => {
  const { here, there } = await startSealed();
  const [old, next] = [await here.led(), await there.led()];
  let closing = Promise.resolve();
  await next.userTenant.role.command({ kind: 'switchover-to-primary', verify: false }, ({ step }) => {
    if (step === 'O5') closing = old.close();
  });
  await closing;
  await there.restart(next);
  const { role } = (await there.led()).userTenant;
  await expect.poll(() => role.view().writesRefused?.message).toContain('site here');
  await there.store.forgetFollower(there.record.id, 'here');
  await run(await there.writable(), 'INSERT INTO t VALUES (1)');
});

test('a sealed site whose servers have all restarted has its log up to the seal, and rolls back', async () => {
  const here = await TenantNodes.start({ site: 'here', count: 3 });
  onTestFinished(() => here.close());
  await run(await here.writable(), 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
  const there = await TenantNodes.start({ site: 'there', count: 1, standbyOf: here });
  onTestFinished(() => there.close());
  await there.settled(here);
  const before = await here.led();
  await before.userTenant.role.command({
    kind: 'switchover-to-standby',
    operationId: 'first',
    verify: false,
  });
  const others = here.followersOf(before);
  await Promise.all(here.running.map(node => node.close()));
  for (const { id } of others) await here.startNode(id);
  await (await here.led()).userTenant.role.command({ kind: 'rollback' });
  await run(await here.writable(), 'INSERT INTO t VALUES (1)');
});
