/** MySQL gives a scale to what it computes from a FLOAT(M,D) or a DOUBLE(M,D), and compares at that scale. */
import type { Value } from './typed-tree.ts';
import { isExact, type SqlType } from './types.ts';

export const isFromScaled = ({ type }: Value): boolean => type.comparedScale !== undefined;

function scaleOf(type: SqlType): number {
  if (isExact(type) || type.kind === 'null') return type.scale;
  return (
    type.comparedScale ?? (type.ofColumn?.kind === 'float' ? type.ofColumn.scale : undefined) ?? Infinity
  );
}

/** Infinity if a value has no scale, as a text, a parameter or a plain DOUBLE. */
export const largestScale = (values: readonly Value[]): number =>
  values.reduce((most, { type }) => Math.max(most, scaleOf(type)), 0);

/** The difference below which two values are equal. Undefined if they are compared exactly. */
export function toleranceOf(values: readonly Value[]): string | undefined {
  const scale = values.some(isFromScaled) ? largestScale(values) : Infinity;
  return scale === Infinity ? undefined : `5e-${scale + 1}`;
}
