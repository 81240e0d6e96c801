/** Mistakes in how a failover records and applies its overrides. The tests prove that each is caught. */
import type { RoleOperation } from '../../../src/role/row.ts';
import type { Mutant } from './world.ts';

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

export const overrideMutants: Readonly<Record<string, Mutant>> = {
  'any override is recorded as --force': storing(operation => ({
    ...operation,
    forced: operation.overrides !== undefined,
  })),

  'the overrides are not recorded': storing(operation => ({ ...operation, overrides: [] })),

  'a resumed failover passes a primary that has returned': storing(operation => ({
    ...operation,
    beganWithoutSource: undefined,
  })),

  'any override discards unapplied log': (site, effect, world) =>
    effect.kind === 'local.observe' &&
    [...world.commands.values()].some(({ command }) => 'overrides' in command && command.overrides?.length)
      ? { outcome: { kind: 'ok', value: { ...site.observe(), applyProblem: null } } }
      : undefined,
};
