/**
 * One random failover with the primary override at a standby whose source may be, or may become, a standby.
 * While the failover is interrupted, the primary may return or another standby may be promoted. Checks W10
 * for the resumed failover.
 */
import { ObError } from '../../../src/base/errors.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import type { FailoverOverride } from '../../../src/role/row.ts';
import { InvariantBroken } from './invariants/all.ts';
import { refusalOf, restart } from './scenario.ts';
import type { ModelSite } from './site.ts';
import { World, type WorldOptions } from './world.ts';

/**
 * A is the primary, B a standby, C the site that fails over, and D a standby that may be promoted before it.
 */
export function runCascade(options: Omit<WorldOptions, 'sites'>, random: () => number): string {
  const world = new World({ ...options, sites: 4 });
  const [standby, relay] = [world.site('C'), world.site('B')];
  const source = random() < 0.75 ? relay : world.site('A');
  standby.restoreSource = source.address;
  for (let write = 0; write < 3; write += 1) world.write();
  world.settle();

  const give = (site: string, command: RoleCommand): string | null => {
    const token = world.command(site, command);
    world.wake();
    world.settle();
    return refusalOf(world, token);
  };
  const failover = (site: string): string | null => {
    const overrides: FailoverOverride[] = ['primary'];
    const operationId = world.newOperationId();
    return give(site, {
      kind: 'activate',
      operationId,
      maxLagMs: null,
      force: false,
      overrides,
      verify: false,
    });
  };
  const isPromoted = (): boolean => standby.row.opening !== null;

  world.crash('A');
  if (random() < 0.3) world.crash('B');
  const at = (world.performed.get('C') ?? 0) + 1 + Math.floor(random() * 30);
  world.crashPlan = { site: 'C', at, when: random() < 0.5 ? 'before' : 'after' };
  failover('C');
  world.crashPlan = null;
  if (isPromoted()) return 'decided';
  if (standby.row.operation === null) return 'refused';

  // The claim in the archive fences the primary, and a second claim loses to it.
  const isOpen = world.chain.head().epoch === 1;
  const isReplaced = isOpen && random() < 0.4;
  if (isReplaced) {
    failover('D');
    if (random() < 0.7) relay.restoreSource = world.site('D').address;
  }
  if (isOpen && random() < 0.5) restart(world, 'A');
  if (random() < 0.8) restart(world, 'B');
  if (random() < 0.25) world.refusals.set('B', new ObError('OBS_PEER_ACCESS_DENIED'));
  // A site learns where the primary is only some time after it has begun to follow.
  if (random() < 0.4) standby.row = { ...standby.row, primary: null };
  restart(world, 'C');

  const rival = findablePrimary(world, standby, source);
  const refusal = give('C', { kind: 'resume' });
  if (isPromoted() && rival !== undefined)
    throw new InvariantBroken(`W10: the resumed failover passed primary ${rival.name}`);
  if (isPromoted()) return 'resumed behind a standby';
  if (isReplaced) return 'replaced';
  if (!world.site('A').up)
    throw new InvariantBroken(`W10: no primary runs, but resume failed with ${refusal}`);

  world.crash('A');
  const last = failover('C');
  if (!isPromoted()) throw new InvariantBroken(`W10: the repeated failover was refused with ${last}`);
  return 'returned behind a standby';
}

/**
 * A running primary that is the standby's source, or that the standby or its responding source has recorded.
 */
function findablePrimary(world: World, standby: ModelSite, source: ModelSite): ModelSite | undefined {
  const told = source.up && !world.refusals.has(source.name) ? source.row : null;
  const names = [source.name, standby.row.primary?.site, told?.primary?.site, told?.fenced?.by.site];
  return world.sites.find(
    ({ name, up, row }) => names.includes(name) && up && row.role === 'PRIMARY' && row.fenced === null,
  );
}
