/**
 * The distances between two vectors. They are summed in order and in single precision, as libSQL sums them,
 * so that a threshold or a tie gives the same rows here.
 */
import { type Elements, elementsOf, scaleOf, type Vector, vectorError, vectorTypes } from './vector.ts';

export type Metric = 'cosine' | 'l2';

const { fround } = Math;

/** NaN if it is undefined, as the cosine of a vector of zeros is. Throws OBS_SQL_VECTOR. */
export function distance(metric: Metric, one: Vector, other: Vector): number {
  const { type, dimensions } = one;
  if (type !== other.type)
    throw vectorError(`vector_distance: vectors must have the same type: ${type} != ${other.type}`);
  if (dimensions !== other.dimensions)
    throw vectorError(
      `vector_distance: vectors must have the same length: ${dimensions} != ${other.dimensions}`,
    );
  if (type === vectorTypes.float1bit) {
    if (metric === 'l2')
      throw vectorError('vector_distance: l2 distance is not supported for float1bit vectors');
    return differingBits(one.data, other.data);
  }
  if (type === vectorTypes.float8 && metric === 'cosine') return fround(cosineOfBytes(one, other));
  const [a, b] = [elementsOf(one), elementsOf(other)];
  if (type === vectorTypes.float64)
    return fround(metric === 'l2' ? l2OfDoubles(a, b) : cosineOfDoubles(a, b));
  return fround(metric === 'l2' ? l2OfSingles(a, b) : cosineOfSingles(a, b));
}

function differingBits(a: Uint8Array, b: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < a.length; at++)
    for (let bits = (a[at] as number) ^ (b[at] as number); bits !== 0; bits &= bits - 1) count += 1;
  return count;
}

function cosineOfSingles(a: Elements, b: Elements): number {
  let ab = 0;
  let aa = 0;
  let bb = 0;
  for (let at = 0; at < a.length; at++) {
    const x = a[at] as number;
    const y = b[at] as number;
    ab = fround(ab + fround(x * y));
    aa = fround(aa + fround(x * x));
    bb = fround(bb + fround(y * y));
  }
  return 1 - ab / Math.sqrt(fround(aa * bb));
}

function l2OfSingles(a: Elements, b: Elements): number {
  let sum = 0;
  for (let at = 0; at < a.length; at++) {
    const difference = fround((a[at] as number) - (b[at] as number));
    sum = fround(sum + fround(difference * difference));
  }
  return Math.sqrt(sum);
}

function dot(a: ArrayLike<number>, b: ArrayLike<number>, length = a.length): number {
  let sum = 0;
  for (let at = 0; at < length; at++) sum += (a[at] as number) * (b[at] as number);
  return sum;
}

const cosineOfDoubles = (a: Elements, b: Elements): number =>
  1 - dot(a, b) / Math.sqrt(dot(a, a) * dot(b, b));

function l2OfDoubles(a: Elements, b: Elements): number {
  const differences = a.map((x, at) => x - (b[at] as number));
  return Math.sqrt(dot(differences, differences));
}

const singleProduct = (...factors: number[]): number => factors.reduce((all, x) => fround(all * fround(x)));
const singleSum = (...terms: number[]): number => terms.reduce((all, x) => fround(all + x));

/** Sums the bytes as integers, and applies each vector's step and minimum afterwards. */
function cosineOfBytes(one: Vector, other: Vector): number {
  const { dimensions } = one;
  const partsOf = (vector: Vector) => {
    const [step, minimum] = scaleOf(vector);
    const { data } = vector;
    let sum = 0;
    for (let at = 0; at < dimensions; at++) sum += data[at] as number;
    const square = singleSum(
      singleProduct(step, step, dot(data, data, dimensions)),
      singleProduct(2, step, minimum, sum),
      singleProduct(minimum, minimum, dimensions),
    );
    return { step, minimum, sum, square };
  };
  const [a, b] = [partsOf(one), partsOf(other)];
  const ab = singleSum(
    singleProduct(a.step, b.step, dot(one.data, other.data, dimensions)),
    singleProduct(a.step, b.minimum, a.sum),
    singleProduct(b.step, a.minimum, b.sum),
    singleProduct(a.minimum, b.minimum, dimensions),
  );
  return 1 - ab / Math.sqrt(fround(a.square * b.square));
}
