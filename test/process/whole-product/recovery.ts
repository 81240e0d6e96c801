/**
 * After the faults have healed, runs the next steps that `status` prints until both sites are healthy, and
 * audits the tenants.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { coolDown } from '../../support/temperature.ts';
import { deadlineMs, until } from '../../support/wait.ts';
import { type Deployment, sleepingTenants, tenants } from './deployment.ts';

const pauseMs = 2_000;

/**
 * Commands that override no guard. The others depend on a site being lost, which is not so after the faults
 * have healed.
 */
const remedy = new RegExp(
  'obstandby ((?:group )?(?:resume|rollback|reinstate|backup|protection|archive (?:start|enable))' +
    ` (?:--all|pair|customer-\\d+|${tenants.join('|')})(?: maximum-[a-z]+)?)(?: at (rome|oslo))?`,
);

const supersededRemedy = /Save its rows: obstandby tenant export (customer-\d+) /;

const stepsOf = (status): string[] =>
  status.error === undefined
    ? [...status.nextSteps, ...(status.findings ?? status.tenants).flatMap(({ nextStep }) => nextStep ?? [])]
    : [status.error.message];

const tenantIn = (status, name: string) => status.tenants?.find(tenant => tenant.name === name);
const epochOf = (statuses, name: string): number =>
  Math.max(...statuses.map(status => tenantIn(status, name)?.roleEpoch ?? 0));

/** Returns both sites' status once it exits with 0. A step is followed when it was printed twice in a row. */
async function followStatus(deployment: Deployment) {
  const { sites, backend } = deployment;
  const deadline = performance.now() + 2 * deadlineMs;
  for (let earlier = new Set<string>(); ; await sleep(pauseMs)) {
    const statuses = await Promise.all(sites.map(site => deployment.run(site, 'status')));
    const hasOnePrimary = (name: string) =>
      statuses.filter(status => tenantIn(status, name)?.role === 'PRIMARY').length === 1;
    const customers = backend.customers.flatMap(({ name, token }) => (token === null ? [] : name));
    if (statuses.every(({ code }) => code === 0) && [...tenants, ...customers].every(hasOnePrimary))
      return statuses;
    if (performance.now() > deadline) {
      const printed = statuses.map(status => [
        status.findings?.map(({ problem }) => problem),
        stepsOf(status),
      ]);
      assert.fail(`no way forward: ${JSON.stringify(printed, null, 1)}`);
    }
    const advised = new Map<string, () => Promise<unknown>>();
    for (const [index, status] of statuses.entries())
      for (const step of stepsOf(status)) {
        const [, command, at] = remedy.exec(step) ?? [];
        const site = sites.find(({ name }) => name === at) ?? sites[index];
        if (command !== undefined)
          advised.set(`${site.name} ${command}`, () => deployment.run(site, command));
        const superseded = backend.customers.find(({ name }) => name === supersededRemedy.exec(step)?.[1]);
        if (superseded !== undefined)
          advised.set(`${site.name} ${superseded.name}`, () => superseded.saveSuperseded(deployment, site));
      }
    for (const [key, follow] of advised) if (earlier.has(key)) await follow();
    earlier = new Set(advised.keys());
  }
}

export async function recover(deployment: Deployment): Promise<void> {
  const { sites, primaries, histories, cold, backend } = deployment;
  deployment.note('heal');
  await deployment.heal();
  backend.admitLastNewcomer();
  const statuses = await followStatus(deployment);
  for (const name of tenants)
    primaries.set(name, sites[statuses.findIndex(status => tenantIn(status, name).role === 'PRIMARY')]);
  assert.equal(primaries.get('busy').name, primaries.get('idle').name, 'the group is split');
  await Promise.all(
    histories.map(async history => {
      const primary = primaries.get(history.tenant);
      const standby = deployment.otherThan(primary);
      for (const place of [primary.name, 'proxy']) await history.writers.writesAt(place, deadlineMs);
      const writtenMs = performance.now();
      await history.audit(primary.name, epochOf(statuses, history.tenant));
      await until(
        `the standby of ${history.tenant} has the rows of its primary`,
        async () => history.missingFrom(await history.rowsAt(standby.name), writtenMs).length,
        missing => missing === 0,
      );
    }),
  );
  await until(
    'the protection mode is back',
    () => primaries.get('sync').cluster.call('tenant-show', { name: 'sync' }),
    ({ protection }) => protection?.mode === 'maximum-availability',
  );
  await backend.finish();
  // The backend has worked until now, and its last customer needs a standby too.
  const final = await followStatus(deployment);
  await backend.audit(name => epochOf(final, name));
  await cold.writeAt(primaries.get(cold.name));
  await coolDown(
    'cold',
    sites.map(({ cluster }) => cluster),
    [cold.name, ...sleepingTenants],
  );
  deployment.hasLostDisk = false;
  deployment.faultedAt = null;
  deployment.moved = null;
  deployment.note(`healthy: ${tenants.map(name => `${name} at ${primaries.get(name).name}`).join(', ')}`);
}
