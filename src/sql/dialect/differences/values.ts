/** The rule of `ob_refuse_differences` for a generated integer column. Throws OBS_SQL_DIFFERENCE_REFUSED. */
import type { Value } from '../bind/typed-tree.ts';
import { isExact, isNumeric } from '../bind/types.ts';
import { refusal, remedies } from './refusal.ts';

export function checkRounding(value: Value, isStored: boolean): void {
  if (isStored && isNumeric(value.type) && !isExact(value.type))
    throw refusal('half of this DOUBLE is rounded away from zero', remedies.stored);
}
