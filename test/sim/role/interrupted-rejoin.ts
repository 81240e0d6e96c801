/**
 * An old primary returns after a failover that lost nothing, and is interrupted while it becomes a standby.
 * It must not count the new primary's commits as its own lost ones (W4), and must follow in the end (W11).
 */
import { ObError } from '../../../src/base/errors.ts';
import { checkAll, checkAtRest, InvariantBroken } from './invariants/all.ts';
import { integers } from './random-run.ts';
import { command, restart } from './scenario.ts';
import { type Mutant, World } from './world.ts';

export const rejoinMutants: Readonly<Record<string, Mutant>> = {
  'a site pulls before its fence is cleared': (site, { kind }) => {
    if (kind === 'local.setSource') site.pulling = true;
    return undefined;
  },
  'a site does not pull after its fence is cleared': (site, { kind }) =>
    site.name === 'A' && kind === 'local.startPulling'
      ? { outcome: { kind: 'ok', value: undefined } }
      : undefined,
};

/** Returns the number of failed writes. Throws on a broken invariant. */
export function runInterruptedRejoin(seed: number, mutant?: Mutant): number {
  // No fence notice then reaches the old primary, and no report completes the certificate.
  const isArchiveOnly = seed % 5 === 0;
  let failures = 0;
  let isStoreFailing = true;
  const world = new World({
    sites: 2,
    transport: isArchiveOnly ? 'archive' : seed % 2 === 0 ? 'network' : 'both',
    random: integers(seed),
    check: checkAll,
    mutant: (site, effect, ...rest) => {
      const unfences =
        effect.kind === 'store.compareAndSet' &&
        site.row.fenced !== null &&
        effect.parameters[1].fenced === null;
      if (!unfences || !isStoreFailing) return mutant?.(site, effect, ...rest);
      failures += 1;
      // The write is stored, and only its response is lost.
      if (seed % 3 === 0 && effect.parameters[0].revision === site.row.revision)
        site.row = effect.parameters[1];
      return { outcome: { kind: 'failed', error: new ObError('OBS_CLUSTER_NO_LEADER') } };
    },
  });
  const [old, primary] = [world.site('A'), world.site('B')];
  world.writeBudget = 20;
  world.settle();
  world.crash('A');
  if (isArchiveOnly) old.restoreSource = 'archive';
  command(world, 'B', 'activate', true);
  restart(world, 'A');

  isStoreFailing = false;
  if (seed % 4 < 2) {
    world.crash('A');
    world.start('A');
  }
  for (let round = 0; round < 4; round += 1) restart(world);

  const lost = primary.row.certificate?.lostTransactions;
  if (lost !== 0 && !isArchiveOnly)
    throw new InvariantBroken(`W4: seed ${seed}: ${lost} commits are certified as lost, not 0`);
  if (old.row.fenced !== null || old.log.length !== primary.log.length)
    throw new InvariantBroken(`W11: seed ${seed}: the old primary has not forked, but does not follow`);
  checkAtRest(world);
  return failures;
}
