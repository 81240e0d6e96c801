/**
 * Classifies the values of parameters and variables. The meaning of `code = ?` depends on whether a number or
 * a text is bound, so a translation holds only for the kinds that it was made for.
 */
import type { Cell } from '../base/cell.ts';
import { losesDigits } from '../base/decimal.ts';
import type { ClientParameters } from './plan-parameters.ts';

/**
 * A `numeral` is a text that is exactly a number, or NULL: it is compared correctly with both numbers and
 * texts. A `decimal` is a number that arrives as its text. A `long` one of either has a fraction that no
 * double holds.
 */
export type ParameterKind =
  'integer' | 'double' | 'decimal' | 'numeral' | 'long decimal' | 'long numeral' | 'text' | 'bytes';

const numeral = /^-?\d{1,65}(?:\.\d{1,65})?(?:e[-+]?\d{1,2})?$/i;

export function kindOf(value: Cell): ParameterKind {
  if (value === null) return 'numeral';
  if (typeof value === 'string')
    return numeral.test(value) ? (losesDigits(value) ? 'long numeral' : 'numeral') : 'text';
  if (typeof value === 'object') return 'bytes';
  return typeof value === 'bigint' || Number.isSafeInteger(value) ? 'integer' : 'double';
}

export const kindsOf = (parameters: ClientParameters): readonly ParameterKind[] =>
  parameters.map((value, at) => {
    if (value !== null && parameters.doubles?.has(at) === true) return 'double';
    const kind = kindOf(value);
    if (value === null || parameters.decimals?.has(at) !== true) return kind;
    return kind === 'long numeral' ? 'long decimal' : 'decimal';
  });

/** For each parameter of a plan, the kinds for which the plan is right. */
export type AcceptedKinds = readonly (readonly ParameterKind[])[];

export const areAccepted = (kinds: readonly ParameterKind[], accepted: AcceptedKinds = []): boolean =>
  kinds.every((kind, at) => accepted[at]?.includes(kind) !== false);
