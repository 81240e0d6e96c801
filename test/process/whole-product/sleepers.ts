/**
 * Uses a tenant that has been cold through several rounds, during an outage that a warm one would survive.
 * Each of these events is a round of its own.
 */
import assert from 'node:assert/strict';
import { until } from '../../support/wait.ts';
import type { Event, Scene } from './events.ts';

/** The scene's tenant is the one that has slept longest. */
async function useSleeper({ deployment, tenant }: Scene, site: Scene['site']): Promise<void> {
  const sleeper = deployment.sleepers.find(({ name }) => name === tenant);
  const { cold, roleEpoch } = await until(() => site.cluster.call('tenant-show', { name: tenant }));
  deployment.note(`  ${tenant} is ${cold ? 'cold' : 'warm'}, from epoch ${sleeper.epoch} to ${roleEpoch}`);
  await sleeper.writeAt(site);
}

export const outages: Record<string, Event> = {
  'use a sleeper without the archive': {
    weight: 2,
    needs: ({ hasArchive }) => hasArchive,
    async run(scene) {
      scene.deployment.setArchiveAway(true);
      await useSleeper(scene, scene.primary);
    },
  },
  'use a sleeper without the standby site': {
    weight: 2,
    async run(scene) {
      await scene.standby.cluster.kill();
      await useSleeper(scene, scene.primary);
    },
  },
  'use a sleeper after a failover, without the old site and the archive': {
    weight: 2,
    async run(scene) {
      const { deployment, primary, standby } = scene;
      await primary.cluster.kill();
      // A customer who has just signed up may have neither a standby nor a backup. The output then names it.
      const isNew = (name: string) =>
        deployment.backend.customers.some(each => each.name === name && each.auditedEpoch === null);
      const { code, tenants } = await until(
        `failover --all succeeds at ${standby.name}`,
        () => deployment.run(standby, `failover --all${deployment.primaryDown}`),
        ({ tenants }) => tenants?.every(({ tenant, error }) => error === undefined || isNew(tenant)),
      );
      const left = tenants.filter(({ state }) => state !== 'done' && state !== 'skipped');
      assert.deepEqual(
        left.filter(({ tenant }) => !isNew(tenant)),
        [],
      );
      assert.equal(code === 0, left.length === 0, `exit code ${code} with ${JSON.stringify(left)}`);
      deployment.setArchiveAway(true);
      await useSleeper(scene, standby);
    },
  },
  'use a sleeper without a server': {
    weight: 2,
    needs: ({ servers }) => servers.some(count => count > 1),
    async run(scene) {
      const { servers } = scene.primary.cluster;
      if (servers.length > 1) await scene.random.pick(servers).kill();
      await useSleeper(scene, scene.primary);
    },
  },
};
