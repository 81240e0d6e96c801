/** MySQL gives a scale to what it computes from a FLOAT(M,D) or a DOUBLE(M,D), and compares at that scale. */
import type { Value } from './typed-tree.ts';
import { fixedScaleOf } from './types.ts';

export const isFromScaled = ({ type }: Value): boolean => type.comparedScale !== undefined;

export const largestScale = (values: readonly Value[]): number =>
  values.reduce((most, { type }) => Math.max(most, fixedScaleOf(type)), 0);

/** The difference below which two values are equal. Undefined if they are compared exactly. */
export function toleranceOf(values: readonly Value[]): string | undefined {
  const scale = values.some(isFromScaled) ? largestScale(values) : Infinity;
  return scale === Infinity ? undefined : `5e-${scale + 1}`;
}
