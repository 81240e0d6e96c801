/** Enforces `sql_safe_updates`: an UPDATE or DELETE needs a LIMIT, or a condition that a key can serve. */
import { ObError } from '../../../base/errors.ts';
import { isOn } from '../../session-settings.ts';
import type { Binder } from '../bind/binder.ts';
import { contains, isCall, keyPositions, type Value } from '../bind/typed-tree.ts';

const isKey = (value: Value): boolean =>
  value.kind === 'row' ? value.values.some(isKey) : keyPositions(value).includes(0);

/** MySQL checks its query plan. This accepts any key comparison, and any constant not known to be true. */
function narrows(condition: Value): boolean {
  if (isCall(condition, 'and')) return condition.args.some(narrows);
  if (isCall(condition, 'or', 'not')) return condition.args.every(narrows);
  if (condition.kind !== 'call')
    return condition.kind === 'false' || (condition.kind === 'number' && condition.text === '0');
  const [left, right] = condition.args;
  if (isCall(condition, '=') && left.kind === 'number' && right.kind === 'number')
    return left.text !== right.text;
  return condition.args.some(isKey) || !contains(condition, ({ kind }) => kind === 'column');
}

/** For a statement without a LIMIT. Throws OBS_SQL_UNSAFE_UPDATE. */
export function mustBeSafe(binder: Binder, condition: Value | null): void {
  if (isOn(binder.options.setting?.('sql_safe_updates') ?? 0) && (condition === null || !narrows(condition)))
    throw new ObError('OBS_SQL_UNSAFE_UPDATE');
}
