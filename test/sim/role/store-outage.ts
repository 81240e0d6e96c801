/**
 * Sites restart while their sys tenants fail requests, in steady state, after a switchover or after a
 * failover. When the outage ends, exactly the right site must accept writes without any command (W11).
 */
import { ObError } from '../../../src/base/errors.ts';
import type { RoleEffect } from '../../../src/role/procedure.ts';
import { checkAll, checkAtRest, InvariantBroken } from './invariants/all.ts';
import { integers } from './random-run.ts';
import { command, primaries, restart } from './scenario.ts';
import { type Mutant, World } from './world.ts';

const usesStore = ({ port, kind }: RoleEffect): boolean => port === 'store' || kind === 'peers.followers';

const failure = (code: 'OBS_CLUSTER_NO_LEADER' | 'OBS_ROLE_STOPPED') =>
  ({ outcome: { kind: 'failed', error: new ObError(code) } }) as const;

/** What a request to a failing store returns to the core. */
export type StoreFault = (effect: RoleEffect) => ReturnType<Mutant>;

export const storeOutageMutants: Readonly<Record<string, StoreFault>> = {
  'a failed request ends the restart check': () => failure('OBS_ROLE_STOPPED'),
  'an unreadable list of standbys is taken for an empty one': ({ kind }) =>
    kind === 'peers.followers' ? { outcome: { kind: 'ok', value: [] } } : failure('OBS_CLUSTER_NO_LEADER'),
};

/** Returns the number of failed requests. Throws on a broken invariant. */
export function runStoreOutage(
  seed: number,
  fault: StoreFault = () => failure('OBS_CLUSTER_NO_LEADER'),
): number {
  const random = integers(seed);
  let [failureRate, failures] = [0, 0];
  const world = new World({
    sites: 3,
    transport: seed % 2 === 0 ? 'network' : 'both',
    random,
    check: checkAll,
    mutant: (_, effect) => {
      if (!usesStore(effect) || random() >= failureRate) return undefined;
      failures += 1;
      return fault(effect);
    },
  });
  world.writeBudget = 20;
  world.settle();
  const before = (['nothing', 'switchover', 'activate'] as const)[seed % 3] ?? 'nothing';
  if (before === 'activate') world.crash('A');
  if (before !== 'nothing') command(world, 'B', before, before === 'activate');
  const expected = before === 'nothing' ? 'A' : 'B';

  const stopped = ['A', 'B', 'C'].filter(name => name === 'A' || random() < 0.6);
  for (const name of stopped) world.crash(name);
  failureRate = 0.2 + random() * 0.7;
  restart(world, ...stopped);
  failureRate = 0;
  for (let round = 0; round < 4; round += 1) restart(world);

  if (primaries(world).join() !== expected)
    throw new InvariantBroken(
      `W11: seed ${seed}: writable are [${primaries(world).join()}], not ${expected}`,
    );
  const idle = world.sites.find(
    ({ row, pulling }) => row.role === 'STANDBY' && row.fenced === null && !pulling,
  );
  if (idle !== undefined) throw new InvariantBroken(`W11: seed ${seed}: standby ${idle.name} does not pull`);
  checkAtRest(world);
  return failures;
}
