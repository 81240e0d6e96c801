/**
 * One failover without an override, whose primary is killed, or cut off in any way. Checks W42:
 * no site acknowledges a write after the site that replaced it has.
 */
import { must } from '../../../src/base/assert.ts';
import { checkAll, InvariantBroken } from './invariants/all.ts';
import type { OverrideRun } from './override-run.ts';
import { integers } from './random-run.ts';
import { freshCommand, primaryDown, refusalOf, restart } from './scenario.ts';
import { type Transport, World } from './world.ts';

const cuts = {
  dropped: ['A>B', 'B>A'],
  reset: ['A>B', 'B>A'],
  refused: ['A>B', 'B>A'],
  'one-way to the primary': ['B>A'],
  'one-way to the standby': ['A>B'],
} as const;

/** Only with `leased` does the primary's site have a lease, which ends because the site is killed. */
const fates = [...(Object.keys(cuts) as (keyof typeof cuts)[]), 'killed', 'leased'] as const;
const transports: readonly Transport[] = ['both', 'one archive', 'network', 'archive'];

function checkWriters(world: World): void {
  checkAll(world);
  const first = world.acknowledged.findIndex(({ site }) => site === 'B');
  const late = first < 0 ? undefined : world.acknowledged.slice(first).find(({ site }) => site !== 'B');
  if (late !== undefined)
    throw new InvariantBroken(
      `W42: ${late.site} acknowledged write ${late.id} after the site that replaced it`,
    );
}

/** Returns how the run ended. Throws on a broken invariant. */
export function runProof({ seed, mutant }: OverrideRun): Record<string, number> {
  const random = integers(seed);
  const fate = must(fates[seed % fates.length], 'a fate');
  const transport = must(transports[Math.floor(random() * transports.length)], 'a transport');
  const world = new World({
    sites: 2,
    transport,
    random,
    needsProof: fate !== 'leased',
    check: checkWriters,
    ...(mutant && { mutant }),
  });
  const [primary, standby] = [world.site('A'), world.site('B')];
  world.write();
  world.settle();
  if (fate === 'reset' || fate === 'refused') world.cutKind = fate;
  if (fate === 'killed' || fate === 'leased') world.crash('A');
  else {
    for (const link of cuts[fate]) world.cut.add(link);
    // The worst case: the primary does not find the failover's claim.
    primary.archiveName = null;
  }

  world.writeBudget = 1_000;
  const token = world.command('B', freshCommand(world, 'activate'));
  for (let round = 0; round < 3; round += 1) restart(world);
  for (let write = 0; write < 2; write += 1) world.write();
  checkWriters(world);

  const isProved = fate === 'leased' && transport !== 'archive';
  const refusal = refusalOf(world, token);
  if (isProved ? !standby.writable : refusal !== 'OBS_ROLE_STOP_UNPROVEN')
    throw new InvariantBroken(`W13: the primary was ${fate} (${transport}), and the outcome ${refusal}`);
  if (isProved) return { proved: 1 };

  if (primary.up) world.crash('A');
  world.command('B', primaryDown(world));
  restart(world);
  if (!standby.writable) throw new InvariantBroken(`W10: the operator's word did not pass a stopped primary`);
  return { [`${fate}, refused`]: 1 };
}
