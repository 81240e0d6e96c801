/** Mistakes in how a failover records and applies its overrides. The tests prove that each is caught. */
import { ObError } from '../../../src/base/errors.ts';
import type { RoleOperation } from '../../../src/role/row.ts';
import type { ModelSite } from './site.ts';
import type { Mutant, World } from './world.ts';

/** The failover is stored wrongly. */
const storing =
  (change: (operation: RoleOperation) => RoleOperation): Mutant =>
  (site, effect) => {
    if (effect.kind !== 'store.compareAndSet') return undefined;
    const [expected, next] = effect.parameters;
    if (site.row.revision !== expected.revision) return undefined;
    if (next.operation?.kind !== 'activate' || next.switchoverStatus === 'SWITCHING TO PRIMARY')
      return undefined;
    site.row = { ...next, operation: change(next.operation) };
    return { outcome: { kind: 'ok', value: { stored: true, row: site.row } } };
  };

/** The standby that a site follows, if it is running. */
function relayOf(site: ModelSite, world: World): ModelSite | undefined {
  const source = world.at(site.restoreSource ?? '');
  return source?.up === true && source.row.role === 'STANDBY' ? source : undefined;
}

const withoutProbe = storing(operation => ({ ...operation, beganWithoutSource: undefined }));

/** A site in a failover does not probe the sites behind such a source. */
const stoppingAt =
  (isLast: (relay: ModelSite, site: ModelSite, world: World) => boolean): Mutant =>
  (site, effect, world) => {
    const relay = relayOf(site, world);
    if (effect.kind !== 'peers.control' || site.row.operation?.kind !== 'activate') return undefined;
    if (relay === undefined || effect.parameters[0] === relay.address || !isLast(relay, site, world))
      return undefined;
    return { outcome: { kind: 'failed', error: new ObError('OBS_PEER_TIMEOUT') } };
  };

export const overrideMutants: Readonly<Record<string, Mutant>> = {
  'any override is recorded as --force': storing(operation => ({
    ...operation,
    forced: operation.overrides !== undefined,
  })),

  'the overrides are not recorded': storing(operation => ({ ...operation, overrides: [] })),

  'a resumed failover passes a primary that has returned': withoutProbe,

  'a standby source that responds is taken for the primary that the override covers': (
    site,
    effect,
    world,
  ) => (relayOf(site, world) === undefined ? undefined : withoutProbe(site, effect, world)),

  'a source that refuses the login ends the probe': stoppingAt((relay, _, world) =>
    world.refusals.has(relay.name),
  ),

  'the primary that only the source knows is not probed': stoppingAt((_, site) => site.row.primary === null),

  'any override discards unapplied log': (site, effect, world) =>
    effect.kind === 'local.observe' &&
    [...world.commands.values()].some(({ command }) => 'overrides' in command && command.overrides?.length)
      ? { outcome: { kind: 'ok', value: { ...site.observe(), applyProblem: null } } }
      : undefined,
};
