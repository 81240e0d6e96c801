/** libSQL's scalar functions of vectors, under their own names. */
import type { Cell } from '../../base/cell.ts';
import { distance, type Metric } from './distance.ts';
import { columnOption, indexFunction, shapeOfColumn } from './index-definition.ts';
import {
  blobOf,
  converted,
  textOf,
  type Vector,
  vectorError,
  vectorOf,
  type VectorType,
  vectorTypes,
} from './vector.ts';

/** A connection of `better-sqlite3` or of `node:sqlite`. */
interface Connection {
  function(name: string, options: object, body: (...args: never[]) => Cell): unknown;
}

export const distanceFunctions: Readonly<Record<Metric, string>> = {
  cosine: 'vector_distance_cos',
  l2: 'vector_distance_l2',
};

/** Throws OBS_SQL_VECTOR unless the value is a vector for a column of that type. */
export function vectorForColumn(value: Cell, columnType: string, use: 'insert' | 'search'): Vector {
  const [vector, { type, dimensions }] = [vectorOf(value), shapeOfColumn(columnType)];
  if (vector.dimensions !== dimensions)
    throw vectorError(
      `vector index(${use}): dimensions are different: ${vector.dimensions} != ${dimensions}`,
    );
  if (vector.type !== type)
    throw vectorError(
      `vector index(${use}): vector type differs from column type: ${vector.type} != ${type}`,
    );
  return vector;
}

/** The key of a vector index (`index-definition.ts`). Elsewhere it returns its argument, as in libSQL. */
function indexKey(value: Cell = null, ...options: Cell[]): Cell {
  const last = options.at(-1);
  if (typeof last !== 'string' || !last.startsWith(columnOption)) return value;
  if (value !== null) vectorForColumn(value, last.slice(columnOption.length), 'insert');
  return null;
}

const converter = (type: VectorType) => (value: Cell) => blobOf(converted(vectorOf(value, type), type));
const measurer = (metric: Metric) => (one: Cell, other: Cell) =>
  distance(metric, vectorOf(one), vectorOf(other));

const functions = Object.entries<(...args: Cell[]) => Cell>({
  vector: converter(vectorTypes.float32),
  ...Object.fromEntries(
    Object.entries(vectorTypes).map(([name, type]) => [name.replace('float', 'vector'), converter(type)]),
  ),
  vector_extract: (value: Cell) => textOf(vectorOf(value)),
  [distanceFunctions.cosine]: measurer('cosine'),
  [distanceFunctions.l2]: measurer('l2'),
});

export function registerVectorFunctions(connection: Connection): void {
  // The bindings have different names for the same option.
  const options = { deterministic: true, safeIntegers: true, useBigIntArguments: true };
  for (const [name, body] of functions) connection.function(name, options, body);
  connection.function(indexFunction, { ...options, varargs: true }, indexKey);
}
