/**
 * The leader of a real cluster is killed under load: another replica takes over, and no acknowledged commit
 * is lost.
 */
import { test } from 'vitest';
import { expectNothingLost, withCluster } from '../support/test-cluster.ts';
import { tenant } from '../support/two-sites.ts';
import { deadlineMs } from '../support/wait.ts';
import { settled } from '../support/settled.ts';

const kills = Number(process.env['OBSTANDBY_TEST_CLUSTER_KILLS'] ?? 2);

test('leaders killed one after the other under load are replaced, and nothing is lost', async () => {
  await withCluster({}, async found => {
    const { cluster, ledger } = found;
    const gapsMs: number[] = [];
    for (let kill = 0; kill < kills; kill += 1) {
      const leader = await cluster.leaderOf(tenant);
      const killedAtMs = performance.now();
      await leader.kill();
      await ledger.nextAcknowledgement(deadlineMs);
      gapsMs.push(ledger.gapSince(killedAtMs)?.gapMs ?? Number.NaN);
      await leader.start();
      await settled(cluster);
    }
    const sorted = gapsMs.toSorted((one, other) => one - other);
    console.log(
      `${kills} leaders killed: median ${Math.round(sorted[kills >> 1] ?? 0)} ms without an acknowledged commit, longest ${Math.round(sorted.at(-1) ?? 0)} ms`,
    );
    await expectNothingLost(found);
  });
});
