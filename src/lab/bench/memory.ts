/** Memory per tenant: 200 primaries in one process and their 200 standbys in another, all open and idle. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Bench, type BenchContext, type Figures, measureRounds } from './bench.ts';
import { residentMiB } from './machine.ts';
import { rootPassword, sourceAt, startSite } from './primary-site.ts';

const tenants = 200;
const settleMs = 3000;

async function run(context: BenchContext): Promise<Figures> {
  await using first = await startSite('memory-a', context.directory);
  await using second = await startSite('memory-b', context.directory);
  await sleep(settleMs);
  const [firstMiB, secondMiB] = [residentMiB(first), residentMiB(second)];
  for (let index = 0; index < tenants; index += 1) {
    const name = `tenant${index}`;
    await first.api.call('tenant-create', { name, rootPassword });
    await second.api.call('standby-create', { name, source: sourceAt(first.addresses.peerAddress, name) });
    if (index % 50 === 49) context.note(`Created ${index + 1} of ${tenants} tenants with standbys`);
  }
  const growth = await measureRounds(context, 'Idle', async () => {
    await sleep(settleMs);
    return {
      primaryMiBPerTenant: (residentMiB(first) - firstMiB) / tenants,
      standbyMiBPerTenant: (residentMiB(second) - secondMiB) / tenants,
    };
  });
  return { MiBPerTenant: Math.max(...Object.values(growth)), ...growth };
}

export const memoryBench: Bench = {
  name: 'memory',
  description: 'memory per tenant, with 200 primaries in one process and their standbys in another',
  goals: { MiBPerTenant: { atMost: 1 } },
  run,
};
